/// What one node does for a service by itself, besides answering clients from the replicated state.
///
/// An agent reads the state, and asks for commands and reads, through the core that it is handed. Nothing
/// that it knows itself is replicated. The node tells every agent everything, and each passes over what is
/// about other services. By default an agent does nothing: most services need none.
public protocol ServiceAgent: Equatable, Sendable {
    init(_ configuration: NodeConfiguration, _ now: Instant)

    // MARK: When it acts

    /// When the agent wants to act.
    func deadline(_ node: NodeCore) -> Instant?
    /// Does what is due; called after every event.
    mutating func act(_ node: inout NodeCore)
    /// Does what is due once a period.
    mutating func tidy(_ node: inout NodeCore)
    /// Continues what could not be finished, such as a history for a client that was behind.
    mutating func goOn(_ node: inout NodeCore)

    // MARK: Requests

    /// Takes a request that comes because the node or another cluster waits for it, so that the limits for
    /// clients' requests do not apply. Does nothing with any other request, and returns false.
    mutating func acceptsBeyondLimits(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool
    /// The facts of a request that only this agent understands; nil for all others. Like `refusal`, it
    /// only reads the node, which without `inout` would be copied.
    func facts(of request: ClientRequest, _ node: inout NodeCore) -> RequestFacts?
    /// Why a valid request is refused now.
    func refusal(
        of request: ClientRequest, _ facts: RequestFacts, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> RequestError?
    /// Answers a request from what the agent knows, although the node refuses it; false if it cannot.
    mutating func answersRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool
    /// Takes a request that only this agent understands, and that is not refused.
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore)
    /// How many requests have no answer yet, besides those that the core knows.
    var waitingCount: Int { get }
    /// True while anything that this client asked the agent for waits for its answer.
    func isWaiting(_ connection: ConnectionID) -> Bool

    // MARK: What the agent asked for

    /// What became of a command.
    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore)
    /// A command was done that had been given up.
    mutating func onLateOutcome(of number: UInt64, _ outcome: Outcome, _ node: inout NodeCore)
    /// The time limit of a command has come. True if it goes on.
    mutating func goesOn(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool
    /// The node does not wait any more for the outcome of a command.
    mutating func onGivenUp(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore)
    /// Everything is applied that was committed when the read came.
    mutating func mayRead(_ number: UInt64, _ node: inout NodeCore)
    /// No leader confirmed the read in time.
    mutating func cannotRead(_ number: UInt64, _ node: inout NodeCore)

    // MARK: What happens

    /// An event that the node itself does not understand, such as a message of another member's agent.
    mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore)
    /// An entry of the log had news for an agent.
    mutating func onNews(_ news: StateEffect, _ node: inout NodeCore)
    /// An entry of the log may have changed these.
    mutating func changed(_ keys: [ServiceKey], _ node: inout NodeCore)
    /// The cluster may have other members now.
    mutating func membersChanged(_ node: NodeCore)
    /// Another member's session is over.
    mutating func memberLeft(_ node: inout NodeCore)
    /// A client has taken all that it was sent.
    mutating func onTaken(by connection: ConnectionID, _ node: inout NodeCore)
    /// A client is gone.
    mutating func disconnected(_ connection: ConnectionID, _ node: inout NodeCore)
    /// A client is gone with all others, and what it had ends with the node's session.
    mutating func forget(_ connection: ConnectionID)
    /// The state jumped, and the session may still change by it.
    mutating func beforeJump(from old: ReplicatedState, _ node: inout NodeCore)
    /// The state jumped, and what it remembers of requests is answered.
    mutating func afterJump(_ node: inout NodeCore)

    // MARK: Inspection

    /// What the agent keeps for others, by name; all of it is gone when nothing happens any more.
    func holdings(_ node: NodeCore) -> [(name: StaticString, count: Int)]
    /// What the agent still does for a client that is gone, though no client will hear of it.
    func vainWork(_ node: NodeCore) -> StaticString?
    /// Feeds the state of the agent.
    func digest(into digest: inout Digest)
    /// Feeds what decides the next step besides; see `Node.abstractDigest`.
    func abstractDigest(into digest: inout Digest)
}

extension ServiceAgent {
    @inline(__always)
    public func deadline(_ node: NodeCore) -> Instant? { nil }
    public func act(_ node: inout NodeCore) {}
    public func tidy(_ node: inout NodeCore) {}
    public func goOn(_ node: inout NodeCore) {}

    public func acceptsBeyondLimits(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool { false }
    public func facts(of request: ClientRequest, _ node: inout NodeCore) -> RequestFacts? { nil }
    public func refusal(
        of request: ClientRequest, _ facts: RequestFacts, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> RequestError? { nil }
    public func answersRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool { false }
    public func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {}
    public var waitingCount: Int { 0 }
    public func isWaiting(_ connection: ConnectionID) -> Bool { false }

    public func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {}
    public func onLateOutcome(of number: UInt64, _ outcome: Outcome, _ node: inout NodeCore) {}
    public func goesOn(_ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore) -> Bool {
        false
    }
    public func onGivenUp(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore) {}
    public func mayRead(_ number: UInt64, _ node: inout NodeCore) {}
    public func cannotRead(_ number: UInt64, _ node: inout NodeCore) {}

    public func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {}
    public func onNews(_ news: StateEffect, _ node: inout NodeCore) {}
    public func changed(_ keys: [ServiceKey], _ node: inout NodeCore) {}
    public func membersChanged(_ node: NodeCore) {}
    public func memberLeft(_ node: inout NodeCore) {}
    public func onTaken(by connection: ConnectionID, _ node: inout NodeCore) {}
    public func disconnected(_ connection: ConnectionID, _ node: inout NodeCore) {}
    public func forget(_ connection: ConnectionID) {}
    public func beforeJump(from old: ReplicatedState, _ node: inout NodeCore) {}
    public func afterJump(_ node: inout NodeCore) {}

    public func holdings(_ node: NodeCore) -> [(name: StaticString, count: Int)] { [] }
    public func vainWork(_ node: NodeCore) -> StaticString? { nil }
    public func digest(into digest: inout Digest) {}
    public func abstractDigest(into digest: inout Digest) {}
}
