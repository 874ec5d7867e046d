/// One fact about an event of a run, such as `fault packDamaged` or `state packAwaitsSpace`.
struct Fact: Equatable, Sendable {
    enum Kind: String, CaseIterable {
        case mark
        case fault
        case input
        case request
        case response
        case error
        case state
    }

    /// What may be true of a running node after an event.
    enum State: CaseIterable {
        /// A write waits for space on the disk.
        case writeAwaitsSpace
        /// That write is an append to a pack.
        case packAwaitsSpace
        /// A watch has ended, and the node has not answered it yet.
        case watchOverdue
    }

    let kind: Kind
    /// The position of its name among `names(of: kind)`.
    let index: Int

    /// Parses a kind and a name, separated by a space.
    init?(_ text: String) {
        let words = text.split(separator: " ").map(String.init)
        guard words.count == 2, let kind = Kind(rawValue: words[0]),
            let index = Self.names(of: kind).firstIndex(of: words[1])
        else { return nil }
        self.kind = kind
        self.index = index
    }

    static func names(of kind: Kind) -> [String] {
        switch kind {
        case .mark: Mark.allCases.map { "\($0)" }
        case .fault: Fault.allCases.map { "\($0)" }
        case .state: State.allCases.map { "\($0)" }
        case .input, .request, .response, .error: counts(of: kind, MessageCounts()).map(\.name)
        }
    }

    /// How often it has occurred. For a state, the number of nodes that are in it now.
    func count(in world: borrowing World) -> UInt64 {
        switch kind {
        case .mark: return world.environment.statistics.marks[index]
        case .fault: return world.environment.statistics.faults[index]
        case .input, .request, .response, .error:
            return Self.counts(of: kind, world.checkers.messages)[index].count
        case .state:
            var count: UInt64 = 0
            for host in world.simNodes.indices where world.isNode(host, in: State.allCases[index]) {
                count += 1
            }
            return count
        }
    }

    private static func counts(of kind: Kind, _ messages: MessageCounts) -> [Statistics.Count] {
        var statistics = Statistics()
        messages.report(to: &statistics)
        return switch kind {
        case .input: statistics.nodeEvents
        case .request: statistics.requests
        case .response: statistics.responses
        case .error: statistics.errors
        case .mark, .fault, .state: []
        }
    }
}

/// Watches a run for one event of which some facts are true and others are false.
struct Situation: Sendable {
    private var conditions: [(fact: Fact, isWanted: Bool, count: UInt64)]

    /// Nil if a fact is unknown.
    init?(with: [String], without: [String]) {
        conditions = []
        for (position, text) in (with + without).enumerated() {
            guard let fact = Fact(text) else { return nil }
            conditions.append((fact, position < with.count, 0))
        }
    }

    /// Whether the latest event was such an event. Call it after each one.
    mutating func isReached(in world: borrowing World) -> Bool {
        var isReached = true
        for position in conditions.indices {
            let (fact, isWanted, before) = conditions[position]
            let count = fact.count(in: world)
            if fact.kind != .state { conditions[position].count = count }
            if (count > before) != isWanted { isReached = false }
        }
        return isReached
    }
}

extension World {
    fileprivate func isNode(_ host: Int, in state: Fact.State) -> Bool {
        guard environment.hosts[host].status == .up else { return false }
        switch state {
        case .writeAwaitsSpace: return simNodes[host].storage.space.blockedWrite != nil
        case .packAwaitsSpace:
            guard simNodes[host].storage.space.blockedWrite == .snapshotWritten,
                case .append(let file, _)? = simNodes[host].storage.backgroundOperations.first
            else { return false }
            return DataFile.packNumber(file) != nil
        case .watchOverdue:
            let localTime = environment.hosts[host].clock.monotonic(at: now)
            return nodes[host].base.watches.overdue(localTime) != nil
        }
    }
}
