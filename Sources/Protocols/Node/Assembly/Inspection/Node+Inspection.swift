/// Read-only views of a node for drivers, checkers and exhaustive searches.
extension Node {
    @inlinable public var configuration: NodeConfiguration { _read { yield base.configuration } }
    @inlinable public var raft: Raft { @_transparent _read { yield base.raft } }
    @inlinable public var state: ReplicatedState { @_transparent _read { yield base.state } }
    /// Why the node halted; nil while it runs.
    @inlinable public var halted: HaltReason? { base.halted }
    /// The number of unanswered requests, excluding those that wait in a service.
    public var pendingCount: Int { base.requests.count + agents.chat.waitingCount }
    /// The number of client requests to services that are in flight or waiting, including watches.
    public var servedCount: Int {
        base.requests.clientCommands.count + base.requests.clientReads.count
            + base.requests.waiting.count + base.watches.count
    }
    /// True if the next tick proposes commands. A leader writes them in the tick after that.
    public var hasBufferedCommands: Bool { base.proposals.count > 0 }
    /// The total size of the pending commands.
    public var pendingBytes: Int { base.requests.bytes }
    /// The total size of the commands that their services answer later.
    public var waitingBytes: Int { base.requests.waiting.bytes }
    /// The identity of the cluster, once it is bootstrapped.
    public var cluster: ClusterID? { base.peering.cluster }
    /// The members that bootstrapping still waits for.
    public var missingMembers: [NodeID] {
        base.peering.founders.isEmpty ? base.peering.missing : []
    }
    /// The voting members; before there is a cluster, the configured ones.
    public var members: [NodeID] { base.members }
    /// The members that receive the log but do not vote.
    public var learners: [NodeID] { base.state.learners.map(\.id) }
    /// The nodes that ask to join and that no operator has added.
    public var newcomers: [NodeID] {
        let rows = base.desiredMembers?.rows ?? []
        return rows.filter { $0.desiredState == .none && state.incarnation(of: $0.id) == nil }.map(
            \.id)
    }
    /// The voters that are marked for removal, and the members that are retiring.
    public var leavers: [NodeID] {
        members.filter { base.desiredMembers?[$0]?.desiredState == .leaves } + retiringMembers
    }
    /// The learners that are marked for removal, and stay while data may depend on them.
    package var retiringMembers: [NodeID] { learners.filter { base.isRetiring($0) } }
    /// The node numbers whose incarnations have all been removed.
    package var removedNumbers: [UInt32] {
        let rows = base.desiredMembers?.rows ?? []
        let current = members + learners + rows.filter { $0.desiredState != .leaves }.map { $0.id }
        return rows.map { $0.id.number }.filter { number in
            !current.contains { $0.number == number }
        }
    }
    /// The peer addresses that nodes have announced. A retiring member yields to its successor.
    public var addresses: [(id: NodeID, address: String)] {
        let rows = base.desiredMembers?.rows ?? []
        let staying = rows.filter { $0.desiredState != .leaves }
        let retiring = rows.filter { row in
            row.isDemoted && !staying.contains { $0.id.number == row.id.number }
        }
        return (staying + retiring).filter { !$0.address.isEmpty }.map { ($0.id, $0.address) }
    }
    /// The log index of the last leadership transfer request that this node handled; nil if the
    /// node is itself marked for removal.
    public var lastTransferRequest: UInt64? {
        base.desiredMembers?[configuration.id]?.desiredState == .leaves
            ? nil : base.maintenance.membership.lastTransferRequest
    }
    /// The connected peers that this node accepts.
    public var connectedMembers: [NodeID] { base.peering.accepted }
    /// The voters that this node can reach, including itself if it is one, ascending.
    public var liveMembers: [NodeID] {
        let connected = connectedMembers
        return members.filter { $0 == configuration.id || connected.contains($0) }.sorted()
    }
    /// The unsent bytes for a client, as last reported by the driver; `nil` if it is not connected.
    public func backlog(of connection: ConnectionID) -> Int? {
        base.clients.table[connection]?.backlog
    }

    /// Answers a query from the local state, which may be stale; nil if no service can decode it,
    /// or if it needs jobs that are evicted.
    public func answer(_ query: ServiceMessage, at now: Instant) -> ServiceMessage? {
        var work = 0
        guard state.evictedPayloads(readBy: query).isEmpty else { return nil }
        return state.answer(query, at: base.clusterTime(at: now), work: &work)
    }

    /// False if no notice about the room can follow without a further change.
    package func mayNotifyInbox(of user: TextKey, about room: UniqueID) -> Bool {
        base.inspect { agents.chat.mayNotifyInbox(of: user, about: room, $0) }
    }

    /// The causes of the errors of the last step.
    package var explanations: [Explanation] { base.explanations }

    /// The size of the next snapshot. Nil while the node still replays its log, because its state
    /// may be much smaller than it will be.
    package var expectedSnapshotBytes: Int? {
        base.session == nil ? nil : base.storage.nextSnapshotBytes
    }

    /// What the driver passes to `LogWriter.fillAhead` after each measurement of the disk.
    package var logFillBytes: Int {
        state.clusterVersion.supports(.logFill) ? base.storage.disk.usage?.logFillBytes ?? 0 : 0
    }

