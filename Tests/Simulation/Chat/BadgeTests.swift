import Protocols
import Testing

@testable import ParleyChat
@testable import SimulationSupport

private let post = RoomCommand.Action.publish(content: "hello", data: nil, clientMessageID: nil)
/// The first one without `OldRule.untrackedDeletions`.
private let version: UInt32 = 23

extension EvictingReplica {
    /// Ann's entry, after loading only the blocks that it asks for.
    fileprivate var inboxEntry: InboxEntry? {
        var replica = self
        replica.load(driver.state.rooms.blocks(readByInboxEntryOf: roomID(1)))
        return replica.driver.state.room(roomID(1)).map {
            $0.inboxEntry(of: "ann", admin: $0.admin)
        }
    }
}

@Suite("Chat: badges")
struct BadgeTests {
    @Test("the index of deletions agrees with a set", arguments: 0..<3 as Range<UInt64>)
    func index(seed: UInt64) throws {
        var (prng, index, expected) = (Prng(seed: seed), DeletionIndex(), Set<UInt64>())
        func nearPageBorder() -> UInt64 {
            UInt64(prng.int(in: 1..<9) * 4_096 + prng.int(in: 0..<12) - 6)
        }
        for step in 0..<200 as Range<UInt64> {
            let (number, start) = (nearPageBorder(), nearPageBorder())
            if step % 9 == 0 {
                index.remove(below: number)
                expected = expected.filter { $0 >= number }
            } else {
                index.insert(number...number + step % 4)
                expected.formUnion(number...number + step % 4)
            }
            let later = expected.filter { $0 >= start }
            try #require(index.count(from: start) == later.count && index.count == expected.count)
            var restored = DeletionIndex()
            for page in index.pages { _ = restored.restore(page.numbers, numbers: 1..<40_000) }
            try #require(restored == index)
        }
    }

    @Test(
        "a snapshot's page of deletions must be ascending, new, and within the history",
        arguments: [[], [6], [5_001, 5_000], [5_000, 5_000], [5_000, 8_200], [9_000]] as [[UInt64]])
    func invalidPage(page: [UInt64]) {
        var index = DeletionIndex()
        let results = [[5], page].map { index.restore($0, numbers: 1..<9_000) }
        #expect(results == [true, false])
    }

    @Test(
        "badges and the last readable message survive trimming, eviction, snapshots and a restore",
        arguments: 0..<3 as Range<UInt64>)
    func randomDeletions(seed: UInt64) throws {
        var (prng, replica) = (Prng(seed: seed), EvictingReplica(version: version, count: 20))
        for step in 0..<200 {
            if step == 120 { replica.driver.state.services.chat.shiftSequences(by: 1 << 40) }
            if step % 50 < 25 { replica.run(post) }
            let last = replica.history.lastSequence
            let target = last - UInt64(prng.int(in: 0..<min(replica.history.count, 10)))
            replica.run(
                prng.chance(1, in: 3)
                    ? .edit(sequence: target, MessageEdit(content: "new"))
                    : .deleteMessage(sequence: target))
            if prng.chance(1, in: 60) { replica.run(.markRead(sequence: target)) }
            if prng.chance(1, in: 2) { replica.evict() }
            if prng.chance(1, in: 8) { try replica.restoreFromSnapshot() }

            let entry = try #require(replica.inboxEntry)
            let read = try #require(entry.room.details.readSequence)
            var loaded = replica
            _ = loaded.loadAll()
            let readable = loaded.messages.filter { !$0.isDeleted }
            let badge = Int(last - read - entry.room.details.unreadableCount)
            try #require(badge == readable.filter { $0.sequence > read }.count)
            try #require(entry.lastMessage == loaded.messages.last)
            try #require(entry.lastReadableMessage == readable.last)
            var reader = ByteReader(entry.encoded())
            try #require(try InboxEntry(from: &reader) == entry)
        }
    }

    @Test("an inbox reads none of the blocks between the last message and the last readable one")
    func blocks() {
        var replica = EvictingReplica(version: version)
        for _ in 1...40 { replica.run(post) }
        for sequence in 2...40 as ClosedRange<UInt64> {
            replica.run(.deleteMessage(sequence: sequence))
        }
        replica.evict()
        #expect(replica.driver.state.rooms.blocks(readByInboxEntryOf: roomID(1)).count == 2)
        #expect(replica.inboxEntry?.lastReadableMessage?.sequence == 1)
        replica.run(.deleteMessage(sequence: 1))
        replica.evict()
        #expect(replica.driver.state.rooms.blocks(readByInboxEntryOf: roomID(1)).count == 1)
        #expect(replica.inboxEntry?.lastReadableMessage == nil)
    }

    @Test(
        "deleted and lost messages count if an earlier version removed them",
        arguments: [true, false])
    func lost(isUpgraded: Bool) throws {
        var replica = EvictingReplica(version: isUpgraded ? version : version - 1)
        replica.run(post, post, post, post)
        replica.run(.deleteMessage(sequence: 2), .deleteMessage(sequence: 4))
        replica.driver.state.giveUp(.messages(room: roomID(1), 1..<3))
        try replica.restoreFromSnapshot()
        let entry = try #require(replica.inboxEntry)
        #expect(entry.room.details.unreadableCount == (isUpgraded ? 3 : 0))
        #expect(entry.lastReadableMessage?.sequence == (isUpgraded ? 3 : 4))
    }

    @Test("inboxes are told when unread messages expire", arguments: [true, false])
    func expiry(isUpgraded: Bool) {
        var (rooms, limits) = (EvictingReplica().driver.state.rooms, StateLimits())
        limits.historyAge = .seconds(10)
        rooms.makePrivate(roomID(1))
        rooms.addUser("ann", to: roomID(1))
        let message = ChatMessage.lost(1, in: roomID(1)).unchanged
        for time in [.zero, .zero + .seconds(5)] as [ClusterTime] {
            rooms.change(roomID(1)) { $0.history.append(message, stamp: time, limits: limits) }
        }
        var entry = applied(99, seconds: 12, version: isUpgraded ? version : version - 1)
        _ = rooms.sweepHistories(limits: limits, &entry)
        #expect(rooms.table[roomID(1)]?.readPosition(of: "ann").unreadableCount == 1)
        let events = entry.roomEvents(from: 0)
        #expect(events.count == (isUpgraded ? 1 : 0))
    }

    @Test("a stored read position keeps its bytes before the upgrade", arguments: [true, false])
    func storedPosition(isUpgraded: Bool) throws {
        var replica = EvictingReplica(count: 1)
        for _ in 1...20 { replica.run(post) }
        var rooms = replica.driver.state.rooms
        var entry = applied(99, seconds: 1, version: isUpgraded ? version : version - 1)
        let answer = rooms.markRead(1, in: roomID(1), by: "a", &entry)
        let position = try #require(answer)
        let dropped = UInt8(replica.history.firstSequence - 2)
        let bytes: [UInt8] = isUpgraded ? [1, 0xFF, 1, 97, 1, 20, dropped] : [1, 97, 1, 20]
        #expect(position.encoded() == bytes)
        var reader = ByteReader(bytes)
        #expect(try ReadPosition(from: &reader) == position)
    }
}
