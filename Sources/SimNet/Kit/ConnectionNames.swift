/// Translates connection IDs between the world and a node, so that the same ID refers to a
/// different client on each node.
///
/// The world and its checkers identify a connection by its client's number. Inside a node and in
/// its log, connections have node-local IDs, as on live nodes. Code that confuses the connections
/// of two nodes therefore fails in the simulator.
package struct ConnectionNames: Sendable {
    /// 0 disables the translation.
    package var clients: UInt32

    package init(clients: UInt32) {
        self.clients = clients
    }

    func inside(_ connection: ConnectionID, _ node: NodeID) -> ConnectionID {
        guard connection.slot < clients else { return connection }
        return ConnectionID(
            slot: (connection.slot + node.rawValue) % clients, generation: connection.generation)
    }

    package func outside(_ connection: ConnectionID, _ node: NodeID) -> ConnectionID {
        guard connection.slot < clients else { return connection }
        return ConnectionID(
            slot: (connection.slot + clients - node.rawValue % clients) % clients,
            generation: connection.generation)
    }

    package func inside(_ event: NodeEvent, _ node: NodeID) -> NodeEvent {
        switch event {
        case .connected(let connection): .connected(inside(connection, node))
        case .request(let connection, let request): .request(inside(connection, node), request)
        case .access(let connection, let access, let lasts):
            .access(inside(connection, node), access, lasts: lasts)
        case .disconnected(let connection): .disconnected(inside(connection, node))
        case .backlog(let connection, let bytes):
            .backlog(inside(connection, node), bytes: bytes)
        default: event
        }
    }

    package func bringOut(_ box: inout Outbox<NodeEffect>, _ node: NodeID) {
        guard clients > 0, box.effects.contains(where: \.isForClients) else { return }
        var renamed = Outbox<NodeEffect>()
        renamed.merge(box.marks)
        for effect in box.effects {
            switch effect {
            case .reply(let connection, let message):
                renamed.emit(.reply(outside(connection, node), message))
            case .deliver(let connections, let message):
                renamed.emit(.deliver(connections.map { outside($0, node) }, message))
            case .close(let connection, let reason):
                renamed.emit(.close(outside(connection, node), reason))
            default: renamed.emit(effect)
            }
        }
        box = renamed
    }
}

extension NodeEffect {
    package var isForClients: Bool {
        switch self {
        case .reply, .deliver, .close: true
        case .send, .persist, .saveSnapshot, .compactLog, .call, .abandonCall, .imageFile,
            .note, .halt:
            false
        }
    }
}
