import Glibc
import LiveCodecs
import LiveLoop
import LiveServer
import ProgramKit
import Protocols
import TerminalClient

/// Decides how every command reaches a cluster: at which addresses, whether with TLS, and trusting
/// which certificate authorities. `ClientToken` adds the token.
///
/// It reads the environment, and on a server also `/etc/parley/parley.env`.
enum ClusterLocator {
    /// The CA and the ports of the nodes that `parley up` starts.
    private static let localAuthority = ".parley/tls/ca.crt"
    private static let localPorts: [UInt16] = [8001, 8002, 8003]
    private static let localChatPorts: [UInt16] = [8081, 8082, 8083]
    /// The default ports of an installed node. If one of them accepts TLS, all do.
    private static let serverPorts: [UInt16] = [7000, 8000, 8080, 9090]
    private static let serverAddress = "127.0.0.1:8000"

    // MARK: Settings

    /// The settings of the nodes on this machine; empty if the file is missing or unreadable.
    ///
    /// An invalid file ends the program, because it may be what requires TLS.
    static let serverVariables: [String: String] = {
        let path = "/etc/parley/parley.env"
        guard access(path, R_OK) == 0 else { return [:] }
        do { return try EnvironmentFile(path: path).variables } catch {
            Output.error("parley: \(path): \(error)")
            fflush(nil)
            _exit(2)
        }
    }()

    /// An environment variable. An empty one counts as unset.
    static func variable(_ name: String) -> String? {
        getenv(name).map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
    }

    private static let serverNodes = serverVariables["PARLEY_HTTP_NODES"] ?? ""

    static func listed(in list: String?) -> [(endpoint: Endpoint, isEncrypted: Bool)] {
        NodeAddresses.list(list ?? "").compactMap(NodeAddresses.http).compactMap { address in
            Endpoint(address.authority.lowercased()).map { ($0, address.isEncrypted == true) }
        }
    }

    /// The hosts that these settings or PARLEY_HTTP_NODES name as the cluster's, in lower case.
    static func hosts(in settings: [String: String]) -> [String] {
        let nodes = [variable("PARLEY_HTTP_NODES"), settings["PARLEY_HTTP_NODES"]].flatMap(listed)
        let peers = (try? NodeSettings.peers(in: settings)) ?? []
        return (nodes.map(\.endpoint) + peers).map { $0.host.lowercased() }
    }

    // MARK: Addresses

    /// The nodes for a command without `--node`. On a server, `fallback` has those of its settings,
    /// which may be outdated. Its own node comes first, and works even with a bad certificate.
    static func defaultNodes() throws(UsageError) -> (first: [HTTPClient], fallback: [HTTPClient]) {
        let name = "PARLEY_HTTP_NODES"
        if let list = variable(name) { return (try clients(list, of: name), []) }
        let fallback = localNodes == serverAddress ? try? clients(serverNodes, of: name) : nil
        return (try clients(localNodes, of: name), fallback ?? [])
    }

    /// The nodes for `parley chat` without `--node` and PARLEY_NODES. HTTP ports also serve chat.
    static func defaultChatNodes() throws(UsageError) -> String {
        let isConfigured = variable("PARLEY_HTTP_NODES") != nil || !serverVariables.isEmpty
        guard isConfigured, !isListening(localChatPorts) else { return list(of: localChatPorts) }
        let (first, fallback) = try defaultNodes()
        return (first + fallback).map(\.url).joined(separator: ",")
    }

    /// The nodes that `parley up` starts. If none of them is listening, those of an installation.
    private static let localNodes: String = {
        if isListening(localPorts) { return list(of: localPorts) }
        // Other programs use this port too.
        let response = Endpoint(serverAddress).flatMap {
            try? HTTPClient($0).request("GET", "/cluster", within: .seconds(1))
        }
        // Send no token until it is known to be a node. A node that requires one answers 401.
        let requiresToken =
            response?.status.code == 401
            && response?.fields["content-type"] == "application/problem+json"
        if requiresToken || response.flatMap({ try? NodeReport($0) })?.name != nil {
            return serverAddress
        }
        return serverNodes.isEmpty ? "\(list(of: localPorts)),\(serverAddress)" : serverNodes
    }()

