import Protocols

/// Chat benchmarks. Each state is built at its usual size, given here, and at ten times that. Each row
/// runs on a copy of its state. In an `.ask` row, `$0` is the request's position in a batch or bulk.
extension StepState {
    private static let peer = ClusterName("peer")

    /// Ten times 1,000 is the default of `MEMBER_LIMIT`.
    static var chat: [StepState] {
        [
            StepState("chat-members", 1_000, members),
            StepState("chat-rooms", 1_000, rooms),
            StepState("chat-history", 10_000, history),
            // One connection is in a room under many names.
            StepState("chat-names", 1_000) { node, size in
                let room = create("r", &node)
                for number in 0..<size { node.send(.chat(join(room, as: "u\(number)"))) }
                return [.chat("join", join(room, as: "ann")), .disconnect]
            },
            // Each connection is in ten rooms of a hundred users.
            StepState("chat-memberships", 10_000) { node, size in
                let rooms = (0...size / 100).map { create("r\($0)", &node) }
                var client = TimedNode.client
                for number in 0..<size {
                    if number % 10 == 0 { client = node.connect(as: "u\(number / 10)") }
                    node.send(
                        .chat(join(rooms[number % rooms.count], as: "u\(number / 10)")),
                        from: client)
                }
                return [.sessionEnd, .sessionLoss]
            },
            StepState("chat-users", 20_000) { node, size in
                let room = create("r", users: ["ann"], &node)
                node.fill(size) { command(room, .addUser("u\($0)")) }
                let users = (0..<min(size, RoomCommand.maximumInitialUsers)).map { "u\($0 * 19)" }
                return [
                    .chat(
                        "create",
                        .createRoom(
                            name: "new", creator: "ann", description: "", users: users)),
                    .chat(
                        "create with roles",
                        .createRoom(
                            name: "roles", creator: "ann", description: "", users: [],
                            roles: users.map { InitialRole(user: $0, role: .reader) })),
                    StepRow(name: "create with data") {
                        var creation = RoomCommand(
                            .create(description: "", users: users), by: "ann")
                        creation.data = [49]
                        $0.ask(.room("data", creation))
                    },
                    .ask("add") { command(room, .addUser("u\($0 * 997)x")) },
                    .ask("set a role") { command(room, .setRole("u\($0 * 997)", .reader)) },
                    .ask("update") { command(room, .update(RoomEdit(description: "d\($0)"))) },
                    .ask("close") { command(room, .setClosed($0 % 2 == 0)) },
                    .ask("list") { _ in query(room, .users(Paging())) },
                    .ask("delete the room", frees: true) { _ in command(room, .deleteRoom) },
                ]
            },
            StepState("chat-subscribers", 20_000, subscribers),
            StepState("chat-personal", 20_000, personal),
            StepState("chat-guests", 990, guests),
            StepState("chat-mirror", 990, mirror),
        ]
    }

    private static func members(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let room = create("r", users: ["ann"], &node)
        node.fill(size) { command(room, .addUser("u\($0)")) }
        node.fill(min(size, 256)) { _ in publish(room) }
        node.send(.chat(join(room, as: "ann")))
        for number in 0..<size {
            node.send(.chat(join(room, as: "u\(number)")), from: node.connect(as: "u\(number)"))
        }
        let signal = Signal(to: .room(room), from: "ann", name: "typing")
        let edit = MessageEdit(content: "new")
        return [
            .chat("join", .joinRoom(room: room, user: "u0", since: nil)),
            .chat("leave", .leaveRoom(room: room, user: "ann")),
            .chat(
                "send", .sendMessage(room: room, user: "ann", content: "a", clientMessageID: nil)),
            .chat(
                "send data",
                .sendMessage(
                    room: room, user: "ann", content: "a", clientMessageID: nil, data: [49])),
            .chat(
                "send and mark",
                .sendMessage(
                    room: room, user: "ann", content: "a", clientMessageID: nil, data: nil,
                    marksRead: true)),
            .chat("watch", .watchRoom(room: room, user: "ann", DeliveryStart())),
            .chat("unwatch", .unwatchRoom(room: room)),
            .chat("signal", .signal(signal)),
            .chat("post a signal", .signal(signal, overHTTP: true)),
            .ask("signal as a query", fails: true) { _ in ServiceMessage(signal) },
            .chat("listen", .listen(user: "ann")),
            .chat("listen for positions", .listen(user: "ann", withPositions: true)),
            .chat("listen for the inbox", .listen(user: "ann", withInbox: true)),
            .chat("unlisten", .unlisten(user: "ann")),
            .ask("publish") { _ in publish(room) },
            .ask("publish and mark") { _ in
                var command = RoomCommand(
                    .publish(content: "a", data: nil, clientMessageID: nil), by: "ann")
                command.draft?.marksRead = true
                return .room(room.description, command)
            },
            .ask("edit") { command(room, .edit(sequence: UInt64($0 + 1), edit)) },
            .ask("remove a user") { command(room, .removeUser("u\($0)")) },
            .ask("members") { _ in query(room, .members(Paging())) },
            .ask("room") { _ in query(room, .room) },
            .chat("delete the room", .deleteRoom(room: room, user: "ann")),
            .sessionEnd, .sessionLoss,
        ]
    }

