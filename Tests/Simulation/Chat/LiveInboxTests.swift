import Protocols
import Testing

@testable import SimulationSupport

private func publish(_ content: String) -> RoomCommand.Action {
    .publish(content: content, data: nil, clientMessageID: nil)
}

extension NodeNet {
    fileprivate mutating func listen(as user: String, at id: UInt32 = 1) -> ConnectionID {
        let client = connectClient(id)
        _ = send(id, client, .listen(user: user, withInbox: true))
        return client
    }

    /// Applies the commands in one entry, and lets some time pass.
    fileprivate mutating func runAtOnce(
        _ actions: [(RoomCommand.Action, by: String?)], in room: UniqueID,
        for milliseconds: Int64 = 50
    ) {
        let batch = Batch(actions.map { .room(room.description, RoomCommand($0, by: $1)) })
        _ = send(
            1, connectClient(1), .service(ServiceMessage(batch), request: nil), for: milliseconds)
    }
}

@Suite("Chat: live inboxes and the changes of rooms")
struct LiveInboxTests {
    @Test("a listener hears of its own private rooms only, from their creation to their deletion")
    func life() throws {
        var net = NodeNet.ready()
        let clients = [net.listen(as: "ben", at: 2), net.listen(as: "eve", at: 2)]
        let (deal, tea) = (
            try net.createRoom("deal", users: ["ann", "ben"]), try net.createRoom("tea", users: nil)
        )
        for room in [deal, tea] {
            net.run(publish("a"), in: room, by: "ann")
            net.run(.markRead(sequence: 1), in: room, by: "ben")
            net.run(.markRead(sequence: 1), in: room, by: "ann")
            net.run(.deleteMessage(sequence: 1), in: room, by: nil)
            net.run(.deleteRoom, in: room, by: nil)
        }
        #expect(
            clients.map { net.events(2, $0) } == [
                [
                    "listening", "reload", "deal: ", "deal: a", "deal: a", "deal: [deleted]",
                    "removed",
                ],
                ["listening", "reload"],
            ])
    }

    @Test("changes are coalesced, and a user who is removed meanwhile gets none of them")
    func coalescing() throws {
        var net = NodeNet.ready(1)
        let room = try net.createRoom("deal", users: ["ann", "ben"])
        let clients = [net.listen(as: "ann"), net.listen(as: "ben")]
        net.runAtOnce(
            [(publish("a"), "ann"), (.removeUser("ben"), nil), (publish("b"), "ann")], in: room)
        #expect(clients.map { net.events(1, $0).dropFirst(2) } == [["deal: b"], ["removed"]])
    }

    @Test("the notices for a large room are spread over time, and each listener gets one")
    func pacing() throws {
        var net = NodeNet.ready(1) { $0.state.itemsPerSlice = 7 }
        let users = (0..<100).map { "u\($0)" }
        let room = try net.createRoom("all", users: users + (0..<50).map { "u\($0) is away" })
        let small = try net.createRoom("pair", users: ["eve"])
        let clients = (users + ["eve"]).map { net.listen(as: $0) }
        net.runAtOnce([(publish("a"), "u0")], in: room, for: 20)
        // A small room does not wait for it.
        net.runAtOnce([(publish("b"), "eve")], in: small, for: 40)
        #expect(net.events(1, clients[100]).last == "pair: b")
        #expect((1..<90).contains(clients.count { net.events(1, $0).count == 3 }))
        _ = net.send(1, net.connectClient(1), .listRooms, for: 200)
        #expect(
            clients.map { net.events(1, $0).dropFirst(2) } == users.map { _ in ["all: a"] } + [
                ["pair: b"]
            ])
    }

    @Test(
        "followers and listeners learn of changes, even within a snapshot",
        arguments: [false, true])
    func roomChanges(isInSnapshot: Bool) throws {
        var net = NodeNet.ready {
            $0.limits.snapshotLogBytes = 1_000
            $0.raft.trailingBytes = 0
        }
        let (leader, away) = (net.leader, net.followers[0])
        let (room, busy) = (
            try net.createRoom("deal", users: ["ann"]), try net.createRoom("busy", users: nil)
        )
        let clients = [
            net.connectClient(away), net.connectClient(away), net.listen(as: "ann", at: away),
        ]
        _ = net.send(away, clients[0], .watchRoom(room: room, user: "ann", DeliveryStart()))
        _ = net.send(away, clients[1], .joinRoom(room: room, user: "ann", since: nil))
        if isInSnapshot { net.isolate(away) }
        let update = RoomCommand.Action.update(RoomEdit(description: "sold"))
        for action in [update, update, .addUser("ben")] {
            net.run(action, in: room, by: nil, at: leader)
        }
        for _ in 0..<30 { net.run(publish("later"), in: busy, by: "ann", at: leader) }
        net.heal()
        _ = net.send(leader, net.connectClient(leader), .listRooms, for: 3_000)
        #expect(
            clients.map { net.events(away, $0) } == [
                [
                    "watching", "+ann", "now sold",
                    isInSnapshot ? "somebody is unlisted" : "ben is editor",
                ],
                ["joined"], ["listening", "reload", isInSnapshot ? "reload" : "deal: "],
            ])
    }

    @Test("only a moderator updates a room")
    func updates() throws {
        let update = RoomCommand.Action.update(RoomEdit(description: "sold", data: .set([55])))
        var room = RoomDriver(users: ["ann"], version: 21)
        #expect(room.run(update) == .failed(.unauthorized))
        room.run(update, by: nil)
        room.run(.update(RoomEdit(description: "gone")), by: nil)
        let updated = try #require(room.state.room(room.room))
        #expect(updated.description == "gone" && updated.data == [55])
        try room.expectSnapshotRestores()
    }

    @Test(
        "another user's change is named until the author replaces all of it",
        arguments: [20, 21] as [UInt32])
    func changedBy(version: UInt32) throws {
        var room = RoomDriver(version: version)
        room.publish(["I offer 10"])
        var names: [String?] = []
        let changes: [(RoomCommand.Action, String?)] = [
            (.edit(sequence: 1, MessageEdit(content: "I offer 1000")), nil),
            (.edit(sequence: 1, MessageEdit(data: .set([55]))), "ann"),
            (.edit(sequence: 1, MessageEdit(content: "I offer 10")), "ann"),
            (.edit(sequence: 1, MessageEdit(content: "I offer 10", data: .set(nil))), "ann"),
            (.deleteMessage(sequence: 1), nil),
        ]
        for (action, user) in changes {
            room.run(action, by: user)
            let message = try room.page().messages[0]
            #expect(try ChatMessage(decoding: message.encoded()) == message)
            names.append(message.changedBy)
            try room.expectSnapshotRestores()
        }
        let moderator = version == 21 ? "[moderator]" : nil
        #expect(names == [moderator, moderator, moderator, nil, moderator])
    }
}
