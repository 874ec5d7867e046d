// The calls of a leader: it delivers the outboxes in order, and collects the votes on deletions.
extension CallViews {
    /// The progress of one outbox.
    struct Delivery: Sendable {
        /// The last item that the peer has answered during this leadership, and when.
        var answered: UInt64 = 0
        var answeredAt: Instant
        /// The last item that the peer has ever answered to this node.
        var everAnswered: UInt64 = 0
        /// The last item whose call has failed.
        var failed: UInt64 = 0
        var retryAt: Instant
        var backoff = Interval.milliseconds(20)
        /// How often the outcome of the current call was unknown.
        var faults = 0

        init(_ now: Instant) { (answeredAt, retryAt) = (now, now) }

        mutating func restart(_ now: Instant) { (answered, failed, retryAt) = (0, 0, now) }
    }

    /// The votes on one deletion.
    struct Tally: Sendable {
        let room: UniqueID
        let transaction: UniqueID
        var ready: [ClusterName] = []
        /// The clusters that have been asked and have not failed to answer.
        var asked: [ClusterName] = []
        var retryAt: Instant
        /// The clusters whose vote is still wanted.
        var missing: [ClusterName] = []
        var timeoutAt: Instant?
        var isDecided = false
    }

    // MARK: Outboxes

    /// The call for an item; nil for a message that the history no longer has.
    func call(for item: OutboxItem, at index: LogIndex, _ step: ChatStep) -> FederationCall? {
        let name = step.federation.name
        switch item {
        case .join(let room, let user, _): return .joinRoom(room: room, user: user, from: name)
        case .leave(let room, let user, .requested):
            return .leaveRoom(room: room, user: user, from: name)
        case .leave(let room, let user, let reason):
            return .memberDisconnected(room: room, user: user, from: name, reason: reason)
        case .message(let room, let sequence):
            return step.model.number(of: room)
                .flatMap { step.model.records[$0].message(sequence, at: index) }
                .map { .messageBroadcast(room: room, $0.plain) }
        case .memberEvent(let room, let event): return .memberEventBroadcast(room: room, event)
        case .commitDeletion(let room, let transaction, let name):
            return .commitDeletion(room: room, transaction: transaction, name: name)
        case .rollbackDeletion(let room, let transaction):
            return .rollbackDeletion(room: room, transaction: transaction)
        }
    }

    /// The outbox, if the node may call the peer now or after a backoff. Calls are sequential.
    private func deliverable(to peer: Int, _ step: ChatStep) -> FederationModel.Peer? {
        guard isLeading, peers[peer].hasResponded, !isOpen(to: peer, where: { $0.number != nil }),
            let known = step.model.federation.peer(peers[peer].name, at: step.after), !known.isAway
        else { return nil }
        return known
    }

    /// The first item after `answered` that can be sent. A join waits until it is the first item,
    /// and nothing overtakes it until its answer is in the log.
    private func next(
        in peer: FederationModel.Peer, after answered: UInt64, _ step: ChatStep
    ) -> (number: UInt64, call: FederationCall)? {
        for (position, queued) in peer.outbox.enumerated() {
            if queued.item.join != nil, position > 0 || queued.number <= answered { return nil }
            guard queued.number > answered,
                let call = call(for: queued.item, at: step.after, step)
            else { continue }
            return (queued.number, call)
        }
        return nil
    }

    /// The context of a call that delivers the next item; nil if no such call is due.
    mutating func sendItem(
        _ call: FederationCall, to peer: Int, _ step: ChatStep
    ) -> (context: CallContext, since: UInt64?)? {
        let delivery = peers[peer].delivery
        guard let known = deliverable(to: peer, step), delivery.retryAt <= step.now else {
            return nil
        }
        // A join is sent again if its answer has not reached the log in time.
        if known.item(delivery.answered)?.join != nil,
            step.now - delivery.answeredAt >= step.limits.requestTimeout
        {
            peers[peer].delivery.answered -= 1
        }
        guard let next = next(in: known, after: peers[peer].delivery.answered, step),
            next.call == call
        else { return nil }
        var context = CallContext(
            caller: step.federation.name,
            stream: (step.node.withNode { $0.cluster?.rawValue } ?? 0) >> 1, number: next.number)
        guard case .joinRoom(let room, _, _) = call else { return (context, nil) }
        let since = step.model.room(room, at: step.after)?.history.last
        context.since = since ?? 0
        return (context, since)
    }

    /// A call is repeated until the peer has answered it. A legacy system gets ten attempts to say
    /// what became of it.
    mutating func onDelivered(
        _ result: CallResult, _ call: OpenCall, at index: LogIndex, _ step: ChatStep
    ) {
        guard let number = call.number else { return }
        let name = peers[call.peer].name
        let isJoin = step.model.federation.peer(name, at: index)?.item(number)?.join != nil
        var delivery = peers[call.peer].delivery
        defer { peers[call.peer].delivery = delivery }
        var answer: FederationAnswer?
        switch result {
        case .answered(.refused(.unavailable, _)), .failed(wasSent: false): break
        case .failed where !isJoin: break
        case .answered(.refused(.unknown, _)), .fault, .failed:
            if peers[call.peer].supportsContext || delivery.faults < 10 {
                delivery.faults += 1
            } else {
                answer = .refused(.unknown, "")
            }
        // A delayed copy of the join may still be accepted.
        case .answered(.refused(.invalidRequest, _))
        where isJoin && peers[call.peer].supportsContext:
            answer = .refused(.unknown, "")
        case .answered(let given): answer = given
        }
        guard let answer else {
            let longest = step.federation.retryPause
            delivery.failed = number
            delivery.retryAt = step.now + min(delivery.backoff, longest)
            delivery.backoff = min(delivery.backoff * 2, longest)
            return
        }
        (delivery.answered, delivery.answeredAt) = (number, step.now)
        delivery.everAnswered = max(delivery.everAnswered, number)
        (delivery.faults, delivery.backoff) = (0, .milliseconds(20))
        guard isJoin else { return }
        let at = WallTime(milliseconds: 0)
        owe(.joinAnswered(name, number: number, answer, since: call.since, at: at), step)
    }

