/// A bounded model checker: explores every behavior of a few members, breadth first.
///
/// ## Overview
/// A state consists of the members with their disks, the messages in flight and the used budgets.
/// It is stored as a row of numbers that refer to members and messages interned in a `NodeTable`.
/// States with equal fingerprints count as one. A fingerprint is a sum over members and messages,
/// so a child's can be computed from its parent's. The minimum over all renamings of the members
/// represents all of them, which is sound because a member treats all its peers alike.
///
/// ## Function
/// Time is abstracted away: a member's clock advances only when one of its timers fires (`timeout`,
/// `heartbeat`), or by enough to make it distrust its leader (`deliverLate`). A crash includes the
/// restart, because others cannot distinguish a member that is down from a silent one. Loss needs
/// no action: whatever can happen after a loss can also happen while the message is still in
/// flight.
///
/// The first violation found has a shortest path. Only the states of the current level are kept; of
/// the others, only fingerprint, parent and action remain.
public struct Explorer: Sendable {
    public let configuration: ExploreConfiguration
    private(set) var table: NodeTable
    private let invariants: InvariantChecker
    private var visited = FlatSet()
    private var parents: ContiguousArray<UInt32> = []
    private var actions: ContiguousArray<UInt32> = []
    private var next: ContiguousArray<UInt32> = []
    private var counts = ExploreCounts()
    private var failure: (violation: Violation, parent: UInt32, action: UInt32)?
    /// The first state that failed the liveness check, by getting stuck or violating safety. The
    /// search continues without liveness checks, because a step-by-step path to a violation is more
    /// informative. If it finds none, this failure is reported.
    private var livenessFailure: (violation: Violation, parent: UInt32, action: UInt32)?
    /// The number of states at which the search stops looking for such a path.
    private var stateLimit = Int.max
    private static let statesAfterLivenessFailure = 2_000_000
    /// The checker name that is reported when a state machine traps.
    private static let trapName = "precondition"
    /// The fingerprint sums of the state being expanded, one per renaming.
    private var sums: [UInt64]
    /// For the current action: the indexes of messages that leave the network, and the numbers of
    /// those that enter it.
    private var removed: ContiguousArray<Int> = []
    private var added: ContiguousArray<UInt32> = []
    private var livenessChecker: LivenessChecker
    private var trapWatch: TrapWatch?
    /// The start and the actions that lead to the violation, once there is one.
    private(set) var shortest: (start: Int, actions: [ActionCode])?
    /// Whether to keep `fingerprints`, in order of discovery. For tests.
    var keepsFingerprints = false
    private(set) var fingerprints: [UInt64] = []

    /// Called before each uncached step of a state machine, with the state's number and the action.
    public typealias TrapWatch = @Sendable (_ state: UInt32, _ action: UInt32) -> Void

    /// - Parameter trapWatch: lets a handler that catches a trap report which step caused it.
    public init(_ configuration: ExploreConfiguration, trapWatch: TrapWatch? = nil) {
        self.configuration = configuration
        self.trapWatch = trapWatch
        table = NodeTable(configuration)
        invariants = InvariantChecker(disabledCheckers: configuration.skippedCheckers)
        livenessChecker = LivenessChecker(configuration)
        sums = [UInt64](repeating: 0, count: table.renamings.count)
    }

    // MARK: The search

    /// Searches until all states within the bounds are visited, a violation is found, or memory
    /// runs out.
    ///
    /// - Parameters:
    ///   - trap: the state and action at which an earlier run of this search trapped. This run
    ///     stops there and reports a violation.
    ///   - progress: called after every 16,384 expanded states; returning false ends the search.
    public mutating func run(
        trap: (state: UInt32, action: UInt32)? = nil,
        progress: (ExploreCounts) -> Bool = { _ in true }
    ) -> ExploreResult {
        var level = begin()
        var first: UInt32 = 0
        var stopReason = ExploreStopReason.complete
        search: while failure == nil, !level.isEmpty, counts.states < stateLimit {
            guard counts.depth < configuration.bounds.depth else {
                stopReason = .deepest
                break
            }
            next.removeAll(keepingCapacity: true)
            var number = first
            let nextFirst = UInt32(parents.count)
            var offset = 0
            while offset < level.count {
                if let trap, trap.state == number { reportTrap(trap) }
                offset = expand(level, offset, number)
                if failure != nil { break search }
                number += 1
                if number & 0x3FFF == 0 {
                    counts.memory = memory(level.count)
                    if counts.memory > configuration.maxMemoryBytes {
                        stopReason = .memory
                        break search
                    }
                    if !progress(counts) {
                        stopReason = .stopped
                        break search
                    }
                }
            }
            counts.levels.append(parents.count - Int(nextFirst))
            if !next.isEmpty { counts.depth += 1 }
            swap(&level, &next)
            first = nextFirst
        }
        failure = failure ?? livenessFailure
        return finish(stopReason, level.count)
    }

