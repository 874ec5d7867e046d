// Applies log entries to rooms that several clusters share. The entry points are `execute`, `join`,
// `clearJoinRequesters`, `decideDeletion` and `notifyClusters`.
extension Chat {
    mutating func execute(
        _ operation: FederationOperation, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        switch operation {
        case .join(let position, let room, let user, let at):
            let guest = try admit(position, to: room, at: at, &entry)
            if !rooms.hasMembership(.guest, of: guest.session, in: room) {
                discardStaleEvents(of: position.caller, in: room, entry)
            }
            guard sharedRestriction(of: user, in: room, entry) != .banned else { throw .banned }
            return try rooms.join(room, user: user, via: guest, at: at, &entry)
        case .leave(let position, let room, let user, let reason, let at):
            let guest = try admit(position, to: room, at: at, &entry)
            return try rooms.leave(room, user: user, via: guest, reason: reason, at: at, &entry)
        case .send(let from, var submission):
            clusters.register(from)
            guard let visit = clusters.table[from]?.visit else { throw .malformed }
            guard !rooms.isPrivate(submission.room) else { throw .roomNotFound }
            try checkSharedRestriction(of: submission, entry)
            submission.connection = .guest
            return try rooms.send(
                SubmissionView(submission), via: visit, limits: limits(of: entry), &entry)
        case .message(let position, let room, let message):
            try check(position, in: room, &entry)
            receive(message, in: room, &entry)
        case .memberEvent(let position, let room, let event):
            try check(position, in: room, &entry)
            // The answer to the join may be older than this event, and would undo it.
            guard !isJoining(room) else { throw .hostUnavailable }
            rooms.receive(event, in: room, &entry)
            markDone(position, entry)
        case .prepareDeletion(let room, let transaction, let coordinator):
            try prepareDeletion(of: room, transaction, coordinator)
        case .finishDeletion(let room, let transaction, let isCommitted, let from):
            try finishDeletion(of: room, transaction, isCommitted, from, &entry)
        case .joinForeign(let room, let host, let user, let connection, let at):
            let connection = MemberConnection(session: entry.ticket.session, connection: connection)
            return try join(room, host: host, user: user, via: connection, at: at, &entry)
        case .rejoin(let room): rejoin(room)
        case .delivered(let cluster, let number):
            clusters.table.update(cluster) { cluster in
                // A join stays until its answer is known.
                cluster.outbox.removeAll { $0 <= number && !$1.isJoin }
            }
        case .joinAnswered(let cluster, let number, let answer, let since, let at):
            joinAnswered(cluster, number, answer, since: since, at: at, &entry)
        case .setAway(let cluster, let isAway, let at): setAway(cluster, isAway, at: at, &entry)
        case .visit(let cluster, let visit): updateVisit(visit, to: cluster)
        case .grant(let cluster, let grant, let at):
            guard entry.version.supports(.peerGrants) else { throw .malformed }
            setGrant(grant, of: cluster, at: at, &entry)
        case .refresh(let mirrors):
            guard entry.version.supports(.mirroredChanges) else { throw .malformed }
            refresh(mirrors, &entry)
        }
        return .done
    }

    /// Applies the leader's finding that a cluster is away (unreachable) or back.
    private mutating func setAway(
        _ cluster: ClusterName, _ isAway: Bool, at: WallTime, _ entry: inout AppliedEntry
    ) {
        clusters.register(cluster)
        if isAway {
            entry.marks.insert(.clusterFailed)
            evictUsers(from: cluster, at: at, &entry)
        } else if clusters.table[cluster]?.isAway == true {
            entry.marks.insert(.clusterReturned)
            clusters.table.update(cluster) { $0.isAway = false }
            rejoinAll(of: cluster)
        }
    }

    /// A new visit number means that the other cluster has removed the local users, so they rejoin.
    private mutating func updateVisit(_ visit: UInt64, to cluster: ClusterName) {
        clusters.register(cluster)
        guard let known = clusters.table[cluster]?.outgoingVisit, visit > known else { return }
        clusters.table.update(cluster) { $0.outgoingVisit = visit }
        // A join in flight may have been applied before the host removed the users.
        resendJoins(cluster)
        rejoinAll(of: cluster)
    }

    // MARK: - As the host

