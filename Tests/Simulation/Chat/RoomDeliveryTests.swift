import Protocols
import Testing

@testable import SimulationSupport

private func publish(_ content: String) -> RoomCommand.Action {
    .publish(content: content, data: nil, clientMessageID: nil)
}

private func edit(_ sequence: UInt64, _ content: String) -> RoomCommand.Action {
    .edit(sequence: sequence, MessageEdit(content: content))
}

@Suite("Chat: watchers, changes and signals")
struct RoomDeliveryTests {
    @Test("changes and signals reach only those who asked, on all nodes")
    func followers() throws {
        var net = NodeNet.ready()
        let room = try net.createRoom("tea", users: nil)
        let (old, new, watcher) = (net.connectClient(1), net.connectClient(2), net.connectClient(3))
        _ = net.send(1, old, .joinRoom(room: room, user: "ann", since: nil))
        _ = net.send(
            2, new, .joinRoom(room: room, user: "ben", DeliveryStart(), wantsUpdates: true))
        let applied = net[3].state.applied
        _ = net.send(3, watcher, .watchRoom(room: room, user: nil, DeliveryStart()))
        _ = net.send(2, new, .signal(Signal(to: .room(room), from: "ben", name: "typing")))
        #expect(net[3].state.applied == applied)
        net.run(publish("a"), in: room, by: "ann")
        net.run(edit(1, "b"), in: room, by: "ann")
        #expect(net.events(1, old) == ["joined", "+ben", "a"])
        #expect(net.events(2, new) == ["joined", "a", "r1 b"])
        #expect(net.events(3, watcher) == ["watching", "signal typing", "a", "r1 b"])
    }

    @Test("a rejoin brings the missed messages, then the latest changes", arguments: [1, 128])
    func rejoin(batch: Int) throws {
        var net = NodeNet.ready(1) { $0.limits.historyBatch = batch }
        let room = try net.createRoom("tea", users: nil)
        let actions = [
            publish("a"), publish("b"), edit(1, "known"), edit(2, "interim"), publish("c"),
            .deleteMessage(sequence: 1), edit(2, "final"),
        ]
        for action in actions { net.run(action, in: room, by: "ann") }
        let client = net.connectClient(1)
        let start = DeliveryStart(since: 2, revision: 1)
        net.step(1, .request(client, .chat(.watchRoom(room: room, user: nil, start))))
        net.run(publish("d"), in: room, by: "ann")
        let events = net.events(1, client)
        #expect(events.filter { $0 != "d" } == ["watching", "c", "r3 [deleted]", "r4 final"])
        #expect(net.sequences(1, client) == [3, 4])
    }

    @Test("an unwatch that follows its watch at once still ends it, but not a membership")
    func unwatch() throws {
        var net = NodeNet.ready()
        let room = try net.createRoom("tea", users: nil)
        let (watcher, member) = (net.connectClient(2), net.connectClient(2))
        _ = net.send(2, member, .joinRoom(room: room, user: "ann", since: nil))
        for client in [watcher, member] {
            net.step(2, .request(client, .chat(.watchRoom(room: room, user: nil, DeliveryStart()))))
            _ = net.send(2, client, .unwatchRoom(room: room))
        }
        net.run(publish("a"), in: room, by: "ann")
        #expect(net.events(2, watcher) == ["watching", "unwatched"])
        #expect(net.events(2, member) == ["joined", "watching", "unwatched", "a"])
    }

    @Test("a user's signal arrives once per connection")
    func userSignals() throws {
        var net = NodeNet.ready()
        let room = try net.createRoom("tea", users: nil)
        let (both, other) = (net.connectClient(2), net.connectClient(3))
        _ = net.send(2, both, .listen(user: "ben"))
        _ = net.send(
            2, both, .joinRoom(room: room, user: "ben", DeliveryStart(), wantsUpdates: true))
        _ = net.send(3, other, .listen(user: "cat"))
        _ = net.send(
            1, net.connectClient(1), .signal(Signal(to: .user("ben"), from: "ann", name: "hi")))
        #expect(net.events(2, both) == ["listening", "joined", "signal hi"])
        #expect(net.events(3, other) == ["listening"])
    }

    @Test("a node holds a signal until it has applied what its sender had")
    func heldSignal() throws {
        var net = NodeNet.ready()
        let room = try net.createRoom("tea", users: ["ann", "ben"])
        let ben = net.connectClient(2)
        _ = net.send(
            2, ben, .joinRoom(room: room, user: "ben", DeliveryStart(), wantsUpdates: true))
        let signal = Signal(to: .room(room), from: "ann", name: "typing")
        net.step(2, .peer(node(1), .signal(signal, after: net[2].state.applied.index.next)))
        net.run(publish("a"), in: room, by: "ann")
        #expect(net.events(2, ben) == ["joined", "a", "signal typing"])
    }