    /// Records the violation when the search reaches the state where an earlier run trapped.
    private mutating func reportTrap(_ trap: (state: UInt32, action: UInt32)) {
        if trap.action == .max {
            let text = "a state machine traps after the faults have stopped"
            livenessFailure = (Violation(Explorer.trapName, text), trap.state, .max)
            stateLimit = counts.states + Explorer.statesAfterLivenessFailure
        } else {
            let text = "the machine traps in the last action"
            failure = (Violation(Explorer.trapName, text), trap.state, trap.action)
        }
    }

    private func memory(_ level: Int) -> Int {
        visited.bytes + parents.count * 8 + (level + next.count) * 4 + table.bytes
            + livenessChecker.bytes
    }

    private mutating func finish(_ stopReason: ExploreStopReason, _ level: Int) -> ExploreResult {
        counts.memory = memory(level)
        counts.members = table.nodes.count
        counts.messages = table.packets.count
        counts.steps = table.stepCount
        guard let failure else { return ExploreResult(counts: counts, stopReason: stopReason) }
        let path = path(to: failure.parent, failure.action)
        shortest = path
        let isLivenessFailure = failure.action == .max && failure.parent != .max
        let (steps, story) = replay(path, isLivenessFailure: isLivenessFailure, failure.violation)
        return ExploreResult(
            counts: counts, stopReason: .violated, violation: failure.violation,
            length: path.actions.count, story: story, steps: steps)
    }

    /// The start and the actions that lead to `state`, followed by `last`.
    private func path(to state: UInt32, _ last: UInt32) -> (start: Int, actions: [ActionCode]) {
        if state == .max { return (Int(last), []) }
        var reversed = last == .max ? [] : [ActionCode(bits: last)]
        var state = state
        while parents[Int(state)] != .max {
            reversed.append(ActionCode(bits: actions[Int(state)]))
            state = parents[Int(state)]
        }
        return (Int(actions[Int(state)]), reversed.reversed())
    }

    /// Replays a path from its start. Returns it as a scenario, and as lines that describe what
    /// each step changes.
    private func replay(
        _ path: (start: Int, actions: [ActionCode]), isLivenessFailure: Bool, _ violation: Violation
    ) -> (Steps, story: [String]) {
        var steps = Steps(world: configuration)
        steps.expectation = .violation(violation.checker)
        var run = StepsRun(steps)
        steps.lines = configuration.starts[path.start].lines
        for line in steps.lines { run.take(line) }
        let traps = violation.checker == Explorer.trapName && !isLivenessFailure
        for (index, action) in path.actions.enumerated() {
            let line = run.line(of: action, table.packets)
            steps.lines.append(line)
            // The last action would trap again.
            if traps, index == path.actions.count - 1 { return (steps, run.story + [line.text]) }
            run.take(line)
        }
        if isLivenessFailure { steps.lines.append(.heal) }
        return (steps, run.story)
    }

    /// Adds the initial states; returns the rows of the first level.
    private mutating func begin() -> ContiguousArray<UInt32> {
        next.removeAll()
        for (number, start) in configuration.starts.enumerated() {
            var player = StepPlayer(table)
            let isPlayed = player.play(start)
            precondition(isPlayed, "a start of \(configuration.name) elects nobody")
            if let violation = player.violation, failure == nil {
                failure = (violation, .max, UInt32(number))
            }
            table = player.table
            computeSums(player.nodes, player.inFlight)
            let hash = fingerprint(used: player.used)
            guard visited.insert(hash) else { continue }
            recordState(hash, parent: .max, action: UInt32(number))
            next += player.nodes + [player.used, UInt32(player.inFlight.count)] + player.inFlight
            for index in player.nodes.indices where failure == nil {
                if let violation = invariants.check(index, player.nodes, table.summaries) {
                    failure = (violation, .max, UInt32(number))
                }
            }
        }
        counts.levels = [parents.count]
        defer { next.removeAll() }
        return next
    }

    private mutating func computeSums(
        _ nodes: some Sequence<UInt32>, _ inFlight: some Sequence<UInt32>
    ) {
        for renaming in sums.indices {
            var sum: UInt64 = 0
            for node in nodes { sum &+= table.nodeFingerprints[Int(node) * sums.count + renaming] }
            for packet in inFlight {
                sum &+= table.packetFingerprints[Int(packet) * sums.count + renaming]
            }
            sums[renaming] = sum
        }
    }

