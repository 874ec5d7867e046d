// Federation in the model: the mirrors of rooms that other clusters host. It changes `federation`
// and those mirrors.
extension RoomModel {
    // MARK: Joins

    /// A user who is not in a mirror yet needs the consent of the room's host.
    mutating func requestJoin(
        _ room: UniqueID, at presumedHost: ClusterName?, _ user: TextKey,
        _ connection: MemberConnection, _ at: WallTime
    ) throws(Refusal) -> ChatAnswer {
        let number = find(room)
        if let number, self[number].host == nil || self[number].hasSeat(user) {
            guard !self[number].bans(user.text) else { throw .banned }
            return join(number, user, connection, at)
        }
        guard let host = number.flatMap({ self[$0].host }) ?? presumedHost else {
            throw .roomNotFound
        }
        guard !federation[host].isAway else { throw .hostUnavailable }
        let item = OutboxItem.join(room: room, user: user.text, requester: connection)
        let isQueued = federation[host].outbox.contains {
            $0.item == item && $0.item.join?.user.hasSameBytes(user.text) == true
        }
        if !isQueued { federation[host].push(item) }
        return .joinPending
    }

    /// The clients of the matching joins no longer want to be members.
    mutating func forgetRequesters(where matches: (UniqueID, String, MemberConnection) -> Bool) {
        for peer in federation.peers.indices {
            for (position, queued) in federation.peers[peer].outbox.enumerated() {
                guard case .join(let room, let user, let requester?) = queued.item,
                    matches(room, user, requester)
                else { continue }
                federation.peers[peer].outbox[position].item =
                    .join(room: room, user: user, requester: nil)
            }
        }
    }

    mutating func onJoinAnswered(
        by host: ClusterName, _ outboxNumber: UInt64, _ answer: FederationAnswer, since: UInt64,
        _ at: WallTime
    ) {
        guard let item = federation.known(host)?.item(outboxNumber),
            case .join(let room, let name, let requester) = item
        else { return }
        federation[host].outbox.removeAll { $0.number == outboxNumber }
        if case .refused(.outOfOrder, _) = answer { return federation[host].push(item) }
        let mirror = find(room)
        guard case .joined(let hosted, let members, let messages) = answer, hosted.id == room,
            mirror.map({ self[$0].host == host }) ?? true
        else { return onJoinRefused(by: host, room, name, requester, answer, at) }
        // The join is repeated if the mirror has lost the messages up to `since`, or the host has.
        guard since <= mirror.map({ self[$0].history.last }) ?? 0 else {
            return federation[host].push(item)
        }
        if let mirror, let last = hosted.lastSequence, last < since {
            discardHistory(of: mirror)
            return federation[host].push(item)
        }
        if hosted.lastSequence == nil {
            // A legacy system numbers neither its calls nor its visits.
            federation[host].stream = 0
            federation[host].floor = 0
            federation[host].outgoingVisit = 0
        }
        let number = mirror ?? createMirror(hosted, host, first: messages.first?.sequence, at)
        update(number, hosted, members.map { TextKey($0) }, messages, at)
        let lacksChanges = hosted.changes.map { adopt($0, in: number) } ?? false
        let user = TextKey(name)
        if let requester {
            if self[number].leaving.contains(user) {
                removeMember(user, from: number, .requested, at)
                addMember(user, to: number, at)
            }
            answerJoin(of: requester, room, name, .success(join(number, user, requester, at)))
        }
        let last = self[number].history.last
        if lacksChanges || last > since && last < self[number].hostLast {
            fetchMessages(of: number)
        }
        guard self[number].hasSeat(user) else {
            return reportLeave(of: name, from: number, .disconnected)
        }
        // A leave that is still queued would remove the user again.
        let isLeaving = federation[host].outbox.contains {
            if case .leave(room, name, _) = $0.item { $0.number > outboxNumber } else { false }
        }
        if isLeaving { rejoin(user, number) }
    }

    private mutating func onJoinRefused(
        by host: ClusterName, _ room: UniqueID, _ name: String, _ requester: MemberConnection?,
        _ answer: FederationAnswer, _ at: WallTime
    ) {
        let refusal: Refusal =
            switch answer {
            case .refused(.roomNotFound, _): .roomNotFound
            case .refused(.invalidRequest, FederationRefusal.bannedText): .banned
            case .refused(.invalidRequest, _): .malformed
            default: .hostUnavailable
            }
        answerJoin(of: requester, room, name, .failure(refusal))
        if refusal == .hostUnavailable { undoJoin(of: name, room, at: host) }
        guard let number = find(room), self[number].host != nil else { return }
        if refusal == .roomNotFound { return remove(number, isDeleted: true) }
        // A member whom a Parley cluster does not readmit is removed, along with the other users of
        // the same connections.
        guard requester == nil,
            federation[host].outgoingVisit > 0
        else { return }
        let user = TextKey(name)
        let connections = self[number].seats.filter { $0.user == user }.map(\.connection)
        for seat in self[number].seats where connections.contains(seat.connection) {
            answerJoin(of: seat.connection, room, seat.user.text, .failure(refusal))
        }
        removeSeats(.nodeUnreachable, at) { $0 == room && connections.contains($1.connection) }
        if self[number].exists { removeMember(user, from: number, .nodeUnreachable, at) }
    }