    @Test("nothing reaches a removed user, even within a snapshot", arguments: [false, true])
    func removal(isInSnapshot: Bool) throws {
        var net = NodeNet.ready {
            $0.limits.snapshotLogBytes = 1_000
            $0.raft.trailingBytes = 0
        }
        let (leader, away) = (net.leader, net.followers[0])
        let room = try net.createRoom("tea", users: ["ann", "ben"])
        let clients = (0..<3).map { _ in net.connectClient(away) }
        _ = net.send(
            away, clients[0],
            .joinRoom(room: room, user: "ben", DeliveryStart(), wantsUpdates: true))
        _ = net.send(away, clients[1], .watchRoom(room: room, user: "ben", DeliveryStart()))
        _ = net.send(away, clients[2], .watchRoom(room: room, user: "ann", DeliveryStart()))
        net.run(publish("a"), in: room, by: "ann", at: leader)
        if isInSnapshot { net.isolate(away) }
        let batch = [
            RoomCommand(.removeUser("ben"), by: nil), RoomCommand(edit(1, "b"), by: "ann"),
        ]
        let sender = net.connectClient(leader)
        _ = net.ask(
            leader, sender, ServiceMessage(Batch(batch.map { .room(room.description, $0) })))
        for _ in 0..<30 { net.run(publish("later"), in: room, by: "ann", at: leader, via: sender) }
        net.heal()
        let signal = Signal(to: .room(room), from: "ann", name: "later")
        _ = net.send(leader, sender, .signal(signal), for: 3_000)
        let notes = net.notes[Int(away) - 1]
        #expect(
            notes.contains { if case .snapshotInstalled = $0 { true } else { false } }
                == isInSnapshot)
        #expect(net.events(away, clients[0]) == ["joined", "a", "-ben removed"])
        #expect(net.events(away, clients[1]) == ["watching", "a", "watch ended"])
        let stayed = net.events(away, clients[2])
        #expect(stayed.contains("r1 b") && stayed.contains("signal later"))
        #expect(net.sequences(away, clients[2]) == Array(1...31))
    }

    @Test(
        "a new read position reaches only those who asked, even within a snapshot",
        arguments: [false, true])
    func readPositions(isInSnapshot: Bool) throws {
        var net = NodeNet.ready {
            $0.limits.snapshotLogBytes = 1_000
            $0.raft.trailingBytes = 0
        }
        let (leader, away) = (net.leader, net.followers[0])
        let room = try net.createRoom("tea", users: ["ann", "ben"])
        let clients = (0..<3).map { _ in net.connectClient(away) }
        _ = net.send(away, clients[0], .listen(user: "ben", withPositions: true))
        _ = net.send(away, clients[1], .listen(user: "ben"))
        _ = net.send(away, clients[2], .listen(user: "ann", withPositions: true))
        if isInSnapshot { net.isolate(away) }
        let ben = net.connectClient(leader)
        _ = net.send(leader, ben, .joinRoom(room: room, user: "ben", since: nil))
        _ = net.send(
            leader, ben,
            .sendMessage(
                room: room, user: "ben", content: "a", clientMessageID: nil, data: nil,
                marksRead: true)
        )
        net.run(.markRead(sequence: 1), in: room, by: "ben", at: leader)
        for _ in 0..<30 { net.run(publish("later"), in: room, by: "ann", at: leader) }
        net.heal()
        _ = net.send(leader, ben, .listen(user: "ben"), for: 3_000)
        let notes = net.notes[Int(away) - 1]
        #expect(
            notes.contains { if case .snapshotInstalled = $0 { true } else { false } }
                == isInSnapshot)
        #expect(
            clients.map { net.events(away, $0) }
                == [["listening", "read 1"], ["listening"], ["listening"]])
    }

    @Test("a closed room refuses a guest for good, and signals too")
    func closedToGuests() throws {
        var net = FederationNet.ready([1, 1])
        let (room, ann, bob) = net.shareRoom()
        #expect(net.nets[0].run(.setClosed(true), in: room, by: nil) == .success(.done))
        #expect(
            net.send(
                1, bob, .sendMessage(room: room, user: "bob", content: "a", clientMessageID: nil))
                == [.chat(.messageFailed(room: room, clientMessageID: nil, .invalidRequest))])
        #expect(
            net.send(0, ann, .signal(Signal(to: .room(room), from: "ann", name: "typing")))
                == [.chat(.requestFailed(.signal(.room(room)), .invalidState))])
    }

    @Test("other clusters get no data, and cannot see private rooms")
    func federation() throws {
        var net = FederationNet.ready([1, 1])
        let (room, ann, bob) = net.shareRoom()
        let secret = try net.nets[0].createRoom("secret", users: ["bob"])
        func send(as user: String) -> ChatRequest {
            .sendMessage(
                room: room, user: user, content: "a", clientMessageID: nil, data: [0x31])
        }
        _ = net.send(0, ann, send(as: "ann"))
        #expect(net.state(1).lastMessages(in: room, limit: 9).map(\.isPlain) == [true])
        let deletion = net.send(0, ann, .deleteMessage(room: room, user: "ann", sequence: 1))
        guard case .chat(.changeDone(_, let receipt))? = deletion.first else {
            throw RequestError.messageNotFound
        }
        #expect(receipt.hasRemoteCopies)
        #expect(
            net.send(1, bob, send(as: "bob"))
                == [.chat(.messageFailed(room: room, clientMessageID: nil, .invalidState))])
        for action in [publish("b"), edit(1, "b"), .deleteMessage(sequence: 1), .deleteRoom] {
            #expect(
                net.nets[1].run(action, in: room, by: "ann") == .success(.failed(.invalidState)))
        }
        guard case .chat(.globalRoomsList(let rooms, _))? = net.send(1, bob, .discoverRooms).first
        else { throw RequestError.unavailable }
        #expect(rooms.map(\.id) == [room])
        let (caller, from) = (net.nets[0].connectClient(1), net.names[1])
        net.nets[0].call(1, caller, .joinRoom(room: secret, user: "bob", from: from))
        net.nets[0].run(50)
        #expect(net.state(0).members(of: secret) == [])
        net.nets[0].remoteEffects = []
        net.nets[0].run(.deleteRoom, in: room, by: nil)
        net.run(500)
        #expect(net.state(1).room(room) == nil)
    }
}

