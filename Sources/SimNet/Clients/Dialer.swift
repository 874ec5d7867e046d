/// The single connection of a client: which node to connect to, when, and how long to wait.
struct Dialer: Equatable, Sendable {
    /// The state of the connection.
    enum State: Equatable, Sendable {
        /// No connection. The next attempt begins at this time.
        case down(until: Instant)
        /// Trying until this time. Becomes `open` or `down`.
        case opening(until: Instant)
        /// Open. Becomes `down`.
        case open
    }

    private(set) var state: State
    private let nodes: [NodeID]
    private var next: Int
    private var failures = 0
    /// It connects to the same node again after every failure.
    var isPinned = false

    /// How long to wait for a connection.
    static let patience = Interval.seconds(2)

    init(nodes: [NodeID], firstTry: Instant, prng: inout Prng) {
        precondition(!nodes.isEmpty, "a client needs a node to call")
        self.nodes = nodes
        next = prng.int(in: 0..<nodes.count)
        state = .down(until: firstTry)
    }

    var isOpen: Bool { state == .open }

    /// When the connection needs attention.
    var deadline: Instant? {
        switch state {
        case .down(let until), .opening(let until): until
        case .open: nil
        }
    }

    /// Does what is due. A client calls this in every step.
    mutating func advance(
        _ now: Instant, _ prng: inout Prng, into out: inout Outbox<ClientEffect>
    ) {
        switch state {
        case .down(let until):
            guard now >= until else { return }
            out.emit(.connect(nodes[next]))
            state = .opening(until: now + Dialer.patience)
        case .opening(let until):
            guard now >= until else { return }
            hangUp(now, &prng, into: &out)
        case .open:
            break
        }
    }

    mutating func connected() {
        state = .open
        failures = 0
    }

    /// The connection is gone or was refused. After a pause, some node is tried, perhaps the same one.
    mutating func lost(_ now: Instant, _ prng: inout Prng) {
        if case .down = state { return }
        failures = min(failures + 1, 6)
        if !isPinned { next = prng.int(in: 0..<nodes.count) }
        let longest = Interval.milliseconds(20) * Int64(1 << failures)
        state = .down(until: now + prng.interval(from: .milliseconds(10), to: longest))
    }

    /// Connects to this node at once, and to no other one while `isPinned`.
    mutating func turn(
        to node: NodeID, _ now: Instant, into out: inout Outbox<ClientEffect>
    ) {
        if case .down = state {} else { out.emit(.disconnect) }
        next = nodes.firstIndex(of: node) ?? next
        isPinned = true
        state = .down(until: now)
    }

    /// Ends the connection, or the attempt.
    mutating func hangUp(
        _ now: Instant, _ prng: inout Prng, into out: inout Outbox<ClientEffect>
    ) {
        if case .down = state { return }
        out.emit(.disconnect)
        lost(now, &prng)
    }
}
