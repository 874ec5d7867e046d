import Glibc
import LiveCodecs
import LiveLoop

/// The identity of a `LiveHost`, and where it finds its peers and its files.
public struct HostSettings: Sendable {
    /// The position of this host in `addresses`, starting at 1.
    public var id: Int
    /// The `host:port` of every host, this one included, in the same order on all hosts.
    public var addresses: [String]
    /// The directory of the machine's files. It is created if necessary, and locked while the host
    /// runs. Nothing else may be stored in it.
    public var directory: String
    /// The address to listen on, such as `0.0.0.0:7001`, if it is not the one that peers dial.
    public var listenAddress: String?
    /// Receives each log line, and must not block. If nil, lines go to standard error.
    public var log: (@Sendable (String) -> Void)?
    private let key: Secret

    /// Keeps the key out of `print` and `dump`.
    private struct Secret: Sendable, CustomReflectable {
        let text: String
        var customMirror: Mirror { Mirror(self, children: []) }
    }

    private static let minimumKeyBytes = 16

    /// - Parameter key: The secret that all hosts share, at least 16 bytes. Anyone who can reach a
    ///   host can test guesses offline, so use a random one: `openssl rand -hex 32`.
    public init(id: Int, addresses: [String], directory: String, key: String) {
        self.id = id
        self.addresses = addresses
        self.directory = directory
        self.key = Secret(text: key)
    }

    /// Reads `HOST_ID`, `HOST_ADDRESSES` (separated by commas), `HOST_DIRECTORY` and `HOST_KEY`.
    public static func fromEnvironment() throws(HostError) -> HostSettings {
        try HostSettings { name in getenv(name).map { String(cString: $0) } }
    }

    init(variables: (String) -> String?) throws(HostError) {
        func read(_ name: String, _ expected: String) throws(HostError) -> String {
            guard let value = variables(name), !value.isEmpty else {
                throw .invalidSettings("\(name) is not set; expected \(expected)")
            }
            return value
        }
        let position = "this host's position in HOST_ADDRESSES, starting at 1"
        let text = try read("HOST_ID", position)
        guard let id = Int(text) else {
            throw .invalidSettings("HOST_ID is \"\(text)\"; expected \(position)")
        }
        let addresses = try read("HOST_ADDRESSES", "host:port,host:port,... for all hosts")
        self.init(
            id: id,
            addresses: addresses.split(separator: ",", omittingEmptySubsequences: false)
                .map { String($0.trimmingPrefix(while: \.isWhitespace)) },
            directory: try read("HOST_DIRECTORY", "a directory for this host's files"),
            key: try read("HOST_KEY", "a secret that all hosts share (`openssl rand -hex 32`)"))
    }

    /// Checks the settings, and converts them for the listener and the links.
    func validated() throws(HostError) -> (listen: Endpoint, links: PeerLinkSettings) {
        guard (1...Int(UInt16.max)).contains(addresses.count) else {
            throw .invalidSettings("there are \(addresses.count) addresses; expected 1 to 65535")
        }
        guard (1...addresses.count).contains(id) else {
            throw .invalidSettings(
                "the ID is \(id); expected a position in the addresses, 1 to \(addresses.count)")
        }
        guard !directory.isEmpty else { throw .invalidSettings("the directory is not set") }
        guard key.text.utf8.count >= Self.minimumKeyBytes else {
            throw .invalidSettings(
                "the key has \(key.text.utf8.count) bytes; expected at least "
                    + "\(Self.minimumKeyBytes), such as `openssl rand -hex 32` prints")
        }
        var members: [PeerAddress] = []
        for address in addresses {
            let endpoint = try Self.endpoint(address)
            guard !members.contains(where: { $0.endpoint == endpoint }) else {
                throw .invalidSettings("two hosts have the address \(address)")
            }
            let id = NodeID(UInt32(members.count + 1))
            members.append(PeerAddress(id: id, endpoint: endpoint, transport: .plain))
        }
        // The label keeps hosts from linking with Parley nodes that were given the same secret.
        let linkKey = EncryptionKey(bytes: sha256(Array("parley host key \(key.text)".utf8)))
        var links = PeerLinkSettings(node: NodeID(UInt32(id)), key: linkKey, members: members)
        links.keyName = "key"
        links.isMembershipFixed = true
        return (try Self.endpoint(listenAddress ?? addresses[id - 1]), links)
    }

    private static func endpoint(_ address: String) throws(HostError) -> Endpoint {
        guard let endpoint = Endpoint(address) else {
            throw .invalidSettings(
                "\"\(address)\" is not an address; expected host:port, such as 127.0.0.1:7001")
        }
        return endpoint
    }
}
