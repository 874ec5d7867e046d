/// Read-only views of a node for drivers, checkers and exhaustive searches.
extension Node {
    @inlinable public var configuration: NodeConfiguration { _read { yield core.configuration } }
    @inlinable public var raft: Raft { @_transparent _read { yield core.raft } }
    @inlinable public var state: ReplicatedState { @_transparent _read { yield core.state } }
    /// Why the node halted; nil while it runs.
    @inlinable public var halted: HaltReason? { core.halted }
    /// The number of unanswered requests, excluding those that wait in a service.
    public var pendingCount: Int { core.requests.count + agents.chat.waitingCount }
    /// The number of client requests to services that are in flight or waiting, including watches.
    public var servedCount: Int {
        core.requests.clientCommands.count + core.requests.clientReads.count
            + core.requests.waiting.count + core.watches.count
    }
    /// True if the next tick proposes commands. A leader writes them in the tick after that.
    public var hasBufferedCommands: Bool { core.proposals.count > 0 }
    /// The total size of the pending commands.
    public var pendingBytes: Int { core.requests.bytes }
    /// The total size of the commands that their services answer later.
    public var waitingBytes: Int { core.requests.waiting.bytes }
    /// The identity of the cluster, once it is bootstrapped.
    public var cluster: ClusterID? { core.peering.cluster }
    /// The members that bootstrapping still waits for.
    public var missingMembers: [NodeID] {
        core.peering.founders.isEmpty ? core.peering.missing : []
    }
    /// The voting members; before there is a cluster, the configured ones.
    public var members: [NodeID] { core.members }
    /// The members that receive the log but do not vote.
    public var learners: [NodeID] { core.state.learners.map(\.id) }
    /// The nodes that ask to join and that no operator has added.
    public var newcomers: [NodeID] {
        let rows = core.desiredMembers?.rows ?? []
        return rows.filter { $0.desiredState == .none && state.incarnation(of: $0.id) == nil }.map(
            \.id)
    }
    /// The voters that are marked for removal, and the members that are retiring.
    public var leavers: [NodeID] {
        members.filter { core.desiredMembers?[$0]?.desiredState == .leaves } + retiringMembers
    }
    /// The learners that are marked for removal, and stay while data may depend on them.
    package var retiringMembers: [NodeID] { learners.filter { core.isRetiring($0) } }
    /// The node numbers whose incarnations have all been removed.
    package var removedNumbers: [UInt32] {
        let rows = core.desiredMembers?.rows ?? []
        let current = members + learners + rows.filter { $0.desiredState != .leaves }.map { $0.id }
        return rows.map { $0.id.number }.filter { number in
            !current.contains { $0.number == number }
        }
    }
    /// The peer addresses that nodes have announced. A retiring member yields to its successor.
    public var addresses: [(id: NodeID, address: String)] {
        let rows = core.desiredMembers?.rows ?? []
        let staying = rows.filter { $0.desiredState != .leaves }
        let retiring = rows.filter { row in
            row.isDemoted && !staying.contains { $0.id.number == row.id.number }
        }
        return (staying + retiring).filter { !$0.address.isEmpty }.map { ($0.id, $0.address) }
    }
    /// The log index of the last leadership transfer request that this node handled; nil if the
    /// node is itself marked for removal.
    public var lastTransferRequest: UInt64? {
        core.desiredMembers?[configuration.id]?.desiredState == .leaves
            ? nil : core.maintenance.membership.lastTransferRequest
    }
    /// The connected peers that this node accepts.
    public var connectedMembers: [NodeID] { core.peering.accepted }
    /// The voters that this node can reach, including itself if it is one, ascending.
    public var liveMembers: [NodeID] {
        let connected = connectedMembers
        return members.filter { $0 == configuration.id || connected.contains($0) }.sorted()
    }
    /// The unsent bytes for a client, as last reported by the driver; `nil` if it is not connected.
    public func backlog(of connection: ConnectionID) -> Int? {
        core.clients.table[connection]?.backlog
    }

    /// Answers a query from the local state, which may be stale; nil if no service can decode it,
    /// or if it needs jobs that are evicted.
    public func answer(_ query: ServiceMessage, at now: Instant) -> ServiceMessage? {
        var work = 0
        guard state.evictedPayloads(readBy: query).isEmpty else { return nil }
        return state.answer(query, at: core.clusterTime(at: now), work: &work)
    }

    /// False if no notice about the room can follow without a further change.
    package func mayNotifyInbox(of user: TextKey, about room: UniqueID) -> Bool {
        core.inspect { agents.chat.mayNotifyInbox(of: user, about: room, $0) }
    }

    /// The causes of the errors of the last step.
    package var explanations: [Explanation] { core.explanations }

    /// The size of the next snapshot. Nil while the node still replays its log, because its state
    /// may be much smaller than it will be.
    package var expectedSnapshotBytes: Int? {
        core.session == nil ? nil : core.storage.nextSnapshotBytes
    }

    /// How stale the local state may be. Nil until the node first catches up, and while
    /// `NodeCore.obstacle` keeps it from serving.
    public func copyAge(at now: Instant) -> Interval? {
        core.obstacle == nil ? core.freshness.asOf.map { now - $0 } : nil
    }

    /// When the oldest pending request arrived; `nil` if there is none.
    package var waitingSince: Instant? {
        core.requests.pendingDeadline.map { $0 - core.configuration.limits.requestTimeout }
    }

    /// Describes work that the node still does for a disconnected client; nil if there is none.
    public var orphanedWork: StaticString? {
        let isOpen = core.clients.isOpen
        if !core.requests.waiting.hasOnlyClients(where: isOpen) { return "a wait queue entry" }
        return core.inspect { agents.images.orphanedWork($0) }
    }

    /// The node's resources by name, for leak checks. All counts return to zero once all clients
    /// have left and the node is idle.
    public var resourceCounts: [(name: StaticString, count: Int)] {
        [
            ("connections", core.clients.count),
            ("requests", pendingCount),
            ("requests that wait", core.requests.waiting.count),
            ("bytes of requests", pendingBytes + waitingBytes),
            ("numbered requests", core.requests.numberedCount),
            ("watches", core.watches.count),
            (
                "snapshots in progress",
                (core.storage.encoder == nil ? 0 : 1) + (core.restoration.isSome ? 1 : 0)
            ),
            ("tickets", state.sessions.tickets.waitingCount),
            ("client sessions", state.sessions.clientCount),
        ] + core.inspect { agents.resourceCounts($0) } + raft.resourceCounts
    }

    /// Hashes the whole state.
    public func digest(into digest: inout Digest) {
        controlDigest(into: &digest)
        raft.log.digest(into: &digest)
        state.digest(into: &digest)
        digest.combine(core.storage.encoder?.work ?? 0)
        digest.combine(core.restoration?.value.decoder.work ?? 0)
    }

    private func digestLocalState(into digest: inout Digest) {
        core.peering.digest(into: &digest)
        core.requests.digest(into: &digest)
        if core.proposals.count > 0 { digest.combine(core.proposals.count) }
        agents.digest(into: &digest)
        digest.combine(core.clients.count)
        digest.combine(core.watches.count)
        digest.combine(core.session?.rawValue ?? 0)
        core.prng.digest(into: &digest)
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
        for (number, pending) in core.requests.commands {
            digest.combine(number)
            digest.combine(pending.proposedAt == nil)
            digest.combine(pending.mayHaveHappened)
            pending.operation.digest(into: &digest)
        }
        digest.combine(core.maintenance.isDraining)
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
