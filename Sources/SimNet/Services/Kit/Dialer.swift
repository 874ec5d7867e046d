/// Manages a client's single connection: the choice of node, the connect timeout and the backoff.
public struct Dialer: Equatable, Sendable {
    /// How far the connection has got.
    public enum State: Equatable, Sendable {
        /// Disconnected until the next attempt begins. Can transition to `opening`.
        case down(until: Instant)
        /// Connecting, with a timeout. Can transition to `open` or `down`.
        case opening(until: Instant)
        /// Can transition to `down`.
        case open
    }

    public private(set) var state: State
    private let nodes: [NodeID]
    private var next: Int
    private var failures = 0
    /// Reconnect to the same node after every failure.
    public var isPinned = false
    /// The node that the client takes for the leader. It is forgotten when a connection to it fails.
    package var leader: NodeID?
    /// The leader, while the connection goes there instead of to the client's own node.
    private var detour: NodeID?

    static let connectTimeout = Interval.seconds(2)

    public init(nodes: [NodeID], firstAttemptAt: Instant, prng: inout Prng) {
        precondition(!nodes.isEmpty, "a client needs a node to call")
        self.nodes = nodes
        next = prng.int(in: 0..<nodes.count)
        state = .down(until: firstAttemptAt)
    }

    public var isOpen: Bool { state == .open }

    package var isAtLeader: Bool { detour != nil }

    public var deadline: Instant? {
        switch state {
        case .down(let until), .opening(let until): until
        case .open: nil
        }
    }

    /// Starts or times out a connection attempt when due. Clients call this in every step.
    public mutating func advance(
        _ now: Instant, _ prng: inout Prng, into out: inout Outbox<ClientEffect>
    ) {
        switch state {
        case .down(let until):
            guard now >= until else { return }
            out.emit(.connect(detour ?? nodes[next]))
            state = .opening(until: now + Dialer.connectTimeout)
        case .opening(let until):
            guard now >= until else { return }
            disconnect(now, &prng, into: &out)
        case .open:
            break
        }
    }

    public mutating func connected() {
        state = .open
        failures = 0
    }

    /// The connection was lost or refused. After a backoff, the next attempt goes to a random node,
    /// which may be the same one. From the leader, the client returns to its own node at once.
    public mutating func connectionLost(_ now: Instant, _ prng: inout Prng) {
        if case .down = state { return }
        guard detour.take() == nil else {
            leader = nil
            return state = .down(until: now)
        }
        failures = min(failures + 1, 6)
        if !isPinned { next = prng.int(in: 0..<nodes.count) }
        let maxBackoff = Interval.milliseconds(20) * Int64(1 << failures)
        state = .down(until: now + prng.interval(from: .milliseconds(10), to: maxBackoff))
    }

    /// Moves an open connection to the leader, or back to the client's own node. Returns false if it
    /// stays. A library has connections to both.
    package mutating func move(
        toLeader: Bool, _ now: Instant, into out: inout Outbox<ClientEffect>
    ) -> Bool {
        let target = nodes.first { toLeader && $0.number == leader?.number && $0 != nodes[next] }
        guard target != detour else { return false }
        detour = target
        out.emit(.disconnect)
        state = .down(until: now)
        return true
    }

    /// Connects to this node immediately, and to no other while `isPinned` is set.
    public mutating func pin(
        to node: NodeID, _ now: Instant, into out: inout Outbox<ClientEffect>
    ) {
        if case .down = state {} else { out.emit(.disconnect) }
        next = nodes.firstIndex(of: node) ?? next
        isPinned = true
        state = .down(until: now)
    }

    /// Closes the connection or cancels the attempt.
    public mutating func disconnect(
        _ now: Instant, _ prng: inout Prng, into out: inout Outbox<ClientEffect>
    ) {
        if case .down = state { return }
        out.emit(.disconnect)
        connectionLost(now, &prng)
    }
}
