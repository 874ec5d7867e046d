/// Lets greedy callers exhaust the signals and the sessions of a closed `SingleNode`. A modest caller
/// must not notice.
struct OwnerFuzzer {
    private var prng: Prng
    private var host: SingleNode
    private let modest: ConnectionID
    private var greedy: [ConnectionID] = []

    private static let sessionLimit = 8

    init(_ seeded: Prng) throws(Violation) {
        prng = seeded
        var configuration = NodeConfiguration(
            id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
            seed: prng.next())
        configuration.access = .closed
        configuration.state.clientSessions = Self.sessionLimit
        host = try SingleNode(configuration, DurableState())
        modest = try host.connect(user: "ben")
        for number in 0..<prng.int(in: 1..<4) {
            greedy.append(try host.connect(user: "eve\(number)"))
        }
    }

    mutating func floodSignals() throws(Violation) {
        let text = String(repeating: "a", count: prng.int(in: 3_000..<4_000))
        let large = Signal(to: .user("all"), from: nil, name: "n", data: Array("\"\(text)\"".utf8))
        let small = Signal(to: .user("all"), from: nil, name: "typing")
        var refusals = 0
        for _ in 0..<2_000 where refusals < 8 {
            let reply = try host.ask(.chat(.signal(large, overHTTP: true)), on: prng.pick(greedy))
            guard reply?.reportedError == .overloaded else { continue }
            refusals += 1
            guard case .answered? = try host.ask(.chat(.signal(small, overHTTP: true)), on: modest)
            else {
                throw Violation("isolation", "the signal of a modest caller is refused")
            }
            try host.run(for: Int64(prng.int(in: 0..<3)))
        }
        guard refusals > 0 else { throw Violation("isolation", "signals have no limit") }
    }

    mutating func floodSessions() throws(Violation) {
        guard case .sessionOpened(let session)? = try host.ask(.openSession, on: modest) else {
            throw Violation("isolation", "a modest caller gets no session")
        }
        func write(_ value: UInt8) -> ClientRequest {
            let numbering = RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1)
            return .writeRegister(key: "k", .set(value: [value]), request: numbering)
        }
        for _ in 0..<3 * Self.sessionLimit { _ = try host.ask(.openSession, on: prng.pick(greedy)) }
        // The other caller uses the same number while the owner's request is in flight.
        try host.step(.request(modest, write(49)))
        guard try host.ask(write(50), on: greedy[0])?.reportedError == .sessionExpired else {
            throw Violation("isolation", "a caller uses the session of another")
        }
        guard case .answered? = host.takeMessages(for: modest).first else {
            throw Violation("isolation", "a modest caller has lost its session")
        }
    }
}
