import Protocols
import SimNet
import Testing

@testable import SimulationSupport

/// A single-node cluster whose effects pass through `mutation` before the checker sees them.
struct ModelHarness {
    var node: Node
    var checker = ModelChecker(limits: StateLimits())
    var now = Instant.zero
    var mutation: (NodeEffect) -> [NodeEffect] = { [$0] }
    var received: [ServerMessage] = []
    static let id = NodeID(1)

    init() throws {
        let configuration = NodeConfiguration(
            id: ModelHarness.id, members: [ModelHarness.id], incarnation: Incarnation(1),
            boot: Boot(1),
            seed: 1)
        node = try Node(configuration, durable: DurableState(), now: .zero)
        try run(.seconds(2))
    }

    mutating func step(_ event: NodeEvent) throws(Violation) {
        checker.willStep(ModelHarness.id, event, at: now)
        var out = Outbox<NodeEffect>()
        node.step(event, at: now, into: &out)
        let effects = out.effects.flatMap(mutation)
        try checker.stepped(ModelHarness.id, node, event, effects, localTime: now)
        try checker.checkChat(ModelHarness.id, node, event, effects)
        for effect in effects {
            switch effect {
            case .persist(_, let token): try step(.persisted(token))
            case .reply(_, let message), .deliver(_, let message): received.append(message)
            default: break
            }
        }
    }

    mutating func run(_ time: Interval) throws(Violation) {
        let end = now + time
        while now < end {
            now = now + .milliseconds(10)
            if let deadline = node.deadline, deadline <= now { try step(.tick) }
        }
    }

    mutating func connect(_ slot: UInt32) throws(Violation) -> ConnectionID {
        let connection = ConnectionID(slot: slot, generation: 1)
        try step(.connected(connection))
        return connection
    }

    mutating func send(_ connection: ConnectionID, _ request: ClientRequest) throws(Violation) {
        try step(.wallClock(WallTime(milliseconds: now.nanoseconds / 1_000_000)))
        try step(.request(connection, request))
        try run(.milliseconds(200))
    }

    /// Ann creates a room, she and Bob join, send messages and list things, Bob leaves, and the
    /// room is deleted.
    mutating func play() throws(Violation) {
        let (ann, bob) = (try connect(1), try connect(2))
        try send(ann, .chat(.createRoom(name: "tea", creator: "ann", description: "green")))
        let room = node.state.rooms.room(named: "tea") ?? .minimum
        try send(ann, .chat(.joinRoom(room: room, user: "ann", since: nil)))
        try send(bob, .chat(.joinRoom(room: room, user: "bob", since: 0)))
        try send(bob, .chat(sendMessage(room, "bob", "hello", key: "b1")))
        try send(ann, .chat(.joinRoom(room: room, user: "ann", since: 0)))
        try send(ann, .chat(.listRooms))
        try send(ann, .chat(.createRoom(name: "tea", creator: "ann", description: "")))
        try send(ann, write("r", [1], as: nil))
        try send(ann, write("r", [2], expecting: 7, as: nil))
        try send(ann, .readRegister(key: "r"))
        try send(ann, .openSession)
        try send(bob, .chat(.leaveRoom(room: room, user: "bob")))
        try send(bob, .chat(.leaveRoom(room: room, user: "bob")))
        try send(ann, .chat(.deleteRoom(room: room, user: "ann")))
        try run(.seconds(8))
        try checker.finished([node])
        let left = checker.remainingWork(of: [ModelHarness.id])
        try ModelChecker.require(left.isEmpty, "\(left)")
    }
}

/// A change to a node's effects that the checker must detect.
struct Mutation: CustomTestStringConvertible, Sendable {
    let testDescription: String
    let apply: @Sendable (NodeEffect) -> [NodeEffect]

    init(_ name: String, _ apply: @escaping @Sendable (NodeEffect) -> [NodeEffect]) {
        testDescription = name
        self.apply = apply
    }