@Suite("Chat: permissions")
struct RoomPermissionTests {
    private var net = NodeNet.closed()
    private let backend: ConnectionID
    private let tea: UniqueID
    private let secret: UniqueID

    init() throws {
        backend = net.connectUser("backend", write: ["moderate*:", "room*:", "user*:"])
        tea = try net.createRoom("tea", users: nil, via: backend)
        secret = try net.createRoom("secret", users: ["ann"], via: backend)
        for room in [tea, secret] { net.run(publish("a"), in: room, by: "ann", via: backend) }
    }

    private mutating func names(_ client: ConnectionID, as user: String? = nil) -> [String]? {
        let query = ChatQuery(.rooms(name: nil, Paging()), by: user)
        guard case .success(.rooms(let rooms, _)) = net.ask(1, client, .room("", query: query))
        else {
            return nil
        }
        return rooms.map(\.creation.name)
    }

    @Test("room permissions do not open a private room, and its users need none")
    mutating func privateRooms() {
        let (ann, ben) = (net.connectUser("ann"), net.connectUser("ben", write: ["room*:"]))
        #expect(names(ann) == ["secret"] && names(ben) == ["tea"] && names(ben, as: "ann") == nil)
        #expect(names(backend) == ["tea", "secret"] && names(backend, as: "ben") == ["tea"])
        #expect(
            net.run(publish("b"), in: secret, by: nil, via: ben) == .success(.failed(.unauthorized))
        )
        #expect(net.run(publish("b"), in: tea, by: nil, via: ann) == .failure(.forbidden))
        #expect(net.run(.addUser("ben"), in: secret, by: nil, via: ann) == .failure(.forbidden))
        net.run(publish("b"), in: secret, by: nil, via: ann)
        #expect(net[1].state.lastMessages(in: secret, limit: 9).map(\.user) == ["ann", "ann"])
        #expect(
            net.send(1, ben, .joinRoom(room: secret, user: "ben", since: nil))
                == [.chat(.joinFailed(room: secret, .unauthorized))])
        #expect(
            net.send(1, ben, .createRoom(name: "secret", creator: "ben", description: ""))
                == [.chat(.createFailed(.nameTaken))])
    }

    @Test("only a moderator sets roles and closes rooms")
    mutating func restrictions() {
        let ann = net.connectUser("ann", write: ["room*:"])
        for action in [RoomCommand.Action.setRole("ann", .editor), .setClosed(true)] {
            #expect(net.run(action, in: secret, by: nil, via: ann) == .failure(.forbidden))
            #expect(net.run(action, in: secret, by: nil, via: backend) == .success(.done))
        }
        #expect(net.run(.setClosed(true), in: tea, by: nil, via: ann) == .failure(.forbidden))
    }

    @Test("a listener learns no position in a room that its token does not cover")
    mutating func hiddenPositions() {
        let clients = [net.connectUser("ann"), net.connectUser("ann", read: ["room:tea"])]
        for client in clients { _ = net.send(1, client, .listen(user: "ann", withPositions: true)) }
        net.run(.markRead(sequence: 1), in: tea, by: "ann", via: backend)
        #expect(clients.map { net.events(1, $0) } == [["listening"], ["listening", "read 1"]])
    }

    @Test("a moderator has its power only as itself, and only as far as its token goes")
    mutating func moderators() {
        let delete = RoomCommand.Action.deleteMessage(sequence: 1)
        #expect(
            net.run(delete, in: tea, by: "ben", via: backend) == .success(.failed(.unauthorized)))
        let auditor = net.connectUser("cat", read: ["moderate:secret"])
        _ = net.send(1, auditor, .joinRoom(room: secret, user: "cat", since: nil))
        #expect(net.events(1, auditor) == ["joined", "a"])
        #expect(
            net.send(1, auditor, sendMessage(secret, "cat", "b"))
                == [.chat(.messageFailed(room: secret, clientMessageID: nil, .forbidden))])
        #expect(
            net.run(delete, in: secret, by: nil, via: auditor) == .success(.failed(.unauthorized)))
        net.run(delete, in: secret, by: nil, via: backend)
        #expect(net[1].state.lastMessages(in: secret, limit: 1).map(\.isDeleted) == [true])
    }

    @Test("a moderator may join at a node that has not replayed its log yet")
    mutating func moderatorAfterRestart() {
        net.restart(1)
        let auditor = net.connectUser("cat", read: ["moderate*:"])
        _ = net.send(1, auditor, .joinRoom(room: secret, user: "cat", since: nil), for: 3_000)
        #expect(net.events(1, auditor) == ["joined", "a"])
    }

    @Test("a node that has not replayed its log yet refuses a moderator's expired token at once")
    mutating func expiredModeratorAfterRestart() {
        net.restart(1)
        let client = net.connectClient(1)
        let token = Access(
            issuer: "web", user: "cat", expires: WallTime(milliseconds: 0),
            write: ["*"].compactMap(Scope.init))
        net.step(1, .access(client, token, lasts: false))
        let delete = RoomCommand.Action.deleteMessage(sequence: 1)
        #expect(net.run(delete, in: secret, by: nil, via: client) == .failure(.unauthenticated))
    }

    @Test("a client can neither claim a role nor send the agent's commands")
    mutating func forgery() {
        let ben = net.connectUser("ben", write: ["room*:"])
        var command = RoomCommand(.deleteMessage(sequence: 1), by: nil)
        command.requester.role = .moderator
        #expect(
            net.ask(1, ben, .room(tea.description, command)) == .success(.failed(.unauthorized)))
        let query = ChatQuery(
            .rooms(name: nil, Paging(), RoomVisibility(moderated: [.all])), by: nil)
        guard case .success(.rooms(let rooms, _)) = net.ask(1, ben, .room("", query: query)) else {
            Issue.record("the list must be answered")
            return
        }
        #expect(rooms.map(\.creation.id) == [tea])
        let join = ChatCommand.joinAsModerator(
            room: secret, user: "ben", connection: ben, at: wall(0))
        let message = ServiceMessage(Chat.self, secret.description, command: join)
        #expect(net.ask(1, ben, message) == .failure(.forbidden))
        #expect(
            net.ask(1, net.connectUser("root", write: ["*"]), message) == .failure(.invalidRequest))
    }

    @Test("a token's user must be a valid name to appear in a room", arguments: [" a", "a\u{1B}"])
    mutating func invalidTokenUser(name: String) {
        let client = net.connectUser(name, write: ["room:tea"])
        #expect(net.run(publish("b"), in: tea, by: nil, via: client) == .failure(.invalidRequest))
        #expect(
            net.send(1, client, .signal(Signal(to: .room(tea), from: nil, name: "typing")))
                == [.chat(.requestFailed(.signal(.room(tea)), .invalidRequest))])
    }

    @Test("a retry gets its first answer although the room is gone")
    mutating func retryAfterDeletion() {
        let ann = net.connectUser("ann", write: ["room:tea"])
        let delete = ServiceMessage.room(tea.description, RoomCommand(.deleteRoom, by: nil))
        for _ in 0..<2 {
            #expect(net.ask(1, ann, ServiceMessage(Batch([delete], key: "k"))) == .success(.done))
        }
        #expect(
            net.run(publish("b"), in: tea, by: nil, via: ann) == .success(.failed(.roomNotFound)))
    }
}
