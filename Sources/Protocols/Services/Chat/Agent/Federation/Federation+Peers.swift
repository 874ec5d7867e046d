// Outgoing calls. Every node sends heartbeats. The leader also delivers the outboxes and collects
// the votes on deletions.
extension Federation {
    /// Runs the work that is due. Called after every event, following `expireCalls`.
    mutating func act(_ node: inout AgentContext) {
        let leads = node.isLeader && node.session != nil
        if leads != isLeading {
            isLeading = leads
            resetLeaderState(&node)
            if leads { markFormerPeersAway(&node) }
        }
        for peer in node.configuration.federation.peers {
            // Every node needs to know what the peer supports. Only the leader marks it as away.
            sendHeartbeat(peer, &node)
            if leads { deliver(to: peer, &node) }
        }
        if leads { collectVotes(&node) }
        forwardNext(&node)
        answerHeldCalls(&node)
    }

    /// Schedules `act` for `time` at the latest.
    mutating func wake(_ time: Instant) { wakeAt = min(wakeAt ?? time, time) }

    /// Submits a command. Its outcome is the answer to `caller`, if there is one.
    mutating func submit(
        _ operation: FederationOperation, context: CallContext = CallContext(),
        for caller: ConnectionID? = nil, _ node: inout AgentContext
    ) {
        operations[node.submit(.chat(.federation(operation)))] = PendingOperation(
            operation: operation, caller: caller, since: context.since, revision: context.revision)
    }

    // MARK: Calls

    /// Calls a cluster. A peer that does not support contexts gets none, and gets sequence numbers
    /// without an epoch.
    mutating func call(
        _ cluster: ClusterName, _ call: FederationCall, _ context: CallContext = CallContext(),
        for purpose: Purpose, within limit: Interval? = nil, _ node: inout AgentContext
    ) {
        let limit = limit ?? node.configuration.federation.timeout(of: call)
        let deadline = node.now + limit
        let id = open(OpenCall(cluster: cluster, purpose: purpose, deadline: deadline))
        var call = GuestNames(node)?.exported(call, to: cluster) ?? call
        var context = context
        if peerStatuses[cluster]?.understandsContext != true {
            context = CallContext()
            if case .messageBroadcast(let room, let message) = call {
                call = .messageBroadcast(room: room, message.withoutEpoch)
            }
        }
        node.emit(.call(id, cluster, call, context))
        wake(deadline)
    }

    mutating func onCalled(_ id: CallID, _ result: CallResult, _ node: inout AgentContext) {
        guard let call = close(id) else { return }
        finish(call, result, &node)
    }

    /// Fails the calls that have timed out.
    mutating func expireCalls(_ node: inout AgentContext) {
        wakeAt = nil
        for (id, call) in calls {
            guard call.deadline <= node.now else {
                wake(call.deadline)
                continue
            }
            _ = close(id)
            node.mark(.federationCallTimedOut)
            node.emit(.abandonCall(id))
            finish(call, .failed(wasSent: true), &node)
        }
    }

    private mutating func finish(
        _ call: OpenCall, _ result: CallResult, _ node: inout AgentContext
    ) {
        switch call.purpose {
        case .heartbeat: onHeartbeat(result, of: call.cluster, &node)
        case .outbox(let number, let since):
            onDelivered(number, since, result, to: call.cluster, &node)
        case .vote(let transaction):
            onVote(result, of: call.cluster, transaction, &node)
        case .list: onListed(result, of: call.cluster, &node)
        case .forward(let connection): onForwarded(result, connection, &node)
        }
    }

    /// On gaining or losing leadership, abandons the calls made in the previous role and restarts
    /// from the replicated state.
    private mutating func resetLeaderState(_ node: inout AgentContext) {
        for (id, call) in calls {
            switch call.purpose {
            case .heartbeat, .outbox, .vote:
                _ = close(id)
                node.emit(.abandonCall(id))
            case .list, .forward: break
            }
        }
        votes = OrderedMap()
        for peer in node.configuration.federation.peers {
            peerStatuses.update(peer) { status in
                status.heartbeatAt = node.now
                status.misses = 0
                status.missAt = node.now
                status.cursor = 0
                status.confirmed = 0
                status.failed = 0
                status.isDelivering = false
                status.isHeartbeatPending = false
                status.hasResponded = false
                status.hasChanges = false
                status.nextRoom = .minimum
                status.retryAt = node.now
                status.proposeAt = node.now
            }
        }
    }

    /// Marks the clusters that are no longer peers as away.
    private mutating func markFormerPeersAway(_ node: inout AgentContext) {
        let peers = node.configuration.federation.peers
        for (name, cluster) in node.state.clusters.table where !peers.contains(name) {
            let hasGuests = node.state.rooms.hasMemberships(of: cluster.visit)
            guard !cluster.isAway || hasGuests else { continue }
            submit(.setAway(name, true, at: node.wallTime), &node)
        }
    }