    /// One in twenty has also joined.
    private static func subscribers(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let room = create("r", &node)
        node.fill(1) { _ in publish(room) }
        node.fill(size) { command(room, .subscribe("u\($0)")) }
        for number in 0..<size / 20 {
            node.send(.chat(join(room, as: "u\(number)")), from: node.connect(as: "u\(number)"))
        }
        return [
            .ask("subscribe") { command(room, .subscribe("u\($0 * 997)x")) },
            .ask("unsubscribe") { command(room, .unsubscribe("u\($0 * 19)")) },
            .ask("ban") { command(room, .restrict("u\($0)", .banned)) },
            .ask("mute for a while") {
                command(room, .restrict("u\($0)", .muted, RestrictionTerms(duration: .seconds(1))))
            },
            .ask("publish") { _ in publish(room) },
            .ask("list") { _ in query(room, .roster(.subscribers, Paging())) },
            .ask("delete the room", frees: true) { _ in command(room, .deleteRoom) },
        ]
    }

    /// Only the room's creator, who is no moderator, has written in it.
    private static func personal(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let room = create("r", &node)
        node.fill(size) { _ in publish(room) }
        let creator = node.connect(as: "ann", scope: "room*:")
        return [
            StepRow(name: "delete the room", freesState: true) {
                $0.ask(.room(room.description, RoomCommand(.deleteRoom, by: "ann")), from: creator)
            },
            StepRow(name: "delete it by WebSocket", freesState: true) {
                $0.send(.chat(.deleteRoom(room: room, user: "ann")), from: creator)
            },
        ]
    }

    /// One connection is in all rooms, half of which are private.
    private static func rooms(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        for number in 0..<size {
            let room = create("r\(number)", users: number % 2 == 0 ? ["ann"] : nil, &node)
            node.send(.chat(join(room, as: "ann")))
            node.fill(1) { _ in publish(room) }
        }
        let narrow = node.connect(as: "ann", scope: "room*:r")
        let page = ServiceMessage.room("", query: ChatQuery(.rooms(name: nil, Paging()), by: "ann"))
        return [
            .chat("create", .createRoom(name: "new", creator: "ann", description: "")),
            .chat("join", join(create("last", users: [], &node), as: "ann")),
            .chat("list", .listRooms),
            .chat("discover", .discoverRooms),
            StepRow(name: "find") {
                $0.send(.chat(.findRooms(RoomQuery(limit: 9_999))), from: narrow)
            },
            StepRow(name: "page") { $0.ask(page, from: narrow) },
            StepRow(name: "inbox") {
                let inbox = ChatQuery(.inbox(prefix: "", Paging()), by: "ann")
                $0.ask(.room("", query: inbox), from: narrow)
            },
            StepRow(name: "listed inbox") {
                var inbox = ChatQuery(.inbox(prefix: "", Paging()), by: "ann")
                inbox.isListedOnly = true
                $0.ask(.room("", query: inbox), from: narrow)
            },
            StepRow(name: "badge") {
                $0.ask(.room("", query: ChatQuery(.badge(prefix: ""), by: "ann")), from: narrow)
            },
            .chat("list for a cluster", .call(.hostedRooms, CallContext())),
            .disconnect, .sessionEnd, .sessionLoss,
        ]
    }

    /// Each message has a key and was edited. The newest are as long as possible.
    private static func history(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        let room = create("r", &node)
        let edit = MessageEdit(content: "new")
        node.fill(size) { publish(room, id: "m\($0)") }
        node.fill(size) { command(room, .edit(sequence: UInt64($0 + 1), edit)) }
        let long = String(repeating: "😀", count: min(size, TextRules.maximumContent))
        node.fill(min(size, 256)) { _ in publish(room, long) }
        let range = HistoryRange(limit: HistoryRange.maximumLimit)
        let limits = HistoryLimits(count: 1, bytes: 1, age: .milliseconds(1))
        node.run(for: .milliseconds(10))
        return [
            .ask("publish") { publish(room, long, id: "new\($0)") },
            .ask("delete") { command(room, .deleteMessage(sequence: UInt64(size + $0 + 1))) },
            .ask("mark as read") { command(room, .markRead(sequence: UInt64($0))) },
            .ask("page") { _ in query(room, .history(range)) },
            .ask("message") { query(room, .message(UInt64(size + $0 % 4 + 1))) },
            .ask("changes") { _ in query(room, .changes(after: 0, limit: 100)) },
            .chat("page by WebSocket", .getHistory(room: room, user: nil, range)),
            .chat("edit by WebSocket", .editMessage(room: room, user: nil, sequence: 1, edit)),
            .chat("delete by WebSocket", .deleteMessage(room: room, user: nil, sequence: 1)),
            .chat("mark by WebSocket", .markRead(room: room, user: nil, sequence: 1)),
            .chat(
                "catch up",
                .joinRoom(room: room, user: "ann", DeliveryStart(revision: 0), wantsUpdates: true)),
            StepRow(name: "many catch up") { node in
                for _ in 0..<size / 1_000 {
                    node.step(
                        .request(
                            node.connect(as: "ann"),
                            .chat(.joinRoom(room: room, user: "ann", since: nil, limit: 30))))
                }
            },
            .submit("expiry", ServiceMessage(Chat.self, "", command: .setHistoryLimits(limits))),
            .ask("delete the room", frees: true) { _ in command(room, .deleteRoom) },
        ]
    }

