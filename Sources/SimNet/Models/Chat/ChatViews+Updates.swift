// Watchers and members with updates get each edit and deletion: first those that they have missed,
// then the new ones. A user who is removed from a private room gets nothing more.
extension ChatViews {
    // MARK: Changes

    /// Whether a client gets the event of an edit or a deletion. One that may still be catching up
    /// can get the change later instead.
    func need(ofChange message: ChatMessage, at index: LogIndex, _ view: View, _ step: ChatStep)
        -> Need
    {
        guard view.isFollower, message.revision > view.revision else { return .forbidden }
        if view.isLive { return .required }
        let missed = step.model.records[view.number].firstChange(after: view.revision, at: index)
        let hasGap = missed.map { $0.revision < message.revision } ?? false
        return hasGap || view.nextMessage <= message.sequence ? .forbidden : .optional
    }

    /// Checks a change that a client gets while it catches up.
    mutating func onMissedChange(
        _ message: ChatMessage, in room: UniqueID, _ position: Int, _ step: ChatStep
    ) throws(Violation) {
        let number = try view(of: room, position, "\(message)", step)
        let view = connections[position].views[number]
        let record = step.model.records[view.number]
        let isDue = record.changes(in: step.entries).contains { index in
            view.isFollower && record.firstChange(after: view.revision, at: index) == message
                && record.state(at: index)?.history.last == view.nextMessage - 1
        }
        try step.require(
            isDue || view.isUncertain,
            "\(connections[position].id) gets \(message) of room \(room) after revision "
                + "\(view.revision), when number \(view.nextMessage) is next")
        try countInBatch(message, number, position, step)
        connections[position].views[number].revision = message.revision
    }

    // MARK: Removals

    /// Whether a client gets this notice of a user's removal. It gets none if it stays in the room
    /// as another user or as a watcher.
    mutating func apply(
        _ removal: RoomRecord.Removal, of event: RoomRecord.Event, _ number: Int, _ position: Int,
        _ step: ChatStep
    ) -> Need {
        let (id, view) = (connections[position].id, connections[position].views[number])
        if case .watchEnded = event.notification {
            return view.watches(as: removal.user.text) ? .required : .forbidden
        }
        guard removal.clients.contains(id) else { return .forbidden }
        connections[position].views[number].usersWithUpdates.removeAll { $0 == removal.user }
        guard view.isJoined, !step.model.records[view.number].hasSeat(id, at: event.index) else {
            return .forbidden
        }
        guard view.watcher != nil else { return .required }
        connections[position].views[number].endMembership()
        return .forbidden
    }

    /// Applies the removals within a snapshot, which turned the room from `old` into `new`. Returns
    /// the notices that the client gets, and whether it is still subscribed after them.
    mutating func skipRemovals(
        from old: RoomRecord.State?, to new: RoomRecord.State, _ number: Int, _ position: Int
    ) -> (notices: [ChatReply], stays: Bool) {
        let (id, view) = (connections[position].id, connections[position].views[number])
        guard new.isPrivate else { return ([], true) }
        var notices: [ChatReply] = []
        var isWatching = view.watcher != nil
        if view.watcher.flatMap(new.failure) != nil {
            notices.append(.watchEnded(room: view.room))
            isWatching = false
        }
        let removed = (old?.seats ?? []).filter { $0.client == id }.map(\.user).sorted().filter {
            old?.lists($0.text) == true && !new.lists($0.text) && !new.hasSeat(id, as: $0.text)
        }
        connections[position].views[number].usersWithUpdates.removeAll(where: removed.contains)
        guard let user = removed.first, view.isJoined, !new.hasSeat(id) else {
            return (notices, isWatching || view.isJoined)
        }
        if isWatching {
            connections[position].views[number].endMembership()
        } else {
            notices.append(
                .memberLeft(
                    room: view.room, user: user.text, memberCount: new.members.count,
                    reason: .removed, at: WallTime(milliseconds: 0)))
        }
        return (notices, isWatching)
    }

    mutating func endWatch(_ position: Int, of room: UniqueID) {
        guard let view = connections[position].views.firstIndex(where: { $0.room == room }) else {
            return
        }
        connections[position].views[view].watcher = nil
        if !connections[position].views[view].isJoined {
            connections[position].views.remove(at: view)
        }
    }
}

extension ChatViews.View {
    /// The connection also gets edits, deletions and signals.
    var isFollower: Bool { watcher != nil || !usersWithUpdates.isEmpty }

    /// True if the watch depends on this user's place on the room's list.
    fileprivate func watches(as user: String) -> Bool {
        watcher?.role == .user && watcher?.user?.hasSameBytes(user) == true
    }

    /// A user's last join decides whether it has updates.
    mutating func join(with request: ChatRequest) {
        guard case .joinRoom(_, let user, _, _) = request.basic else { return }
        isJoined = true
        usersWithUpdates.removeAll { $0 == TextKey(user) }
        if case .joinWithUpdates = request { usersWithUpdates.append(TextKey(user)) }
    }

    mutating func endMembership() { (isJoined, usersWithUpdates) = (false, []) }
}
