import Protocols
import SimNet
import Testing

/// A single-node cluster whose effects pass through `mutation` before the checker sees them.
struct ToldStage {
    var node: Node
    var told = Told(limits: StateLimits())
    var now = Instant.zero
    var lie: (NodeEffect) -> [NodeEffect] = { [$0] }
    var heard: [ServerMessage] = []
    static let id = NodeID(1)

    init() throws {
        let configuration = NodeConfiguration(
            id: ToldStage.id, members: [ToldStage.id], incarnation: Incarnation(1), boot: Boot(1),
            seed: 1)
        node = try Node(configuration, durable: DurableState(), now: .zero)
        try run(.seconds(2))
    }

    mutating func step(_ event: NodeEvent) throws(Violation) {
        told.hears(ToldStage.id, event, at: now)
        var out = Outbox<NodeEffect>()
        node.step(event, at: now, into: &out)
        let effects = out.effects.flatMap(lie)
        try withUnsafePointer(to: node) { (node) throws(Violation) in
            try told.stepped(ToldStage.id, node, event, effects, at: now)
        }
        for effect in effects {
            switch effect {
            case .persist(_, let token): try step(.persisted(token))
            case .reply(_, let message), .deliver(_, let message): heard.append(message)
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

    mutating func ask(_ connection: ConnectionID, _ request: ClientRequest) throws(Violation) {
        try step(.wallClock(WallTime(milliseconds: now.nanoseconds / 1_000_000)))
        try step(.request(connection, request))
        try run(.milliseconds(200))
    }

    /// Ann creates a room, she and Bob join, send messages and list things, Bob leaves, and the
    /// room is deleted.
    mutating func play() throws(Violation) {
        let (ann, bob) = (try connect(1), try connect(2))
        try ask(ann, .chat(.createRoom(name: "tea", creator: "ann", description: "green")))
        let room = node.state.rooms.room(named: "tea") ?? .least
        try ask(ann, .chat(.joinRoom(room: room, user: "ann", since: nil)))
        try ask(bob, .chat(.joinRoom(room: room, user: "bob", since: 0)))
        try ask(bob, .chat(say(room, "bob", "hello", key: "b1")))
        try ask(ann, .chat(.joinRoom(room: room, user: "ann", since: 0)))
        try ask(ann, .chat(.listRooms))
        try ask(ann, .chat(.createRoom(name: "tea", creator: "ann", description: "")))
        try ask(ann, write("r", [1], as: nil))
        try ask(ann, write("r", [2], expecting: 7, as: nil))
        try ask(ann, .readRegister(key: "r"))
        try ask(ann, .openSession)
        try ask(bob, .chat(.leaveRoom(room: room, user: "bob")))
        try ask(bob, .chat(.leaveRoom(room: room, user: "bob")))
        try ask(ann, .chat(.deleteRoom(room: room, user: "ann")))
        try run(.seconds(8))
        try told.finished([node])
    }
}

/// A change to a node's effects that the checker must detect.
struct Lie: CustomTestStringConvertible, Sendable {
    let testDescription: String
    let tell: @Sendable (NodeEffect) -> [NodeEffect]

    init(_ name: String, _ tell: @escaping @Sendable (NodeEffect) -> [NodeEffect]) {
        testDescription = name
        self.tell = tell
    }

    /// Changes or drops a message to clients, whether it is a reply or a broadcast.
    static func word(
        _ name: String, _ change: @escaping @Sendable (ServerMessage) -> ServerMessage?
    ) -> Lie {
        Lie(name) { effect in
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
struct ToldTests {
    @Test("correct effects pass, and all of them are checked")
    func truth() throws {
        var stage = try ToldStage()
        try stage.play()
        #expect(stage.heard.count >= 18 && stage.told.exercised >= 18)
        #expect(stage.heard.contains { if case .chat(.roomDeleted) = $0 { true } else { false } })
    }

    static let lies: [Lie] = [
        .word("a member who is none") { message in
            guard case .chat(.joined(var reply)) = message else { return message }
            reply.members.append("eve")
            reply.room.memberCount += 1
            return .chat(.joined(reply))
        },
        .word("history from a later message on") { message in
            guard case .chat(.joined(var reply)) = message else { return message }
            reply.historyFrom += 1
            return .chat(.joined(reply))
        },
        .word("another description") { message in
            guard case .chat(.roomsList(var rooms)) = message else { return message }
            rooms[0].description = "black"
            return .chat(.roomsList(rooms))
        },
        .word("a room missing in the list") { message in
            if case .chat(.roomsList) = message { .chat(.roomsList([])) } else { message }
        },
        .word("the wrong number of members") { message in
            guard case .chat(.memberJoined(let room, let user, let count, let at)) = message else {
                return message
            }
            return .chat(.memberJoined(room: room, user: user, memberCount: count + 1, at: at))
        },
        .word("nobody hears who left") { if case .chat(.memberLeft) = $0 { nil } else { $0 } },
        .word("nobody hears that the room is gone") {
            if case .chat(.roomDeleted) = $0 { nil } else { $0 }
        },
        .word("a question without an answer") {
            if case .chat(.roomsList) = $0 { nil } else { $0 }
        },
        .word("another text") { message in
            guard case .chat(.newMessage(let room, var said)) = message else { return message }
            said.content = "hullo"
            return .chat(.newMessage(room: room, said))
        },
        .word("another time of a message") { message in
            guard case .chat(.messageSent(let room, let id, let number, _, let name)) = message
            else {
                return message
            }
            return .chat(
                .messageSent(
                    room: room, id: id, sequence: number, at: WallTime(milliseconds: 9),
                    clientMessageID: name))
        },
        .word("an untrue refusal") { message in
            if case .chat(.createFailed) = message {
                .chat(.createFailed(.roomNotFound))
            } else {
                message
            }
        },
        Lie("an answer twice") { effect in
            if case .reply(_, .chat(.left)) = effect { [effect, effect] } else { [effect] }
        },
        Lie("an answer to somebody else") { effect in
            guard case .reply(let connection, .chat(.roomsList(let rooms))) = effect else {
                return [effect]
            }
            let other = ConnectionID(slot: 3 - connection.slot, generation: 1)
            return [.reply(other, .chat(.roomsList(rooms)))]
        },
        Lie("news to one who is not in the room") { effect in
            guard case .deliver(_, .chat(.memberLeft)) = effect else { return [effect] }
            return [effect, .reply(ConnectionID(slot: 2, generation: 1), .chat(.roomsList([])))]
        },
    ]

    @Test("a mutated effect is detected", arguments: lies)
    func lie(_ lie: Lie) throws {
        var stage = try ToldStage()
        stage.lie = lie.tell
        #expect(throws: Violation.self) { try stage.play() }
    }
}