    mutating func answerJoin(
        of requester: MemberConnection?, _ room: UniqueID, _ user: String,
        _ outcome: Result<ChatAnswer, Refusal>
    ) {
        guard let requester else { return }
        let join = ChatCommand.join(
            room: room, user: user, connection: requester.connection, at: WallTime(milliseconds: 0))
        executions.append(
            Execution(
                index: index, session: requester.session, sequence: nil,
                command: join, outcome: outcome))
    }

    /// The host may have applied a join that has failed here.
    mutating func undoJoin(of user: String, _ room: UniqueID, at host: ClusterName) {
        guard find(room).map({ self[$0].hasSeat(TextKey(user)) }) != true else { return }
        federation[host].push(.leave(room: room, user: user, reason: .disconnected))
    }

    /// Tells the host that a local user has left. A mirror goes with its last local user.
    mutating func reportLeave(of user: String, from number: Int, _ reason: LeaveReason) {
        guard let host = self[number].host else { return }
        federation.announcements.append(
            .toHost(host, .leave(room: records[number].id, user: user, reason: reason)))
        if self[number].seats.isEmpty { remove(number, isDeleted: false) }
    }

    private mutating func rejoin(_ user: TextKey, _ number: Int) {
        guard let host = self[number].host else { return }
        let room = records[number].id
        let isQueued = federation[host].outbox.contains {
            $0.item.join.map { $0.room == room && TextKey($0.user) == user } ?? false
        }
        if !isQueued { federation[host].push(.join(room: room, user: user.text, requester: nil)) }
    }

    mutating func rejoinAll(_ number: Int) {
        for user in self[number].seats.map(\.user).sorted() { rejoin(user, number) }
    }

    mutating func rejoinAll(at host: ClusterName) {
        for number in existing where self[number].host == host { rejoinAll(number) }
    }

    /// Missing messages come with the answer to another join.
    private mutating func fetchMessages(of number: Int) {
        if let user = self[number].seats.map(\.user).min() { rejoin(user, number) }
    }

    // MARK: Contents

    private static let sequences: ClosedRange<UInt64> = 1...1 << 62

    private mutating func createMirror(
        _ hosted: HostedRoom, _ host: ClusterName, first: UInt64?, _ at: WallTime
    ) -> Int {
        let creation = RoomCreation(
            id: hosted.id, name: hosted.name, creator: hosted.creator,
            description: hosted.description, admin: NodeID(0), at: at)
        var room = RoomRecord.State(
            index: index, creation: creation, createdIndex: .zero, host: host)
        let first = first ?? (hosted.lastSequence ?? 0) + 1
        if Self.sequences.contains(first) { room.history = HistoryModel(after: first - 1) }
        return insert(room)
    }

    /// Adopts the messages and members in the answer to a join. Local users stay members.
    private mutating func update(
        _ number: Int, _ hosted: HostedRoom, _ members: [TextKey], _ messages: [ChatMessage],
        _ at: WallTime
    ) {
        let hostLast = max(self[number].hostLast, hosted.lastSequence ?? 0)
        self[number].hostLast = hostLast
        for message in messages where isNew(message, in: number) {
            if message.sequence > self[number].history.last + 1 {
                restartHistory(of: number, after: message.sequence - 1)
            }
            append(message, to: number)
        }
        for user in self[number].members where !members.contains(user) {
            if !self[number].hasSeat(user) { removeMember(user, from: number, .requested, at) }
        }
        for user in members.sorted() { addMember(user, to: number, at) }
    }

    /// A different message under a known number means that the host was restored from a backup.
    private mutating func isNew(_ message: ChatMessage, in number: Int) -> Bool {
        if let known = records[number].message(message.sequence, at: index),
            known.id != message.id
        {
            discardHistory(of: number)
        }
        return Self.sequences.contains(message.sequence)
            && message.sequence > self[number].history.last
    }

    private mutating func discardHistory(of number: Int) {
        restartHistory(of: number, after: 0)
        self[number].hostLast = 0
    }

