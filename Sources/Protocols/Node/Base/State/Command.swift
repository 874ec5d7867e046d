/// The payload of a command entry: one operation, numbered within its session so that it executes
/// once.
public struct Command: Equatable, Sendable {
    /// Zero for operations that need no session, such as the idempotent `openNodeSession`.
    public var session: SessionID
    /// The request's number in its session, from 1.
    public var sequence: UInt64
    /// The sender has the outcomes of all requests below this number, so they can be discarded.
    public var acknowledgedBelow: UInt64
    public var operation: Operation
    /// See `Access.caller`. Nil without a token, and for a node's own commands.
    public var caller: String?
    /// Its node has admitted it as `JobWork`, so what it adds counts against the `Headroom`.
    package var isJobWork = false

    public init(
        session: SessionID, sequence: UInt64, acknowledgedBelow: UInt64, operation: Operation,
        caller: String? = nil
    ) {
        self.session = session
        self.sequence = sequence
        self.acknowledgedBelow = acknowledgedBelow
        self.operation = operation
        self.caller = caller
    }
}

/// What a command does to the replicated state.
///
/// Wall times are for display and come from the node where the request arrived.
public enum Operation: Equatable, Sendable {
    /// Opens the session of a node that has started, and ends the session of its previous boot.
    case openNodeSession(node: NodeID, incarnation: Incarnation, boot: Boot, at: WallTime)
    /// Opens a session for a client that numbers its own requests.
    case openClientSession
    /// Renews the command's session and does nothing else.
    case keepAlive
    /// Expires the sessions and service items that are due at the entry's stamp. The leader
    /// proposes it.
    case expireSessions(at: WallTime)
    /// Changes the state of a service.
    case service(ServiceMessage)
    /// Cancels an earlier service command of this session, because its client has stopped waiting.
    case cancel(sequence: UInt64, service: UInt8, key: String)
    /// The leader suspects that the node of this session is down: its commands stop waiting, so that locks and
    /// messages go to other clients. Needs no session of its own.
    case withdrawWaits(of: SessionID)
    /// An operator accepts that a block is damaged on all members.
    indirect case giveUp(BlockLoss)
    /// Sets the origin of the clock of the session's node, as measured in a term; see `ClockOrigins`.
    case recordClock(origin: WallTime, term: Term)
}
