/// Checks that once the faults stop, the members elect a leader and commit a command within a
/// bound.
///
/// ## Overview
/// Every disk works, every message arrives, and time is fair: the members time out in turn, but
/// only while there is no leader. The outcome depends only on the state, so a state that an earlier
/// check passed through is not checked again.
struct LivenessChecker: Sendable {
    /// The steps of members without faults. It numbers states differently from the search's table.
    private var table: NodeTable
    /// Maps the search's number of a member's state to its number in `table`.
    private var numbers: ContiguousArray<UInt32> = []
    private var packetNumbers: ContiguousArray<UInt32> = []
    /// Quiescent states, each combined with its attempt, that are known to make progress.
    private var verified = FlatSet()
    private var nodes: [UInt32] = []
    private var inFlight: ContiguousArray<UInt32> = []
    private var violation: Violation?

    /// The size in bytes at which the table of steps is discarded and rebuilt.
    static let maxTableBytes = 256 << 20
    /// The number of elections per member that may fail before the state counts as stuck.
    static let attemptsPerMember = 4

    /// - Parameter term: the maximum term; a state that needs a higher one counts as stuck.
    init(_ configuration: ExploreConfiguration, term: UInt64 = .max) {
        var faultFree = configuration
        faultFree.bounds.term = term
        faultFree.bounds.losesHeartbeats = false
        faultFree.forgetsVotes = false
        faultFree.isSymmetric = false
        faultFree.syncsImmediately = true
        table = NodeTable(faultFree)
    }

    /// An estimate of the memory in use.
    var bytes: Int {
        table.bytes + verified.bytes + (numbers.count + packetNumbers.count) * 4
    }

    /// Returns a violation if the members get stuck or violate safety. Checks twice: with all
    /// messages in flight lost, and with all of them delivered late.
    ///
    /// - Parameter search: the table that `nodes` and `inFlight` refer to.
    mutating func check(
        nodes: some Sequence<UInt32>, inFlight: some Sequence<UInt32>, of search: NodeTable
    ) -> Violation? {
        begin(nodes, EmptyCollection(), search)
        if let violation = check() { return violation }
        begin(nodes, inFlight, search)
        return check()
    }

    private mutating func check() -> Violation? {
        settle()
        for attempt in 0..<nodes.count * LivenessChecker.attemptsPerMember {
            if violation != nil { break }
            if !verified.insert(fingerprint(attempt)) { return nil }
            if commitsCommand() { return violation ?? disagreement }
            electNext(attempt)
        }
        return violation ?? disagreement ?? (commitsCommand() ? nil : stuck)
    }

    private mutating func begin(
        _ nodes: some Sequence<UInt32>, _ inFlight: some Sequence<UInt32>, _ search: NodeTable
    ) {
        violation = nil
        if table.bytes > LivenessChecker.maxTableBytes {
            // `known` stays valid, because it holds fingerprints and not table numbers.
            table = NodeTable(table.configuration)
            numbers.removeAll(keepingCapacity: true)
            packetNumbers.removeAll(keepingCapacity: true)
        }
        self.nodes.removeAll(keepingCapacity: true)
        self.inFlight.removeAll(keepingCapacity: true)
        for node in nodes {
            self.nodes.append(
                LivenessChecker.number(of: node, in: &numbers) {
                    table.add(search.nodes[Int(node)])
                })
        }
        for packet in inFlight {
            self.inFlight.append(
                LivenessChecker.number(of: packet, in: &packetNumbers) {
                    table.add(search.packets[Int(packet)])
                })
        }
        // Use an order that does not depend on how the search numbers messages.
        self.inFlight.sort { table.packetFingerprints[Int($0)] < table.packetFingerprints[Int($1)] }
        // Writes complete immediately in this table, so the first completion triggers all others.
        for member in self.nodes.indices {
            if summary(member).writes > 0 {
                perform(ActionCode(.persist, member))
            } else if summary(member).saves > 0 {
                perform(ActionCode(.saveSnapshot, member))
            }
        }
    }

