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
    mutating func act(_ node: inout NodeCore) {
        first.act(&node)
        rest.act(&node)
    }
    mutating func tidy(_ node: inout NodeCore) {
        first.tidy(&node)
        rest.tidy(&node)
    }
    mutating func goOn(_ node: inout NodeCore) {
        first.goOn(&node)
        rest.goOn(&node)
    }

    // MARK: Requests

    mutating func acceptsBeyondLimits(
        _ request: ClientRequest, from connection: ConnectionID, _ pendingCount: Int,
        _ node: inout NodeCore
    ) -> Bool {
        first.acceptsBeyondLimits(request, from: connection, pendingCount, &node)
            || rest.acceptsBeyondLimits(request, from: connection, pendingCount, &node)
    }
    func facts(of request: ClientRequest, _ node: inout NodeCore) -> RequestFacts? {
        first.facts(of: request, &node) ?? rest.facts(of: request, &node)
    }
    func refusal(
        of request: ClientRequest, _ facts: RequestFacts, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> RequestError? {
        first.refusal(of: request, facts, from: connection, &node)
            ?? rest.refusal(of: request, facts, from: connection, &node)
    }
    mutating func answersRefused(
        _ request: ClientRequest, _ refusal: RequestError, from connection: ConnectionID,
        _ node: inout NodeCore
    ) -> Bool {
        first.answersRefused(request, refusal, from: connection, &node)
            || rest.answersRefused(request, refusal, from: connection, &node)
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
    mutating func goesOn(
        _ number: UInt64, _ mayHaveHappened: Bool, _ node: inout NodeCore
    ) -> Bool {
        first.goesOn(number, mayHaveHappened, &node) || rest.goesOn(number, mayHaveHappened, &node)
    }
    mutating func onGivenUp(_ number: UInt64, mayHaveHappened: Bool, _ node: inout NodeCore) {
        first.onGivenUp(number, mayHaveHappened: mayHaveHappened, &node)
        rest.onGivenUp(number, mayHaveHappened: mayHaveHappened, &node)
    }
    mutating func mayRead(_ number: UInt64, _ node: inout NodeCore) {
        first.mayRead(number, &node)
        rest.mayRead(number, &node)
    }
    mutating func cannotRead(_ number: UInt64, _ node: inout NodeCore) {
        first.cannotRead(number, &node)
        rest.cannotRead(number, &node)
    }

    // MARK: Events

    mutating func onEvent(_ event: NodeEvent, _ node: inout NodeCore) {
        first.onEvent(event, &node)
        rest.onEvent(event, &node)
    }
    mutating func onNews(_ news: StateEffect, _ node: inout NodeCore) {
        first.onNews(news, &node)
        rest.onNews(news, &node)
    }
    mutating func changed(_ keys: [ServiceKey], _ node: inout NodeCore) {
        first.changed(keys, &node)
        rest.changed(keys, &node)
    }
    mutating func membersChanged(_ node: NodeCore) {
        first.membersChanged(node)
        rest.membersChanged(node)
    }
    mutating func memberLeft(_ node: inout NodeCore) {
        first.memberLeft(&node)
        rest.memberLeft(&node)
    }
    mutating func onTaken(by connection: ConnectionID, _ node: inout NodeCore) {
        first.onTaken(by: connection, &node)
        rest.onTaken(by: connection, &node)
    }
    mutating func disconnected(_ connection: ConnectionID, _ node: inout NodeCore) {
        first.disconnected(connection, &node)
        rest.disconnected(connection, &node)
    }
    mutating func forget(_ connection: ConnectionID) {
        first.forget(connection)
        rest.forget(connection)
    }
    mutating func beforeJump(from old: ReplicatedState, _ node: inout NodeCore) {
        first.beforeJump(from: old, &node)
        rest.beforeJump(from: old, &node)
    }
    mutating func afterJump(_ node: inout NodeCore) {
        first.afterJump(&node)
        rest.afterJump(&node)
    }

    // MARK: Inspection

    func holdings(_ node: NodeCore) -> [(name: StaticString, count: Int)] {
        first.holdings(node) + rest.holdings(node)
    }
    func vainWork(_ node: NodeCore) -> StaticString? { first.vainWork(node) ?? rest.vainWork(node) }
    func digest(into digest: inout Digest) {
        first.digest(into: &digest)
        rest.digest(into: &digest)
    }
    func abstractDigest(into digest: inout Digest) {
        first.abstractDigest(into: &digest)
        rest.abstractDigest(into: &digest)
    }
}