    /// Returns the placeholder connection that all users of the calling cluster share in a room
    /// hosted here. Throws if the call is a duplicate or the room does not exist.
    private mutating func admit(
        _ position: CallPosition, to room: UniqueID, at: WallTime,
        _ entry: inout AppliedEntry
    ) throws(Refusal) -> MemberConnection {
        clusters.register(position.caller)
        if let knownStream = clusters.table[position.caller]?.watermark.stream, knownStream != 0,
            position.stream != 0,
            knownStream != position.stream
        {
            // The cluster has lost its data and no longer knows which users it had here.
            beginVisit(of: position.caller, at: at, &entry)
        }
        let isHosted = rooms.table.read(room) { $0.host == nil && !$0.isPrivate } == true
        guard clusters.table.update(position.caller, { $0.isDuplicate(position) }) == false else {
            entry.marks.insert(.federationEcho)
            throw isHosted ? .superseded : .roomNotFound
        }
        guard isHosted, let visit = clusters.table[position.caller]?.visit else {
            throw .roomNotFound
        }
        return MemberConnection(session: visit, connection: .guest)
    }

    /// Discards a room's undelivered events when a cluster enters the room again. The answer to its
    /// join already reflects them, and older events would undo that answer.
    ///
    /// One item may already be in flight, so the current membership of each affected user is queued
    /// afterward.
    private mutating func discardStaleEvents(
        of name: ClusterName, in room: UniqueID, _ entry: AppliedEntry
    ) {
        let removed = clusters.table.update(name) { cluster in
            cluster.outbox.removeAll { _, item in
                switch item {
                case .message(room, _), .memberEvent(room, _): true
                case .join, .leave, .message, .memberEvent, .commitDeletion, .rollbackDeletion:
                    false
                }
            }
        }
        let members = rooms.table[room]?.members ?? OrderedMap()
        var corrected = OrderedMap<TextKey, Nothing>()
        for case .memberEvent(_, var event) in removed ?? [] {
            let user = TextKey(event.user)
            let isMember = members.contains(user)
            guard !entry.replays(.unrepairedMirrors) || isMember != (event.kind == .joined),
                !corrected.contains(user)
            else { continue }
            corrected[user] = Nothing()
            event.kind = isMember ? .joined : .left
            event.memberCount = members.count
            // The mirror must learn of a ban, but not of one that has been lifted.
            if event.reason == .removed { event.reason = .disconnected }
            if rooms.restriction(of: event.user, in: room) == .banned
                || sharedRestriction(of: event.user, in: room, entry) == .banned
            {
                event.reason = .removed
            }
            clusters.push(.memberEvent(room: room, event), to: name)
        }
    }

    /// The other clusters that have users in a room hosted here, ascending.
    public func guests(of room: UniqueID) -> [ClusterName] {
        clusters.table.filter { rooms.hasMembership(.guest, of: $0.value.visit, in: room) }.map(
            \.key)
    }

    /// A cluster's users in a room hosted here, ordered by name.
    public func guests(of room: UniqueID, from name: ClusterName) -> [String] {
        guard let visit = clusters.table[name]?.visit else { return [] }
        let guest = MemberConnection(session: visit, connection: .guest)
        return rooms.members(of: room).filter { rooms.isMember($0, of: room, via: guest) }
    }

    /// Removes the users of a cluster that is away. Its outbox keeps the items that it must still
    /// receive when it returns.
    ///
    /// It also keeps the oldest member events. One of them may be in flight and arrive after the
    /// cluster has joined again, so `discardStaleEvents` must still know its user.
    private mutating func evictUsers(
        from name: ClusterName, at: WallTime, _ entry: inout AppliedEntry
    ) {
        guard clusters.table.contains(name) else { return }
        var removed: [OutboxItem] = []
        var keptEvents = entry.replays(.droppedMemberEvents) ? 0 : entry.limits.outboxItems / 2
        clusters.table.update(name) { cluster in
            cluster.isAway = true
            removed = cluster.outbox.removeAll { _, item in
                switch item {
                case .join, .message: true
                case .memberEvent: exchange(&keptEvents, with: keptEvents - 1) <= 0
                case .leave, .commitDeletion, .rollbackDeletion: false
                }
            }
        }
        for case .join(let room, let user, let requester) in removed {
            if let requester {
                entry.emit(
                    .foreignJoin(by: requester, room: room, user: user, refused: .hostUnavailable))
            }
            // The host may have applied the join.
            undoJoin(of: user, to: room, at: name)
        }
        beginVisit(of: name, at: at, &entry)
    }

