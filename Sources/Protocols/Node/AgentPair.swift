/// Combines two agents. Calls go to `first`, then to `rest`; those that look for a handler or a
/// refusal stop at the first match.
struct AgentPair<First: ServiceAgent, Rest: ServiceAgent>: ServiceAgent {
    var first: First
    var rest: Rest

    init(_ configuration: NodeConfiguration, _ now: Instant) {
        first = First(configuration, now)
        rest = Rest(configuration, now)
    }

    @inline(__always)
    func deadline(_ node: NodeCore) -> Instant? {
        earliest(first.deadline(node), rest.deadline(node))
    }
    mutating func afterStep(_ node: inout NodeCore) {
        first.afterStep(&node)
        rest.afterStep(&node)
    }
    mutating func runPeriodicWork(_ node: inout NodeCore) {
        first.runPeriodicWork(&node)
        rest.runPeriodicWork(&node)
    }
    mutating func resume(_ node: inout NodeCore) {
        first.resume(&node)
        rest.resume(&node)
    }

    // MARK: Requests

    mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool {
        first.handleIfExempt(request, from: connection, pendingCount, &node)
            || rest.handleIfExempt(request, from: connection, pendingCount, &node)
    }
    func requestInfo(of request: ClientRequest, _ node: inout NodeCore) -> RequestInfo? {
        first.requestInfo(of: request, &node) ?? rest.requestInfo(of: request, &node)
    }
    func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) {
        first.resolve(&request, &info, from: connection, &node)
        rest.resolve(&request, &info, from: connection, &node)
    }
    func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Rejection? {
        first.refusal(of: request, info, from: connection, &node)
            ?? rest.refusal(of: request, info, from: connection, &node)
    }
    mutating func handleRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool {
        first.handleRefused(request, refusal, from: connection, &node)
            || rest.handleRefused(request, refusal, from: connection, &node)
    }
    mutating func onRequest(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout NodeCore
    ) {
        first.onRequest(request, from: connection, &node)
        rest.onRequest(request, from: connection, &node)
    }
    var waitingCount: Int { first.waitingCount + rest.waitingCount }
    func isWaiting(_ connection: ConnectionID) -> Bool {
        first.isWaiting(connection) || rest.isWaiting(connection)
    }

    // MARK: Results of commands and reads

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout NodeCore) {
        first.onOutcome(outcome, of: number, &node)
        rest.onOutcome(outcome, of: number, &node)
    }
    mutating func onLateOutcome(of number: UInt64, _ outcome: Outcome, _ node: inout NodeCore) {
        first.onLateOutcome(of: number, outcome, &node)
        rest.onLateOutcome(of: number, outcome, &node)
    }
    mutating func shouldKeepRetrying(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool {
        first.shouldKeepRetrying(number, mayHaveHappened, &node)
            || rest.shouldKeepRetrying(number, mayHaveHappened, &node)
    }
    mutating func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore) {
        first.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        rest.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
    }
    mutating func onReadReady(_ number: UInt64, _ node: inout NodeCore) {
        first.onReadReady(number, &node)
        rest.onReadReady(number, &node)
    }
    mutating func onReadFailed(_ number: UInt64, _ node: inout NodeCore) {
        first.onReadFailed(number, &node)
        rest.onReadFailed(number, &node)
    }

    // MARK: Events

    mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {
        first.onEvent(event, &node)
        rest.onEvent(event, &node)
    }
    mutating func onStateEvent(_ effect: StateEffect, _ node: inout NodeCore) {
        first.onStateEvent(effect, &node)
        rest.onStateEvent(effect, &node)
    }
    mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout NodeCore) {
        first.onKeysChanged(keys, &node)
        rest.onKeysChanged(keys, &node)
    }
    mutating func onMembersChanged(_ node: NodeCore) {
        first.onMembersChanged(node)
        rest.onMembersChanged(node)
    }
    mutating func onPeerSessionEnded(_ node: inout NodeCore) {
        first.onPeerSessionEnded(&node)
        rest.onPeerSessionEnded(&node)
    }
    mutating func onBacklogCleared(by connection: ConnectionID, _ node: inout NodeCore) {
        first.onBacklogCleared(by: connection, &node)
        rest.onBacklogCleared(by: connection, &node)
    }
    mutating func onDisconnected(_ connection: ConnectionID, _ node: inout NodeCore) {
        first.onDisconnected(connection, &node)
        rest.onDisconnected(connection, &node)
    }
    mutating func forget(_ connection: ConnectionID) {
        first.forget(connection)
        rest.forget(connection)
    }
    mutating func onStateReplaced(from old: ReplicatedState, _ node: inout NodeCore) {
        first.onStateReplaced(from: old, &node)
        rest.onStateReplaced(from: old, &node)
    }
    mutating func afterStateReplaced(_ node: inout NodeCore) {
        first.afterStateReplaced(&node)
        rest.afterStateReplaced(&node)
    }

    // MARK: Inspection

    func resourceCounts(_ node: NodeCore) -> [(name: StaticString, count: Int)] {
        first.resourceCounts(node) + rest.resourceCounts(node)
    }
    func orphanedWork(_ node: NodeCore) -> StaticString? {
        first.orphanedWork(node) ?? rest.orphanedWork(node)
    }
    func digest(into digest: inout Digest) {
        first.digest(into: &digest)
        rest.digest(into: &digest)
    }
    func abstractDigest(into digest: inout Digest) {
        first.abstractDigest(into: &digest)
        rest.abstractDigest(into: &digest)
    }
}
