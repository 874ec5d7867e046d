/// The node-local part of a service, such as chat fan-out.
///
/// An agent reads the state and submits commands and reads through the `AgentContext` passed to it. Its
/// own state is not replicated. The node calls every agent for everything, and each ignores what
/// belongs to other services. All callbacks do nothing by default. Most services need no agent.
///
/// A callback that only one agent needs is not listed here: `Node` calls that agent directly.
public protocol ServiceAgent: Equatable, Sendable {
    init(_ configuration: NodeConfiguration, _ now: Instant)

    // MARK: Scheduling

    /// When the agent next needs a tick.
    func deadline(_ node: AgentContext) -> Instant?
    /// Called after every event, to do any work that is due.
    mutating func afterStep(_ node: inout AgentContext)
    /// Called once per maintenance period.
    mutating func runPeriodicWork(_ node: inout AgentContext)
    /// Called on every tick to continue deferred work, such as sending history to a client that is
    /// behind.
    mutating func resume(_ node: inout AgentContext)

    // MARK: Requests

    /// Handles a request that the node or another cluster is waiting for, and that is therefore
    /// exempt from client limits. Returns false, doing nothing, for any other request.
    mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool
    /// Describes a request that only this agent handles.
    func describe(_ request: ClientRequest, in info: inout RequestInfo, _ node: AgentContext)
    /// Completes an authorized request with what depends on this node or on the caller's token, so
    /// that applying its entry does not. Keeps `info` in agreement with it.
    mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    )
    /// Why a valid request is refused now.
    func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection?
    /// Handles an accepted request that only this agent understands.
    mutating func onRequest(
        _ request: ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext)

    // MARK: Results of commands

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext)
    /// Called when the node stops waiting for a command's outcome.
    mutating func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext)

    // MARK: Events

    /// An event that the node does not handle itself, such as a message from another member's
    /// agent.
    mutating func onEvent(_ event: NodeEvent, _ node: inout AgentContext)
    /// An applied entry may have changed these keys.
    mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext)
    mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext)
    /// Drops a client's local state when all clients are closed at once. Its replicated state ends
    /// with the node's session.
    mutating func forget(_ connection: ConnectionID)
    /// A snapshot has replaced the state, and the requests that were decided within it are answered.
    mutating func afterStateReplaced(_ node: inout AgentContext)

    // MARK: Inspection

    /// The agent's resources by name, for leak checks. All counts return to zero when the node is
    /// idle.
    func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)]
    func digest(into digest: inout Digest)
}

extension ServiceAgent {
    public func deadline(_ node: AgentContext) -> Instant? { nil }
    public func afterStep(_ node: inout AgentContext) {}
    public func runPeriodicWork(_ node: inout AgentContext) {}
    public func resume(_ node: inout AgentContext) {}

    public func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool { false }
    public func describe(
        _ request: ClientRequest, in info: inout RequestInfo, _ node: AgentContext
    ) {}
    public func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {}
    public func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? { nil }
    public func onRequest(
        _ request: ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {}

    public func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {}
    public func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext) {}

    public func onEvent(_ event: NodeEvent, _ node: inout AgentContext) {}
    public func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext) {}
    public func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {}
    public func forget(_ connection: ConnectionID) {}
    public func afterStateReplaced(_ node: inout AgentContext) {}

    public func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)] { [] }
    public func digest(into digest: inout Digest) {}
}