    /// Removes all users of a cluster from the rooms hosted here. Users who join later belong to a
    /// new visit.
    mutating func beginVisit(
        of name: ClusterName, at: WallTime, _ entry: inout AppliedEntry
    ) {
        guard let visit = clusters.table[name]?.visit else { return }
        let next = clusters.beginVisit()
        clusters.table.update(name) { $0.visit = next }
        rooms.end(rooms.memberships(of: visit), reason: .nodeUnreachable, at: at, &entry)
    }

    /// Tells the host to remove a user who is not in the local mirror, in case the join was applied
    /// there.
    private mutating func undoJoin(of user: String, to room: UniqueID, at host: ClusterName) {
        guard rooms.table[room]?.members[TextKey(user)] ?? 0 <= 0 else { return }
        clusters.push(.leave(room: room, user: user, reason: .disconnected), to: host)
    }

    /// Commits or aborts a deletion, and notifies the clusters that take part in the vote or have
    /// users in the room.
    mutating func decideDeletion(
        of room: UniqueID, _ transaction: UniqueID, _ verdict: DeletionVerdict,
        _ entry: inout AppliedEntry
    ) {
        let present = guests(of: room)
        let name = rooms.table.read(room) { $0.name } ?? ""
        guard let deletion = rooms.decideDeletion(of: room, transaction, verdict, &entry)
        else { return }
        var recipients = deletion.participants
        for guest in present where !recipients.contains(guest) { recipients.append(guest) }
        let item: OutboxItem =
            switch verdict {
            case .commit: .commitDeletion(room: room, transaction: transaction, name: name)
            case .abort: .rollbackDeletion(room: room, transaction: transaction)
            }
        for cluster in recipients { clusters.push(item, to: cluster) }
    }

    /// Queues the entry's events in the outboxes of the affected clusters.
    mutating func notifyClusters(from start: Int, _ entry: inout AppliedEntry) {
        guard clusters.table.count > 0 else { return }
        for roomEvent in entry.roomEvents(from: start) {
            switch roomEvent {
            case .message(let room, let message):
                notifyGuests(of: room, .message(room: room, sequence: message.sequence))
            case .member(let room, let event, _):
                notifyGuests(of: room, .memberEvent(room: room, event))
            case .userRemoved(let room, let event, let connections):
                // A cluster that has lost its last user to a ban is no guest any more.
                for (name, cluster) in clusters.table
                where connections.contains(
                    MemberConnection(session: cluster.visit, connection: .guest))
                    && !rooms.hasMembership(.guest, of: cluster.visit, in: room)
                {
                    clusters.push(.memberEvent(room: room, event), to: name)
                }
            case .guestLeft(let room, let host, let user, let reason):
                clusters.push(.leave(room: room, user: user, reason: reason), to: host)
            case .deletionBegun, .roomDeleted, .deletionAborted, .foreignJoin, .historyJumped,
                .messageChanged, .markedRead, .notice, .inboxesChanged, .restricted:
                break
            }
        }
        boundOutboxes(&entry)
    }

    private mutating func notifyGuests(of room: UniqueID, _ item: OutboxItem) {
        guard rooms.table.read(room, { $0.host == nil }) == true else { return }
        for guest in guests(of: room) { clusters.push(item, to: guest) }
    }

    /// Marks a cluster whose outbox is full as away, and drops its oldest items.
    private mutating func boundOutboxes(_ entry: inout AppliedEntry) {
        // Allow for the burst of joins when a cluster returns and all users of its rooms rejoin.
        let joins = entry.replays(.plainRejoins) ? 0 : rooms.membershipCount
        let limit = entry.limits.outboxItems + joins
        for (name, cluster) in clusters.table where cluster.outbox.items.count > limit {
            entry.marks.insert(.clusterOutboxFull)
            let start = entry.effects.list.count
            if !cluster.isAway { evictUsers(from: name, at: displayTime(of: &entry), &entry) }
            clusters.table.update(name) { cluster in
                while cluster.outbox.items.count > limit, let oldest = cluster.outbox.items.first {
                    cluster.outbox.remove(oldest.key)
                }
            }
            notifyClusters(from: start, &entry)
            return
        }
    }

