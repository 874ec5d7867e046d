/// An order for a scripted client.
public enum ClientOrder: Equatable, Sendable {
    /// Leave the node, if any, and connect to this one.
    case go(Int)
    /// Set a key to this value, or to one that no other client writes.
    case write(String, value: String?)
    /// Read a key.
    case read(String)
    /// Find or create a room, and join it.
    case join(String)
    /// Send a message of one word to a room, after joining it if necessary.
    case say(String, word: String)
    /// Leave a room.
    case leave(String)

    /// The room in the order; nil for orders that do not concern chat.
    package var room: String? {
        switch self {
        case .go, .write, .read: nil
        case .join(let room), .say(let room, _), .leave(let room): room
        }
    }

    /// True if the order concerns a service.
    package var isForService: Bool {
        switch self {
        case .write, .read: true
        case .go, .join, .say, .leave: false
        }
    }
}