    /// Users of another cluster are in a room, and that cluster has confirmed none of the events.
    private static func guests(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        node = TimedNode(federatedWith: [peer])
        let room = create("r", &node)
        let at = TimedNode.start
        let call = CallPosition(caller: peer)
        node.fill(size) { federated(.join(call, room: room, user: "u\($0)", at: at)) }
        let deletion = RoomDeletion(
            room: room, user: "ann", connection: .guest, transaction: room, participants: [peer])
        let message = MessageSubmission(
            room: room, user: "u0", connection: .guest, id: room, draft: MessageDraft(content: "a"),
            at: at)
        let decision = ChatCommand.decideDeletion(
            room: room, transaction: room, .commit(without: []))
        return [
            .submit("join", federated(.join(call, room: room, user: "new", at: at))),
            .submit(
                "leave", federated(.leave(call, room: room, user: "u0", reason: .requested, at: at))
            ),
            .submit("send", federated(.send(from: peer, message))),
            .submit("delivered", federated(.delivered(peer, through: .max))),
            .submit("grant", federated(.grant(peer, nil, at: at))),
            .submit("away", federated(.setAway(peer, true, at: at))),
            StepRow(name: "delete the room") { node in
                for command in [.deleteRoom(deletion), decision] {
                    node.submit(ServiceMessage(Chat.self, "", command: command))
                }
            },
        ]
    }

    /// Local users are in a room of another cluster.
    private static func mirror(_ node: inout TimedNode, _ size: Int) -> [StepRow] {
        node = TimedNode(federatedWith: [peer])
        let room = UniqueID(high: 1, low: 1)
        let at = TimedNode.start
        let hosted = HostedRoom(id: room, name: "r", description: "", memberCount: size, host: peer)
        func join(_ user: String) -> ServiceMessage {
            federated(
                .joinForeign(
                    room: room, host: peer, user: user, connection: TimedNode.client, at: at))
        }
        func answer(_ number: UInt64) -> ServiceMessage {
            let members = (0..<size).map { "u\(number)-\($0)" }
            let answer = FederationAnswer.joined(hosted, members: members, messages: [])
            return federated(.joinAnswered(peer, number: number, answer, since: nil, at: at))
        }
        // In its own session, the node would undo a join that no client has asked it for.
        node.withBase { $0.submit(.openClientSession, for: TimedNode.client) }
        guard case .sessionOpened(let session)? = node.record.reply else { return [] }
        node.submit(
            join("ann"), RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1))
        node.submit(answer(1))
        let message = ChatMessage(id: room, sequence: 1, user: "u", content: "a", at: at)
        let event = MemberEvent(kind: .joined, user: "u", memberCount: size, at: at)
        return [
            StepRow(name: "join") { node in
                for message in [join("ben"), answer(2)] { node.submit(message) }
            },
            .submit("message", federated(.message(nil, room: room, message))),
            .submit("member event", federated(.memberEvent(nil, room: room, event))),
            .submit("rejoin", federated(.rejoin(room: room))),
            .submit("refresh", federated(.refresh([room]))),
            .submit("visit", federated(.visit(peer, 9))),
            .submit(
                "vote",
                federated(.prepareDeletion(room: room, transaction: room, coordinator: peer))),
            .submit(
                "delete the room",
                federated(
                    .finishDeletion(room: room, transaction: room, isCommitted: true, from: peer))),
        ]
    }

    private static func create(_ name: String, users: [String]? = nil, _ node: inout TimedNode)
        -> UniqueID
    {
        let answer = node.ask(
            .room(name, RoomCommand(.create(description: "", users: users), by: "ann")))
        guard case .room(let room)? = answer?.roomAnswer else {
            preconditionFailure("the room must be created")
        }
        return room.creation.id
    }

    private static func join(_ room: UniqueID, as user: String) -> ChatRequest {
        .joinRoom(room: room, user: user, DeliveryStart(limit: 0), wantsUpdates: true)
    }

    private static func command(_ room: UniqueID, _ action: RoomCommand.Action) -> ServiceMessage {
        var command = RoomCommand(action, by: "ann")
        command.requester.role = .moderator
        return .room(room.description, command)
    }

    private static func publish(_ room: UniqueID, _ text: String = "a", id: String? = nil)
        -> ServiceMessage
    {
        command(room, .publish(content: text, data: nil, clientMessageID: id))
    }

    private static func query(_ room: UniqueID, _ subject: ChatQuery.Subject) -> ServiceMessage {
        .room(room.description, query: ChatQuery(subject, by: "ann"))
    }

    private static func federated(_ operation: FederationOperation) -> ServiceMessage {
        ServiceMessage(Chat.self, "", command: .federation(operation))
    }
}