    private mutating func restartHistory(of number: Int, after sequence: UInt64) {
        self[number].history = HistoryModel(after: sequence)
        self[number].revision = 0
        self[number].changes = 0..<0
    }

    // MARK: Changes

    /// A join that is in flight may bring too old an answer.
    mutating func refresh(_ number: Int) {
        guard let host = self[number].host, !federation[host].isAway,
            let user = self[number].seats.map(\.user).min()
        else { return }
        let room = records[number].id
        let isQueued = federation[host].outbox.dropFirst().contains {
            $0.item.join.map { $0.room == room && TextKey($0.user) == user } ?? false
        }
        if !isQueued { federation[host].push(.join(room: room, user: user.text, requester: nil)) }
    }

    /// Returns true if the mirror must ask for further changes.
    private mutating func adopt(_ changes: RoomChanges, in number: Int) -> Bool {
        self[number].history.drop(before: changes.firstSequence)
        let known = self[number].revision
        let last = self[number].history.last
        guard changes.after <= known else { return true }
        guard changes.messages.allSatisfy({ $0.sequence <= last }) else { return false }
        for changed in changes.messages where changed.revision > self[number].revision {
            guard var new = records[number].message(changed.sequence, at: index),
                new.id == changed.id
            else { continue }
            new.content = changed.editedAt == nil ? "[deleted]" : changed.content
            new.revision = changed.revision
            new.editedAt = changed.editedAt
            new.isDeleted = changed.editedAt == nil
            new.changedBy = changed.changedBy
            revise(new, in: number)
            notify(number, .messageChanged(room: records[number].id, new))
        }
        let revision = max(self[number].revision, changes.through)
        self[number].revision = revision
        return known < changes.through && changes.through < changes.revision
    }

    // MARK: Calls from the host

    /// The mirror that a broadcast is about. Throws unless its host sent the call, and in order.
    mutating func mirror(_ room: UniqueID, for call: CallPosition?) throws(Refusal) -> Int {
        guard let number = find(room), let host = self[number].host else {
            guard !isJoinInFlight(room) else { throw .hostUnavailable }
            markDone(call)
            throw .roomNotFound
        }
        guard let call else {
            guard federation[host].floor == 0 else { throw .roomNotFound }
            return number
        }
        guard call.caller == host else { throw .roomNotFound }
        guard federation[host].accept(call) else { throw .superseded }
        return number
    }

    mutating func onBroadcast(_ message: ChatMessage, in number: Int) {
        guard isNew(message, in: number) else { return }
        guard message.sequence > self[number].history.last + 1 else {
            return append(message, to: number)
        }
        let hostLast = max(self[number].hostLast, message.sequence)
        self[number].hostLast = hostLast
        fetchMessages(of: number)
    }

    mutating func onBroadcast(
        _ event: MemberEvent, in number: Int, _ call: CallPosition?
    ) throws(Refusal) {
        guard !isJoinInFlight(records[number].id) else { throw .hostUnavailable }
        let user = TextKey(event.user)
        if event.kind == .left, event.reason == .removed {
            expel(event.user, from: number, event.at)
        }
        if event.kind == .joined {
            addMember(user, to: number, event.at)
        } else if self[number].exists, !self[number].hasSeat(user) {
            removeMember(user, from: number, event.reason, event.at)
        }
        markDone(call)
    }

    mutating func finishDeletion(
        of room: UniqueID, _ transaction: UniqueID, isCommitted: Bool, from: ClusterName?
    ) throws(Refusal) {
        guard let number = findShared(room) else {
            if isCommitted, isJoinInFlight(room) { throw .hostUnavailable }
            return
        }
        guard let host = self[number].host, from ?? host == host else { throw .invalidState }
        let isPrepared = self[number].prepared == transaction
        if !isCommitted {
            if isPrepared { self[number].prepared = nil }
        } else if isPrepared || from != nil {
            remove(number, isDeleted: true)
        } else {
            // An anonymous claim is verified with the host.
            rejoinAll(number)
        }
    }

    /// The answer to such a join may be older than a call that arrives meanwhile.
    private func isJoinInFlight(_ room: UniqueID) -> Bool {
        federation.peers.contains { $0.outbox.first?.item.join?.room == room }
    }

    /// From now on, even a repetition of this call is out of order.
    private mutating func markDone(_ call: CallPosition?) {
        guard let call, call.number > 0, call.number < .max,
            let peer = federation.known(call.caller), peer.stream == 0 || peer.stream == call.stream
        else { return }
        federation[call.caller].stream = call.stream
        federation[call.caller].floor = max(peer.floor, call.number + 1)
    }
}
