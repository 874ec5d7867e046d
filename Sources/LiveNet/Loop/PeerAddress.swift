import ParleyKernel

/// The address at which a node accepts peer links.
public struct PeerAddress: Equatable, Sendable {
    /// How a connection starts.
    public enum Transport: Equatable, Sendable {
        /// Directly with the link's handshake.
        case plain
        /// HTTP, with `Upgrade: parley-peer`.
        case upgrade
    }

    public var id: NodeID
    public var endpoint: Endpoint
    public var transport: Transport

    package init(id: NodeID, endpoint: Endpoint, transport: Transport) {
        self.id = id
        self.endpoint = endpoint
        self.transport = transport
    }

    /// The address in the form of `PEERS` or `ALL_NODES`.
    package var text: String { (transport == .upgrade ? "http://" : "") + "\(endpoint)" }
}

extension PeerAddress {
    /// Parses the format that `text` returns.
    package init?(id: NodeID, _ text: String) {
        let isUpgrade = text.hasPrefix("http://")
        guard let endpoint = Endpoint(text.dropFirst(isUpgrade ? 7 : 0)) else { return nil }
        self.init(id: id, endpoint: endpoint, transport: isUpgrade ? .upgrade : .plain)
    }
}