    /// How stale the local state may be. Nil until the node first catches up, and while
    /// `NodeBase.obstacle` keeps it from serving.
    public func copyAge(at now: Instant) -> Interval? {
        base.obstacle == nil ? base.freshness.asOf.map { now - $0 } : nil
    }

    /// When the oldest pending request arrived; `nil` if there is none.
    package var waitingSince: Instant? {
        base.requests.pendingDeadline.map { $0 - base.configuration.limits.requestTimeout }
    }

    /// Describes work that the node still does for a disconnected client; nil if there is none.
    public var orphanedWork: StaticString? {
        let isOpen = base.clients.isOpen
        if !base.requests.waiting.hasOnlyClients(where: isOpen) { return "a wait queue entry" }
        return base.inspect { agents.images.orphanedWork($0) }
    }

    /// The node's resources by name, for leak checks. All counts return to zero once all clients
    /// have left and the node is idle.
    public var resourceCounts: [(name: StaticString, count: Int)] {
        var counts: [(name: StaticString, count: Int)] = [
            ("connections", base.clients.count),
            ("requests", pendingCount),
            ("requests that wait", base.requests.waiting.count),
            ("bytes of requests", pendingBytes + waitingBytes),
            ("numbered requests", base.requests.numberedCount),
            ("watches", base.watches.count),
            (
                "snapshots in progress",
                (base.storage.encoder == nil ? 0 : 1) + (base.restoration.isSome ? 1 : 0)
            ),
            ("tickets", state.sessions.tickets.waitingCount),
            ("client sessions", state.sessions.clientCount),
        ]
        counts += base.inspect { agents.chat.resourceCounts($0) }
        counts += agents.images.resourceCounts
        counts += agents.queues.resourceCounts
        return counts + raft.resourceCounts
    }

    /// Hashes the whole state.
    public func digest(into digest: inout Digest) {
        controlDigest(into: &digest)
        raft.log.digest(into: &digest)
        state.digest(into: &digest)
        digest.combine(base.storage.encoder?.work ?? 0)
        digest.combine(base.restoration?.value.decoder.work ?? 0)
    }

    private func digestLocalState(into digest: inout Digest) {
        base.peering.digest(into: &digest)
        base.requests.digest(into: &digest)
        if base.proposals.count > 0 { digest.combine(base.proposals.count) }
        agents.chat.digest(into: &digest)
        agents.images.digest(into: &digest)
        agents.queues.digest(into: &digest)
        digest.combine(base.clients.count)
        digest.combine(base.watches.count)
        digest.combine(base.session?.rawValue ?? 0)
        base.prng.digest(into: &digest)
        digest.combine(halted == nil)
    }

    /// Hashes everything that determines the node's future behavior, except times and the random
    /// state of elections, like `Raft.abstractDigest`.
    ///
    /// Two nodes with equal digests take the same steps, provided that:
    /// - the wall clock is constant;
    /// - sessions and requests never expire;
    /// - time advances by more than the maintenance period and the proposal retry interval, and the
    ///   node is then ticked until nothing is due;
    /// - there are no snapshots and no reads.
    ///
    /// The replicated state is then determined by the log and the applied index.
    public func abstractDigest(at now: Instant, names: [UInt32], into digest: inout Digest) {
        raft.abstractDigest(at: now, names: names, into: &digest)
        digest.combine(state.applied.index.rawValue)
        digestLocalState(into: &digest)
        agents.chat.abstractDigest(into: &digest)
        for (number, pending) in base.requests.commands {
            digest.combine(number)
            digest.combine(pending.proposedAt == nil)
            digest.combine(pending.mayHaveHappened)
            pending.operation.digest(into: &digest)
        }
        digest.combine(base.maintenance.isDraining)
    }

    /// Hashes what determines the next step, at a cost independent of the size of log and state.
    /// The ends of the log and the rolling digest stand in for their content.
    public func controlDigest(into digest: inout Digest) {
        raft.controlDigest(into: &digest)
        state.applied.digest(into: &digest)
        digest.combine(state.rollingDigest)
        digest.combine(state.byteCount)
        digestLocalState(into: &digest)
        // The earliest deadline stands in for the maintenance and election timers.
        digest.combine(UInt64(bitPattern: deadline?.nanoseconds ?? -1))
    }
}

extension Raft {
    fileprivate func controlDigest(into digest: inout Digest) {
        digest.combine(term.rawValue)
        digest.combine(UInt64(vote?.rawValue ?? 0) << 8 | UInt64(role.rawValue))
        digest.combine(UInt64(leader?.rawValue ?? 0))
        log.start.digest(into: &digest)
        log.last.digest(into: &digest)
        digest.combine(log.byteCount)
        digest.combine(commitIndex.rawValue)
        digest.combine(snapshot?.point.index.rawValue ?? 0)
        prng.digest(into: &digest)
        durability.digest(into: &digest)
        for (peer, granted) in votes {
            digest.combine(UInt64(peer.rawValue) << 1 | (granted ? 1 : 0))
        }
        for (peer, progress) in progress {
            digest.combine(UInt64(peer.rawValue))
            progress.digest(into: &digest)
        }
        reads.digest(into: &digest)
        digest.combine(incoming?.chunks.count ?? -1)
        digest.combine(savingSnapshots.count)
    }
}
