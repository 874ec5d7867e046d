/// The agents of every node.
///
/// Each callback goes to all of them in this order. One that looks for a handler or a refusal stops at
/// the first match.
struct Agents: ServiceAgent {
    var chat: ChatAgent
    var images: ImageAgent
    var members: MemberAgent
    var repacking: RepackAgent
    var schedules: ScheduleAgent
    var jobs: JobAgent
    var reviews: QueueReviewAgent

    init(_ configuration: NodeConfiguration, _ now: Instant) {
        chat = ChatAgent(configuration, now)
        images = ImageAgent(configuration, now)
        members = MemberAgent(configuration, now)
        repacking = RepackAgent(configuration, now)
        schedules = ScheduleAgent(configuration, now)
        jobs = JobAgent(configuration, now)
        reviews = QueueReviewAgent(configuration, now)
    }

    // MARK: Scheduling

    func deadline(_ node: AgentContext) -> Instant? {
        var first = chat.deadline(node)
        first = earliest(first, images.deadline(node))
        first = earliest(first, members.deadline(node))
        first = earliest(first, repacking.deadline(node))
        first = earliest(first, schedules.deadline(node))
        first = earliest(first, jobs.deadline(node))
        first = earliest(first, reviews.deadline(node))
        return first
    }

    mutating func afterStep(_ node: inout AgentContext) {
        chat.afterStep(&node)
        images.afterStep(&node)
        members.afterStep(&node)
        repacking.afterStep(&node)
        schedules.afterStep(&node)
        jobs.afterStep(&node)
        reviews.afterStep(&node)
    }

    mutating func runPeriodicWork(_ node: inout AgentContext) {
        chat.runPeriodicWork(&node)
        images.runPeriodicWork(&node)
        members.runPeriodicWork(&node)
        repacking.runPeriodicWork(&node)
        schedules.runPeriodicWork(&node)
        jobs.runPeriodicWork(&node)
        reviews.runPeriodicWork(&node)
    }

    mutating func resume(_ node: inout AgentContext) {
        chat.resume(&node)
        images.resume(&node)
        members.resume(&node)
        repacking.resume(&node)
        schedules.resume(&node)
        jobs.resume(&node)
        reviews.resume(&node)
    }

    // MARK: Requests

    mutating func handleIfExempt(
        _ request: ClientRequest, from connection: ConnectionID, _ node: inout AgentContext
    ) -> Bool {
        chat.handleIfExempt(request, from: connection, &node)
            || images.handleIfExempt(request, from: connection, &node)
            || members.handleIfExempt(request, from: connection, &node)
            || repacking.handleIfExempt(request, from: connection, &node)
            || schedules.handleIfExempt(request, from: connection, &node)
            || jobs.handleIfExempt(request, from: connection, &node)
            || reviews.handleIfExempt(request, from: connection, &node)
    }

    func describe(_ request: ClientRequest, in info: inout RequestInfo, _ node: AgentContext) {
        chat.describe(request, in: &info, node)
        members.describe(request, in: &info, node)
        repacking.describe(request, in: &info, node)
        schedules.describe(request, in: &info, node)
        jobs.describe(request, in: &info, node)
        reviews.describe(request, in: &info, node)
    }

    mutating func resolve(
        _ request: inout ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        chat.resolve(&request, &info, from: connection, &node)
        images.resolve(&request, &info, from: connection, &node)
        members.resolve(&request, &info, from: connection, &node)
        repacking.resolve(&request, &info, from: connection, &node)
        schedules.resolve(&request, &info, from: connection, &node)
        jobs.resolve(&request, &info, from: connection, &node)
        reviews.resolve(&request, &info, from: connection, &node)
    }

    func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? {
        chat.refusal(of: request, info, from: connection, node)
            ?? images.refusal(of: request, info, from: connection, node)
            ?? members.refusal(of: request, info, from: connection, node)
            ?? repacking.refusal(of: request, info, from: connection, node)
            ?? schedules.refusal(of: request, info, from: connection, node)
            ?? jobs.refusal(of: request, info, from: connection, node)
            ?? reviews.refusal(of: request, info, from: connection, node)
    }

