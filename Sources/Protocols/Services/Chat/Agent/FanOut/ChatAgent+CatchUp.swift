// Starts the delivery of a room's events, and sends clients what they have missed.
// Changes the subscriptions, cursors and budget in `fanOut`, has blocks loaded, and drops a client
// whose history cannot be sent.
extension ChatAgent {
    /// Confirms a join or a watch of an existing room with `reply`, and starts sending the history.
    mutating func beginDelivery(
        of id: UniqueID, as user: String?, from start: DeliveryStart, wantsUpdates: Bool,
        to connection: ConnectionID, _ reply: (JoinReply) -> ChatReply, _ node: inout AgentContext
    ) {
        guard let room = node.state.room(id), let summary = node.state.summary(of: id) else {
            preconditionFailure("a client subscribes to a missing room")
        }
        // A mirror may still be catching up. A client that wants only the newest messages waits for
        // them.
        let last = max(room.history.lastSequence, room.hostLastSequence)
        if start.since != nil { node.mark(.rejoinSince) }
        var since = start.since ?? 0
        if History.epoch(of: since) == History.currentEpoch {
            since = History.origin(of: last) + History.numberInEpoch(of: since)
        }
        // A number above the last one dates from before a restore from a backup, and is
        // meaningless. A mirror may only be behind, unless the epoch differs.
        let mayPredateRestore =
            room.host == nil
            ? node.state.epoch > 0 : History.origin(of: since) != History.origin(of: last)
        let predatesRestore = mayPredateRestore && since > last
        var wanted = (predatesRestore ? 0 : min(since, last)) + 1
        // A number from an earlier epoch is below all current ones, so the client gets the entire
        // history.
        wanted = max(wanted, History.origin(of: last) + 1)
        let firstMissed = wanted
        if let limit = start.limit, limit < last { wanted = max(wanted, last - limit + 1) }
        let from = max(wanted, room.history.firstSequence)
        // A resuming client must be told if its limit has left a gap.
        let isComplete = from == (start.since == nil ? wanted : firstMissed)
        let revision = room.history.revision(resuming: start.revision)
        var confirmation = JoinReply(
            room: summary, members: node.state.members(of: id), historyFrom: from,
            historyComplete: isComplete)
        if wantsUpdates {
            confirmation.revision = revision
            confirmation.room.details?.role = room.role(of: user)
            confirmation.room.details?.isSubscribed = room.isSubscribed(user)
            confirmation.room.details?.restriction = room.restriction(of: user)
            confirmation.room.details?.restrictionDetails = room.restrictionDetails(of: user)
        }
        // Count the size of the member list: thousands may join a room of thousands at once, and
        // every member is notified of each join.
        node.recordAnswer(bytes: 50 * confirmation.members.count)
        node.charge(confirmation.members.count / 32, to: connection)
        node.reply(connection, reply(confirmation))
        fanOut.subscribe(connection, to: id, from: from, revision: revision, node.now)
        sendHistory(&node)
    }

    /// Sends the next batch of history to connections that are behind and ready for more.
    mutating func sendHistory(_ node: inout AgentContext) {
        while fanOut.budget > 0, let cursor = fanOut.nextReader(node.now) {
            fanOut.budget -= 1
            sendBatch(from: cursor, &node)
        }
        if let next = fanOut.nextBatchAt { node.scheduleResume(max(next, node.now)) }
    }

    /// Sends the batch whose blocks a client has waited for, before they are evicted again.
    package mutating func resumeDelivery(
        of room: UniqueID, to connection: ConnectionID, isLoaded: Bool, _ node: inout AgentContext
    ) {
        guard let cursor = fanOut.behind[Pair(room, connection)] else { return }
        // Another node may have an intact copy.
        guard isLoaded else { return drop(connection, &node) }
        sendBatch(from: cursor, &node)
        sendHistory(&node)
    }

