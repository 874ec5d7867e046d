// Compares a node's state with the model. Both must have applied the same entries.
extension RoomModel {
    /// The first difference in what has changed since the last call; nil if there is none.
    mutating func recentDifference(from node: UnsafePointer<Node>) -> String? {
        defer {
            changed.removeAll(keepingCapacity: true)
            comparedExecutions = executions.count
        }
        for position in comparedExecutions..<executions.count {
            let execution = executions[position]
            guard let sequence = execution.sequence,
                let actual = node.pointee.state.sessions.table.read(
                    execution.session, { $0.outcomes[sequence] }) ?? nil
            else { continue }
            guard actual.ofChat == execution.outcome else {
                return "\(execution.command) resulted in \(actual.ofChat), not \(execution.outcome)"
            }
        }
        if !federation.peers.isEmpty, let found = difference(from: node.pointee.state.clusters) {
            return found
        }
        guard !changed.isEmpty || limits.historyAge > .zero else { return nil }
        return difference(from: node.pointee.state.rooms, in: changed)
    }

    /// The first difference in the totals or in these rooms.
    func difference(from rooms: Rooms, in numbers: [Int]) -> String? {
        for number in numbers {
            if let found = difference(from: rooms, number) {
                return "room \(self[number].creation.name) has \(found)"
            }
        }
        let hosted = existing.count { self[$0].host == nil }
        let deleting = existing.filter { self[$0].deletion != nil }.map { records[$0].id }
        let bytes = existing.reduce(0) { $0 + byteCount(of: $1) }
        return Self.differs("rooms", rooms.table.count, existing.count)
            ?? Self.differs("room names", rooms.names.count, hosted)
            ?? Self.differs("listed rooms", rooms.positions.count, hosted)
            ?? Self.differs("undecided deletions", rooms.deleting, deleting)
            ?? Self.differs("bytes of rooms", rooms.byteCount, bytes)
    }

    private func difference(from rooms: Rooms, _ number: Int) -> String? {
        let model = self[number]
        if let owner = model.owner {
            let count = existing.count { self[$0].owner == owner }
            if let found = Self.differs("rooms of its owner", rooms.countByOwner[owner], count) {
                return found
            }
        }
        guard let room = rooms.table[records[number].id] else {
            return model.exists ? "disappeared" : nil
        }
        guard model.exists else { return "outlived its removal" }
        let creation = RoomCreation(
            id: room.id, name: room.name, creator: room.creator, description: room.description,
            admin: room.admin, at: room.createdAt)
        let hasSeats = model.seats.allSatisfy {
            rooms.isMember($0.user.text, of: room.id, via: $0.connection)
        }
        let hasMembers = room.members.elementsEqual(model.members) { member, user in
            member.key == user
                && member.value
                    == (model.leaving.contains(user) ? -1 : model.seats.count { $0.user == user })
        }
        guard hasSeats, hasMembers else {
            return "the members \(room.members.map { ($0.key.text, $0.value) }) instead of "
                + "\(model.members.map(\.text)) with the seats \(model.seats.map(\.user.text))"
        }
        if let found = Self.differs("the data", room.data, model.data) { return found }
        return Self.differs("the creation", creation, model.creation)
            ?? Self.differs("the creation index", room.creationIndex, model.createdIndex)
            ?? Self.differs("the host", room.host, model.host)
            ?? Self.differs("the vote", room.prepared, model.prepared)
            ?? difference(from: room.deletion, model.deletion)
            ?? Self.differs("the users", room.users?.map(\.key), model.users)
            ?? Self.differs("the readers", room.readPositions.map(\.key), model.readPositions.keys)
            ?? Self.differs(
                "the read positions", room.readPositions.map(\.value), model.readPositions.values)
            ?? historyDifference(from: room, number) ?? changeDifference(from: room.history, number)
    }

    private func changeDifference(from history: History, _ number: Int) -> String? {
        let last = records[number].revisions.last.flatMap {
            history.isEvicted($0.sequence) ? nil : $0
        }
        return Self.differs("the revision", history.revision, self[number].revision)
            ?? last.flatMap {
                Self.differs(
                    "the changed message", history[$0.sequence],
                    records[number].message($0.sequence, at: index))
            }
    }

    private func historyDifference(from room: Room, _ number: Int) -> String? {
        let model = self[number].history
        return Self.differs("the first message", room.history.firstSequence, model.first)
            ?? Self.differs("the last message", room.history.lastSequence, model.last)
            ?? Self.differs("messages", room.history.count, model.count)
            ?? Self.differs("bytes of messages", room.history.byteCount, model.byteCount)
            ?? Self.differs("the host's last message", room.hostLastSequence, self[number].hostLast)
            ?? Self.differs("the next sweep", room.sweepAt, records[number].messageIDs.sweepAt)
    }

    private func difference(from actual: Deletion?, _ model: RoomRecord.OpenDeletion?) -> String? {
        guard let actual, let model else {
            return Self.differs("the deletion", actual?.transaction, model?.request.transaction)
        }
        let request = RoomDeletion(
            room: model.request.room, user: actual.user, connection: actual.requester.connection,
            transaction: actual.transaction, participants: actual.participants)
        return Self.differs("the deletion", request, model.request)
            ?? Self.differs("the requester", actual.requester, model.requester)
            ?? Self.differs("a deletion since", actual.since, model.since)
    }

    /// The estimate of a room's memory use.
    private func byteCount(of number: Int) -> Int {
        let creation = self[number].creation
        var bytes = 640 + 2 * creation.name.utf8.count + creation.creator.utf8.count
        bytes += creation.description.utf8.count + (self[number].owner?.utf8.count ?? 0)
        for seat in self[number].seats { bytes += 112 + seat.user.text.utf8.count }
        for user in self[number].members { bytes += 32 + user.text.utf8.count }
        for user in self[number].users ?? [] { bytes += 96 + user.text.utf8.count }
        for user in self[number].roles.keys { bytes += 48 + user.text.utf8.count }
        for user in self[number].readPositions.keys { bytes += 48 + user.text.utf8.count }
        bytes += self[number].history.indexBytes + (self[number].data?.count ?? 0)
        return bytes + self[number].history.byteCount + records[number].messageIDs.byteCount
    }

    private func difference(from clusters: ForeignClusters) -> String? {
        let actual = clusters.table.map { name, cluster in
            FederationModel.Peer(
                name: name, visit: cluster.visit, outgoingVisit: cluster.outgoingVisit,
                isAway: cluster.isAway,
                outbox: cluster.outbox.items.map { .init(number: $0.key, item: $0.value) },
                lastNumber: cluster.outbox.lastNumber, stream: cluster.watermark.stream,
                floor: cluster.watermark.number)
        }
        var bytes = 0
        for peer in federation.peers {
            bytes += peer.outbox.reduce(160 + peer.name.text.utf8.count) { $0 + $1.item.size }
        }
        return Self.differs("the peers", actual, federation.peers)
            ?? Self.differs("bytes of outboxes", clusters.byteCount, bytes)
    }

    private static func differs<Value: Equatable>(
        _ what: StaticString, _ actual: Value, _ expected: Value
    ) -> String? {
        actual == expected ? nil : "\(what): \(actual) instead of \(expected)"
    }
}

extension OutboxItem {
    /// The estimate of the item's memory use.
    fileprivate var size: Int {
        switch self {
        case .join(_, let user, _), .leave(_, let user, _): 128 + user.utf8.count
        case .memberEvent(_, let event): 128 + event.user.utf8.count
        case .commitDeletion(_, _, let name): 112 + name.utf8.count
        case .rollbackDeletion: 96
        case .message: 64
        }
    }
}
