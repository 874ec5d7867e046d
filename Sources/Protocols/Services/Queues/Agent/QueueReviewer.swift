/// Decides, while this node leads, what the queues cannot decide when they apply an entry: whether
/// the state has room for the jobs of a source, and whether the absolute time of a job has come. It
/// also sends the gaps of sources whose rooms have no further events.
///
/// Its commands may be repeated or come late. The next review corrects an outdated status.
struct QueueReviewer: Equatable, Sendable {
    /// The sources with a command in flight, by request number. The empty ID stands for the jobs of
    /// a queue that have an absolute time, and "\0" for the allowance.
    private var pending = SortedMap<UInt64, SourceKey>()
    /// Those whose command was applied since the last review. They may have more to send.
    private var finished: [SourceKey] = []
    /// Where the search through all sources continues.
    private var searchFrom: SourceKey?
    /// The search continues with the next review, and not only with the periodic one.
    private var isSearchDue = false
    /// A size of the state that makes the search due, so that a burst cannot fill the state.
    private var searchAtSize = Int.max
    private var wakeAt: Instant?

    private static let maxPending = 32
    private static let maxSearched = 1_024

    var deadline: Instant? { wakeAt }

    mutating func runPeriodicWork(_ node: inout AgentContext) {
        isSearchDue = true
        review(&node)
    }

    mutating func resume(_ node: inout AgentContext) {
        if wakeAt != nil { review(&node) }
    }

    mutating func afterEntry(_ node: inout AgentContext) {
        if node.isLeader, node.state.services.followsRooms, lacksAllowance(node) {
            wakeAt = node.now
        }
        guard searchAtSize != .max, node.state.byteCount >= searchAtSize else { return }
        isSearchDue = true
        wakeAt = node.now
    }

    mutating func onOutcome(_ outcome: Outcome, of number: UInt64, _ node: inout AgentContext) {
        guard let key = pending[number] else { return }
        pending[number] = nil
        guard case .answered = outcome else { return }
        finished.append(key)
        wakeAt = node.now
    }

    mutating func onAbandoned(_ number: UInt64) {
        pending[number] = nil
    }

    var resourceCounts: [(name: StaticString, count: Int)] {
        [("reviews of queues", pending.count)]
    }

    func digest(into digest: inout Digest) {
        if !pending.isEmpty { digest.combine(pending.count) }
    }

    private mutating func review(_ node: inout AgentContext) {
        let keys = exchange(&finished, with: [])
        wakeAt = nil
        guard node.isActiveLeader,
            let queues = node.state.services.state(of: Queues.self)
        else { return searchAtSize = .max }
        renewAllowance(queues, &node)
        // The search comes first, so that sources with many gaps cannot take all places.
        if isSearchDue { search(queues, &node) }
        for key in keys {
            if let source = queues.sources.all[key] { review(source, key, queues, &node) }
        }
        let now = node.wallTime
        for (due, _) in queues.byWallTime.prefix(Self.maxPending) where due.first <= now {
            submit(.releaseJobs(through: now), for: Pair(due.second, TextKey("")), &node)
        }
    }

    /// Until the first source has an allowance, nothing limits its jobs, so that cannot wait for the
    /// periodic review.
    private func lacksAllowance(_ node: AgentContext) -> Bool {
        node.state.services.state(of: Queues.self)?.sources.allowance == nil
    }

    private mutating func renewAllowance(_ queues: Queues, _ node: inout AgentContext) {
        guard let queue = queues.sources.all.first?.key.first else { return }
        let target = UInt64(node.sourceAllowance)
        let tolerated = target - target / 4...target + target / 4 + 2
        guard queues.sources.allowance.map(tolerated.contains) != true else { return }
        submit(.allowSourceJobs(target), for: Pair(queue, TextKey("\0")), &node)
    }

    private mutating func search(_ queues: Queues, _ node: inout AgentContext) {
        isSearchDue = false
        guard let first = queues.sources.all.first?.key else { return searchAtSize = .max }
        searchAtSize = node.state.byteCount + node.stateLimit / 200 + 1
        let sources = queues.sources.all.elements(from: searchFrom.take() ?? first)
        for (count, (key, source)) in sources.enumerated() {
            isSearchDue = pending.count >= Self.maxPending
            guard count < Self.maxSearched, !isSearchDue else { return searchFrom = key }
            review(source, key, queues, &node)
        }
    }

    private mutating func review(
        _ source: JobSource, _ key: SourceKey, _ queues: Queues, _ node: inout AgentContext
    ) {
        let creator = source.creator.map {
            Access(issuer: $0.issuer, user: $0.user, issued: $0.issued, expires: node.wallTime)
        }
        let status: JobSource.Status
        if let creator, node.state.isRevoked(creator) {
            status = .suspended
        } else {
            let hasRoom = node.admitsSources(of: creator?.callerKey)
            status = hasRoom ? .active : .stateFull
        }
        guard status != source.status || source.gaps > 0 && queues.maySend(source, to: key.first)
        else { return }
        // The gaps are charged to the creator, as if that caller had sent them.
        submit(.runSource(key.second.text, status), for: key, by: creator?.callerKey, &node)
    }

    private mutating func submit(
        _ command: QueueCommand, for key: SourceKey, by caller: TextKey? = nil,
        _ node: inout AgentContext
    ) {
        guard pending.count < Self.maxPending, !pending.values.contains(key) else { return }
        pending[
            node.submit(.service(.queue(key.first.text, command)), RequestInfo(caller: caller))] =
            key
    }
}

extension QueueReviewer {
    func checkInvariants(_ check: inout Invariants, _ node: AgentContext) {
        for number in pending.keys {
            check("the agent learns how a review ends", node.isPending(number))
        }
    }
}