    /// Translates one of the search's numbers into this table's, calling `add` on first use.
    @inline(__always)
    private static func number(
        of number: UInt32, in numbers: inout ContiguousArray<UInt32>, add: () -> UInt32
    ) -> UInt32 {
        while numbers.count <= Int(number) { numbers.append(.max) }
        if numbers[Int(number)] == .max { numbers[Int(number)] = add() }
        return numbers[Int(number)]
    }

    private func fingerprint(_ attempt: Int) -> UInt64 {
        var sum: UInt64 = 0
        for node in nodes { sum &+= table.nodeFingerprints[Int(node)] }
        var digest = Digest(sum)
        digest.combine(attempt)
        return digest.value
    }

    // MARK: Actions

    /// Lets all members lose trust in their leader; then one of them times out first.
    private mutating func electNext(_ attempt: Int) {
        for member in nodes.indices where summary(member).role != .leader {
            perform(ActionCode(.wait, member))
        }
        let member = attempt % nodes.count
        if summary(member).role != .leader { perform(ActionCode(.timeout, member)) }
        settle()
    }

    /// Submits a command to the leader, with heartbeats before and after; true if all members
    /// commit it.
    private mutating func commitsCommand() -> Bool {
        sendHeartbeats()
        let leader = nodes.indices.reversed().filter { summary($0).role == .leader }
            .max { summary($0).term < summary($1).term }
        guard let leader else { return false }
        let target = summary(leader).log.last + 1
        perform(ActionCode(.propose, leader, LivenessChecker.command))
        settle()
        sendHeartbeats()
        sendHeartbeats()
        return nodes.indices.allSatisfy { summary($0).commit >= target }
    }

    /// The number of the command that the members must commit.
    private static let command: UInt32 = 8

    private mutating func sendHeartbeats() {
        for member in nodes.indices where summary(member).role == .leader {
            // After this wait, a snapshot chunk whose response was lost is overdue.
            perform(ActionCode(.wait, member))
            perform(ActionCode(.heartbeat, member))
        }
        settle()
    }

    /// Delivers messages in the order in which they were sent, until none is left.
    private mutating func settle() {
        var index = 0
        while index < inFlight.count, violation == nil {
            let packet = inFlight[index]
            index += 1
            perform(ActionCode(.deliver, Int(table.recipients[Int(packet)]), packet))
            precondition(index < 100_000, "the members exchange messages forever")
        }
        inFlight.removeAll(keepingCapacity: true)
    }

    private mutating func perform(_ action: ActionCode) {
        guard violation == nil else { return }
        let step = table.step(nodes[action.member], action)
        if step.violation > 0 { violation = table.violations[Int(step.violation) - 1] }
        if step.exceedsBounds { violation = stuck }
        nodes[action.member] = step.node
        let first = Int(step.firstSend)
        inFlight += table.sends[first..<first + Int(step.sends)]
    }

    // MARK: Checks

    private func summary(_ member: Int) -> NodeSummary { table.summaries[Int(nodes[member])] }

    private var disagreement: Violation? {
        guard !table.configuration.skippedCheckers.contains(.stateMachineSafety) else { return nil }
        for member in nodes.indices.dropFirst() {
            let first = summary(0).committed
            let other = summary(member).committed
            guard !first.agrees(with: other) else { continue }
            return Violation(
                .stateMachineSafety,
                "after the faults node1 commits \(first), node\(member + 1) commits \(other)")
        }
        return nil
    }

    private var stuck: Violation {
        Violation(
            .liveness,
            "no command is committed after the faults stop: "
                + nodes.indices.map {
                    "node\($0 + 1) \(summary($0).role) of term \(summary($0).term) "
                        + "\(summary($0).log) commit \(summary($0).commit)"
                }.joined(separator: "; "))
    }
}
