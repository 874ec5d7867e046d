/// Plays actions one by one, for the starts of a search and for scenarios of steps. It is not
/// optimized, but leaves the same messages in flight as the search does.
struct StepPlayer: Sendable {
    private(set) var table: NodeTable
    /// The members and the messages in flight, by their numbers in the table. Messages are sorted.
    private(set) var nodes: [UInt32] = []
    private(set) var inFlight: [UInt32] = []
    /// The packed counters of used budgets.
    private(set) var used: UInt32 = 0
    private(set) var violation: Violation?
    /// Descriptions of what the steps changed.
    private(set) var changes: [String] = []

    /// Creates the members right after bootstrap, each with a durable membership entry at index 1.
    init(_ table: NodeTable) {
        self.table = table
        let configuration = table.configuration
        let ids = (1...configuration.members).map { NodeID(UInt32($0)) }
        let founding = Entry(
            index: LogIndex(1), term: Term(1), stamp: .zero, kind: .membership, payload: [])
        let durable = DurableState(hardState: HardState(term: Term(1)), entries: [founding])
        for id in ids {
            var node = LocalNode(id, durable, configuration)
            node.ghost.lastSentTerm = Term(1)
            node.ghost.committed = PackedLog(node.raft.log)
            node.ghost.committedIn = Term(1)
            nodes.append(self.table.add(node))
        }
    }

    func summary(_ member: Int) -> NodeSummary { table.summaries[Int(nodes[member])] }

    // MARK: Actions

    /// Takes an action. Returns false, and changes nothing, if it exceeds the bound on terms or log
    /// length.
    @discardableResult
    mutating func perform(_ action: ActionCode) -> Bool {
        let old = summary(action.member)
        let result = table.step(nodes[action.member], action)
        if result.violation > 0 { violation = table.violations[Int(result.violation) - 1] }
        guard !result.exceedsBounds else { return false }
        if action.kind.hasMessage, action.kind != .duplicate {
            guard let index = inFlight.firstIndex(of: action.argument) else {
                preconditionFailure("a message that is not in flight")
            }
            inFlight.remove(at: index)
        }
        nodes[action.member] = result.node
        let first = Int(result.firstSend)
        inFlight += table.sends[first..<first + Int(result.sends)]
        inFlight = inFlight.filter { packet in
            let recipient = Int(table.recipients[Int(packet)])
            return !table.isStale(Int(packet), summary(recipient))
        }.sorted()
        let change = summary(action.member).difference(from: old)
        if !change.isEmpty { changes.append(change) }
        return true
    }

    // MARK: Lines

    /// Plays the start of a search, up to the first violation; false if an `elect` line fails.
    mutating func play(_ start: ExploreStart) -> Bool {
        for budget in start.spent { used += budget.unit }
        for line in start.lines where violation == nil {
            guard play(line) else { return false }
        }
        return true
    }

    /// Plays a line that names no message; false if it is an `elect` line that fails.
    mutating func play(_ line: Steps.Line) -> Bool {
        switch line {
        case .elect(let leader, let voters): return elect(([leader] + voters).map { $0 - 1 })
        case .settle(let one, let other): settle([one - 1, other - 1])
        case .lose: inFlight.removeAll()
        case .action(let action): perform(action)
        case .message, .heal: preconditionFailure("a start cannot contain this step")
        }
        return true
    }

    /// Lets the other members elect the first one.
    private mutating func elect(_ members: [Int]) -> Bool {
        let leader = members[0]
        for _ in 0..<4 where violation == nil {
            perform(ActionCode(.timeout, leader))
            settle(members) { $0.summary(leader).role == .leader }
            if summary(leader).role == .leader { return true }
        }
        return violation != nil
    }

    /// Completes writes and delivers messages among these members until they are idle, or until
    /// `isDone`.
    private mutating func settle(
        _ members: [Int], until isDone: (StepPlayer) -> Bool = { _ in false }
    ) {
        for _ in 0..<200 where violation == nil {
            if isDone(self) { return }
            if let member = members.first(where: { summary($0).writes > 0 }) {
                perform(ActionCode(.persist, member))
                continue
            }
            guard
                let packet = inFlight.first(where: { number in
                    let packet = table.packets[Int(number)]
                    return members.contains(Int(packet.sender.rawValue) - 1)
                        && members.contains(Int(packet.recipient.rawValue) - 1)
                })
            else { return }
            let member = Int(table.recipients[Int(packet)])
            let isLate = table.messageClasses[Int(packet)] == .vote && summary(member).hasLiveLeader
            perform(ActionCode(isLate ? .deliverLate : .deliver, member, packet))
        }
    }
}

extension NodeSummary {
    /// Describes what a step changed.
    fileprivate func difference(from old: NodeSummary) -> String {
        var words: [String] = []
        if role != old.role || term != old.term { words.append("\(role) of term \(term)") }
        if log != old.log { words.append("log \(log)") }
        if committed != old.committed { words.append("committed \(committed)") }
        return words.joined(separator: ", ")
    }
}