    /// The leader sends the next item at once, and then removes the delivered ones from the log.
    func checkDelivery(to peer: Int, _ step: ChatStep) throws(Violation) {
        guard let known = deliverable(to: peer, step), let first = known.outbox.first else {
            return
        }
        let delivery = peers[peer].delivery
        if next(in: known, after: delivery.answered, step) != nil {
            return try requireLater(delivery.retryAt, "an item of an outbox", step)
        }
        guard first.number <= delivery.answered, delivery.retryAt <= step.now,
            step.now - delivery.answeredAt < step.limits.requestTimeout
        else { return }
        try step.require(!step.isIdle, "does not log that \(known.name) has got \(first.item)")
    }

    /// An item leaves the outbox only if the peer has answered it, or if it cannot be sent.
    func checkConfirmation(
        to name: ClusterName, through: UInt64, at index: LogIndex, _ step: ChatStep
    ) throws(Violation) {
        let before = LogIndex(index.rawValue - 1)
        let answered = peers.first { $0.name == name }?.delivery.everAnswered ?? 0
        for queued in step.model.federation.peer(name, at: before)?.outbox ?? []
        where queued.number > answered && queued.number <= through {
            try step.require(
                call(for: queued.item, at: before, step) == nil,
                "logs that \(name) has got \(queued.item), which it has not answered")
        }
    }

    // MARK: Votes

    /// A deletion is committed once every cluster has voted for it, is away, or has run out of time.
    mutating func countVotes(_ step: ChatStep) {
        var current: [Tally] = []
        for record in step.model.records {
            guard let state = record.position(at: step.after),
                let deletion = record.states[state].deletion
            else { continue }
            let transaction = deletion.request.transaction
            var tally =
                tallies.first { $0.transaction == transaction }
                ?? Tally(room: record.id, transaction: transaction, retryAt: step.now)
            let missing = deletion.request.participants.filter { !tally.ready.contains($0) }
            let time = step.node.pointee.raft.clusterTime(at: step.now) ?? deletion.since
            let remaining = step.federation.voteTimeout - (time - deletion.since)
            let isAwaited = missing.contains {
                step.model.federation.peer($0, at: step.after)?.isAway != true
            }
            if isAwaited, remaining > .zero {
                (tally.missing, tally.timeoutAt) = (missing, step.now + remaining)
            } else {
                (tally.missing, tally.timeoutAt) = ([], nil)
                decide(&tally, .commit(without: missing), step)
            }
            current.append(tally)
        }
        tallies = current
    }

    private mutating func decide(_ tally: inout Tally, _ verdict: DeletionVerdict, _ step: ChatStep)
    {
        let command = ChatCommand.decideDeletion(
            room: tally.room, transaction: tally.transaction, verdict)
        if !exchange(&tally.isDecided, with: true) {
            owe(command, step)
        } else if !justified.contains(command) {
            justified.append(command)
        }
    }

    /// True if this request for a vote is due.
    mutating func requestVote(_ call: FederationCall, from peer: Int, _ step: ChatStep) -> Bool {
        let name = peers[peer].name
        let position = tallies.firstIndex {
            call
                == .prepareDeletion(
                    room: $0.room, transaction: $0.transaction, coordinator: step.federation.name)
                && $0.missing.contains(name) && !$0.asked.contains(name) && $0.retryAt <= step.now
        }
        if let position { tallies[position].asked.append(name) }
        return position != nil
    }

    mutating func onVote(
        _ result: CallResult, of peer: Int, _ room: UniqueID, _ transaction: UniqueID,
        at index: LogIndex, _ step: ChatStep
    ) {
        guard step.model.room(room, at: index)?.deletion?.request.transaction == transaction,
            let position = tallies.firstIndex(where: { $0.transaction == transaction })
        else { return }
        let name = peers[peer].name
        var tally = tallies[position]
        switch result {
        case .answered(.vote(nil)): tally.ready.append(name)
        case .answered(.vote(let reason?)): decide(&tally, .abort(by: name, reason: reason), step)
        case .answered, .fault, .failed:
            tally.asked.removeAll { $0 == name }
            tally.retryAt = step.now + step.federation.retryPause
        }
        tallies[position] = tally
    }

    func checkVotes(_ step: ChatStep) throws(Violation) {
        for tally in tallies {
            if let time = tally.timeoutAt { try step.requireTick(by: time, "the end of a vote") }
            guard tally.missing.contains(where: { !tally.asked.contains($0) }) else { continue }
            try requireLater(tally.retryAt, "a request for a vote", step)
        }
    }
}
