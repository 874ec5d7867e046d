import Protocols
import TestTiers
import Testing

@testable import ParleyChat
@testable import SimulationSupport

private func post(_ text: String) -> RoomCommand.Action {
    .publish(content: text, data: nil, clientMessageID: nil)
}

private func edit(_ sequence: UInt64, length: Int) -> RoomCommand.Action {
    .edit(sequence: sequence, MessageEdit(content: String(repeating: "x", count: length)))
}

@Suite("Changes of stored chat history")
struct StoredChangeTests {
    /// The first one without `OldRule.editsInMemory`.
    private let version: UInt32 = 19

    @Test("a cold edited message takes only a few bytes more than a plain one")
    func coldEdits() {
        var plain = EvictingReplica(version: version, blockBytes: 64 << 10)
        var edited = plain
        for sequence in 1...200 as ClosedRange<UInt64> {
            plain.run(post(String(repeating: "x", count: 2_000)))
            edited.run(post("..."), edit(sequence, length: 900), edit(sequence, length: 2_000))
        }
        #expect(edited.messages.map(\.content) == plain.messages.map(\.content))
        plain.evict()
        edited.evict()
        let sizes = [plain, edited].map { $0.driver.state.services.chat.byteCount }
        #expect(sizes[1] <= sizes[0] + 200 * 6)
    }

    @Test(
        "changes survive splits, trimming, eviction, snapshots and an upgrade",
        arguments: 0..<Tier.choose(quick: 1, all: 4) as Range<UInt64>)
    func randomChanges(seed: UInt64) throws {
        var (prng, resident) = (Prng(seed: seed), EvictingReplica(version: version - 1, count: 40))
        var evicting = resident
        // This one never stores a change in a block, and drops nothing.
        var reference = EvictingReplica(version: version - 1)
        for step in 0..<300 {
            if step == 60 {
                resident.driver.setClusterVersion(version)
                evicting.driver.setClusterVersion(version)
            }
            let next = resident.history.lastSequence + 1
            let target = next - min(UInt64(prng.int(in: 0..<(step % 3 == 0 ? 1 : 30))), next - 1)
            let change =
                prng.chance(1, in: 5)
                ? .deleteMessage(sequence: target) : edit(target, length: prng.int(in: 1..<600))
            resident.run(post("m\(step)"), change)
            evicting.run(post("m\(step)"), change)
            reference.run(post("m\(step)"), change)
            try #require(evicting.driver.state.rollingDigest == resident.driver.state.rollingDigest)
            if prng.chance(1, in: 2) { evicting.evict() }
            if prng.chance(1, in: 8) { try evicting.restoreFromSnapshot() }
            var loaded = evicting
            _ = loaded.loadAll()
            let expected = Array(reference.messages.suffix(loaded.history.count))
            let changed = expected.filter { $0.revision > 0 }.sorted { $0.revision < $1.revision }
            try #require(loaded.history == resident.history && loaded.messages == expected)
            try #require(loaded.history.messages(changedAfter: 0, limit: 100) == changed)
        }
        #expect(resident.history.blocks.allSatisfy { $0.length <= 450 || $0.count == 1 })
    }

    @Test("the index of revisions agrees with a list, and keeps its pages full")
    func revisionIndex() {
        var (prng, index, items) = (Prng(seed: 1), RevisionIndex(), [RevisionIndex.Item]())
        for revision in 1...3_000 as ClosedRange<UInt64> {
            let item = RevisionIndex.Item(revision: revision, number: UInt64(prng.int(in: 1..<900)))
            if let old = items.firstIndex(where: { $0.number == item.number }) {
                index.remove(revision: items.remove(at: old).revision)
            }
            items.append(item)
            index.append(item)
            guard revision % 250 == 0 else { continue }
            index.remove(numbers: 0..<revision / 10)
            items.removeAll { $0.number < revision / 10 }
            for after in [0, revision - 200, revision] {
                #expect(Array(index.items(after: after)) == items.filter { $0.revision > after })
            }
            #expect(index.count == items.count && index.pages.count <= 1 + items.count / 48)
        }
    }

    @Test("an edit of the same length gives a block another key")
    func keys() {
        var replica = EvictingReplica(version: version)
        replica.run(post("..."))
        for _ in 0..<3 {
            replica.run(edit(1, length: 5))
            replica.evict()
        }
        #expect(Set(replica.packs.keys.map(\.key)).count == 3)
    }

    @Test("a room that is read and falls idle after each message writes each byte a few times")
    func slowChat() {
        var replica = EvictingReplica(version: version, blockBytes: 16 << 10)
        for _ in 0..<400 {
            replica.run(post(String(repeating: "x", count: 80)))
            replica.load(replica.driver.state.rooms.storedBlocks.suffix(1))
            replica.evict()
            #expect(replica.history.blockSizes.resident <= 2 << 10)
        }
        #expect(replica.packs.keys.totalLength <= 9 * replica.history.byteCount)
    }

    @Test("a longer block yields a peer's copy, until that part of it changes")
    func copies() throws {
        var peer = EvictingReplica(version: version)
        peer.run(post("one"), post("two"), edit(1, length: 5))
        var local = peer
        peer.evict()
        let reference = try #require(peer.driver.state.rooms.storedBlocks.first)
        local.run(post("three"), edit(3, length: 9))
        #expect(local.driver.state.rooms.copy(of: reference) == peer.packs[reference.name])
        local.run(.deleteMessage(sequence: 2))
        #expect(local.driver.state.rooms.copy(of: reference) == nil)
    }

    @Test("giving up messages keeps the later ones, whatever is evicted")
    func givingUp() {
        var resident = EvictingReplica(version: version)
        resident.run(post("one"), edit(1, length: 5))
        var evicting = resident
        evicting.evict()
        let histories = [resident, evicting].map { start in
            var replica = start
            replica.run(post("two"), post("three"))
            var history = replica.history
            _ = history.giveUp(1..<3, in: roomID(1), limits: StateLimits())
            return history
        }
        #expect(histories[0] == histories[1])
        #expect(histories[1].last(3).map(\.content) == ["[lost]", "[lost]", "three"])
        #expect(histories[1][2] == .lost(2, in: roomID(1)))
        #expect(histories[1].messages(changedAfter: 0, limit: 9) == [])
    }
}