    /// The wall time of an entry, taken from its events because the entry itself has none.
    private func displayTime(of entry: inout AppliedEntry) -> WallTime {
        for roomEvent in entry.roomEvents(from: 0) {
            switch roomEvent {
            case .message(_, let message): return message.at
            case .member(_, let event, _): return event.at
            case .deletionBegun, .roomDeleted, .deletionAborted, .foreignJoin, .guestLeft,
                .historyJumped, .messageChanged, .userRemoved, .markedRead, .notice,
                .inboxesChanged, .restricted:
                continue
            }
        }
        return WallTime(milliseconds: 0)
    }

    // MARK: - As a cluster with a mirror

    /// Adds a local user to a room. A room of another cluster requires the host's consent, unless
    /// the user is already a member.
    mutating func join(
        _ room: UniqueID, host: ClusterName?, user: String, via connection: MemberConnection,
        at: WallTime, _ entry: inout AppliedEntry
    ) throws(Refusal) -> ChatAnswer {
        let stored = rooms.table[room]
        if let stored, stored.host == nil || stored.members[TextKey(user)] ?? 0 > 0 {
            return try rooms.join(room, user: user, via: connection, at: at, &entry)
        }
        guard let host = stored?.host ?? host else { throw .roomNotFound }
        clusters.register(host)
        guard clusters.table[host]?.isAway == false else { throw .hostUnavailable }
        let isRequested = clusters.table.read(host) { cluster in
            cluster.outbox.isJoining(user, room)
                && cluster.outbox.items.contains { item in
                    guard case .join(room, let other, connection) = item.value else { return false }
                    return TextKey(other) == TextKey(user)
                }
        }
        if isRequested != true {
            clusters.push(.join(room: room, user: user, requester: connection), to: host)
        }
        return .joinPending
    }

    /// Applies the host's answer to a join.
    private mutating func joinAnswered(
        _ name: ClusterName, _ number: UInt64, _ answer: FederationAnswer, since: UInt64?,
        at: WallTime, _ entry: inout AppliedEntry
    ) {
        guard let item = clusters.table.read(name, { $0.outbox.items[number] }) ?? nil,
            case .join(let room, let user, let requester) = item
        else { return }
        clusters.table.update(name) { _ = $0.outbox.remove(number) }
        // The original answer was lost and the host has since accepted later calls. Requeue the
        // join.
        if case .refused(.outOfOrder, _) = answer { return clusters.push(item, to: name) }
        let host = rooms.table[room].map(\.host) ?? name
        guard case .joined(let hosted, let members, let messages) = answer, hosted.id == room,
            host == name
        else {
            joinRefused(room, user, requester, answer, of: name, at: at, &entry)
            return
        }
        let since = since ?? 0
        if since > rooms.table.read(room, { $0.history.lastSequence }) ?? 0 {
            // The mirror was removed meanwhile. A new one also needs the start of the history, so
            // ask again.
            return clusters.push(item, to: name)
        }
        if !entry.replays(.unrepairedMirrors), let last = hosted.lastSequence, last < since {
            // The host was restored from a backup that lacks the mirror's newest messages.
            rooms.discardHistory(of: room, &entry)
            return clusters.push(item, to: name)
        }
        if !entry.replays(.plainRejoins), hosted.lastSequence == nil {
            // A legacy system has replaced the cluster. It does not number its calls, so stop
            // expecting numbers.
            clusters.table.update(name) {
                $0.watermark = (0, 0)
                $0.outgoingVisit = 0
            }
        }
        rooms.mirror(
            hosted, of: name, members: members, messages: messages, at: at,
            limits: limits(of: entry), &entry)
        let lacksChanges = hosted.changes.map { rooms.receive($0, in: room, &entry) } ?? false
        if let requester {
            rooms.completeLeave(TextKey(user), of: room, at: at, &entry)
            _ = try? rooms.join(room, user: user, via: requester, at: at, &entry)
            entry.emit(.foreignJoin(by: requester, room: room, user: user, refused: nil))
        }
        // The history did not fit in one answer. Request the rest, as long as the room has local
        // users.
        if let mirror = rooms.table[room], mirror.history.lastSequence > since,
            mirror.history.lastSequence < mirror.hostLastSequence,
            let user = rooms.anyLocalUser(in: room)
        {
            rejoin(user, room)
        }
        if lacksChanges, let user = rooms.anyLocalUser(in: room) { rejoin(user, room) }
        guard rooms.table[room]?.members[TextKey(user)] ?? 0 <= 0 else {
            // The user left through another connection after this join was sent. That leave is
            // still queued, so it must be followed by another join.
            if hasQueuedLeave(of: user, room, to: name, after: number) { rejoin(user, room) }
            return
        }
        // The client left while the join was in flight.
        entry.emit(.guestLeft(room: room, host: name, user: user, reason: .disconnected))
        if rooms.anyLocalUser(in: room) == nil { rooms.remove(room) }
    }

