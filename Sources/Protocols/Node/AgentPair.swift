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
    func deadline(_ node: AgentContext) -> Instant? {
        earliest(first.deadline(node), rest.deadline(node))
    }
    mutating func afterStep(_ node: inout AgentContext) {
        first.afterStep(&node)
        rest.afterStep(&node)
    }
    mutating func runPeriodicWork(_ node: inout AgentContext) {
        first.runPeriodicWork(&node)
        rest.runPeriodicWork(&node)
    }
    mutating func resume(_ node: inout AgentContext) {
        first.resume(&node)
        rest.resume(&node)
    }

    // MARK: Requests

    mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        first.handleIfExempt(request, from: connection, &node)
            || rest.handleIfExempt(request, from: connection, &node)
    }
    mutating func describe(
        _ request: ClientRequest, in info: inout RequestInfo, _ node: inout AgentContext
    ) {
        first.describe(request, in: &info, &node)
        rest.describe(request, in: &info, &node)
    }
    mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        first.resolve(&request, &info, from: connection, &node)
        rest.resolve(&request, &info, from: connection, &node)
    }
    mutating func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) -> Rejection? {
        first.refusal(of: request, info, from: connection, &node)
            ?? rest.refusal(of: request, info, from: connection, &node)
    }
    mutating func onRequest(
        _ request: ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        first.onRequest(request, &info, from: connection, &node)
        rest.onRequest(request, &info, from: connection, &node)
    }

    // MARK: Results of commands

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {
        first.onOutcome(outcome, of: number, &node)
        rest.onOutcome(outcome, of: number, &node)
    }
    mutating func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext) {
        first.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        rest.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
    }

    // MARK: Events

    mutating func onEvent(_ event: NodeEvent, _ node: inout AgentContext) {
        first.onEvent(event, &node)
        rest.onEvent(event, &node)
    }
    mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext) {
        first.onKeysChanged(keys, &node)
        rest.onKeysChanged(keys, &node)
    }
    mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {
        first.onDisconnected(connection, &node)
        rest.onDisconnected(connection, &node)
    }
    mutating func forget(_ connection: ConnectionID) {
        first.forget(connection)
        rest.forget(connection)
    }
    mutating func afterStateReplaced(_ node: inout AgentContext) {
        first.afterStateReplaced(&node)
        rest.afterStateReplaced(&node)
    }

    // MARK: Inspection

    func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)] {
        first.resourceCounts(node) + rest.resourceCounts(node)
    }
    func digest(into digest: inout Digest) {
        first.digest(into: &digest)
        rest.digest(into: &digest)
    }
}
