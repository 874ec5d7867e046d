import Protocols
import Testing

@testable import SimulationSupport

@Suite("Chat: a creator deletes only a room that nobody else has used")
struct PersonalRoomTests {
    /// A public room of ann.
    private var room = RoomDriver(version: 29)
    private let peer = ClusterName("b")

    private var exists: Bool { room.state.room(room.room) != nil }

    private static func post(_ content: String = "a") -> RoomCommand.Action {
        .publish(MessageDraft(content: content))
    }

    /// Ann's deletion, as a closed node logs it.
    private mutating func delete() -> ChatAnswer? {
        var command = RoomCommand(.deleteRoom, by: "ann")
        command.origin.onlyIfPersonal = true
        return room.apply(.service(.room(room.room.description, command)))?.chat
    }

    private mutating func beginVote(onlyIfPersonal: Bool = true) -> Outcome? {
        var deletion = RoomDeletion(
            room: room.room, user: "ann", connection: connection(1), transaction: roomID(2),
            participants: [peer])
        deletion.onlyIfPersonal = onlyIfPersonal
        return room.apply(.chat(.deleteRoom(deletion)))
    }

    private mutating func endVote() {
        room.apply(
            .chat(.decideDeletion(room: room.room, transaction: roomID(2), .commit(without: []))))
    }

    private mutating func expectRefusal() throws {
        try room.expectSnapshotRestores()
        #expect(delete() == .room(.failed(.unauthorized)))
        #expect(beginVote() == .refused(.unauthorized))
        #expect(exists)
    }

    @Test("her own messages, and others who only read, do not stop her")
    mutating func ownRoom() throws {
        room.run(Self.post())
        room.apply(joinOperation(1, "ben"))
        room.run(.subscribe("ben"), by: "ben")
        try room.expectSnapshotRestores()
        #expect(delete() == .room(.done) && !exists)
    }

    @Test("another user's message stops her, even once it is deleted")
    mutating func message() throws {
        room.run(Self.post(), by: "ben")
        try expectRefusal()
        room.run(.deleteMessage(sequence: 1), by: "ben")
        try expectRefusal()
    }

    @Test("another user's restriction stops her", arguments: Restriction.allCases)
    mutating func restricted(restriction: Restriction) throws {
        room.run(.restrict("eve", restriction), by: nil)
        try expectRefusal()
    }

    @Test("a guest of another cluster stops her, even under her name")
    mutating func guest() throws {
        let position = CallPosition(caller: peer)
        room.apply(.chat(.federation(.join(position, room: room.room, user: "ann", at: wall(1)))))
        let message = MessageSubmission(
            room: room.room, user: "ann", connection: .guest, id: roomID(3),
            draft: MessageDraft(content: "a"), at: wall(2))
        room.apply(.chat(.federation(.send(from: peer, message))))
        #expect(try room.page().messages.count == 1)
        try expectRefusal()
    }

    @Test("a message in a batch that is rolled back does not stop her")
    mutating func rolledBack() {
        let failing = room.message(.deleteMessage(sequence: 9), by: "ben")
        _ = room.batch([room.message(Self.post(), by: "ben"), failing])
        #expect(delete() == .room(.done))
    }

    @Test("a room from an older cluster version counts as used")
    mutating func olderRoom() throws {
        room = RoomDriver(version: 28)
        room.driver.setClusterVersion(29)
        try expectRefusal()
    }

    @Test("a message that is sent during the vote aborts the deletion, also after a snapshot")
    mutating func messageDuringVote() throws {
        #expect(beginVote() == .chat(.deletionBegun(transaction: roomID(2))))
        try room.expectSnapshotRestores()
        room.run(Self.post(), by: "ben")
        try room.expectSnapshotRestores()
        endVote()
        #expect(exists && room.state.rooms.deletions.isEmpty)
        #expect(
            room.state.clusters.table[peer]?.outbox.items.map(\.value)
                == [.rollbackDeletion(room: room.room, transaction: roomID(2))])
    }

    @Test("the deletion of a moderator, or on an open cluster, takes a used room")
    mutating func unconditional() {
        room.run(Self.post(), by: "ben")
        _ = beginVote(onlyIfPersonal: false)
        endVote()
        #expect(!exists)
    }
}