    /// The fingerprint of the state with the current `sums`. Their minimum represents all
    /// renamings.
    @inline(__always)
    private func fingerprint(used: UInt32) -> UInt64 {
        Explorer.mix(sums.min() ?? 0, used)
    }

    @inline(__always)
    private static func mix(_ sum: UInt64, _ used: UInt32) -> UInt64 {
        var digest = Digest(sum)
        digest.combine(UInt64(used))
        return digest.value
    }

    /// Counts a new state and records how it was reached.
    @inline(__always)
    private mutating func recordState(_ hash: UInt64, parent: UInt32, action: UInt32) {
        if keepsFingerprints { fingerprints.append(hash) }
        parents.append(parent)
        actions.append(action)
        counts.states += 1
    }

    // MARK: One state

    /// Takes every action that is enabled in the state at `offset`; returns the offset of the next
    /// state.
    private mutating func expand(
        _ level: ContiguousArray<UInt32>, _ offset: Int, _ number: UInt32
    ) -> Int {
        let members = configuration.members
        let inFlightCount = Int(level[offset + members + 1])
        let end = offset + members + 2 + inFlightCount
        level.withUnsafeBufferPointer { rows in
            let row = RowView(
                nodes: UnsafeBufferPointer(rebasing: rows[offset..<offset + members]),
                used: rows[offset + members],
                inFlight: UnsafeBufferPointer(rebasing: rows[offset + members + 2..<end]))
            computeSums(row.nodes, row.inFlight)
            deliverAll(row, number)
            for member in 0..<members where failure == nil { tryMemberActions(row, member, number) }
            if configuration.livenessSample > 0, failure == nil, livenessFailure == nil,
                fingerprint(used: row.used) % configuration.livenessSample == 0
            {
                checkLiveness(row, number)
            }
        }
        return end
    }

    private mutating func deliverAll(_ row: RowView, _ number: UInt32) {
        let bounds = configuration.bounds
        var last = UInt32.max
        for index in row.inFlight.indices where row.inFlight[index] != last && failure == nil {
            last = row.inFlight[index]
            let packet = Int(last)
            let member = Int(table.recipients[packet])
            let summary = table.summaries[Int(row.nodes[member])]
            attempt(row, number, ActionCode(.deliver, member, last), removing: index)
            let isLate =
                switch table.messageClasses[packet] {
                case .vote: summary.hasLiveLeader
                case .heartbeatResponse: summary.sendsSnapshot
                case .other: false
                }
            if isLate {
                attempt(row, number, ActionCode(.deliverLate, member, last), removing: index)
            }
            if row.hasRemaining(.duplicates, bounds.duplicates) {
                attempt(
                    row, number, ActionCode(.duplicate, member, last), uses: .duplicates)
            }
            if row.hasRemaining(.drops, bounds.drops) {
                attempt(
                    row, number, ActionCode(.drop, member, last), removing: index, uses: .drops)
            }
        }
    }

    private mutating func tryMemberActions(_ row: RowView, _ member: Int, _ number: UInt32) {
        let bounds = configuration.bounds
        let summary = table.summaries[Int(row.nodes[member])]
        if summary.writes > 0 { attempt(row, number, ActionCode(.persist, member)) }
        if summary.saves > 0 { attempt(row, number, ActionCode(.saveSnapshot, member)) }
        if row.hasRemaining(.timeouts, bounds.timeouts) {
            attempt(row, number, ActionCode(.timeout, member), uses: .timeouts)
        }
        if summary.role == .leader, row.hasRemaining(.heartbeats, bounds.heartbeats) {
            attempt(row, number, ActionCode(.heartbeat, member), uses: .heartbeats)
        }
        if configuration.world == .members {
            let others = 0..<UInt32(configuration.members)
            let mayPropose =
                summary.canChangeMembers && row.hasRemaining(.proposals, bounds.proposals)
            for other in others where mayPropose && other != UInt32(member) {
                attempt(row, number, ActionCode(.propose, member, other), uses: .proposals)
            }
        } else if summary.role == .leader, row.hasRemaining(.proposals, bounds.proposals) {
            let command = UInt32(row.count(.proposals))
            attempt(row, number, ActionCode(.propose, member, command), uses: .proposals)
        }
        if summary.canTakeSnapshot, row.hasRemaining(.snapshots, bounds.snapshots) {
            attempt(row, number, ActionCode(.takeSnapshot, member), uses: .snapshots)
        }
        if row.hasRemaining(.crashes, bounds.crashes) {
            for kept in 0...summary.writes {
                for saved in 0...min(1, summary.saves) {
                    let survival = UInt32(kept << 1 | saved)
                    attempt(row, number, ActionCode(.crash, member, survival), uses: .crashes)
                }
            }
        }
    }

    // MARK: One action

