// Federation in the model: outboxes, unreachable clusters, and the guests of rooms hosted here. It
// changes `federation` and those rooms.
extension RoomModel {
    package mutating func execute(
        _ operation: FederationOperation, via connection: MemberConnection
    ) throws(Refusal) -> ChatAnswer {
        switch operation {
        case .join(let call, let room, let user, let at):
            let (number, guest) = try admit(call, to: room, at)
            if !guestClusters(of: number).contains(call.caller) {
                replaceEvents(of: number, for: call.caller)
            }
            guard !bansGuest(user, in: number) else { throw .banned }
            return join(number, TextKey(user), guest, at)
        case .leave(let call, let room, let user, let reason, let at):
            return try leave(room, TextKey(user), admit(call, to: room, at).guest, reason, at)
        case .send(let from, let submission):
            let guest = guest(from: from)
            guard let number = findShared(submission.room) else { throw .roomNotFound }
            try checkOwnName(of: submission, in: number)
            return try send(submission, via: guest)
        case .message(let call, let room, let message):
            onBroadcast(message, in: try mirror(room, for: call))
        case .memberEvent(let call, let room, let event):
            try onBroadcast(event, in: mirror(room, for: call), call)
        case .prepareDeletion(let room, let transaction, let coordinator):
            guard let number = findShared(room) else { break }
            guard self[number].host == coordinator else { throw .invalidState }
            self[number].prepared = transaction
        case .finishDeletion(let room, let transaction, let isCommitted, let from):
            try finishDeletion(of: room, transaction, isCommitted: isCommitted, from: from)
        case .joinForeign(let room, let host, let user, _, let at):
            return try requestJoin(room, at: host, TextKey(user), connection, at)
        case .rejoin(let room): if let number = find(room) { rejoinAll(number) }
        case .delivered(let name, let through):
            guard federation.known(name) != nil else { break }
            federation[name].outbox.removeAll { $0.number <= through && $0.item.join == nil }
        case .joinAnswered(let name, let number, let answer, let since, let at):
            onJoinAnswered(by: name, number, answer, since: since ?? 0, at)
        case .setAway(let name, true, let at): markAway(name, at)
        case .setAway(let name, false, _):
            guard federation[name].isAway else { break }
            federation[name].isAway = false
            rejoinAll(at: name)
        case .visit(let name, let visit):
            guard visit > federation[name].outgoingVisit else { break }
            federation[name].outgoingVisit = visit
            // The peer may have removed the users of joins that are in flight.
            for join in federation[name].remove(where: { $0.join != nil }) {
                federation[name].push(join)
            }
            rejoinAll(at: name)
        case .grant(let name, let grant, let at):
            let hadGrant = exchange(&federation[name].hasGrant, with: grant != nil)
            if !hadGrant || grant == nil { endVisit(of: name, at) }
        case .refresh(let rooms): for number in rooms.compactMap(find) { refresh(number) }
        }
        return .done
    }

    /// A private room does not exist for other clusters.
    func findShared(_ room: UniqueID) -> Int? {
        find(room).flatMap { self[$0].isPrivate ? nil : $0 }
    }

    // MARK: Guests

    private mutating func guest(from name: ClusterName) -> MemberConnection {
        MemberConnection(session: federation[name].visit, connection: .guest)
    }

    private func bansGuest(_ user: String, in number: Int) -> Bool {
        self[number].bans(user) || self[number].bans(federation.ownName(of: user))
    }

    /// A restriction of a plain name binds its guests too. A muted one may retry a message.
    private func checkOwnName(of new: MessageSubmission, in number: Int) throws(Refusal) {
        let restriction = self[number].restriction(of: federation.ownName(of: new.user))
        guard restriction != .banned else { throw .banned }
        let original = new.draft.clientMessageID.flatMap {
            records[number].messageIDs[MessageIDModel.key(new.user, $0)]
        }
        let isRetry = original.map { stamp - $0.stamp < limits.messageKeyLife } ?? false
        guard restriction == nil || isRetry else { throw .muted }
    }

    /// A ban of a plain name removes its guests too.
    mutating func expelGuests(named user: String, from number: Int, _ at: WallTime) {
        for peer in federation.peers {
            let name = "\(user)@\(peer.name.text)"
            guard self[number].hasSeat(TextKey(name)) else { continue }
            announceBan(of: name, in: number, at)
            expel(name, from: number, at)
        }
    }

    /// The clusters that have users in a room.
    func guestClusters(of number: Int) -> [ClusterName] {
        federation.peers.filter { peer in
            self[number].seats.contains { $0.connection.session == peer.visit }
        }.map(\.name)
    }