    // MARK: Heartbeats

    private mutating func sendHeartbeat(_ peer: ClusterName, _ node: inout AgentContext) {
        guard let status = peerStatuses[peer], !status.isHeartbeatPending else { return }
        guard status.nextHeartbeat <= node.now else { return wake(status.nextHeartbeat) }
        peerStatuses.update(peer) { $0.isHeartbeatPending = true }
        var context = CallContext(caller: node.configuration.federation.name)
        context.rooms = nextProgress(for: peer, node)
        call(peer, .heartbeat, context, for: .heartbeat, &node)
    }

    private mutating func onHeartbeat(
        _ result: CallResult, of peer: ClusterName, _ node: inout AgentContext
    ) {
        let next = node.now + node.configuration.federation.heartbeatInterval
        let known = node.state.clusters.table[peer]
        guard case .answered(.heartbeat(let answer)) = result,
            !isMisnamed(answer, peer, &node)
        else {
            // Clients wait for the peer's first response, so retry sooner until then. The
            // additional misses are not counted.
            let pause = node.configuration.federation.retryPause
            peerStatuses.update(peer) { status in
                status.isHeartbeatPending = false
                status.heartbeatAt = status.hasResponded ? next : min(next, node.now + pause)
                guard node.now >= status.missAt else { return }
                status.misses += 1
                status.missAt = next
            }
            let misses = peerStatuses[peer]?.misses ?? 0
            // A cluster that is marked as away may have returned briefly and left guests here.
            let hasGuests =
                known.map { node.state.rooms.hasMemberships(of: $0.visit) } ?? false
            guard isLeading, misses >= 2, known?.isAway != true || hasGuests
            else { return }
            node.emit(.note(.clusterAway(peer)))
            submit(.setAway(peer, true, at: node.wallTime), &node)
            return
        }
        // If the peer's support for contexts has changed, send another heartbeat immediately, with
        // a context if supported.
        let hasChanged = answer.understandsContext != peerStatuses[peer]?.understandsContext
        peerStatuses.update(peer) { status in
            status.isHeartbeatPending = false
            status.heartbeatAt = hasChanged ? node.now : next
            status.misses = 0
            status.missAt = node.now
            status.understandsContext = answer.understandsContext
            status.hasResponded = !hasChanged || !answer.understandsContext
        }
        guard isLeading else { return }
        if known?.isAway == true {
            node.emit(.note(.clusterBack(peer)))
            submit(.setAway(peer, false, at: node.wallTime), &node)
        }
        if let visit = answer.visit, visit > known?.outgoingVisit ?? 0 {
            submit(.visit(peer, visit), &node)
        }
    }

    /// True if a different cluster, possibly this one, answers at the peer's address. Legacy
    /// systems are exempt, because they may report another name.
    private func isMisnamed(
        _ answer: HeartbeatAnswer, _ peer: ClusterName, _ node: inout AgentContext
    ) -> Bool {
        guard answer.understandsContext, answer.name != peer else { return false }
        node.emit(.note(.clusterMisnamed(peer, answer.name)))
        return true
    }

    // MARK: Outboxes

    private mutating func deliver(to peer: ClusterName, _ node: inout AgentContext) {
        guard let status = peerStatuses[peer], !status.isDelivering, status.hasResponded
        else { return }
        let isAway = node.state.clusters.table.read(peer) { $0.isAway } ?? true
        guard !isAway else { return }
        let items = outbox(of: peer, node)
        var cursor = status.cursor
        if case .join? = items[cursor] {
            // Nothing may overtake a join until its answer is in the log, because it may have to be
            // resent.
            return confirm(peer, through: cursor, &node)
        }
        if status.retryAt <= node.now {
            for (number, item) in items.elements(from: cursor + 1) {
                // A join waits until all items before it are confirmed.
                if case .join = item, items.first?.key != number { break }
                if let room = item.pushedRoom, !isShared(room: room, with: peer, node) {
                    // The item is skipped only once the guests are gone. If they rejoin, the answer
                    // makes up for it.
                    if node.state.services.chat.guests(of: room).contains(peer) {
                        submit(nil, of: peer, &node)
                        break
                    }
                    cursor = number
                    continue
                }
                if case .message(let room, let sequence) = item,
                    node.awaits(
                        node.state.rooms.blocks(of: room, holding: [sequence]), for: .outbox(peer))
                {
                    break
                }
                cursor = number
                guard let call = call(for: item, to: peer, node) else { continue }
                peerStatuses.update(peer) { status in
                    status.cursor = number - 1
                    status.isDelivering = true
                }
                var context = CallContext(
                    caller: node.configuration.federation.name,
                    stream: (node.cluster?.rawValue ?? 0) >> 1, number: number)
                var mirrored: UInt64?
                if case .join(let room, _, _) = item {
                    // Without a mirror, request the entire history, because clients may ask for any
                    // part of it.
                    mirrored = node.state.lastSequence(in: room)
                    context.since = mirrored ?? 0
                    if node.state.effectiveVersion.supports(.mirroredChanges) {
                        context.revision = node.state.room(room)?.history.revision ?? 0
                    }
                }
                self.call(peer, call, context, for: .outbox(number, since: mirrored), &node)
                return
            }
            peerStatuses.update(peer) { $0.cursor = cursor }
        } else if items.last?.key ?? 0 > cursor {
            return wake(status.retryAt)
        }
        confirm(peer, through: cursor, &node)
    }

