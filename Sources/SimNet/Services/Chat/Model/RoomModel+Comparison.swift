// Compares what clients and other clusters can learn from a node's state with the model. Both must
// have applied the same entries. It changes no room, only the record of what is left to compare.
extension RoomModel {
    /// The first difference in what has changed since the last call; nil if there is none.
    package mutating func recentDifference(from node: Node) -> String? {
        defer {
            changed.removeAll(keepingCapacity: true)
            comparedExecutions = executions.count
        }
        for position in comparedExecutions..<executions.count {
            let execution = executions[position]
            guard let sequence = execution.sequence,
                let actual = node.state.sessions.table.read(
                    execution.session, { $0.outcomes[sequence] }) ?? nil
            else { continue }
            guard actual.ofChat == execution.outcome else {
                return "\(execution.command) resulted in \(actual.ofChat), but the reference model "
                    + "expects \(execution.outcome)"
            }
        }
        for peer in federation.peers {
            let calls = node.state.clusters.table[peer.name]?.outbox.items.map(\.value)
            let found = Self.differs("the calls", calls ?? [], peer.outbox.map(\.item))
            if let found { return "owes cluster \(peer.name.text) \(found)" }
        }
        return changed.isEmpty ? nil : difference(from: node.state.rooms, in: changed)
    }

    /// The first difference in these rooms, or in the number of all rooms.
    package func difference(from rooms: Rooms, in numbers: [Int]) -> String? {
        for number in numbers {
            if let found = difference(from: rooms, number) {
                return "room \(self[number].creation.name) has \(found)"
            }
        }
        return Self.differs("the number of rooms", rooms.table.count, existing.count)
    }

    private func difference(from rooms: Rooms, _ number: Int) -> String? {
        let model = self[number]
        let id = records[number].id
        guard model.exists else {
            let isKept = rooms.table.contains(id) || rooms.room(named: model.creation.name) == id
            return isKept ? "outlived its removal in the reference model" : nil
        }
        guard let room = rooms.table[id] else {
            return "disappeared, unlike in the reference model"
        }
        let creation = RoomCreation(
            id: room.id, name: room.name, creator: room.creator, description: room.description,
            admin: room.admin, at: room.createdAt)
        if let found = Self.differs("the members", room.members.map(\.key), model.members) {
            return found
        }
        return Self.differs("the creation", creation, model.creation)
            ?? Self.differs("the data", room.data, model.data)
            ?? Self.differs("isPersonal", room.isPersonal, model.isPersonal)
            ?? Self.differs("the host", room.host, model.host)
            ?? Self.differs("the deletion", room.deletion?.transaction, model.deletion?.transaction)
            ?? Self.differs("the users", room.users?.map(\.key), model.users)
            ?? Self.differs(
                "the restrictions", room.restrictions.map(\.value),
                model.restrictions.keys.compactMap { model.restriction(of: $0.text) })
            ?? Self.differs("the readers", room.readPositions.map(\.key), model.readPositions.keys)
            ?? Self.differs(
                "the read positions", room.readPositions.map(\.value), model.readPositions.values)
            ?? difference(from: room.history, number)
    }

    private func difference(from history: History, _ number: Int) -> String? {
        let last = records[number].revisions.last.flatMap {
            history.isEvicted($0.sequence) ? nil : $0
        }
        return Self.differs("the first message", history.firstSequence, self[number].history.first)
            ?? Self.differs("the last message", history.lastSequence, self[number].history.last)
            ?? Self.differs("the revision", history.revision, self[number].revision)
            ?? last.flatMap {
                Self.differs(
                    "the changed message", history[$0.sequence],
                    records[number].message($0.sequence, at: index))
            }
    }

    private static func differs<Value: Equatable>(
        _ what: StaticString, _ actual: Value, _ expected: Value
    ) -> String? {
        actual == expected ? nil : "\(what) \(actual), but the reference model has \(expected)"
    }
}
