import Glibc
import LiveCodecs
import LiveLoop
import Protocols

/// The settings for federation with other clusters.
public struct FederationSettings: Equatable, Sendable {
    /// The name that the other clusters use for this one.
    public var name: ClusterName
    /// The other clusters, sorted by name.
    public var peers: [FederationPeer] = []
    /// The file of the CAs that sign the peers' certificates; `nil` for the system's.
    public var authorities: String?
    public var heartbeatInterval = Interval.seconds(30)
    public var heartbeatTimeout = Interval.seconds(2)
    /// The XML-RPC address advertised to other clusters; `nil` if this node has none.
    public var address: String?

    public init(name: ClusterName) { self.name = name }
}

extension TLSContext {
    /// Verifies the certificates at these addresses with the CAs in a file, or with the system's.
    public static func forFederation(
        with addresses: [RPCAddress], authorities file: String?
    ) throws(SettingError) -> TLSContext {
        // Most nodes need not parse the system's CAs.
        guard addresses.contains(where: \.usesTLS) else { return .distrustingAll() }
        do {
            return try .client(trusting: file)
        } catch {
            throw SettingError("FEDERATION_CA: \(error)")
        }
    }
}

extension NodeSettings {
    mutating func readFederation(_ source: SettingSource) throws(SettingError) {
        let peers = try Self.peers(source)
        federation = FederationSettings(name: try Self.clusterName(source, node, members, peers))
        federation.peers = peers
        federation.authorities = source.path("FEDERATION_CA")
        if let duplicate = peers.first(where: { $0.name == federation.name }) {
            throw SettingError(
                "FEDERATION_PEERS", source["FEDERATION_PEERS"] ?? "",
                "\(duplicate.name) is this cluster itself (FEDERATION_ID)")
        }
        federation.heartbeatInterval =
            try Self.seconds(source, "HEARTBEAT_INTERVAL", upTo: 3_600) ?? .seconds(30)
        federation.heartbeatTimeout =
            try Self.seconds(source, "HEARTBEAT_TIMEOUT", upTo: 60) ?? .seconds(2)
        federation.address = try Self.address(source, xmlRPC)
    }

    private static func clusterName(
        _ source: SettingSource, _ node: NodeID, _ members: [PeerAddress],
        _ peers: [FederationPeer]
    ) throws(SettingError) -> ClusterName {
        let rule = "a name of letters, digits, '-', '_' and '.'"
        if let name = try source.value("FEDERATION_ID", rule, { isName($0[...]) ? $0 : nil }) {
            return ClusterName(name)
        }
        guard peers.isEmpty || members.count == 1 else {
            throw SettingError(
                "FEDERATION_PEERS is set and the cluster has \(members.count) members: give all of "
                    + "them the same FEDERATION_ID, a name for the cluster")
        }
        return ClusterName("\(node)")
    }

    private static func isName(_ text: Substring) -> Bool {
        !text.isEmpty && text.utf8.count <= 64
            && text.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0))
            }
    }

    /// Parses `node2:http://host:port,...`. A repeated name adds another address for that cluster.
    private static func peers(_ source: SettingSource) throws(SettingError) -> [FederationPeer] {
        guard let text = source["FEDERATION_PEERS"] else { return [] }
        var peers: [FederationPeer] = []
        for item in PeerList.items(text) {
            let parts = item.split(maxSplits: 1) { $0 == ":" || $0 == "=" }
            guard parts.count == 2, isName(parts[0]), let address = RPCAddress(parts[1]) else {
                let expected = "expected node2:http://host:port,node3:http://host:port,..."
                // A token must not end up in the log.
                throw text.contains("@")
                    ? SettingError("FEDERATION_PEERS: \(expected) at \(parts.first ?? "")")
                    : SettingError("FEDERATION_PEERS", text, "\(expected) at \(item)")
            }
            let name = ClusterName(String(parts[0]))
            if let index = peers.firstIndex(where: { $0.name == name }) {
                peers[index].addresses.append(address)
            } else {
                peers.append(FederationPeer(name: name, addresses: [address]))
            }
        }
        return peers.sorted { $0.name < $1.name }
    }

    /// Parses a duration in seconds, which may be fractional.
    private static func seconds(
        _ source: SettingSource, _ variable: String, upTo maximum: Int
    ) throws(SettingError) -> Interval? {
        try source.value(variable, "seconds from 0.05 to \(maximum)") {
            guard let value = Double($0), value >= 0.05, value <= Double(maximum) else {
                return nil
            }
            return .milliseconds(Int64(value * 1_000))
        }
    }

    private static func address(
        _ source: SettingSource, _ edge: Endpoint?
    ) throws(SettingError) -> String? {
        if let address = try source.value(
            "XMLRPC_ADDRESS", "http://host:port", { RPCAddress($0) })
        {
            return "\(address)"
        }
        guard var edge else { return nil }
        if ["0.0.0.0", "::"].contains(edge.host) { edge.host = hostName }
        return "http://\(edge)"
    }

    static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        guard gethostname(&name, name.count - 1) == 0 else { return "localhost" }
        return String(nulTerminated: name).unlessEmpty ?? "localhost"
    }
}
