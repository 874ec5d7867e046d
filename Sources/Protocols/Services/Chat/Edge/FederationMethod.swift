/// The federation methods, with their XML-RPC names.
package enum FederationMethod: String, CaseIterable {
    case heartbeat
    case hostedRooms = "get_hosted_rooms"
    case joinRoom = "join_room"
    case leaveRoom = "leave_room"
    case forwardMessage = "forward_message"
    case messageBroadcast = "receive_message_broadcast"
    case memberEventBroadcast = "receive_member_event_broadcast"
    case memberDisconnected = "notify_member_disconnect"
    case prepareDeletion = "prepare_delete_room"
    case commitDeletion = "commit_delete_room"
    case rollbackDeletion = "rollback_delete_room"

    /// The names of the parameters and what the method does.
    private var declaration: (parameters: [String], purpose: String) {
        switch self {
        case .heartbeat: ([], "{status, node_id, timestamp}")
        case .hostedRooms: ([], "the rooms that this node hosts")
        case .joinRoom:
            (
                ["room_id", "username", "client_node_id"],
                "a user of client_node_id becomes a member"
            )
        case .leaveRoom:
            (["room_id", "username", "client_node_id"], "a user leaves the room")
        case .forwardMessage:
            (["room_id", "username", "content", "sender_node_id"], "a member sends a message")
        case .messageBroadcast: (["room_id", "message"], "the room's host relays a message")
        case .memberEventBroadcast:
            (
                ["room_id", "event_type", "event"],
                "the room's host reports that a user joined or left; event_type is member_joined or member_left"
            )
        case .memberDisconnected:
            (["room_id", "username", "member_node_id", "reason"], "a user has disconnected")
        case .prepareDeletion:
            (["room_id", "transaction_id", "coordinator_node"], "votes READY or ABORT")
        case .commitDeletion:
            (
                ["room_id", "transaction_id", "room_name"],
                "the room is gone; room_name may be absent"
            )
        case .rollbackDeletion: (["room_id", "transaction_id"], "the room stays")
        }
    }

    var parameters: [String] { declaration.parameters }

    /// The text for `system.methodHelp`.
    package var help: String {
        "\(rawValue)(\(parameters.joined(separator: ", "))): \(declaration.purpose)"
    }

    /// The types of the result and of the parameters, for `system.methodSignature`.
    package var signature: [String] {
        let result =
            switch self {
            case .hostedRooms: "array"
            case .messageBroadcast, .memberEventBroadcast: "boolean"
            case .heartbeat, .joinRoom, .leaveRoom, .forwardMessage, .memberDisconnected,
                .prepareDeletion, .commitDeletion, .rollbackDeletion:
                "struct"
            }
        return [result]
            + parameters.map { ["message", "event"].contains($0) ? "struct" : "string" }
    }
}