    mutating func onRequest(
        _ request: ClientRequest, _ info: inout RequestInfo, from connection: ConnectionID,
        _ node: inout AgentContext
    ) {
        chat.onRequest(request, &info, from: connection, &node)
        images.onRequest(request, &info, from: connection, &node)
        members.onRequest(request, &info, from: connection, &node)
        repacking.onRequest(request, &info, from: connection, &node)
        schedules.onRequest(request, &info, from: connection, &node)
        jobs.onRequest(request, &info, from: connection, &node)
        reviews.onRequest(request, &info, from: connection, &node)
    }

    // MARK: Results of commands

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {
        chat.onOutcome(outcome, of: number, &node)
        images.onOutcome(outcome, of: number, &node)
        members.onOutcome(outcome, of: number, &node)
        repacking.onOutcome(outcome, of: number, &node)
        schedules.onOutcome(outcome, of: number, &node)
        jobs.onOutcome(outcome, of: number, &node)
        reviews.onOutcome(outcome, of: number, &node)
    }

    mutating func onAbandoned(_ number: UInt64, mayHaveHappened: Bool, _ node: inout AgentContext) {
        chat.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        images.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        members.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        repacking.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        schedules.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        jobs.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
        reviews.onAbandoned(number, mayHaveHappened: mayHaveHappened, &node)
    }

    // MARK: Events

    mutating func onEvent(_ event: NodeEvent, _ node: inout AgentContext) {
        chat.onEvent(event, &node)
        images.onEvent(event, &node)
        members.onEvent(event, &node)
        repacking.onEvent(event, &node)
        schedules.onEvent(event, &node)
        jobs.onEvent(event, &node)
        reviews.onEvent(event, &node)
    }

    mutating func onKeysChanged(_ keys: [ServiceKey], _ node: inout AgentContext) {
        chat.onKeysChanged(keys, &node)
        images.onKeysChanged(keys, &node)
        members.onKeysChanged(keys, &node)
        repacking.onKeysChanged(keys, &node)
        schedules.onKeysChanged(keys, &node)
        jobs.onKeysChanged(keys, &node)
        reviews.onKeysChanged(keys, &node)
    }

    mutating func onDisconnected(_ connection: ConnectionID, _ node: inout AgentContext) {
        chat.onDisconnected(connection, &node)
        images.onDisconnected(connection, &node)
        members.onDisconnected(connection, &node)
        repacking.onDisconnected(connection, &node)
        schedules.onDisconnected(connection, &node)
        jobs.onDisconnected(connection, &node)
        reviews.onDisconnected(connection, &node)
    }

    mutating func forget(_ connection: ConnectionID) {
        chat.forget(connection)
        images.forget(connection)
        members.forget(connection)
        repacking.forget(connection)
        schedules.forget(connection)
        jobs.forget(connection)
        reviews.forget(connection)
    }

    mutating func afterStateReplaced(_ node: inout AgentContext) {
        chat.afterStateReplaced(&node)
        images.afterStateReplaced(&node)
        members.afterStateReplaced(&node)
        repacking.afterStateReplaced(&node)
        schedules.afterStateReplaced(&node)
        jobs.afterStateReplaced(&node)
        reviews.afterStateReplaced(&node)
    }

    // MARK: Inspection

    func resourceCounts(_ node: AgentContext) -> [(name: StaticString, count: Int)] {
        var counts = chat.resourceCounts(node)
        counts += images.resourceCounts(node)
        counts += members.resourceCounts(node)
        counts += repacking.resourceCounts(node)
        counts += schedules.resourceCounts(node)
        counts += jobs.resourceCounts(node)
        counts += reviews.resourceCounts(node)
        return counts
    }

    func digest(into digest: inout Digest) {
        chat.digest(into: &digest)
        images.digest(into: &digest)
        members.digest(into: &digest)
        repacking.digest(into: &digest)
        schedules.digest(into: &digest)
        jobs.digest(into: &digest)
        reviews.digest(into: &digest)
    }
}