    /// Changes or drops a message to clients, whether it is a reply or a broadcast.
    static func changeMessage(
        _ name: String, _ change: @escaping @Sendable (ServerMessage) -> ServerMessage?
    ) -> Mutation {
        Mutation(name) { effect in
            switch effect {
            case .reply(let connection, let message):
                change(message).map { [.reply(connection, $0)] } ?? []
            case .deliver(let connections, let message):
                change(message).map { [.deliver(connections, $0)] } ?? []
            default: [effect]
            }
        }
    }
}

@Suite("Model checker: chat answers and events")
struct ModelCheckerTests {
    @Test("correct effects pass, and all of them are checked")
    func correctEffects() throws {
        var harness = try ModelHarness()
        try harness.play()
        #expect(harness.received.count >= 18 && harness.checker.exercised >= 18)
        #expect(
            harness.received.contains { if case .chat(.roomDeleted) = $0 { true } else { false } })
    }

    static let mutations: [Mutation] = [
        .changeMessage("an extra member") { message in
            guard case .chat(.joined(var reply)) = message else { return message }
            reply.members.append("eve")
            reply.room.memberCount += 1
            return .chat(.joined(reply))
        },
        .changeMessage("a history that starts too late") { message in
            guard case .chat(.joined(var reply)) = message else { return message }
            reply.historyFrom += 1
            return .chat(.joined(reply))
        },
        .changeMessage("another description") { message in
            guard case .chat(.roomsList(var rooms)) = message else { return message }
            rooms[0].description = "black"
            return .chat(.roomsList(rooms))
        },
        .changeMessage("a room missing in the list") { message in
            if case .chat(.roomsList) = message { .chat(.roomsList([])) } else { message }
        },
        .changeMessage("the wrong number of members") { message in
            guard case .chat(.memberJoined(let room, let user, let count, let at)) = message else {
                return message
            }
            return .chat(.memberJoined(room: room, user: user, memberCount: count + 1, at: at))
        },
        .changeMessage("a dropped leave event") {
            if case .chat(.memberLeft) = $0 { nil } else { $0 }
        },
        .changeMessage("a dropped deletion event") {
            if case .chat(.roomDeleted) = $0 { nil } else { $0 }
        },
        .changeMessage("an unanswered request") {
            if case .chat(.roomsList) = $0 { nil } else { $0 }
        },
        .changeMessage("different message content") { message in
            guard case .chat(.newMessage(let room, var chatMessage)) = message else {
                return message
            }
            chatMessage.content = "hullo"
            return .chat(.newMessage(room: room, chatMessage))
        },
        .changeMessage("a different message time") { message in
            guard case .chat(.messageSent(let room, let id, let number, _, let name)) = message
            else {
                return message
            }
            return .chat(
                .messageSent(
                    room: room, id: id, sequence: number, at: WallTime(milliseconds: 9),
                    clientMessageID: name))
        },
        .changeMessage("a history that is called incomplete") { message in
            guard case .chat(.joined(var reply)) = message else { return message }
            reply.historyComplete = false
            return .chat(.joined(reply))
        },
        .changeMessage("a well-formed request that is called malformed") { message in
            guard case .chat(.left(let room, _)) = message else { return message }
            return .chat(.leaveFailed(room: room, .invalidRequest))
        },
        Mutation("an answer twice") { effect in
            if case .reply(_, .chat(.left)) = effect { [effect, effect] } else { [effect] }
        },
        Mutation("an answer to somebody else") { effect in
            guard case .reply(let connection, .chat(.roomsList(let rooms))) = effect else {
                return [effect]
            }
            let other = ConnectionID(slot: 3 - connection.slot, generation: 1)
            return [.reply(other, .chat(.roomsList(rooms)))]
        },
        Mutation("an unsolicited room list") { effect in
            guard case .deliver(_, .chat(.memberLeft)) = effect else { return [effect] }
            return [effect, .reply(ConnectionID(slot: 2, generation: 1), .chat(.roomsList([])))]
        },
    ]

    @Test("a mutated effect is detected", arguments: mutations)
    func mutation(_ mutation: Mutation) throws {
        var harness = try ModelHarness()
        harness.mutation = mutation.apply
        #expect(throws: Violation.self) { try harness.play() }
    }
}