    private mutating func admit(
        _ call: CallPosition, to room: UniqueID, _ at: WallTime
    ) throws(Refusal) -> (number: Int, guest: MemberConnection) {
        let stream = federation[call.caller].stream
        // A new stream means that the cluster has lost its data.
        if stream != 0, call.stream != 0, call.stream != stream { endVisit(of: call.caller, at) }
        let isNew = federation[call.caller].accept(call)
        guard let number = findShared(room), self[number].host == nil else { throw .roomNotFound }
        guard isNew else { throw .superseded }
        return (number, guest(from: call.caller))
    }

    /// A cluster that enters a room again must not get the events of its previous stay. One of them
    /// may be in flight, so it is told whether each of their users is a member now.
    private mutating func replaceEvents(of number: Int, for name: ClusterName) {
        let id = records[number].id
        let members = self[number].members
        var users: [TextKey] = []
        for case .memberEvent(_, var event) in federation[name].remove(where: { $0.eventRoom == id }
        )
        where !users.contains(TextKey(event.user)) {
            let kind: MemberEvent.Kind = members.contains(TextKey(event.user)) ? .joined : .left
            users.append(TextKey(event.user))
            event.kind = kind
            event.memberCount = members.count
            if event.reason == .removed { event.reason = .disconnected }
            if bansGuest(event.user, in: number) { event.reason = .removed }
            federation[name].push(.memberEvent(room: id, event))
        }
    }

    private mutating func endVisit(of name: ClusterName, _ at: WallTime) {
        let visit = federation[name].visit
        let next = federation.newVisit()
        federation[name].visit = next
        removeSeats(.nodeUnreachable, at) { $1.connection.session == visit }
    }

    /// An unreachable cluster loses its guests. Leaves, decisions and the oldest member events stay
    /// in its outbox.
    private mutating func markAway(_ name: ClusterName, _ at: WallTime) {
        federation[name].isAway = true
        let events = federation[name].outbox.filter {
            if case .memberEvent = $0.item { true } else { false }
        }
        let removed = federation[name].remove { $0.join != nil || $0.eventRoom != nil }
        federation[name].outbox += events.prefix(limits.outboxItems / 2)
        federation[name].outbox.sort { $0.number < $1.number }
        for case .join(let room, let user, let requester) in removed {
            answerJoin(of: requester, room, user, .failure(.hostUnavailable))
            undoJoin(of: user, room, at: name)
        }
        endVisit(of: name, at)
    }

    // MARK: Outboxes

    mutating func announce(_ item: OutboxItem, in number: Int, _ at: WallTime) {
        guard !federation.peers.isEmpty else { return }
        federation.eventTime = federation.eventTime ?? at
        federation.announcements.append(.toGuests(number, item))
    }

    /// A cluster learns of the ban of its user even if it has no other user in the room.
    mutating func announceBan(of user: String, in number: Int, _ at: WallTime) {
        let room = self[number]
        let visits = room.seats.filter { $0.user == TextKey(user) }.map(\.connection.session)
        let event = MemberEvent(
            kind: .left, user: user, memberCount: room.members.count - 1, reason: .removed, at: at)
        for peer in federation.peers where visits.contains(peer.visit) {
            federation.announcements.append(.toFormerGuest(peer.name, number, event))
        }
    }

    /// Queues the calls that the entry has caused. A cluster with too many counts as unreachable.
    mutating func queueCalls() {
        guard !federation.peers.isEmpty else { return }
        while true {
            for announcement in exchange(&federation.announcements, with: []) {
                switch announcement {
                case .toHost(let name, let item): federation[name].push(item)
                case .toFormerGuest(let name, let number, let event):
                    if self[number].exists, guestClusters(of: number).contains(name) { continue }
                    federation[name].push(.memberEvent(room: records[number].id, event))
                case .toGuests(let number, let item):
                    guard self[number].exists else { continue }
                    for name in guestClusters(of: number) { federation[name].push(item) }
                }
            }
            // Every user may have to rejoin at once.
            let seats = existing.reduce(0) { $0 + self[$1].seats.count }
            let limit = limits.outboxItems + seats
            guard let full = federation.peers.first(where: { $0.outbox.count > limit }) else {
                break
            }
            if !full.isAway {
                markAway(full.name, federation.eventTime ?? WallTime(milliseconds: 0))
            }
            let excess = max(0, federation[full.name].outbox.count - limit)
            for dropped in federation[full.name].outbox.prefix(excess) {
                switch dropped.item {
                case .join(let room, _, _), .leave(let room, _, _), .memberEvent(let room, _),
                    .commitDeletion(let room, _, _), .rollbackDeletion(let room, _),
                    .message(let room, _):
                    federation.roomsWithDroppedCalls.append(room)
                }
            }
            federation[full.name].outbox.removeFirst(excess)
        }
        federation.eventTime = nil
    }
}
