import Protocols

/// The form that asks for nodes and a user name.
struct ConnectScreen: Equatable, Sendable {
    /// Comma-separated addresses.
    var nodes: LineEditor
    var user: LineEditor
    var isUserFocused: Bool
    /// An error or a progress message.
    var notice = ""
    var isConnecting = false

    init(nodes: String, user: String) {
        self.nodes = LineEditor(nodes, limit: 1_000)
        self.user = LineEditor(user, limit: TextRules.maximumName)
        isUserFocused = true
    }

    /// Validates the input. On failure, sets `notice` and returns nil.
    mutating func check() -> (nodes: [WebSocketURL], user: String)? {
        let parts = NodeAddresses.list(nodes.text)
        if let invalid = parts.first(where: { NodeAddresses.webSocket($0) == nil }) {
            notice = "\(invalid) is not an address such as 127.0.0.1:8081"
            isUserFocused = false
            return nil
        }
        guard !parts.isEmpty else {
            notice = "which node? An address such as 127.0.0.1:8081"
            isUserFocused = false
            return nil
        }
        let name = user.text
        guard !name.isEmpty, name.utf8.count <= TextRules.maximumName else {
            notice = "a user name has 1 to \(TextRules.maximumName) bytes"
            isUserFocused = true
            return nil
        }
        return (parts.compactMap(NodeAddresses.webSocket), name)
    }
}

/// The list of all rooms.
struct RoomsScreen: Equatable, Sendable {
    var rooms: [RoomSummary] = []
    var selected = 0
    /// The name of a new room, while it is being typed.
    var newRoom: LineEditor?
    /// The room whose deletion awaits confirmation.
    var pendingDeletion: RoomSummary?
    var isLoading = false
    /// The result of the user's last action.
    var notice = ""
    /// Keys are ignored until this time: the user may still be typing into a room that has just
    /// disappeared.
    var ignoreKeysUntil = Instant.zero

    var selectedRoom: RoomSummary? { rooms.indices.contains(selected) ? rooms[selected] : nil }

    /// Replaces the list; the same room stays selected.
    mutating func show(_ rooms: [RoomSummary]) {
        let selectedID = selectedRoom?.id
        self.rooms = rooms.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        selected = self.rooms.firstIndex { $0.id == selectedID } ?? selected
        move(by: 0)
        isLoading = false
    }

    mutating func move(by count: Int) {
        selected = max(0, min(selected + count, rooms.count - 1))
    }
}

/// The state of the chat screen.
struct ChatScreen: Equatable, Sendable {
    var name: String
    var log = ChatLog()
    /// Holds more than the message limit, so that a long paste is not silently truncated.
    var input = LineEditor(limit: 4 * TextRules.maximumContent)
    /// True once the user has been warned that leaving drops unacknowledged lines.
    var mayLoseLines = false
}
