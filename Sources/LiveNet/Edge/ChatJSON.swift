/// Translates the chat protocol between JSON text and typed values, in both directions.
///
/// ## Overview
/// A node reads with `request` and writes with `encode(_:in:into:)`; a client writes with
/// `encode(_: ClientRequest ...)` and reads with `message`. Every message is one object
/// `{"type": ..., "data": {...}}`. For fields that are not known see `ChatJSON+Names.swift`.
///
/// ## Function
/// Rooms and messages are named by UUIDs, nodes by `node1`, sequence numbers are whole numbers, times are
/// ISO 8601 in UTC with an offset. Additions to the documented protocol are the optional fields
/// `client_message_id`, `since`, `epoch`, `history_from`, `history_complete` and `error_code`, the type
/// `open_session`, and those of the services (`ServiceEdge`).
public enum ChatJSON {
    /// What a node knows about its cluster, for the messages that report it.
    public struct Cluster: Equatable, Sendable {
        /// The node that answers.
        public var node: NodeID
        /// Members that can be reached now, the node itself among them; ascending.
        public var available: [NodeID]
        /// Members that cannot be reached now; ascending.
        public var unavailable: [NodeID]

        /// By default the node is alone.
        public init(
            node: NodeID, available: [NodeID]? = nil, unavailable: [NodeID] = []
        ) {
            self.node = node
            self.available = available ?? [node]
            self.unavailable = unavailable
        }
    }

    /// The longest part of an unknown type that is shown back to its sender, in characters.
    static let maximumEcho = 64
}

extension RequestError {
    /// The error with this code. An unknown code leaves the outcome open.
    static func named(_ code: String) -> RequestError {
        guard code != "ADMIN_NODE_UNAVAILABLE" else { return .unavailable }
        return allCases.first { "\($0.code)" == code } ?? .outcomeUnknown
    }
}