    /// Takes an action and adds the resulting state, if that is new and within bounds.
    private mutating func attempt(
        _ row: RowView, _ number: UInt32, _ action: ActionCode, removing: Int? = nil,
        uses budget: ExploreBudget? = nil
    ) {
        guard failure == nil else { return }
        counts.transitions += 1
        let old = row.nodes[action.member]
        let step: NodeTable.Step
        if let known = table.cachedStep(old, action) {
            step = known
        } else {
            trapWatch?(number, action.bits)
            step = table.step(old, action)
        }
        if step.violation > 0 {
            failure = (table.violations[Int(step.violation) - 1], number, action.bits)
            return
        }
        guard !step.exceedsBounds else {
            counts.prunedByTerm += 1
            return
        }
        moveMessages(row, action.member, old, step, removing)
        guard row.inFlight.count - removed.count + added.count <= configuration.bounds.inFlight
        else {
            counts.prunedByInFlight += 1
            return
        }
        let used = budget.map { row.used + $0.unit } ?? row.used
        let hash = fingerprint(row, old, step.node, used)
        guard visited.insert(hash) else { return }
        recordState(hash, parent: number, action: action.bits)
        appendRow(row, number, action, step.node, used)
    }

    /// Determines which messages an action removes from the network and which it adds.
    @inline(__always)
    private mutating func moveMessages(
        _ row: RowView, _ member: Int, _ old: UInt32, _ step: NodeTable.Step, _ removing: Int?
    ) {
        removed.removeAll(keepingCapacity: true)
        added.removeAll(keepingCapacity: true)
        if let removing { removed.append(removing) }
        if step.node != old {
            let before = table.summaries[Int(old)]
            let after = table.summaries[Int(step.node)]
            if before.durableTerm != after.durableTerm || before.role != after.role
                || before.term != after.term
            {
                for index in row.inFlight.indices where index != removing {
                    let packet = Int(row.inFlight[index])
                    if Int(table.recipients[packet]) == member, table.isStale(packet, after) {
                        removed.append(index)
                    }
                }
            }
        }
        for send in 0..<Int(step.sends) {
            let packet = table.sends[Int(step.firstSend) + send]
            let recipient = Int(table.recipients[Int(packet)])
            if !table.isStale(Int(packet), table.summaries[Int(row.nodes[recipient])]) {
                added.append(packet)
            }
        }
    }

    @inline(__always)
    private func fingerprint(
        _ row: RowView, _ old: UInt32, _ new: UInt32, _ used: UInt32
    ) -> UInt64 {
        let stride = sums.count
        var minimum = UInt64.max
        for renaming in 0..<stride {
            var sum = sums[renaming]
            if new != old {
                sum &-= table.nodeFingerprints[Int(old) * stride + renaming]
                sum &+= table.nodeFingerprints[Int(new) * stride + renaming]
            }
            for index in removed {
                sum &-= table.packetFingerprints[Int(row.inFlight[index]) * stride + renaming]
            }
            for packet in added {
                sum &+= table.packetFingerprints[Int(packet) * stride + renaming]
            }
            minimum = min(minimum, sum)
        }
        return Explorer.mix(minimum, used)
    }

    private mutating func appendRow(
        _ row: RowView, _ parent: UInt32, _ action: ActionCode, _ new: UInt32, _ used: UInt32
    ) {
        let start = next.count
        next.append(contentsOf: row.nodes)
        next[start + action.member] = new
        next.append(used)
        let count = next.count
        next.append(0)
        for index in row.inFlight.indices where !removed.contains(index) {
            next.append(row.inFlight[index])
        }
        for packet in added {
            // Insertion sort, so that equal messages are adjacent.
            var index = next.count
            next.append(packet)
            while index > count + 1, next[index - 1] > packet {
                next[index] = next[index - 1]
                index -= 1
            }
            next[index] = packet
        }
        next[count] = UInt32(next.count - count - 1)
        guard new != row.nodes[action.member] else { return }
        let violation = next.withUnsafeBufferPointer { rows in
            let nodes = UnsafeBufferPointer(rebasing: rows[start..<start + row.nodes.count])
            return invariants.check(action.member, nodes, table.summaries)
        }
        if let violation { failure = (violation, parent, action.bits) }
    }

    // MARK: Liveness

    private mutating func checkLiveness(_ row: RowView, _ number: UInt32) {
        guard !configuration.skippedCheckers.contains(.liveness) else { return }
        counts.livenessChecks += 1
        trapWatch?(number, .max)
        if let violation = livenessChecker.check(
            nodes: row.nodes, inFlight: row.inFlight, of: table)
        {
            livenessFailure = (violation, number, .max)
            stateLimit = counts.states + Explorer.statesAfterLivenessFailure
        }
    }
}
