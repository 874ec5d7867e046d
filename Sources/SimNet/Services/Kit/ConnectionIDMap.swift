/// Translates connection IDs between the world and a node, so that the same ID refers to a
/// different client on each node.
///
/// The world and its checkers identify a connection by its client's number. Inside a node and in
/// its log, connections have node-local IDs, as on live nodes. Code that confuses the connections
/// of two nodes therefore fails in the simulator.
package struct ConnectionIDMap: Sendable {
    /// 0 disables the translation.
    package var clientCount: UInt32

    package init(clientCount: UInt32) {
        self.clientCount = clientCount
    }

    package func toNode(_ connection: ConnectionID, _ node: NodeID) -> ConnectionID {
        guard connection.slot < clientCount else { return connection }
        return ConnectionID(
            slot: (connection.slot + node.rawValue) % clientCount, generation: connection.generation
        )
    }

    package func toWorld(_ connection: ConnectionID, _ node: NodeID) -> ConnectionID {
        guard connection.slot < clientCount else { return connection }
        return ConnectionID(
            slot: (connection.slot + clientCount - node.rawValue % clientCount) % clientCount,
            generation: connection.generation)
    }

    package func toNode(_ event: NodeEvent, _ node: NodeID) -> NodeEvent {
        switch event {
        case .connected(let connection): .connected(toNode(connection, node))
        case .request(let connection, let request): .request(toNode(connection, node), request)
        case .access(let connection, let access, let lasts):
            .access(toNode(connection, node), access, lasts: lasts)
        case .job(let connection, let lease): .job(toNode(connection, node), lease)
        case .disconnected(let connection): .disconnected(toNode(connection, node))
        case .backlog(let connection, let bytes):
            .backlog(toNode(connection, node), bytes: bytes)
        default: event
        }
    }

    package func translateToWorld(_ box: inout Outbox<NodeEffect>, _ node: NodeID) {
        guard clientCount > 0, box.effects.contains(where: \.isForClients) else { return }
        var translated = Outbox<NodeEffect>()
        translated.merge(box.marks)
        for effect in box.effects {
            switch effect {
            case .reply(let connection, let message):
                translated.emit(.reply(toWorld(connection, node), message))
            case .deliver(let connections, let message):
                translated.emit(.deliver(connections.map { toWorld($0, node) }, message))
            case .close(let connection, let reason):
                translated.emit(.close(toWorld(connection, node), reason))
            default: translated.emit(effect)
            }
        }
        box = translated
    }
}

extension NodeEffect {
    package var isForClients: Bool {
        switch self {
        case .reply, .deliver, .close: true
        case .send, .persist, .saveSnapshot, .compactLog, .call, .abandonCall, .imageFile,
            .note, .halt, .storage:
            false
        }
    }
}
