// A chat client that only follows orders.
extension ChatClient.Settings {
    /// The settings of a client that stays at the node in its orders and sends only the messages in
    /// them. It repeats a message without an answer under the same id.
    package static func scripted(tag: String, rooms: [String]) -> ChatClient.Settings {
        var settings = ChatClient.Settings()
        settings.rooms = rooms
        settings.isScripted = true
        settings.tag = tag
        return settings
    }
}

extension ChatClient {
    /// The client's name for a room.
    package func name(of room: UniqueID) -> String? { rooms.first { $0.id == room }?.name }

    /// Takes an order. An order to change the node is done before all waiting ones.
    mutating func onOrder(_ order: ClientOrder) {
        guard settings.isScripted, goal == .none else { return }
        guard case .go(let host) = order else { return orders.append(order) }
        let wasOpen = dialer.isOpen
        dialer.turn(to: NodeID(UInt32(host + 1)), now, into: &out)
        if wasOpen { onConnectionGone() }
    }

    /// The room that the oldest order tells it to leave.
    var roomToLeave: UniqueID? {
        guard case .leave(let name) = orders.first else { return nil }
        return rooms.first { room in
            room.name == name && room.isJoined && !sends.contains { $0.room == room.id }
        }?.id
    }

    /// Follows the orders one after the other, as far as the rooms are known.
    mutating func obey() {
        while let order = orders.first {
            guard let name = order.room, let room = rooms.firstIndex(where: { $0.name == name })
            else {
                orders.removeFirst()
                continue
            }
            switch order {
            case .leave:
                // Sent like other requests without an id. The order is done when the client is no
                // member any more.
                guard !rooms[room].isJoined, rooms[room].joinAt == nil else { return }
            case .join, .say, .go, .read, .write:
                if rooms[room].joinAt == nil { rooms[room].joinAt = now }
                guard rooms[room].isJoined else { return }
                if case .say(_, let word) = order { say(word, in: room) }
            }
            orders.removeFirst()
        }
    }
}
