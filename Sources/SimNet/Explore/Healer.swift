/// Checks that once the faults stop, the members elect a leader and commit a command within a
/// bound.
///
/// ## Overview
/// Every disk works, every message arrives, and time is fair: the members time out in turn, but
/// only while there is no leader. The outcome depends only on the state, so a state that an earlier
/// check passed through is not checked again.
struct Healer: Sendable {
    /// The steps of members without faults. It numbers states differently from the search's table.
    private var table: NodeTable
    /// Maps the search's number of a member's state to its number in `table`.
    private var numbers: ContiguousArray<UInt32> = []
    private var packetNumbers: ContiguousArray<UInt32> = []
    /// Quiescent states, each combined with its attempt, that are known to make progress.
    private var known = FlatSet()
    private var nodes: [UInt32] = []
    private var flight: ContiguousArray<UInt32> = []
    private var violation: Violation?

    /// The size in bytes at which the table of steps is discarded and rebuilt.
    static let tableBytes = 256 << 20
    /// The number of elections per member that may fail before the state counts as stuck.
    static let attemptsPerMember = 4

    /// - Parameter term: the maximum term; a state that needs a higher one counts as stuck.
    init(_ configuration: ExploreConfiguration, term: UInt64 = .max) {
        var healed = configuration
        healed.bounds.term = term
        healed.bounds.losesHeartbeats = false
        healed.forgetsVotes = false
        healed.isSymmetric = false
        healed.writesAtOnce = true
        table = NodeTable(healed)
    }

    /// An estimate of the memory in use.
    var bytes: Int {
        table.bytes + known.bytes + (numbers.count + packetNumbers.count) * 4
    }

    /// Returns a violation if the members get stuck or violate safety. Checks twice: with all
    /// messages in flight lost, and with all of them delivered late.
    ///
    /// - Parameter search: the table that `nodes` and `inFlight` refer to.
    mutating func heal(
        nodes: some Sequence<UInt32>, flight: some Sequence<UInt32>, of search: NodeTable
    ) -> Violation? {
        begin(nodes, EmptyCollection(), search)
        if let violation = heal() { return violation }
        begin(nodes, flight, search)
        return heal()
    }

    private mutating func heal() -> Violation? {
        settle()
        for attempt in 0..<nodes.count * Healer.attemptsPerMember {
            if violation != nil { break }
            if !known.insert(fingerprint(attempt)) { return nil }
            if serves() { return violation ?? disagreement }
            electNext(attempt)
        }
        return violation ?? disagreement ?? (serves() ? nil : stuck)
    }

    private mutating func begin(
        _ nodes: some Sequence<UInt32>, _ flight: some Sequence<UInt32>, _ search: NodeTable
    ) {
        violation = nil
        if table.bytes > Healer.tableBytes {
            // `known` stays valid, because it holds fingerprints and not table numbers.
            table = NodeTable(table.configuration)
            numbers.removeAll(keepingCapacity: true)
            packetNumbers.removeAll(keepingCapacity: true)
        }
        self.nodes.removeAll(keepingCapacity: true)
        self.flight.removeAll(keepingCapacity: true)
        for node in nodes {
            self.nodes.append(
                Healer.number(of: node, in: &numbers) { table.add(search.nodes[Int(node)]) })
        }
        for packet in flight {
            self.flight.append(
                Healer.number(of: packet, in: &packetNumbers) {
                    table.add(search.packets[Int(packet)])
                })
        }
        // Use an order that does not depend on how the search numbers messages.
        self.flight.sort { table.packetPrints[Int($0)] < table.packetPrints[Int($1)] }
        // Writes complete immediately in this table, so the first completion triggers all others.
        for member in self.nodes.indices {
            if facts(member).writes > 0 {
                act(ActionCode(.persist, member))
            } else if facts(member).saves > 0 {
                act(ActionCode(.saveSnapshot, member))
            }
        }
    }

    /// Translates one of the search's numbers into this table's, calling `add` on first use.
    @inline(__always)
    private static func number(
        of place: UInt32, in numbers: inout ContiguousArray<UInt32>, add: () -> UInt32
    ) -> UInt32 {
        while numbers.count <= Int(place) { numbers.append(.max) }
        if numbers[Int(place)] == .max { numbers[Int(place)] = add() }
        return numbers[Int(place)]
    }

    private func fingerprint(_ attempt: Int) -> UInt64 {
        var sum: UInt64 = 0
        for node in nodes { sum &+= table.nodePrints[Int(node)] }
        var digest = Digest(sum)
        digest.combine(attempt)
        return digest.value
    }

    // MARK: Actions

    /// Lets all members lose trust in their leader; then one of them times out first.
    private mutating func electNext(_ attempt: Int) {
        for member in nodes.indices where facts(member).role != .leader {
            act(ActionCode(.wait, member))
        }
        let member = attempt % nodes.count
        if facts(member).role != .leader { act(ActionCode(.timeout, member)) }
        settle()
    }

    /// Submits a command to the leader, with heartbeats before and after; true if all members
    /// commit it.
    private mutating func serves() -> Bool {
        beat()
        let leader = nodes.indices.reversed().filter { facts($0).role == .leader }
            .max { facts($0).term < facts($1).term }
        guard let leader else { return false }
        let target = facts(leader).log.last + 1
        act(ActionCode(.propose, leader, Healer.command))
        settle()
        beat()
        beat()
        return nodes.indices.allSatisfy { facts($0).commit >= target }
    }

    /// The number of the command that the members must commit.
    private static let command: UInt32 = 8

    private mutating func beat() {
        for member in nodes.indices where facts(member).role == .leader {
            // After this wait, a snapshot chunk whose response was lost is overdue.
            act(ActionCode(.wait, member))
            act(ActionCode(.heartbeat, member))
        }
        settle()
    }

    /// Delivers messages in the order in which they were sent, until none is left.
    private mutating func settle() {
        var place = 0
        while place < flight.count, violation == nil {
            let packet = flight[place]
            place += 1
            act(ActionCode(.deliver, Int(table.recipients[Int(packet)]), packet))
            precondition(place < 100_000, "members talk without end")
        }
        flight.removeAll(keepingCapacity: true)
    }

    private mutating func act(_ action: ActionCode) {
        guard violation == nil else { return }
        let step = table.step(nodes[action.member], action)
        if step.violation > 0 { violation = table.violations[Int(step.violation) - 1] }
        if step.isBeyond { violation = stuck }
        nodes[action.member] = step.node
        let first = Int(step.firstSend)
        flight += table.sends[first..<first + Int(step.sends)]
    }

    // MARK: Checks

    private func facts(_ member: Int) -> NodeFacts { table.facts[Int(nodes[member])] }

    private var disagreement: Violation? {
        guard !table.configuration.silent.contains(.stateMachineSafety) else { return nil }
        for member in nodes.indices.dropFirst() {
            let (first, other) = (facts(0).committed, facts(member).committed)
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
            "a healed world does not commit a command: "
                + nodes.indices.map {
                    "node\($0 + 1) \(facts($0).role) of term \(facts($0).term) "
                        + "\(facts($0).log) commit \(facts($0).commit)"
                }.joined(separator: "; "))
    }
}
