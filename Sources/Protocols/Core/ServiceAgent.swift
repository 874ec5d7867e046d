/// The node-local part of a service, such as chat fan-out.
///
/// An agent reads the state and submits commands and reads through the `NodeCore` passed to it. Its
/// own state is not replicated. The node calls every agent for everything, and each ignores what
/// belongs to other services. All callbacks do nothing by default. Most services need no agent.
public protocol ServiceAgent: Equatable, Sendable {
    init(_ configuration: NodeConfiguration, _ now: Instant)

    // MARK: Scheduling

    /// When the agent next needs a tick.
    func deadline(_ node: NodeCore) -> Instant?
    /// Called after every event, to do any work that is due.
    mutating func afterStep(_ node: inout NodeCore)
    /// Called once per maintenance period.
    mutating func runPeriodicWork(_ node: inout NodeCore)
    /// Called on every tick to continue deferred work, such as sending history to a client that is
    /// behind.
    mutating func resume(_ node: inout NodeCore)

    // MARK: Requests

    /// Handles a request that the node or another cluster is waiting for, and that is therefore
    /// exempt from client limits. Returns false, doing nothing, for any other request.
    mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool
    /// Describes a request that only this agent handles; nil for all others. Like `refusal`, it
    /// only reads the node; `inout` avoids a copy.
    func requestInfo(of request: ClientRequest, _ node: inout NodeCore) -> RequestInfo?
    /// Completes an authorized request with what depends on this node or on the caller's token, so
    /// that applying its entry does not. Keeps `info` in agreement with it.
    func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    )
    /// Why a valid request is refused now.
    func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Rejection?
    /// Answers a refused request from the agent's own data, if possible. Returns whether it did.
    mutating func handleRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool
    /// Handles an accepted request that only this agent understands.
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore)
    /// The number of unanswered requests that the core does not track.
    var waitingCount: Int { get }
    /// True while the agent has an unanswered request from this client.
    func isWaiting(_ connection: ConnectionID) -> Bool

    // MARK: Results of commands and reads

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore)
    /// Called when an abandoned command is applied after all.
    mutating func onLateOutcome(of number: UInt64, _ outcome: Outcome, _ node: inout NodeCore)
    /// Called when a command times out. Return true to keep proposing it.
    mutating func shouldKeepRetrying(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool
    /// Called when the node stops waiting for a command's outcome.
    mutating func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore)
    /// Called when everything committed before the read has been applied.
    mutating func onReadReady(_ number: UInt64, _ node: inout NodeCore)
    /// Called when no leader confirmed the read in time.
    mutating func onReadFailed(_ number: UInt64, _ node: inout NodeCore)

    // MARK: Events

    /// An event that the node does not handle itself, such as a message from another member's
    /// agent.
    mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore)
    /// A service event from an applied entry.
    mutating func onStateEvent(_ effect: StateEffect, _ node: inout NodeCore)
    /// An applied entry may have changed these keys.
    mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout NodeCore)
    /// The membership may have changed.
    mutating func onMembersChanged(_ node: NodeCore)
    /// Another node's session has ended.
    mutating func onPeerSessionEnded(_ node: inout NodeCore)
    /// A client has read everything that was sent to it.
    mutating func onBacklogCleared(by connection: ConnectionID, _ node: inout NodeCore)
    mutating func onDisconnected(_ connection: ConnectionID, _ node: inout NodeCore)
    /// Drops a client's local state when all clients are closed at once. Its replicated state ends
    /// with the node's session.
    mutating func forget(_ connection: ConnectionID)
    /// A snapshot has replaced the state. The node has not yet checked whether its session
    /// survived.
    mutating func onStateReplaced(from old: ReplicatedState, _ node: inout NodeCore)
    /// Called after `onStateReplaced`, once the requests decided within the snapshot are answered.
    mutating func afterStateReplaced(_ node: inout NodeCore)

    // MARK: Inspection

    /// The agent's resources by name, for leak checks. All counts return to zero when the node is
    /// idle.
    func resourceCounts(_ node: NodeCore) -> [(name: StaticString, count: Int)]
    /// Describes work that the agent still does for a disconnected client; nil if there is none.
    func orphanedWork(_ node: NodeCore) -> StaticString?
    func digest(into digest: inout Digest)
    /// Hashes any further state that determines the next step; see `Node.abstractDigest`.
    func abstractDigest(into digest: inout Digest)
}

extension ServiceAgent {
    @inline(__always)
    public func deadline(_ node: NodeCore) -> Instant? { nil }
    public func afterStep(_ node: inout NodeCore) {}
    public func runPeriodicWork(_ node: inout NodeCore) {}
    public func resume(_ node: inout NodeCore) {}

    public func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool { false }
    public func requestInfo(of request: ClientRequest, _ node: inout NodeCore) -> RequestInfo? {
        nil
    }
    public func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) {}
    public func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Rejection? { nil }
    public func handleRefused(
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
    public func shouldKeepRetrying(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool {
        false
    }
    public func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore) {}
    public func onReadReady(_ number: UInt64, _ node: inout NodeCore) {}
    public func onReadFailed(_ number: UInt64, _ node: inout NodeCore) {}

    public func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {}
    public func onStateEvent(_ effect: StateEffect, _ node: inout NodeCore) {}
    public func onKeysChanged(_ keys: [ServiceKey], _ node: inout NodeCore) {}
    public func onMembersChanged(_ node: NodeCore) {}
    public func onPeerSessionEnded(_ node: inout NodeCore) {}
    public func onBacklogCleared(by connection: ConnectionID, _ node: inout NodeCore) {}
    public func onDisconnected(_ connection: ConnectionID, _ node: inout NodeCore) {}
    public func forget(_ connection: ConnectionID) {}
    public func onStateReplaced(from old: ReplicatedState, _ node: inout NodeCore) {}
    public func afterStateReplaced(_ node: inout NodeCore) {}

    public func resourceCounts(_ node: NodeCore) -> [(name: StaticString, count: Int)] { [] }
    public func orphanedWork(_ node: NodeCore) -> StaticString? { nil }
    public func digest(into digest: inout Digest) {}
    public func abstractDigest(into digest: inout Digest) {}
}