    private func hasQueuedLeave(
        of user: String, _ room: UniqueID, to name: ClusterName, after number: UInt64
    ) -> Bool {
        clusters.table.read(name) { cluster in
            cluster.outbox.items.contains { key, item in
                if case .leave(room, user, _) = item { return key > number }
                return false
            }
        } == true
    }

    private mutating func joinRefused(
        _ room: UniqueID, _ user: String, _ requester: MemberConnection?,
        _ answer: FederationAnswer,
        of host: ClusterName, at: WallTime, _ entry: inout AppliedEntry
    ) {
        var refusal = Refusal.hostUnavailable
        if case .refused(.roomNotFound, _) = answer { refusal = .roomNotFound }
        if case .refused(.invalidRequest, _) = answer { refusal = .malformed }
        if case .refused(.invalidRequest, FederationRefusal.bannedText) = answer,
            !entry.replays(.mirrorsIgnoreBans)
        {
            refusal = .banned
        }
        if let requester {
            entry.emit(.foreignJoin(by: requester, room: room, user: user, refused: refusal))
        }
        if refusal == .hostUnavailable { undoJoin(of: user, to: room, at: host) }
        if refusal == .roomNotFound { return endMirror(of: room, UniqueID.minimum, &entry) }
        // A legacy system, which does not number visits, may refuse a user who is already in the
        // room.
        guard requester == nil, !entry.replays(.plainRejoins),
            clusters.table[host]?.outgoingVisit ?? 0 > 0
        else { return }
        // The host refused to readmit a member, who would receive no more events. End the
        // memberships, so that the user's clients join again.
        let ended = rooms.memberships(with: TextKey(user), in: room)
        for membership in ended {
            entry.emit(
                .foreignJoin(
                    by: membership.connection, room: room, user: membership.user, refused: refusal))
        }
        rooms.end(ended, reason: .nodeUnreachable, at: at, &entry)
        // The host will not report that the user has left.
        let event = MemberEvent(
            kind: .left, user: user, memberCount: 0, reason: .nodeUnreachable, at: at)
        rooms.receive(event, in: room, &entry)
    }

    private mutating func endMirror(
        of room: UniqueID, _ transaction: UniqueID, _ entry: inout AppliedEntry
    ) {
        guard let stored = rooms.table[room], stored.host != nil else { return }
        rooms.remove(room)
        rooms.countErasure(entry)
        entry.emit(
            .roomDeleted(
                room: room, name: stored.name, transaction: transaction, requester: nil, without: []
            ))
    }

    /// Throws unless the call is about a mirrored room, comes from its host, and is not a
    /// duplicate.
    private mutating func check(
        _ position: CallPosition?, in room: UniqueID, _ entry: inout AppliedEntry
    ) throws(Refusal) {
        guard let host = rooms.table.read(room, { $0.host }) ?? nil else {
            // The answer to a pending join may not reflect this call, so the host must retry it.
            guard !isJoining(room) else { throw .hostUnavailable }
            markDone(position, entry)
            throw .roomNotFound
        }
        guard let position else {
            // This host identifies itself in its calls, so an anonymous call is not from it.
            guard clusters.table[host]?.watermark.number ?? 0 == 0 else { throw .roomNotFound }
            return
        }
        guard position.caller == host else { throw .roomNotFound }
        guard clusters.table.update(host, { $0.isDuplicate(position) }) == false else {
            entry.marks.insert(.federationEcho)
            throw .superseded
        }
    }

