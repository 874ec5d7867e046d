/// Lets the creator of a room on a `SingleNode` try to delete it, while others use it.
///
/// On a closed node, that succeeds only for a moderator, or if nobody else has been told that their
/// message, attachment, mute or ban was accepted. With another cluster, a deletion over WebSocket
/// takes two entries, and a message may come between them.
struct CreatorFuzzer {
    private var prng: Prng
    private var host: SingleNode
    private let mode: AccessMode
    private var room = UniqueID.minimum
    /// What others have done in `room`.
    private var uses: [String] = []
    private var requestCount = 0

    private static let creator = "ann"

    static func run(rooms: Int, _ prng: Prng) throws(Violation) {
        var fuzzer = try CreatorFuzzer(prng)
        for _ in 0..<rooms {
            try fuzzer.createRoom()
            for _ in 0..<fuzzer.prng.below(3) { try fuzzer.useRoom() }
            try fuzzer.deleteRoom()
        }
    }

    private init(_ seeded: Prng) throws(Violation) {
        prng = seeded
        mode = prng.chance(1, in: 4) ? prng.pick([.watch, .open]) : .closed
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
            seed: prng.next())
        configuration.access = mode
        configuration.federation.name = ClusterName("here")
        configuration.federation.peers = prng.chance(2, in: 3) ? [ClusterName("there")] : []
        host = try SingleNode(configuration, DurableState())
    }

    private mutating func connect(_ user: String, isModerator: Bool = false) throws(Violation)
        -> ConnectionID
    {
        let scopes = ["room*:", "own-image*:"] + (isModerator ? ["moderate*:"] : [])
        let token = Access(
            issuer: "web", user: user, expires: WallTime(milliseconds: .max),
            write: scopes.compactMap { Scope($0) })
        let connection = try host.connect()
        try host.step(.access(connection, token, lasts: true))
        return connection
    }

    private mutating func ask(_ message: ServiceMessage, as user: String, isModerator: Bool = false)
        throws(Violation) -> ServiceMessage
    {
        let connection = try connect(user, isModerator: isModerator)
        let reply = try host.ask(.service(message, request: nil), on: connection)
        try host.step(.disconnected(connection))
        guard case .answered(let answer)? = reply else {
            throw Violation(AccessChecker.name, "\(message) of \(user) gets \(reply as Any)")
        }
        return answer
    }

    private mutating func createRoom() throws(Violation) {
        requestCount += 1
        let command = RoomCommand(.create(description: "", users: nil), by: Self.creator)
        let answer = try ask(.room("r\(requestCount)", command), as: Self.creator)
        guard case .room(let created)? = answer.roomAnswer else {
            throw Violation(AccessChecker.name, "a new room gets \(answer)")
        }
        room = created.creation.id
        uses = []
    }

    private mutating func useRoom() throws(Violation) {
        requestCount += 1
        let user = prng.pick([Self.creator, "ben", "x/ann"])
        let key = room.description
        switch prng.below(3) {
        case 0: try post(as: user)
        case 1:
            let metadata = NewImage.roomKey + " " + Base64.encode(Array(key.utf8))
            let new = NewImage(length: 0, name: "", metadata: metadata, at: .init(milliseconds: 0))
            let answer = try ask(.image("i\(requestCount)", .make(new)), as: user)
            guard answer.answer(of: Images.self) == .made else { return }
            if user != Self.creator { uses.append("an attachment of \(user)") }
        default:
            let order = RoomCommand(.restrict("eve", prng.pick(Restriction.allCases)), by: nil)
            _ = try ask(.room(key, order), as: "mia", isModerator: true)
            uses.append("a restriction")
        }
    }

    private mutating func post(as user: String) throws(Violation) {
        let command = RoomCommand(.publish(MessageDraft(content: "hi")), by: user)
        let answer = try ask(.room(room.description, command), as: user)
        guard case .published? = answer.roomAnswer, user != Self.creator else { return }
        uses.append("a message of \(user)")
    }

    private mutating func deleteRoom() throws(Violation) {
        let isModerator = prng.chance(1, in: 5)
        let connection = try connect(Self.creator, isModerator: isModerator)
        let command = ServiceMessage.room(room.description, .init(.deleteRoom, by: Self.creator))
        let request: ClientRequest = prng.pick([
            .chat(.deleteRoom(room: room, user: Self.creator)),
            .chat(.deleteRoom(room: room, user: Self.creator)),
            .service(command, request: nil),
            .service(ServiceMessage(Batch([command], key: "k\(requestCount)")), request: nil),
        ])
        try host.step(.request(connection, request))
        if case .chat = request, !host.node.configuration.federation.peers.isEmpty,
            prng.chance(2, in: 3)
        {
            try post(as: "ben")
        }
        try host.settle()
        if host.node.state.room(room)?.deletion != nil { try host.run(for: 6_000) }
        let reply = host.takeMessages(for: connection).first
        try host.step(.disconnected(connection))
        let mustStay = mode == .closed && !isModerator && !uses.isEmpty
        try AccessChecker.require(
            (host.node.state.room(room) != nil) == mustStay,
            "on a single \(mode) node, a room with \(uses) \(mustStay ? "is gone" : "stays") after "
                + "\(request) of a \(isModerator ? "moderator" : "user"), which gets \(reply as Any)"
        )
    }
}
