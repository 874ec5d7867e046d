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
    private let invariants: Invariants
    private var visited = FlatSet()
    private var parents: ContiguousArray<UInt32> = []
    private var actions: ContiguousArray<UInt32> = []
    private var next: ContiguousArray<UInt32> = []
    private var counts = ExploreCounts()
    private var found: (violation: Violation, parent: UInt32, action: UInt32)?
    /// The first state that failed the liveness check, by getting stuck or violating safety. The
    /// search continues without liveness checks, because a step-by-step path to a violation is more
    /// informative. If it finds none, this failure is reported.
    private var inHealing: (violation: Violation, parent: UInt32, action: UInt32)?
    /// The number of states at which the search stops looking for such a path.
    private var enough = Int.max
    private static let statesAfterHealing = 2_000_000
    /// The checker name that is reported when a state machine traps.
    private static let trapName = "precondition"
    /// The fingerprint sums of the state being expanded, one per renaming.
    private var sums: [UInt64]
    /// For the current action: the indexes of messages that leave the network, and the numbers of
    /// those that enter it.
    private var gone: ContiguousArray<Int> = []
    private var come: ContiguousArray<UInt32> = []
    private var healer: Healer
    private var trapWatch: TrapWatch?
    /// The start and the actions that lead to the violation, once there is one.
    private(set) var shortest: (start: Int, actions: [ActionCode])?
    /// Whether to keep `fingerprints`, in order of discovery. For tests.
    var keepsPrints = false
    private(set) var prints: [UInt64] = []

    /// Called before each uncached step of a state machine, with the state's number and the action.
    public typealias TrapWatch = @Sendable (_ state: UInt32, _ action: UInt32) -> Void

    /// - Parameter trapWatch: lets a handler that catches a trap report which step caused it.
    public init(_ configuration: ExploreConfiguration, trapWatch: TrapWatch? = nil) {
        self.configuration = configuration
        self.trapWatch = trapWatch
        table = NodeTable(configuration)
        invariants = Invariants(without: configuration.silent)
        healer = Healer(configuration)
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
        var ending = ExploreEnding.complete
        search: while found == nil, !level.isEmpty, counts.states < enough {
            guard counts.depth < configuration.bounds.depth else {
                ending = .deepest
                break
            }
            next.removeAll(keepingCapacity: true)
            var number = first
            let following = UInt32(parents.count)
            var place = 0
            while place < level.count {
                if let trap, trap.state == number { reach(trap) }
                place = expand(level, place, number)
                if found != nil { break search }
                number += 1
                if number & 0x3FFF == 0 {
                    counts.memory = memory(level.count)
                    if counts.memory > configuration.memory {
                        ending = .memory
                        break search
                    }
                    if !progress(counts) {
                        ending = .stopped
                        break search
                    }
                }
            }
            counts.levels.append(parents.count - Int(following))
            if !next.isEmpty { counts.depth += 1 }
            swap(&level, &next)
            first = following
        }
        found = found ?? inHealing
        return finish(ending, level.count)
    }

    /// Records the violation when the search reaches the state where an earlier run trapped.
    private mutating func reach(_ trap: (state: UInt32, action: UInt32)) {
        if trap.action == .max {
            let text = "a machine traps once the faults have stopped"
            inHealing = (Violation(Explorer.trapName, text), trap.state, .max)
            enough = counts.states + Explorer.statesAfterHealing
        } else {
            let text = "the machine traps in the last action"
            found = (Violation(Explorer.trapName, text), trap.state, trap.action)
        }
    }

    private func memory(_ level: Int) -> Int {
        visited.bytes + parents.count * 8 + (level + next.count) * 4 + table.bytes
            + healer.bytes
    }

    private mutating func finish(_ ending: ExploreEnding, _ level: Int) -> ExploreResult {
        counts.memory = memory(level)
        counts.members = table.nodes.count
        counts.messages = table.packets.count
        counts.steps = table.stepCount
        guard let found else { return ExploreResult(counts: counts, ending: ending) }
        let path = path(to: found.parent, found.action)
        shortest = path
        let isHealed = found.action == .max && found.parent != .max
        let (steps, story) = retrace(path, isHealed: isHealed, found.violation)
        return ExploreResult(
            counts: counts, ending: .violated, violation: found.violation,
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
    private func retrace(
        _ path: (start: Int, actions: [ActionCode]), isHealed: Bool, _ violation: Violation
    ) -> (Steps, story: [String]) {
        var steps = Steps(world: configuration)
        steps.expectation = .violation(violation.checker)
        var run = StepsRun(steps)
        steps.lines = configuration.starts[path.start].lines
        for line in steps.lines { run.take(line) }
        let traps = violation.checker == Explorer.trapName && !isHealed
        for (place, action) in path.actions.enumerated() {
            let line = run.line(of: action, table.packets)
            steps.lines.append(line)
            // The last action would trap again.
            if traps, place == path.actions.count - 1 { return (steps, run.story + [line.text]) }
            run.take(line)
        }
        if isHealed { steps.lines.append(.heal) }
        return (steps, run.story)
    }

    /// Adds the initial states; returns the rows of the first level.
    private mutating func begin() -> ContiguousArray<UInt32> {
        next.removeAll()
        for (number, start) in configuration.starts.enumerated() {
            var stage = Stage(table)
            let isPlayed = stage.play(start)
            precondition(isPlayed, "a start of \(configuration.name) elects nobody")
            if let violation = stage.violation, found == nil {
                found = (violation, .max, UInt32(number))
            }
            table = stage.table
            computeSums(stage.nodes, stage.flight)
            let mark = fingerprint(used: stage.used)
            guard visited.insert(mark) else { continue }
            note(mark, parent: .max, action: UInt32(number))
            next += stage.nodes + [stage.used, UInt32(stage.flight.count)] + stage.flight
            for place in stage.nodes.indices where found == nil {
                if let violation = invariants.check(place, stage.nodes, table.facts) {
                    found = (violation, .max, UInt32(number))
                }
            }
        }
        counts.levels = [parents.count]
        defer { next.removeAll() }
        return next
    }

    private mutating func computeSums(
        _ nodes: some Sequence<UInt32>, _ flight: some Sequence<UInt32>
    ) {
        for renaming in sums.indices {
            var sum: UInt64 = 0
            for node in nodes { sum &+= table.nodePrints[Int(node) * sums.count + renaming] }
            for packet in flight {
                sum &+= table.packetPrints[Int(packet) * sums.count + renaming]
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
    private mutating func note(_ mark: UInt64, parent: UInt32, action: UInt32) {
        if keepsPrints { prints.append(mark) }
        parents.append(parent)
        actions.append(action)
        counts.states += 1
    }

    // MARK: One state

    /// Takes every action that is enabled in the state at `offset`; returns the offset of the next
    /// state.
    private mutating func expand(
        _ level: ContiguousArray<UInt32>, _ place: Int, _ number: UInt32
    ) -> Int {
        let members = configuration.members
        let flightCount = Int(level[place + members + 1])
        let end = place + members + 2 + flightCount
        level.withUnsafeBufferPointer { rows in
            let row = RowView(
                nodes: UnsafeBufferPointer(rebasing: rows[place..<place + members]),
                used: rows[place + members],
                flight: UnsafeBufferPointer(rebasing: rows[place + members + 2..<end]))
            computeSums(row.nodes, row.flight)
            deliverAll(row, number)
            for member in 0..<members where found == nil { act(row, member, number) }
            if configuration.livenessSample > 0, found == nil, inHealing == nil,
                fingerprint(used: row.used) % configuration.livenessSample == 0
            {
                tryLiveness(row, number)
            }
        }
        return end
    }

    private mutating func deliverAll(_ row: RowView, _ number: UInt32) {
        let bounds = configuration.bounds
        var last = UInt32.max
        for place in row.flight.indices where row.flight[place] != last && found == nil {
            last = row.flight[place]
            let packet = Int(last)
            let member = Int(table.recipients[packet])
            let facts = table.facts[Int(row.nodes[member])]
            attempt(row, number, ActionCode(.deliver, member, last), removing: place)
            let isLate =
                switch table.manners[packet] {
                case .vote: facts.hopes
                case .heartbeatAnswer: facts.sendsSnapshot
                case .other: false
                }
            if isLate {
                attempt(row, number, ActionCode(.deliverLate, member, last), removing: place)
            }
            if row.isLeft(.duplicates, bounds.duplicates) {
                attempt(
                    row, number, ActionCode(.duplicate, member, last), uses: .duplicates)
            }
            if row.isLeft(.drops, bounds.drops) {
                attempt(
                    row, number, ActionCode(.drop, member, last), removing: place, uses: .drops)
            }
        }
    }

    private mutating func act(_ row: RowView, _ member: Int, _ number: UInt32) {
        let bounds = configuration.bounds
        let facts = table.facts[Int(row.nodes[member])]
        if facts.writes > 0 { attempt(row, number, ActionCode(.persist, member)) }
        if facts.saves > 0 { attempt(row, number, ActionCode(.saveSnapshot, member)) }
        if row.isLeft(.timeouts, bounds.timeouts) {
            attempt(row, number, ActionCode(.timeout, member), uses: .timeouts)
        }
        if facts.role == .leader, row.isLeft(.heartbeats, bounds.heartbeats) {
            attempt(row, number, ActionCode(.heartbeat, member), uses: .heartbeats)
        }
        if configuration.world == .members {
            let others = 0..<UInt32(configuration.members)
            let mayPropose = facts.canChangeMembers && row.isLeft(.proposals, bounds.proposals)
            for other in others where mayPropose && other != UInt32(member) {
                attempt(row, number, ActionCode(.propose, member, other), uses: .proposals)
            }
        } else if facts.role == .leader, row.isLeft(.proposals, bounds.proposals) {
            let command = UInt32(row.count(.proposals))
            attempt(row, number, ActionCode(.propose, member, command), uses: .proposals)
        }
        if facts.canTakeSnapshot, row.isLeft(.snapshots, bounds.snapshots) {
            attempt(row, number, ActionCode(.takeSnapshot, member), uses: .snapshots)
        }
        if row.isLeft(.crashes, bounds.crashes) {
            for kept in 0...facts.writes {
                for saved in 0...min(1, facts.saves) {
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
        guard found == nil else { return }
        counts.transitions += 1
        let old = row.nodes[action.member]
        let step: NodeTable.Step
        if let known = table.knownStep(old, action) {
            step = known
        } else {
            trapWatch?(number, action.bits)
            step = table.step(old, action)
        }
        if step.violation > 0 {
            found = (table.violations[Int(step.violation) - 1], number, action.bits)
            return
        }
        guard !step.isBeyond else {
            counts.cutByTerm += 1
            return
        }
        moveMessages(row, action.member, old, step, removing)
        guard row.flight.count - gone.count + come.count <= configuration.bounds.flight else {
            counts.cutByFlight += 1
            return
        }
        let used = budget.map { row.used + $0.unit } ?? row.used
        let mark = fingerprint(row, old, step.node, used)
        guard visited.insert(mark) else { return }
        note(mark, parent: number, action: action.bits)
        enter(row, number, action, step.node, used)
    }

    /// Determines which messages an action removes from the network and which it adds.
    @inline(__always)
    private mutating func moveMessages(
        _ row: RowView, _ member: Int, _ old: UInt32, _ step: NodeTable.Step, _ removing: Int?
    ) {
        gone.removeAll(keepingCapacity: true)
        come.removeAll(keepingCapacity: true)
        if let removing { gone.append(removing) }
        if step.node != old {
            let (before, after) = (table.facts[Int(old)], table.facts[Int(step.node)])
            if before.durableTerm != after.durableTerm || before.role != after.role
                || before.term != after.term
            {
                for place in row.flight.indices where place != removing {
                    let packet = Int(row.flight[place])
                    if Int(table.recipients[packet]) == member, table.isStale(packet, after) {
                        gone.append(place)
                    }
                }
            }
        }
        for send in 0..<Int(step.sends) {
            let packet = table.sends[Int(step.firstSend) + send]
            let recipient = Int(table.recipients[Int(packet)])
            if !table.isStale(Int(packet), table.facts[Int(row.nodes[recipient])]) {
                come.append(packet)
            }
        }
    }

    @inline(__always)
    private func fingerprint(
        _ row: RowView, _ old: UInt32, _ new: UInt32, _ used: UInt32
    ) -> UInt64 {
        let stride = sums.count
        var least = UInt64.max
        for renaming in 0..<stride {
            var sum = sums[renaming]
            if new != old {
                sum &-= table.nodePrints[Int(old) * stride + renaming]
                sum &+= table.nodePrints[Int(new) * stride + renaming]
            }
            for place in gone {
                sum &-= table.packetPrints[Int(row.flight[place]) * stride + renaming]
            }
            for packet in come { sum &+= table.packetPrints[Int(packet) * stride + renaming] }
            least = min(least, sum)
        }
        return Explorer.mix(least, used)
    }

    private mutating func enter(
        _ row: RowView, _ parent: UInt32, _ action: ActionCode, _ new: UInt32, _ used: UInt32
    ) {
        let start = next.count
        next.append(contentsOf: row.nodes)
        next[start + action.member] = new
        next.append(used)
        let count = next.count
        next.append(0)
        for place in row.flight.indices where !gone.contains(place) {
            next.append(row.flight[place])
        }
        for packet in come {
            // Insertion sort, so that equal messages are adjacent.
            var place = next.count
            next.append(packet)
            while place > count + 1, next[place - 1] > packet {
                next[place] = next[place - 1]
                place -= 1
            }
            next[place] = packet
        }
        next[count] = UInt32(next.count - count - 1)
        guard new != row.nodes[action.member] else { return }
        let violation = next.withUnsafeBufferPointer { rows in
            let nodes = UnsafeBufferPointer(rebasing: rows[start..<start + row.nodes.count])
            return invariants.check(action.member, nodes, table.facts)
        }
        if let violation { found = (violation, parent, action.bits) }
    }

    // MARK: Liveness

    private mutating func tryLiveness(_ row: RowView, _ number: UInt32) {
        guard !configuration.silent.contains(.liveness) else { return }
        counts.healed += 1
        trapWatch?(number, .max)
        if let violation = healer.heal(nodes: row.nodes, flight: row.flight, of: table) {
            inHealing = (violation, number, .max)
            enough = counts.states + Explorer.statesAfterHealing
        }
    }
}