    /// The items that a cluster has not confirmed, by number.
    private func outbox(of peer: ClusterName, _ node: AgentContext)
        -> OrderedMap<UInt64, OutboxItem>
    {
        node.state.clusters.table.read(peer) { $0.outbox.items } ?? OrderedMap()
    }

    /// The call that delivers an item; `nil` for a message that the history no longer has.
    private func call(for item: OutboxItem, to peer: ClusterName, _ node: AgentContext)
        -> FederationCall?
    {
        let localName = node.configuration.federation.name
        switch item {
        case .join(let room, let user, _):
            return .joinRoom(room: room, user: user, from: localName)
        case .leave(let room, let user, .requested):
            return .leaveRoom(room: room, user: user, from: localName)
        case .leave(let room, let user, let reason):
            return .memberDisconnected(room: room, user: user, from: localName, reason: reason)
        case .message(let room, let sequence):
            return node.state.room(room)?.history[sequence].map {
                .messageBroadcast(room: room, $0.plain)
            }
        case .memberEvent(let room, let event):
            return .memberEventBroadcast(room: room, event)
        case .commitDeletion(let room, let transaction, let name):
            let name = isShared(name, with: peer, node) ? name : nil
            return .commitDeletion(room: room, transaction: transaction, name: name)
        case .rollbackDeletion(let room, let transaction):
            return .rollbackDeletion(room: room, transaction: transaction)
        }
    }

    private mutating func onDelivered(
        _ number: UInt64, _ since: UInt64?, _ result: CallResult, to peer: ClusterName,
        _ node: inout AgentContext
    ) {
        peerStatuses.update(peer) { $0.isDelivering = false }
        let isJoin = if case .join? = outbox(of: peer, node)[number] { true } else { false }
        let answer: FederationAnswer
        switch result {
        case .answered(.refused(.unavailable, _)), .failed(wasSent: false):
            return retryDelivery(number, to: peer, &node)
        case .failed where !isJoin: return retryDelivery(number, to: peer, &node)
        case .answered(.refused(.unknown, _)) where !hasExhaustedRetries(peer),
            .fault where !hasExhaustedRetries(peer), .failed where !hasExhaustedRetries(peer):
            // A peer that supports contexts is retried until it can report the outcome.
            peerStatuses.update(peer) { $0.faults += 1 }
            return retryDelivery(number, to: peer, &node)
        case .answered(.refused(let refusal, FederationRefusal.bannedText)):
            // The host has logged this refusal, so it is final.
            answer = .refused(refusal, FederationRefusal.bannedText)
        case .answered(.refused(.invalidRequest, let text))
        where isJoin && peerStatuses[peer]?.understandsContext == true:
            // The host does not log this refusal, so it may still accept a delayed copy of the
            // join. An unknown outcome queues a leave, which undoes or supersedes that copy.
            answer = .refused(.unknown, text)
        case .answered(let given): answer = given
        case .fault(_, let text): answer = .refused(.unknown, text)
        // A legacy system answers a join with all of the room's messages, which may be too large to
        // read.
        case .failed: answer = .refused(.unknown, "There is no answer that can be read")
        }
        peerStatuses.update(peer) { status in
            status.cursor = number
            status.faults = 0
            status.backoff = Federation.initialBackoff
        }
        if isJoin {
            let logged = answer.truncated(
                keepsChanges: node.state.effectiveVersion.supports(.mirroredChanges))
            submit(
                .joinAnswered(peer, number: number, logged, since: since, at: node.wallTime), &node)
        }
        if let first = outbox(of: peer, node).first?.key, number - min(first, number) >= 64 {
            confirm(peer, through: number, &node)
        }
    }

