import Protocols
import Testing

@testable import SimulationSupport

private func post(_ id: String? = nil) -> RoomCommand.Action {
    .publish(content: "a", data: nil, clientMessageID: id)
}

private let edit = RoomCommand.Action.edit(sequence: 1, MessageEdit(content: "b"))
private let delete = RoomCommand.Action.deleteMessage(sequence: 1)

extension RoomDriver {
    /// A private room in which ann has sent the message "k".
    fileprivate static func withMessage(version: UInt32 = 17) -> RoomDriver {
        var room = RoomDriver(users: ["ann"], version: version)
        room.run(post("k"))
        return room
    }

    /// Why each action fails if it is the next one.
    func failures(_ actions: [RoomCommand.Action], by user: String?) -> [RoomFailure?] {
        actions.map { action in
            var copy = self
            guard case .failed(let failure)? = copy.run(action, by: user) else { return nil }
            return failure
        }
    }
}

@Suite("Chat: roles and closed rooms")
struct RoleTests {
    private let actions: [RoomCommand.Action] = [
        .markRead(sequence: 1), post("k"), post(), edit, delete, .deleteRoom,
    ]

    @Test(
        "a role allows the first few actions, and a retry always gets its answer",
        arguments: zip([UserRole.reader, .poster, .editor], [2, 3, 6]))
    func roles(role: UserRole, allowed: Int) throws {
        var room = RoomDriver.withMessage()
        room.run(.setRole("ann", role), by: nil)
        room.run(.addUser("ann"), by: nil)
        #expect(
            room.failures(actions, by: "ann")
                == actions.indices.map { $0 < allowed ? nil : .unauthorized })
        #expect(room.state.rooms.mayPost(room.room, as: RoomRequester("ann")) == (role != .reader))
        try room.expectSnapshotRestores()
    }

    @Test("a room is created with roles")
    func initialRoles() throws {
        var room = RoomDriver(version: NodeConfiguration.newestVersion)
        var command = RoomCommand.creation(
            description: "", users: ["cat"],
            roles: [("ben", .editor), ("ben", .reader), ("ann", .poster)], by: "ann")
        (command.requester.role, command.origin.id) = (.moderator, roomID(2))
        _ = room.apply(.service(.room("desk", command)))
        let (created, users) = (try #require(room.state.room(roomID(2))), ["ann", "ben", "cat"])
        #expect(users.allSatisfy { created.lists($0) })
        #expect(users.map { created.role(of: $0) } == [.poster, .reader, .editor])
        try room.expectSnapshotRestores()
    }

    @Test("a retry may reorder the roles of a new room, but not change them")
    func identityOfCreation() {
        func identity(_ roles: (user: String, role: UserRole)...) -> ServiceMessage {
            Chat.identity(
                of: .room("a", .creation(description: "", users: [], roles: roles, by: "ann")))
        }
        #expect(
            identity(("a", .reader), ("b", .poster)) == identity(("b", .poster), ("a", .reader)))
        #expect(identity(("a", .reader)) != identity(("a", .poster)))
    }

    @Test("a closed room is read-only, but a moderator can still erase")
    func closing() throws {
        var room = RoomDriver.withMessage()
        room.run(.setRole("ben", .reader), by: nil)
        #expect(room.run(.setClosed(true)) == .failed(.unauthorized))
        room.run(.setClosed(true), by: nil)
        #expect(
            room.failures(actions, by: "ann")
                == actions.indices.map { $0 < 2 ? nil : .invalidState })
        #expect(room.failures([edit, delete, .deleteRoom], by: nil) == [.invalidState, nil, nil])
        #expect(room.state.rooms.mayRead(room.room, as: RoomRequester("ann")))
        try room.expectSnapshotRestores()
        room.run(.setClosed(false), by: nil)
        #expect(room.failures(actions, by: "ann").allSatisfy { $0 == nil })
    }

    @Test("removing a user forgets the role and frees its memory")
    func removal() {
        var room = RoomDriver.withMessage()
        let before = room.state.rooms
        room.run(.setRole("ben", .reader), by: nil)
        room.run(.removeUser("ben"), by: nil)
        #expect(room.state.rooms == before && room.state.rooms.byteCount == before.byteCount)
    }

    @Test(
        "a restriction applies within its batch, and is rolled back with it",
        arguments: [RoomCommand.Action.setClosed(true), .setRole("ann", .reader)])
    func batch(restriction: RoomCommand.Action) {
        var room = RoomDriver.withMessage()
        let (before, message) = (room.state.rooms, room.message(post(), by: "ann"))
        let restrict = room.message(restriction, by: nil)
        _ = room.batch([message, restrict, message])
        #expect(room.state.rooms == before)
        room.run(restriction, by: nil)
        let restricted = room.state.rooms
        _ = room.batch([room.message(.addUser("ben"), by: nil), message])
        #expect(room.state.rooms == restricted)
    }

    @Test("an old entry has no event for a read position")
    func olderVersion() {
        var room = RoomDriver.withMessage(version: 16)
        room.run(.markRead(sequence: 1))
        #expect(room.events == [])
    }

    @Test("each change is reported once, and nothing else is")
    func reports() {
        var chat = Chat()
        var reported: [String] = []
        let actions: [RoomCommand.Action] = [
            .create(description: "", users: ["ann"]), post("k"), post("k"), edit, delete, delete,
            .addUser("ann"), .addUser("ben"), .setRole("ben", .editor), .setRole("ben", .reader),
            .removeUser("ben"), .removeUser("ben"), .markRead(sequence: 1), .setClosed(true),
            post(),
            .deleteRoom,
        ]
        for (index, action) in actions.enumerated() {
            var entry = applied(UInt64(index + 1), seconds: 0, version: 17)
            entry.reportsAllRoomChanges = true
            var command = RoomCommand(action, by: "ann")
            (command.requester.role, command.origin.id) = (.moderator, roomID(1))
            _ = try? chat.apply(.room(command), to: index == 0 ? "tea" : "\(roomID(1))", &entry)
            reported += entry.roomChanges.map {
                "\($0.kind) \($0.user) \($0.sequence) \($0.revision)"
            }
        }
        #expect(
            reported == [
                "roomCreated ann 0 0", "message ann 1 0", "edited ann 1 1", "deleted ann 1 2",
                "users ben 1 2", "users ben 1 2", "users ben 1 2", "roomDeleted ann 1 2",
            ])
    }
}
