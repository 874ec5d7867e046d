/// What a replica applies: one operation of one session, numbered so that it happens once.
public struct Command: Equatable, Sendable {
    /// Whose request it is; zero only for `openNodeSession`, which is idempotent by itself.
    public var session: SessionID
    /// The request's number in its session, from 1.
    public var sequence: UInt64
    /// The origin holds the outcome of every request numbered below this: forget those.
    public var acknowledgedBelow: UInt64
    /// What to do.
    public var operation: Operation
    /// Whose token asked for it, as in `Access.caller`; nil without a token, and for a node's own commands.
    public var caller: String?

    /// The first cluster version whose commands name their caller.
    public static let callerSince = CommandLimits.callerSince

    /// Makes a command.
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
    /// A node's start: opens its session, ends the session of its earlier boot.
    case openNodeSession(node: NodeID, incarnation: Incarnation, boot: Boot, at: WallTime)
    /// Opens a session for a client that numbers its own requests.
    case openClientSession
    /// Renews the command's session and does nothing else.
    case keepAlive
    /// Ends every session whose time is over at the entry's stamp, and what ends by itself in the
    /// services; proposed by the leader.
    case expireSessions(at: WallTime)
    /// Changes the state of a service.
    case service(ServiceMessage)
    /// The client does not wait any more for the answer to an earlier command of this session to a service.
    case cancel(sequence: UInt64, service: UInt8, key: String)
    /// The leader suspects that the node of this session is down: its commands stop waiting, so that locks and
    /// messages go to other clients. Needs no session of its own.
    case withdrawWaits(of: SessionID)

    /// The first cluster version that knows `withdrawWaits`.
    public static let withdrawSince: UInt32 = 11
}
