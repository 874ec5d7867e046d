/// Keeps each listener's inbox as a client would, from the notices alone. It must equal a fresh query
/// once the node has no notice left to send, and may never learn of a room that such a query omits.
package struct InboxObserver: Sendable {
    private struct Listener: Sendable {
        let connection: ConnectionID
        let user: TextKey
        var token: Access?
        /// False until its first notice, and after a request that may end the notices.
        var isCurrent = false
        var rooms = SortedMap<UniqueID, InboxEntry>()
        /// The rooms whose entries are out of date.
        var stale: [UniqueID] = []

        /// What a query would show of a room; nil unless it is in the inbox.
        func freshEntry(_ id: UniqueID, _ step: ChatStep, at index: LogIndex? = nil) -> InboxEntry?
        {
            guard let room = step.model.room(id, at: index ?? step.after),
                step.isInInbox(room, of: user.text, token)
            else { return nil }
            return step.inboxEntry(room, for: user.text, at: index).withoutPresence
        }
    }

    private var nodes = PerNode([Listener]())

    mutating func restarted(_ id: NodeID) { nodes[id] = [] }

    /// How many entries are out of date in the inboxes of a node's clients.
    package func staleCount(at id: NodeID) -> Int { nodes[id].reduce(0) { $0 + $1.stale.count } }

    /// Returns the number of comparisons.
    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect],
        token: (ConnectionID) -> Access?
    ) throws(Violation) -> Int {
        var listeners = nodes[step.id]
        var count = 0
        var hasLoadedBlock = false
        defer { nodes[step.id] = listeners }
        func position(_ id: ConnectionID, _ user: String) -> Int? {
            listeners.firstIndex { $0.connection == id && $0.user == TextKey(user) }
        }
        switch event {
        case .storage(.blocks): hasLoadedBlock = true
        case .disconnected(let id): listeners.removeAll { $0.connection == id }
        case .request(let id, .chat(.listen(let user, _, withInbox: true)))
        where position(id, user) == nil:
            listeners.append(Listener(connection: id, user: TextKey(user)))
        default: break
        }
        for effect in effects where !listeners.isEmpty || effect.inboxNotice != nil {
            switch effect {
            case .close(let id, _): listeners.removeAll { $0.connection == id }
            // If the request was for the inbox, a notice to reload follows.
            case .reply(let id, .chat(.listening(let user))),
                .reply(let id, .chat(.stoppedListening(let user))):
                guard let known = position(id, user) else { continue }
                listeners[known] = Listener(connection: id, user: TextKey(user))
            default:
                guard let (ids, notice) = effect.inboxNotice else { continue }
                for id in ids {
                    guard let known = position(id, notice.user),
                        listeners[known].isCurrent || notice.needsReload
                    else { throw step.violation("tells \(id), which does not listen, \(notice)") }
                    listeners[known].token = token(id)
                    try apply(notice, to: &listeners[known], step, hasLoadedBlock: hasLoadedBlock)
                    count += 1
                }
            }
        }
        for index in listeners.indices where listeners[index].isCurrent {
            if step.before != step.after { findStaleRooms(of: &listeners[index], step) }
            try requirePendingNotices(to: listeners[index], step)
        }
        return count
    }

    private func apply(
        _ notice: InboxNotice, to listener: inout Listener, _ step: ChatStep, hasLoadedBlock: Bool
    ) throws(Violation) {
        if notice.needsReload {
            listener.isCurrent = true
            listener.stale = []
            for record in step.model.records {
                listener.rooms[record.id] = listener.freshEntry(record.id, step)
            }
        }
        let changes =
            notice.rooms.map { ($0.room.creation.id, $0) }
            + notice.removed.map { ($0, InboxEntry?.none) }
        for (id, entry) in changes {
            let told = entry?.withoutPresence
            let fresh = listener.freshEntry(id, step)
            // A step that has loaded a block sends its notice first, and then applies further entries.
            let record = hasLoadedBlock ? step.model.number(of: id) : nil
            let earlier = record.map { step.model.records[$0].changes(in: step.entries) } ?? []
            try step.require(
                told == fresh
                    || earlier.contains { told == listener.freshEntry(id, step, at: $0) },
                "tells \(listener.connection) \(entry as Any) of room \(id), but the reference model "
                    + "has \(fresh as Any)"
            )
            listener.rooms[id] = told
            if told == fresh { listener.stale.removeAll { $0 == id } }
        }
    }

    private func findStaleRooms(of listener: inout Listener, _ step: ChatStep) {
        for record in step.model.records where record.changes(in: step.entries).count > 1 {
            let fresh = listener.freshEntry(record.id, step)
            listener.stale.removeAll { $0 == record.id }
            if listener.rooms[record.id] != fresh { listener.stale.append(record.id) }
        }
    }

    private func requirePendingNotices(to listener: Listener, _ step: ChatStep) throws(Violation) {
        for id in listener.stale where step.node.halted == nil {
            try step.require(
                step.node.withNode { $0.mayNotifyInbox(of: listener.user, about: id) },
                "leaves \(listener.connection) with \(listener.rooms[id] as Any) of room \(id) in "
                    + "its inbox, but the reference model has "
                    + "\(listener.freshEntry(id, step) as Any)")
        }
    }
}

extension InboxEntry {
    /// Who is online, and which node administers the room, cause no notice.
    fileprivate var withoutPresence: InboxEntry {
        var entry = self
        entry.room.memberCount = 0
        entry.room.creation.admin = NodeID(0)
        return entry
    }
}

extension NodeEffect {
    fileprivate var inboxNotice: (receivers: [ConnectionID], notice: InboxNotice)? {
        if case .deliver(let ids, .chat(.inboxChanged(let notice))) = self {
            (ids, notice)
        } else {
            nil
        }
    }
}
