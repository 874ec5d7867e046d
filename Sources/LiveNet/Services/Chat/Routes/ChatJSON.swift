import Protocols

/// Encodes and decodes the JSON messages of the chat protocol.
///
/// ## Overview
/// A node decodes with `request` and encodes with `encode(_:in:into:)`; a client encodes with
/// `encode(_:into:)` and decodes with `message`. Every message is one object, `{"type": ...,
/// "data": {...}}`. For unknown fields, see `ChatJSON+Names.swift`.
///
/// ## Function
/// Rooms and messages are identified by UUIDs, and nodes by names such as `node1`. Sequence numbers
/// are integers, and times are ISO 8601 in UTC with an offset. Parley extends the documented
/// protocol with the optional fields `client_message_id`, `since`, `epoch`, `history_from`,
/// `history_complete` and `error_code`, the type `open_session`, and the types of the services
/// (`ServiceEdge`).
public enum ChatJSON {
    /// What a node knows about its cluster, for the messages that report it.
    public struct Cluster: Equatable, Sendable {
        /// The node that replies.
        public var node: NodeID
        /// The reachable nodes, including this one, in ascending order.
        public var available: [NodeID]
        /// The unreachable nodes, in ascending order.
        public var unavailable: [NodeID]

        /// The defaults describe a single-node cluster.
        public init(
            node: NodeID, available: [NodeID]? = nil, unavailable: [NodeID] = []
        ) {
            self.node = node
            self.available = available ?? [node]
            self.unavailable = unavailable
        }
    }

    /// The maximum number of characters of an invalid value that an error echoes to the sender.
    static let maximumEcho = 64
}
