/// An order for a scripted client.
public enum ClientOrder: Equatable, Sendable {
    /// Disconnect, if connected, and connect to this host.
    case go(Int)
    /// Set a key to this value or, if nil, to a value that no other client writes.
    case write(String, value: String?)
    case read(String)
    /// Find or create a room, and join it.
    case join(String)
    /// Send a one-word message to a room, joining it first if necessary.
    case say(String, word: String)
    case leave(String)
    /// Remove this host from the cluster, as an operator.
    case remove(Int, acceptsLoss: Bool)
    case raw(RawOrder)

    /// Nil for orders that are not about chat.
    package var room: String? {
        switch self {
        case .go, .write, .read, .remove, .raw: nil
        case .join(let room), .say(let room, _), .leave(let room): room
        }
    }

    package var isForService: Bool {
        switch self {
        case .write, .read, .remove: true
        case .go, .join, .say, .leave, .raw: false
        }
    }

    package var isForOperator: Bool { if case .remove = self { true } else { false } }

    package var isRaw: Bool { if case .raw = self { true } else { false } }
}

/// An order for a raw client, which does nothing of its own accord.
public enum RawOrder: Equatable, Sendable {
    /// Send any request. Tests/Simulation/Scenarios/README.md describes the notation.
    case send(String)
    /// Send the last request to a service again, unless it was answered or could execute twice.
    case retry
    case disconnect
    /// Stop or resume reading from the connection.
    case pauseReading(Bool)
    /// Put this user into the tokens.
    case user(String)
    /// Make new connections exchange real HTTP bytes.
    case http
}
