/// Without faults, there are no elections, refusals, disconnections or long waits.
///
/// The world reports each disturbance and how long its effects may last. A leadership transfer
/// causes one election, which must take no longer than its messages and writes require.
package struct CalmChecker: Checker {
    package static let name = "calm"
    /// How many steps were checked while the cluster was calm.
    package private(set) var exercised = 0

    /// Latency bounds for a cluster without faults, and the refusals that are allowed even then.
    package struct Bounds: Sendable {
        /// The longest time that a request may wait at its node while that makes no progress.
        package var maxWait = Interval.zero
        /// How many times as long it may wait while the node keeps getting or applying entries.
        package var maxRounds: Int64 = 1
        /// The longest time from a leadership transfer request until another node leads.
        package var maxTransferTime = Interval.zero
        /// The longest time between two parts of a snapshot; nil if no snapshot may delay entries.
        package var maxSnapshotPartTime: Interval?
        /// The time after which a node times out a request.
        package var requestTimeout = Interval.zero
        /// Refusals that are expected because the run uses small limits.
        package var allowedErrors: [RequestError] = []
        /// Clients may be disconnected, because histories are too short for those that fall behind.
        package var mayDisconnectClients = false

        package var mayTimeOut: Bool {
            maxWait * maxRounds >= requestTimeout || allowedErrors.contains(.unavailable)
        }

        package init() {}
    }

    private let bounds: Bounds
    /// When the cluster became or will become calm, unless `isDisturbedIndefinitely`.
    private var calmSince = Instant.zero
    private var isDisturbedIndefinitely = true
    /// The end of the window in which a new leader may take over.
    private var transferDeadline = Instant.zero
    /// When the requests that a snapshot or a read of blocks has delayed must be answered, unless
    /// another part or read follows.
    private var throttledUntil = Instant.zero
    /// The term in which each leadership transfer request was acted on.
    private var transferTerms: [UInt64: Term] = [:]
    /// The nodes that are shutting down.
    private var isDraining = PerNode(false)
    /// When each connection's latest request to a service arrived.
    private var arrivals = PerConnection(Instant.distantFuture)
    /// The recently delayed requests, each with the cluster version that it needs.
    private var delayed: [(node: NodeID, client: ConnectionID, version: UInt32, end: Instant)] = []

    /// When each node last got or applied an entry, or got a part of a snapshot.
    private var progressAt = PerNode(Instant.zero)
    /// When each node's oldest request had arrived, on its own clock and as of its last step.
    private var waitingSince = PerNode<Instant?>(nil)
    /// How many faults of messages the world has reported.
    package var messageFaultCount: UInt64 = 0

    package init(_ bounds: Bounds) { self.bounds = bounds }

    /// A disturbance may have effects until `time`, or indefinitely if the flag is set.
    package mutating func disturbed(until time: Instant, isDisturbedIndefinitely: Bool) {
        calmSince = max(calmSince, time)
        self.isDisturbedIndefinitely = isDisturbedIndefinitely
    }

    package mutating func disturbed(until time: Instant) { calmSince = max(calmSince, time) }

    /// True if the cluster has been calm from this time on, without a leadership transfer, and
    /// without a snapshot or a read of blocks that delayed entries.
    package func isCalm(since time: Instant) -> Bool {
        !isDisturbedIndefinitely && time >= max(calmSince, transferDeadline, throttledUntil)
    }

    /// All disturbances are over. Their effects may last until `time`.
    package mutating func disturbancesEnded(by time: Instant) { calmSince = time }

    /// A node loads evicted blocks, which its requests and entries may wait for.
    package mutating func awaitsBlocks(until time: Instant) {
        throttledUntil = max(throttledUntil, time + bounds.maxWait)
    }

    /// A node has delayed the request of this event. It admits or refuses it within seconds.
    package mutating func requestDelayed(_ id: NodeID, _ event: NodeEvent, at now: Instant) {
        guard case .request(let client, _) = event else { return }
        delayed.removeAll { $0.end < now }
        delayed.append((id, client, event.commandVersion(from: client), now + .seconds(6)))
    }

    /// A node was asked to transfer its leadership, if it is the leader.
    package mutating func transferRequested(at now: Instant) {
        transferDeadline = now + bounds.maxTransferTime
    }

    /// A leader acts on an operator's transfer request. Only one term may act on each request.
    package mutating func transferStarted(_ request: UInt64, in term: Term) throws(Violation) {
        guard let first = transferTerms.updateValue(term, forKey: request), first != term else {
            return
        }
        throw Violation(
            Self.name,
            "the leader of term \(term.rawValue) starts a transfer, but that of \(first.rawValue) had done so"
        )
    }

    package mutating func startedDraining(_ id: NodeID) { isDraining[id] = true }

    package mutating func started(_ id: NodeID) { isDraining[id] = false }

    /// `localTime` is the time on the node's clock.
    @inline(__always)
    package mutating func stepped(
        _ id: NodeID, _ node: NodeRef, _ event: NodeEvent, _ effects: [NodeEffect],
        before: ReplicaSummary?, localTime: Instant, at now: Instant
    ) throws(Violation) {
        switch event {
        case .request(let connection, .service): arrivals.update(id, connection) { $0 = now }
        case .disconnected(let connection): arrivals.remove(id, connection)
        default: break
        }
        guard !isDisturbedIndefinitely, now >= calmSince else { return }
        try check(of: node, id, event, effects, before, localTime, now)
        recordThrottling(of: node, at: now)
    }

    /// While committed entries wait for a snapshot, each step allows the time for one more part. The
    /// same holds while the node then reads those entries from disk. A snapshot that stalls causes
    /// no steps, so its time runs out.
    private mutating func recordThrottling(of node: NodeRef, at now: Instant) {
        guard let partTime = bounds.maxSnapshotPartTime,
            node.pointer.withNode({ $0.state.applied.index < $0.raft.commitIndex }),
            now <= throttledUntil || node.pointer.withNode({ $0.core.isTakingSnapshot })
        else { return }
        throttledUntil = max(throttledUntil, now + partTime + bounds.maxWait)
    }

    private mutating func check(
        of node: NodeRef, _ id: NodeID, _ event: NodeEvent, _ effects: [NodeEffect],
        _ before: ReplicaSummary?, _ localTime: Instant, _ now: Instant
    ) throws(Violation) {
        exercised += 1
        let (role, term) = (node.pointer.pointee.raft.role, node.pointer.pointee.raft.term)
        if let before, before.role != role || before.term != term, now > transferDeadline {
            throw violation(
                "\(id) becomes \(role) in term \(term.rawValue) and was \(before.role) in term "
                    + "\(before.term.rawValue)", now)
        }
        let isOverdue = waitingSince[id].map { localTime - $0 >= bounds.requestTimeout } ?? false
        try checkWait(of: node, id, event, before, localTime, now)
        // Other clusters may fail at any time, and with them chat requests and mirrors.
        let isFederated = !node.pointer.pointee.configuration.federation.peers.isEmpty
        guard !isDraining[id] else { return }
        for position in effects.indices {
            switch effects[position] {
            // A client may have only eight lists pending.
            case .reply(_, .failed(.overloaded)): continue
            case .reply(_, .chat) where isFederated, .close where isFederated: continue
            case .reply(let connection, let message):
                // `majorityAtRisk` can persist indefinitely without any other fault.
                guard let error = message.failure, error.isTransient, error != .majorityAtRisk,
                    !bounds.allowedErrors.contains(error)
                else { continue }
                // During an upgrade, new services and commands are unavailable until the last node
                // is upgraded.
                var required = event.commandVersion(from: connection)
                for case (id, connection, let version, let end) in delayed where now <= end {
                    required = max(required, version)
                }
                if case .serviceFailed(let service, _, _) = message {
                    required = max(required, Services.since(service))
                }
                if error == .unavailable, required > node.pointer.pointee.state.clusterVersion {
                    continue
                }
                // The request may have begun during the disturbance, or waited for a snapshot.
                if error == .unavailable || error == .outcomeUnknown,
                    now - calmSince < bounds.requestTimeout || now <= throttledUntil
                        || isOverdue && bounds.mayTimeOut
                {
                    continue
                }
                // Cluster time stands still without a leader, so a wait that spans an election may
                // expire at its node before it does in the log.
                if case .serviceFailed(_, _, .outcomeUnknown) = message,
                    arrivals[id, connection] < calmSince
                {
                    continue
                }
                throw violation("\(id) tells client \(connection.slot) \(message)", now)
            // An upgrade can enable images, which triggers a coordinator election.
            case .note(.clusterVersion): transferDeadline = max(transferDeadline, now)
            case .send(_, .images(.bully(.election))) where now > transferDeadline + .seconds(2):
                throw violation("\(id) starts an election of the image coordinator", now)
            case .close(let connection, .serviceRestart) where !bounds.mayDisconnectClients:
                throw violation("\(id) disconnects client \(connection.slot)", now)
            default: continue
            }
        }
    }

    private mutating func checkWait(
        of node: NodeRef, _ id: NodeID, _ event: NodeEvent, _ before: ReplicaSummary?,
        _ localTime: Instant, _ now: Instant
    ) throws(Violation) {
        waitingSince[id] = Node.waitingSince(node.pointer)
        guard let wait = waitingSince[id].map({ localTime - $0 }) else { return }
        if before?.applied != node.pointer.pointee.state.applied.index
            || before?.last.index != node.pointer.pointee.raft.log.lastIndex
        {
            progressAt[id] = now
        }
        if case .peer(_, .raft(let message)) = event {
            switch message.body {
            case .snapshotChunk, .snapshotResponse, .appendResponse: progressAt[id] = now
            default: break
            }
        }
        let limit = bounds.maxWait * (now - progressAt[id] <= bounds.maxWait ? bounds.maxRounds : 1)
        guard wait > limit, now - calmSince > wait, now > throttledUntil,
            now > transferDeadline + limit
        else { return }
        throw violation(
            "a request has waited at \(id) for \(wait.nanoseconds / 1_000) us, where "
                + "\(limit.nanoseconds / 1_000) us are enough", now)
    }

    private func violation(_ what: String, _ now: Instant) -> Violation {
        Violation(
            CalmChecker.name,
            "\(what), although the cluster has been calm for \((now - calmSince).milliseconds) ms"
        )
    }
}

extension NodeEvent {
    /// The lowest cluster version that supports this client's command in this event, or 0 if there
    /// is no such command.
    fileprivate func commandVersion(from client: ConnectionID) -> UInt32 {
        if case .request(client, .chat(let request)) = self { return request.minVersion }
        guard case .request(client, .service(let message, _)) = self else { return 0 }
        // A bulk is refused as a whole only if all of its operations are.
        return message.operations.map { operation in
            (operation.batch?.commands ?? [operation]).map { Services.traits(of: $0).since }.max()
                ?? 0
        }.min() ?? 0
    }
}