    private mutating func retryDelivery(
        _ number: UInt64, to peer: ClusterName, _ node: inout AgentContext
    ) {
        node.mark(.federationRetried)
        let maxBackoff = node.configuration.federation.retryPause
        peerStatuses.update(peer) { status in
            status.failed = number
            status.retryAt = node.now + min(status.backoff, maxBackoff)
            status.backoff = min(status.backoff * 2, maxBackoff)
        }
    }

    /// Submits a command that removes the delivered items from the replicated outbox.
    private mutating func confirm(
        _ peer: ClusterName, through cursor: UInt64, _ node: inout AgentContext
    ) {
        guard let (first, item) = outbox(of: peer, node).first, first <= cursor,
            let status = peerStatuses[peer]
        else { return }
        guard status.proposeAt <= node.now || status.confirmed < cursor else {
            return wake(status.proposeAt)
        }
        let pause = node.configuration.limits.proposalRetry
        peerStatuses.update(peer) { status in
            status.proposeAt = node.now + pause
            status.confirmed = cursor
        }
        wake(node.now + pause)
        if case .join = item {
            if !isAnswering(peer, first) {
                // The answer never reached the log, so resend the join.
                peerStatuses.update(peer) { $0.cursor = first - 1 }
            }
            return
        }
        submit(.delivered(peer, through: cursor), &node)
    }

    /// True while the command with the answer to this join is pending.
    private func isAnswering(_ cluster: ClusterName, _ number: UInt64) -> Bool {
        for (_, pending) in operations {
            if case .joinAnswered(cluster, number, _, _, _) = pending.operation { return true }
        }
        return false
    }

    // MARK: Votes

    private mutating func collectVotes(_ node: inout AgentContext) {
        let open = node.state.rooms.deletions
        for (transaction, _) in votes
        where !open.contains(where: { $0.deletion.transaction == transaction }) {
            votes[transaction] = nil
        }
        for (room, deletion) in open {
            let transaction = deletion.transaction
            let known = votes[transaction] ?? Votes(retryAt: node.now, proposeAt: node.now)
            votes[transaction] = known
            let missing = deletion.participants.filter {
                !known.ready.contains($0) && isShared(room: room, with: $0, node)
            }
            let limit = node.configuration.federation.voteTimeout
            let elapsed = (node.leaderTime ?? deletion.since) - deletion.since
            let isAwaited = missing.contains { node.state.clusters.table[$0]?.isAway != true }
            guard isAwaited, elapsed < limit else {
                if !missing.isEmpty { node.mark(.deletionWithoutVote) }
                decide(room, transaction, .commit(without: missing), &node)
                continue
            }
            wake(node.now + (limit - elapsed))
            guard known.retryAt <= node.now else {
                wake(known.retryAt)
                continue
            }
            for peer in missing where !known.requested.contains(peer) {
                votes.update(transaction) { $0.requested.append(peer) }
                call(
                    peer,
                    .prepareDeletion(
                        room: room, transaction: transaction,
                        coordinator: node.configuration.federation.name),
                    for: .vote(transaction: transaction), &node)
            }
        }
    }

    private mutating func onVote(
        _ result: CallResult, of peer: ClusterName, _ transaction: UniqueID,
        _ node: inout AgentContext
    ) {
        let open = node.state.rooms.deletions
        guard let (room, _) = open.first(where: { $0.deletion.transaction == transaction })
        else { return }
        let pause = node.configuration.federation.retryPause
        switch result {
        case .answered(.vote(nil)):
            node.mark(.deletionPrepared)
            votes.update(transaction) { $0.ready.append(peer) }
        case .answered(.vote(let reason?)):
            decide(room, transaction, .abort(by: peer, reason: reason), &node)
        case .answered, .fault, .failed:
            votes.update(transaction) { votes in
                votes.requested.removeAll { $0 == peer }
                votes.retryAt = node.now + pause
            }
        }
    }

    private mutating func decide(
        _ room: UniqueID, _ transaction: UniqueID, _ verdict: DeletionVerdict,
        _ node: inout AgentContext
    ) {
        guard let proposeAt = votes[transaction]?.proposeAt else { return }
        guard proposeAt <= node.now else { return wake(proposeAt) }
        let again = node.now + node.configuration.limits.requestTimeout
        votes.update(transaction) { $0.proposeAt = again }
        _ = node.submit(.chat(.decideDeletion(room: room, transaction: transaction, verdict)))
    }
}

extension OutboxItem {
    /// The room hosted here whose content the item discloses.
    fileprivate var pushedRoom: UniqueID? {
        switch self {
        case .message(let room, _), .memberEvent(let room, _): room
        case .join, .leave, .commitDeletion, .rollbackDeletion: nil
        }
    }
}
