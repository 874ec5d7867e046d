/// A user's new read positions reach the connections that listen for them, and no others.
struct PositionObserver: Sendable {
    private struct Listener: Equatable, Sendable {
        let connection: ConnectionID
        let user: TextKey
    }

    private struct Listeners: Sendable {
        /// Those whose last request to listen was for positions, whether granted or not.
        var asking: [Listener] = []
        /// Those of them whose request was confirmed.
        var confirmed: [Listener] = []
        /// Those that have ever asked.
        var known: [Listener] = []
    }

    private var nodes = PerNode(Listeners())

    mutating func restarted(_ id: NodeID) { nodes[id] = Listeners() }

    /// Returns the number of comparisons.
    mutating func check(
        _ step: ChatStep, _ event: NodeEvent, _ effects: [NodeEffect],
        token: (ConnectionID) -> Access?
    ) throws(Violation) -> Int {
        var listeners = nodes[step.id]
        defer { nodes[step.id] = listeners }
        func forget(_ id: ConnectionID, as user: String? = nil) {
            func matches(_ listener: Listener) -> Bool {
                listener.connection == id && user.map(listener.user.text.hasSameBytes) != false
            }
            listeners.asking.removeAll(where: matches)
            listeners.confirmed.removeAll(where: matches)
        }
        switch event {
        case .disconnected(let id): forget(id)
        case .request(let id, .chat(.listen(let user, withPositions: false, _))),
            .request(let id, .chat(.unlisten(let user))):
            forget(id, as: user)
        case .request(let id, .chat(.listen(let user, withPositions: true, _))):
            let listener = Listener(connection: id, user: TextKey(user))
            if !listeners.asking.contains(listener) { listeners.asking.append(listener) }
            if !listeners.known.contains(listener) { listeners.known.append(listener) }
        default: break
        }
        for case .close(let id, _) in effects { forget(id) }
        var count = 0
        for listener in listeners.confirmed where step.before != step.after {
            count += try requireDelivery(to: listener, effects, step)
        }
        for effect in effects {
            switch effect {
            case .reply(let id, .chat(.listening(let user))):
                let listener = Listener(connection: id, user: TextKey(user))
                if listeners.asking.contains(listener) { listeners.confirmed.append(listener) }
            case .deliver(let ids, .chat(.markedRead(let room, let position))):
                for id in ids {
                    let listener = Listener(connection: id, user: TextKey(position.user))
                    try step.require(
                        listeners.known.contains(listener)
                            && mayKnow(position, in: room, token(id), step),
                        "tells \(id) \(position) of room \(room)")
                    count += 1
                }
            default: break
            }
        }
        return count
    }

    /// Only the private rooms are certain to be visible, whatever the token.
    private func requireDelivery(
        to listener: Listener, _ effects: [NodeEffect], _ step: ChatStep
    ) throws(Violation) -> Int {
        var count = 0
        for record in step.model.records where record.states[0].isPrivate {
            guard let room = record.state(at: step.after), room.lists(listener.user.text),
                let read = room.readPositions[listener.user],
                read > record.state(at: step.before)?.readPositions[listener.user] ?? 0
            else { continue }
            let isTold = effects.contains {
                guard case .deliver(let ids, .chat(.markedRead(record.id, let position))) = $0
                else {
                    return false
                }
                return ids.contains(listener.connection) && position.readSequence == read
                    && TextKey(position.user) == listener.user
            }
            try step.require(
                isTold, "does not tell \(listener) of position \(read) in room \(record.id)")
            count += 1
        }
        return count
    }

    /// True if the room was in the user's inbox, and had the message, during the step.
    private func mayKnow(
        _ position: ReadPosition, in room: UniqueID, _ token: Access?, _ step: ChatStep
    ) -> Bool {
        guard let record = step.model.number(of: room).map({ step.model.records[$0] }) else {
            return false
        }
        return record.changes(in: step.entries).compactMap(record.state).contains {
            step.isListed($0, as: position.user, token) && position.readSequence <= $0.history.last
        }
    }
}
