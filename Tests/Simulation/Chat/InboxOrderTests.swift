import Protocols
import Testing

@testable import ParleyChat
@testable import SimulationSupport

@Suite("Chat: the order of a large inbox")
struct InboxOrderTests {
    private var rooms = Rooms()
    private var prng = Prng(seed: 1)
    private var index: UInt64 = 0

    private mutating func create(_ number: UInt64, named name: String, for user: String) {
        index += 1
        let creation = RoomCreation(
            id: roomID(number), name: name, creator: "ann", description: "", admin: NodeID(1),
            at: WallTime(milliseconds: 0))
        rooms.insert(Room(creation, creationIndex: LogIndex(index)))
        rooms.makePrivate(creation.id)
        rooms.addUser(user, to: creation.id)
    }

    private mutating func post(in number: UInt64, at seconds: Int64) {
        let time = ClusterTime.zero + .seconds(seconds)
        rooms.change(roomID(number)) { room in
            let message = ChatMessage.lost(room.history.lastSequence + 1, in: room.id).unchanged
            _ = room.history.append(message, stamp: time, limits: StateLimits())
        }
    }

    /// All pages of ben's inbox.
    private func inbox(_ prefix: String, limit: Int) -> [InboxPosition] {
        var (paging, found) = (Paging(limit: limit), [InboxPosition]())
        while let page = rooms.inboxPage(prefix, paging, RoomVisibility(), of: "ben") {
            found += page.positions
            guard page.hasMore else { break }
            #expect(page.positions.count == limit)
            paging.after = page.positions.last?.description
        }
        return found
    }

    private var failure: String? {
        var check = Invariants()
        rooms.checkInvariants(&check)
        return check.failure
    }

    @Test("the pages have the order of the histories after messages, expiry and deletions")
    mutating func order() {
        for number: UInt64 in 1...400 {
            let name = "\(prng.below(20) == 0 ? "rare" : "usual")/\(number)"
            create(number, named: name, for: prng.below(4) == 0 ? "cat" : "ben")
            if number % 9 == 0 { rooms.remove(roomID(1 + prng.below(number))) }
        }
        for step: Int64 in 0..<600 { post(in: 1 + prng.below(400), at: step / 3) }
        for number: UInt64 in 1...100 {
            rooms.change(roomID(number)) {
                $0.history.expire(at: .zero + .seconds(200), age: .seconds(100))
            }
        }
        rooms.remove(roomID(400))
        #expect(failure == nil)
        for (prefix, limit) in [("", 50), ("", 7), ("usual/", 20), ("rare/", 1), ("none/", 1)] {
            let expected = rooms.table.map(\.value)
                .filter { $0.lists("ben") && $0.name.hasPrefix(prefix) }
                .map { InboxPosition($0.id, $0.creationIndex, lastMessageAt: $0.history.lastStamp) }
            #expect(inbox(prefix, limit: limit) == expected.sorted())
        }
    }

    @Test("a deleted room's users do not get the room that has its ID or its slot now")
    mutating func deleted() {
        create(1, named: "old", for: "ben")
        create(2, named: "kept", for: "ben")
        // The sweep removes these from the index before ben.
        for number in 0..<9 { rooms.addUser("a\(number)", to: roomID(1)) }
        rooms.remove(roomID(1))
        create(1, named: "new", for: "ben")
        #expect(rooms.listedRoomCount(of: "ben") == 3)
        #expect(inbox("", limit: 9).map(\.room) == [roomID(1), roomID(2)])
        rooms.forgetUser("ben", in: roomID(1))
        #expect(inbox("", limit: 9).map(\.room) == [roomID(2)])
        #expect(failure == nil)
    }

    @Test("an invariant notices a time that differs from the history")
    mutating func invariant() {
        create(1, named: "tea", for: "ben")
        post(in: 1, at: 1)
        for (_, slot) in rooms.positions { rooms.activity[slot] = nil }
        #expect(failure?.contains("the time of a room's last message") == true)
    }
}