    /// Marks a call as done. A copy of it may still be queued at a node without a leader. By the
    /// time that copy is applied, the mirror may have been recreated, and the copy would undo the
    /// answer to the new join.
    private mutating func markDone(_ position: CallPosition?, _ entry: AppliedEntry) {
        guard !entry.replays(.plainRejoins), let position else { return }
        clusters.table.update(position.caller) { $0.markDone(position) }
    }

    /// True while a join to the room is in flight, that is, first in its outbox. A join further
    /// back has not been sent, so its answer will reflect the current events.
    private func isJoining(_ room: UniqueID) -> Bool {
        clusters.table.contains { cluster in
            guard case .join(room, _, _)? = cluster.value.outbox.items.first?.value else {
                return false
            }
            return true
        }
    }

    private mutating func receive(
        _ message: ChatMessage, in room: UniqueID, _ entry: inout AppliedEntry
    ) {
        let isAccepted = rooms.receive(
            message, in: room, canSkip: false, limits: limits(of: entry), &entry)
        guard !isAccepted else { return }
        // Earlier messages are missing. Rejoin: the answer will contain them and this one. Refusing
        // the call would block the host's other events, and two clusters could deadlock.
        entry.marks.insert(.federationGap)
        rooms.table.update(room) {
            $0.hostLastSequence = max($0.hostLastSequence, message.sequence)
        }
        if let user = rooms.anyLocalUser(in: room) { rejoin(user, room) }
    }

    private mutating func rejoin(_ room: UniqueID) {
        guard let stored = rooms.table[room] else { return }
        for (user, connectionCount) in stored.members where connectionCount > 0 {
            rejoin(user.text, room)
        }
    }

    /// Requeues all unanswered joins. Answers to the earlier calls are ignored.
    private mutating func resendJoins(_ host: ClusterName) {
        clusters.table.update(host) { cluster in
            for join in cluster.outbox.removeAll(where: { $1.isJoin }) { cluster.outbox.push(join) }
        }
    }

    private mutating func rejoinAll(of host: ClusterName) {
        for (room, user) in rooms.localUsers(inRoomsOf: host) { rejoin(user, room) }
    }

    /// Queues another join at the host for a local member, unless one is already pending.
    private mutating func rejoin(_ user: String, _ room: UniqueID) {
        guard let host = rooms.table.read(room, { $0.host }) ?? nil else { return }
        guard clusters.table.read(host, { $0.outbox.isJoining(user, room) }) != true else { return }
        clusters.push(.join(room: room, user: user, requester: nil), to: host)
    }

    /// Detaches the waiting clients from the queued joins that satisfy `shouldForget`.
    mutating func clearJoinRequesters(
        where shouldForget: (UniqueID, String, MemberConnection) -> Bool
    ) {
        for (name, _) in clusters.table {
            clusters.table.update(name) { $0.outbox.clearRequesters(where: shouldForget) }
        }
    }

    // MARK: - Votes on deletions

    private mutating func prepareDeletion(
        of room: UniqueID, _ transaction: UniqueID, _ coordinator: ClusterName
    ) throws(Refusal) {
        guard let stored = rooms.table[room], !stored.isPrivate else { return }
        guard stored.host == coordinator else { throw .invalidState }
        rooms.table.update(room) { $0.prepared = transaction }
    }

    private mutating func finishDeletion(
        of room: UniqueID, _ transaction: UniqueID, _ isCommitted: Bool, _ from: ClusterName?,
        _ entry: inout AppliedEntry
    ) throws(Refusal) {
        guard let stored = rooms.table[room], !stored.isPrivate else {
            // The answer to the pending join may arrive later and would recreate the room.
            if isJoining(room), isCommitted { throw .hostUnavailable }
            return
        }
        guard stored.host != nil, from == nil || from == stored.host else { throw .invalidState }
        if isCommitted, from == nil, stored.prepared != transaction {
            // Any caller could claim this, so verify it with the host. If the room is gone there,
            // the mirror is removed.
            rejoin(room)
        } else if isCommitted {
            endMirror(of: room, transaction, &entry)
        } else if stored.prepared == transaction {
            rooms.table.update(room) { $0.prepared = nil }
        }
    }
}
