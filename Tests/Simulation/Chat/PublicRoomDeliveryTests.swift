import Protocols
import Testing

@testable import SimulationSupport

private func publish(_ content: String) -> RoomCommand.Action {
    .publish(content: content, data: nil, clientMessageID: nil)
}

private let listenAsBen = ChatRequest.listen(user: "ben", withInbox: true)

@Suite("Chat: subscriptions, mutes and bans on open connections")
struct PublicRoomDeliveryTests {
    @Test("each connection hears only of the subscribed rooms that its own token may read")
    func tokens() throws {
        var net = NodeNet.closed(1)
        let backend = net.connectUser("backend", write: ["moderate*:", "room*:", "user*:"])
        let rooms = [
            try net.createRoom("tea", users: nil, via: backend),
            try net.createRoom("vip", users: nil, via: backend),
        ]
        let clients = [["room*:"], ["room:tea"], []].map { net.connectUser("ben", read: $0) }
        for client in clients { _ = net.send(1, client, listenAsBen) }
        for action in [.subscribe("ben"), publish("a"), .unsubscribe("ben"), publish("b")] {
            let batch = Batch(rooms.map { .room($0.description, RoomCommand(action, by: nil)) })
            _ = net.ask(1, backend, ServiceMessage(batch))
        }
        let expected: [[String]] = [
            ["tea: ", "vip: ", "tea: a", "vip: a", "removed", "removed"],
            ["tea: ", "tea: a", "removed"], [],
        ]
        #expect(clients.map { Array(net.events(1, $0).dropFirst(2)) } == expected)
    }

    @Test(
        "a renewed token that allows more reloads a subscriber's inbox", arguments: ["ben", "cat"])
    func renewal(subscriber: String) throws {
        var net = NodeNet.closed(1)
        let backend = net.connectUser("backend", write: ["*"])
        let room = try net.createRoom("tea", users: nil, via: backend)
        net.run(.subscribe(subscriber), in: room, by: nil, via: backend)
        let client = net.connectUser("ben")
        _ = net.send(1, client, listenAsBen)
        for scopes in [[], ["room:tea"], ["room:tea"]] {
            let token = Access(
                issuer: "web", user: "ben", expires: WallTime(milliseconds: .max),
                write: scopes.compactMap(Scope.init))
            net.step(1, .access(client, token, lasts: true))
            net.run(50)
        }
        #expect(
            Array(net.events(1, client).dropFirst(2)) == (subscriber == "ben" ? ["reload"] : []))
    }

    @Test("a mute and a ban are named, even within a snapshot", arguments: [false, true])
    func restrictions(isInSnapshot: Bool) throws {
        var net = NodeNet.ready {
            $0.limits.snapshotLogBytes = 1_000
            $0.raft.trailingBytes = 0
        }
        let (leader, away) = (net.leader, net.followers[0])
        let room = try net.createRoom("tea", users: nil)
        net.run(.subscribe("ben"), in: room, by: nil)
        let requests: [ChatRequest] = [
            .joinRoom(room: room, user: "cat", DeliveryStart(), wantsUpdates: true),
            .joinRoom(room: room, user: "cat", since: nil),
            .joinRoom(room: room, user: "ben", since: nil),
            .watchRoom(room: room, user: "ben", DeliveryStart()),
            .watchRoom(room: room, user: "cat", DeliveryStart()), listenAsBen,
        ]
        let clients = requests.map { _ in net.connectClient(away) }
        for (client, request) in zip(clients, requests) { _ = net.send(away, client, request) }
        if isInSnapshot { net.isolate(away) }
        net.run(.restrict("ben", .banned), in: room, by: nil, at: leader)
        net.run(.restrict("cat", .muted), in: room, by: nil, at: leader)
        for _ in 0..<30 { net.run(publish("later"), in: room, by: "ann", at: leader) }
        net.heal()
        let signal = Signal(to: .room(room), from: "ann", name: "later")
        _ = net.send(leader, net.connectClient(leader), .signal(signal), for: 3_000)
        let events = clients.map { net.events(away, $0) }
        #expect(events[2] == ["joined", "-ben banned"])
        #expect(events[3] == ["watching", "watcher banned"])
        #expect(events[5] == ["listening", "reload", isInSnapshot ? "reload" : "removed"])
        #expect(events.map { $0.count { $0 == "muted" } } == [1, 0, 0, 0, 1, 0])
        #expect(net.sequences(away, clients[0]) == Array(1...30))
    }

    @Test("a node drops a muted user's signal that a lagging node has let through")
    func lateSignal() throws {
        var net = NodeNet.ready()
        let (room, watcher) = (try net.createRoom("tea", users: nil), net.connectClient(2))
        _ = net.send(2, watcher, .watchRoom(room: room, user: "ann", DeliveryStart()))
        net.run(.restrict("ben", .muted), in: room, by: nil)
        for user in ["ben", "cat"] {
            let signal = Signal(to: .room(room), from: user, name: user)
            net.step(2, .peer(node(1), .signal(signal, after: .zero)))
        }
        #expect(net.events(2, watcher) == ["watching", "signal cat"])
    }

    @Test("a guest from another cluster learns of a mute and a ban, and is not told to retry")
    func guest() throws {
        var net = FederationNet.ready([1, 1])
        let (room, _, bob) = net.shareRoom()
        net.nets[0].run(.restrict("bob", .muted), in: room, by: nil)
        #expect(
            net.send(1, bob, sendMessage(room, "bob", "a"))
                == [.chat(.messageFailed(room: room, clientMessageID: nil, .muted))])
        net.nets[0].run(.restrict("bob", .banned), in: room, by: nil)
        net.run(500)
        #expect(net.nets[1].events(1, bob).last == "-bob banned")
        #expect(
            net.send(1, bob, .joinRoom(room: room, user: "bob", since: nil))
                == [.chat(.joinFailed(room: room, .banned))])
    }
}