    private static func list(of ports: [UInt16]) -> String {
        ports.map { "127.0.0.1:\($0)" }.joined(separator: ",")
    }

    private static func isListening(_ ports: [UInt16]) -> Bool {
        ports.contains {
            let client = HTTPClient(Endpoint(host: "127.0.0.1", port: $0))
            return (try? client.checkConnection(within: .seconds(1))) != nil
        }
    }

    static func clients(_ list: String, of option: String) throws(UsageError) -> [HTTPClient] {
        var found: [HTTPClient] = []
        for text in NodeAddresses.list(list) {
            guard let address = NodeAddresses.http(text), let endpoint = Endpoint(address.authority)
            else {
                throw UsageError("\(option): \(text) is not an address such as 127.0.0.1:8001")
            }
            let trust = try trust(for: endpoint, isEncrypted: address.isEncrypted)
            found.append(HTTPClient(endpoint, trust: trust, prefix: address.prefix))
        }
        return found
    }

    // MARK: TLS

    /// A new TLS context for a connection to this address; nil for plaintext.
    ///
    /// - Parameter isEncrypted: What the address's scheme says; nil if it has none.
    static func trust(for endpoint: Endpoint, isEncrypted: Bool?) throws(UsageError) -> TLSContext?
    {
        let isLocal =
            endpoint.host == "127.0.0.1" && (localPorts + localChatPorts).contains(endpoint.port)
            && access(localAuthority, R_OK) == 0
        guard isEncrypted ?? (isLocal || expectsTLS(endpoint)) else { return nil }
        if let path = variable("PARLEY_CA").map(SettingValue.path), !path.isEmpty {
            return try trust(in: path)
        }
        if isLocal { return try trust(in: localAuthority) }
        guard let path = serverVariables["PARLEY_CA"], !path.isEmpty else {
            do { return try TLSContext.client(trusting: nil) } catch {
                throw UsageError("\(error)")
            }
        }
        let context = try trust(in: path)
        // Any other address may be a new member's, or that of a proxy with a public certificate.
        if !listed(in: serverNodes).contains(where: { $0.endpoint == endpoint }) {
            context.addSystemAuthorities()
        }
        return context
    }

    private static func expectsTLS(_ endpoint: Endpoint) -> Bool {
        // Nodes accept plaintext from their own machine, and certificates seldom name loopback.
        let isRemote = !endpoint.connectable.isLoopback
        let ports = [variable("PARLEY_HTTP_NODES"), variable("PARLEY_NODES"), serverNodes]
            .flatMap(listed)
            .filter { $0.isEncrypted && $0.endpoint.host == endpoint.host.lowercased() }
            .map(\.endpoint.port)
        if ports.contains(endpoint.port) { return true }
        let isOtherPort = ports.contains(8000) && serverPorts.contains(endpoint.port)
        return isRemote && (isOtherPort || requiresTLS)
    }

    /// True if the settings show that the cluster has certificates, even if it accepts plaintext.
    static var offersTLS: Bool {
        (variable("TLS_CERT") ?? serverVariables["TLS_CERT"])?.isEmpty == false
            || listed(in: variable("PARLEY_HTTP_NODES") ?? serverNodes).contains { $0.isEncrypted }
    }

    private static let requiresTLS = [Setting.environment, serverVariables].contains {
        NodeSettings.requiresTLS(in: $0)
    }

    private static func trust(in path: String) throws(UsageError) -> TLSContext {
        guard let pem = Files.contents(of: path) else {
            throw UsageError(
                "cannot read the CA certificates in \(path): \(String(cString: strerror(errno)))")
        }
        do { return try TLSContext.client(authorities: pem) } catch {
            throw UsageError("cannot read the CA certificates in \(path): it \(error)")
        }
    }
}

extension HTTPClient {
    var url: String { "\(trust == nil ? "http" : "https")://\(endpoint)\(prefix)" }

    /// True if others on the network can read the requests.
    var isExposed: Bool { trust == nil && !endpoint.connectable.isLoopback }
}
