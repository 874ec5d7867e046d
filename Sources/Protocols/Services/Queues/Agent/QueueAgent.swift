/// A node's local part of queues: decides what depends on a clock, a setting or a token, which applying
/// an entry must not read, and writes that into commands.
///
/// On every node, it completes and admits the requests of clients. That needs no state, and is in the
/// extensions. While the node leads, its three parts also submit commands of their own.
package struct QueueAgent: Equatable, Sendable {
    /// Describes a request that the agent has rewritten. A batch may have commands for any service,
    /// and only `Node` knows them all.
    package typealias Describe = (ServiceMessage, RequestNumbering?) -> RequestInfo

    private var repacker = Repacker()
    private var schedules = ScheduleRunner()
    private var reviewer = QueueReviewer()
    private let layout = PassedByAddress()

    package init() {}

    // MARK: Scheduling

    /// When the agent next needs a tick.
    package var deadline: Instant? { earliest(schedules.deadline, reviewer.deadline) }

    /// Called on every tick.
    package mutating func resume(_ node: inout AgentContext) {
        schedules.resume(&node)
        reviewer.resume(&node)
    }

    /// Called once per maintenance period.
    package mutating func runPeriodicWork(_ node: inout AgentContext) {
        repacker.runPeriodicWork(&node)
        schedules.runPeriodicWork(&node)
        reviewer.runPeriodicWork(&node)
    }

    // MARK: Events

    /// Called after an entry of any service, because each may fill the state.
    package mutating func afterEntry(_ node: inout AgentContext) { reviewer.afterEntry(&node) }

    /// Ignores a command that is not the agent's.
    package mutating func onOutcome(
        _ outcome: Outcome, of number: UInt64, _ node: inout AgentContext
    ) {
        repacker.onOutcome(of: number, &node)
        schedules.onOutcome(outcome, of: number, &node)
        reviewer.onOutcome(outcome, of: number, &node)
    }

    /// The node no longer waits for the outcome of this command.
    package mutating func onAbandoned(_ number: UInt64) {
        repacker.onAbandoned(number)
        schedules.onAbandoned(number)
        reviewer.onAbandoned(number)
    }

    /// The wait for a block that is to be repacked has ended.
    package mutating func onBlockRead(isLoaded: Bool, _ node: inout AgentContext) {
        repacker.onBlockRead(isLoaded: isLoaded, &node)
    }

    /// See `NodeEvent.timeZone`.
    package mutating func setTimeZone(_ name: String, tzif file: [UInt8]) {
        schedules.setTimeZone(name, tzif: file)
    }

    // MARK: Inspection

    /// See `Node.resourceCounts`.
    package var resourceCounts: [(name: StaticString, count: Int)] {
        repacker.resourceCounts + schedules.resourceCounts + reviewer.resourceCounts
    }

    package func digest(into digest: inout Digest) {
        repacker.digest(into: &digest)
        schedules.digest(into: &digest)
        reviewer.digest(into: &digest)
    }

    package func checkInvariants(_ check: inout Invariants, _ node: AgentContext) {
        schedules.checkInvariants(&check, node)
        reviewer.checkInvariants(&check, node)
    }
}
