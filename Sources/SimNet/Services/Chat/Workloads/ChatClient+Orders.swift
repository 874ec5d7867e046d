// A chat client that follows a scenario's orders.
extension ChatClient.Settings {
    /// Settings for a client that stays on the node that the scenario names and sends only scripted
    /// messages. It retries an unanswered message under the same ID.
    package static func scripted(tag: String, rooms: [String]) -> ChatClient.Settings {
        var settings = ChatClient.Settings()
        settings.rooms = rooms
        settings.isScripted = true
        settings.tag = tag
        return settings
    }
}

extension ChatClient {
    package func name(of room: UniqueID) -> String? { rooms.first { $0.id == room }?.name }

    /// Queues an order. An order to change nodes skips the queue.
    mutating func onOrder(_ order: ClientOrder) {
        guard settings.isScripted, goal == .none else { return }
        guard case .go(let host) = order else { return orders.append(order) }
        let wasOpen = dialer.isOpen
        dialer.pin(to: NodeID(UInt32(host + 1)), now, into: &out)
        if wasOpen { onConnectionLost() }
    }

    /// The room that the oldest order tells the client to leave.
    var roomToLeave: UniqueID? {
        guard case .leave(let name) = orders.first else { return nil }
        return rooms.first { room in
            room.name == name && room.isJoined && !outgoing.contains { $0.room == room.id }
        }?.id
    }

    /// Executes orders in sequence until one has to wait for a join or leave.
    mutating func executeOrders() {
        while let order = orders.first {
            guard let name = order.room, let room = rooms.firstIndex(where: { $0.name == name })
            else {
                orders.removeFirst()
                continue
            }
            switch order {
            case .leave:
                // `nextControl` sends the request. The order is complete once the client has left
                // the room.
                guard !rooms[room].isJoined, rooms[room].joinAt == nil else { return }
            case .join, .say, .go, .read, .write, .remove, .raw:
                if rooms[room].joinAt == nil { rooms[room].joinAt = now }
                guard rooms[room].isJoined else { return }
                if case .say(_, let word) = order { queueMessage(word, in: room) }
            }
            orders.removeFirst()
        }
    }
}