    private mutating func sendBatch(from start: FanOut.HistoryCursor, _ node: inout AgentContext) {
        // Keep each batch to a small fraction of the client's backlog limit.
        let maxBytes = max(1, node.configuration.limits.clientBacklog / 32)
        let maxCount = node.configuration.limits.historyBatch
        var cursor = start
        // A client that has not read the last batch is woken when the driver next reports its
        // backlog.
        guard node.clients.isReady(cursor.connection) else { return }
        guard let history = node.state.room(cursor.room)?.history else {
            // A snapshot has removed the mirror. The client finds out why when it rejoins.
            return drop(cursor.connection, &node)
        }
        // Messages that a mirror does not have yet are sent when they arrive.
        guard cursor.next <= history.lastSequence + 1 else { return }
        if cursor.next < history.firstSequence {
            // The missed messages were dropped from the history. The client finds out when it
            // rejoins.
            node.mark(.fanOutGapClosed)
            return drop(cursor.connection, &node)
        }
        let sequences = (cursor.next..<history.lastSequence + 1).prefix(maxCount)
        guard !awaitsBlocks(of: sequences, in: history, maxBytes, for: cursor, &node) else {
            return
        }
        var next = cursor.next
        var bytes = 0
        for message in history.lazyMessages(sequences) {
            guard bytes < maxBytes else { break }
            bytes += message.payloadBytes
            next = message.sequence + 1
            fanOut.budget -= 1 + message.payloadBytes >> 11
            node.reply(cursor.connection, .newMessage(room: cursor.room, message))
        }
        if next > history.lastSequence, fanOut.lacksChanges(cursor, upTo: history.revision) {
            let count = maxCount - Int(next - cursor.next)
            sendChanges(&cursor, of: history, count: count, bytes: maxBytes - bytes, &node)
        }
        fanOut.advance(
            cursor, to: next, last: history.lastSequence, revision: history.revision, node.now)
    }

    /// True if the first message or change of a batch is evicted. Otherwise the batch ends before
    /// the first one that is.
    private func awaitsBlocks(
        of sequences: Range<UInt64>, in history: History, _ maxBytes: Int,
        for cursor: FanOut.HistoryCursor, _ node: inout AgentContext
    ) -> Bool {
        var needed: [BlockReference] = []
        if let first = sequences.first {
            guard history.isEvicted(first) else { return false }
            needed = node.state.rooms.blocks(of: cursor.room, in: sequences, maxBytes: maxBytes)
        } else if fanOut.lacksChanges(cursor, upTo: history.revision) {
            let changed = history.sequences(changedAfter: cursor.revision, limit: 8)
            guard changed.first.map(history.isEvicted) == true else { return false }
            needed = node.state.rooms.blocks(of: cursor.room, holding: changed)
        }
        return node.awaits(
            needed, for: .delivery(cursor.room, cursor.connection),
            caller: node.clients.access(of: cursor.connection)?.callerKey)
    }

    /// Fills the rest of a batch with the changes that a follower has missed.
    private mutating func sendChanges(
        _ cursor: inout FanOut.HistoryCursor, of history: History, count: Int, bytes: Int,
        _ node: inout AgentContext
    ) {
        let changed = history.sequences(changedAfter: cursor.revision, limit: count)
        var bytes = bytes
        for sequence in changed {
            guard bytes > 0, !history.isEvicted(sequence), let message = history[sequence] else {
                return
            }
            bytes -= message.payloadBytes
            cursor.revision = message.revision
            fanOut.budget -= 1
            node.reply(cursor.connection, .messageChanged(room: cursor.room, message))
        }
        // The remaining revisions belong to messages that the history has dropped.
        if changed.count < count { cursor.revision = history.revision }
    }

    /// Resumes the history of a client that has read everything sent to it.
    public mutating func onBacklogCleared(by connection: ConnectionID, _ node: inout AgentContext) {
        fanOut.wake(connection)
        sendHistory(&node)
    }

    /// Resumes sending histories, once per tick.
    public mutating func resume(_ node: inout AgentContext) {
        fanOut.budget = node.configuration.limits.historyPerTick
        sendHistory(&node)
    }
}

extension History {
    /// The revision after which a client receives changes: the one that it knows, if this history
    /// has had that revision, and otherwise the current one.
    fileprivate func revision(resuming known: UInt64?) -> UInt64 {
        guard let known = known.map(resolving),
            History.origin(of: known) == History.origin(of: lastSequence)
        else { return revision }
        return min(History.numberInEpoch(of: known), revision)
    }
}
