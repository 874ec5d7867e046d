import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import LiveServer
import ProgramKit
import Protocols

/// The access token that `parley` sends with every request.
///
/// It is looked up anew each time: `parley lock run` may outlive a token, and another program may
/// write a new one to the file.
struct ClientToken {
    let text: String
    /// Where the token was found, for error messages.
    let source: String

    /// The lifetime of a locally signed token.
    private static let lifetime = Interval.seconds(300)
    /// The most that a node's clock can add to it, in milliseconds. A day covers a wrong time zone.
    private static let maxClockOffset: Int64 = 86_400_000

    // Only the main thread sends requests.
    private nonisolated(unsafe) static var clockOffset: Int64 = 0
    private nonisolated(unsafe) static var discoveredHosts: [String] = []
    private nonisolated(unsafe) static var hasWarned = false

    static let usage = """
        Each command sends the first token that it finds:
          1. PARLEY_ACCESS: a token, or a file as /PATH or @PATH
          2. the file ~/.config/parley/access
          3. a token signed with the CLUSTER_KEY from the environment, CONFIG_FILE, .parley/key (parley up) or
             /etc/parley/parley.env; sent only to this machine, the nodes in PEERS and PARLEY_HTTP_NODES,
             and over TLS to the members that those name
        """

    /// The token to send to `host`, if any. A locally signed token allows everything, so it goes
    /// only to this machine and to the cluster's own nodes.
    ///
    /// - Parameter namesOperator: Without it, a locally signed token's caller is just `parley`.
    static func find(for host: String, namesOperator: Bool = true) throws(UsageError)
        -> ClientToken?
    {
        if let configured = ClusterLocator.variable("PARLEY_ACCESS").map(SettingValue.trimmed) {
            guard configured.hasPrefix("/") || configured.hasPrefix("@") else {
                return try ClientToken(configured, from: "PARLEY_ACCESS")
            }
            return try ClientToken(
                file: configured.hasPrefix("@") ? String(configured.dropFirst()) : configured)
        }
        if let home = ClusterLocator.variable("HOME") {
            let path = home + "/.config/parley/access"
            if access(path, F_OK) == 0 { return try ClientToken(file: path) }
        }
        guard let (key, hosts) = try cluster(), hosts.contains(host.lowercased()) else {
            return nil
        }
        let expiry = WallTime(
            milliseconds: WallTime.now.milliseconds + lifetime.milliseconds + clockOffset)
        let token = AccessKeys.token(
            issuer: "parley", user: namesOperator ? operatorName : nil, write: [Scope("*")!],
            issued: .now, expires: expiry, cluster: key)
        return try ClientToken(token, from: "the CLUSTER_KEY of this machine")
    }

    /// Makes locally signed tokens last long enough for a node whose clock is ahead. Returns true
    /// if that changes them.
    @discardableResult
    static func adapt(to clock: ClockRefusal) -> Bool {
        guard clock.offset > clockOffset + Access.leeway.milliseconds,
            clock.offset <= maxClockOffset
        else { return false }
        clockOffset = clock.offset
        return true
    }

    /// Counts a host as one of the cluster's, if `source` is one.
    static func addMember(_ host: String, namedBy source: String) {
        guard (try? cluster())?.hosts.contains(source.lowercased()) == true else { return }
        discoveredHosts.append(host.lowercased())
    }

    /// Call it when a token is sent. Returns a warning the first time that others could read one.
    static func warning(forSendingTo server: HTTPClient) -> String? {
        guard server.isExposed, !exchange(&hasWarned, with: true) else { return nil }
        return
            "warning: the token is sent unencrypted to \(server.endpoint); use TLS, and an address with https://"
    }

    private init(file path: String) throws(UsageError) {
        try self.init(Files.text(of: path), from: path)
    }

    private init(_ text: String, from source: String) throws(UsageError) {
        do { self.text = try BearerToken.read(text) } catch {
            throw UsageError("\(source) \(error)")
        }
        self.source = source
    }

    /// `login@host`, which identifies the operator in the nodes' logs. The host name keeps it
    /// distinct from ordinary users: revoking ann's token must not lock her out as an
    /// administrator.
    static var operatorName: String {
        let user = getpwuid(getuid()).map { String(cString: $0.pointee.pw_name) }
        let login = ClusterLocator.variable("SUDO_USER") ?? user ?? "user\(getuid())"
        return "\(login)@\(HostName.local)"
    }

    /// The cluster key, if this machine has it.
    static func clusterKey() throws(UsageError) -> EncryptionKey? { try cluster()?.key }

    private static func cluster() throws(UsageError) -> (key: EncryptionKey, hosts: Set<String>)? {
        func credentials(
            _ environment: [String: String]
        ) throws(SettingError) -> (key: EncryptionKey, hosts: Set<String>)? {
            guard let key = try NodeSettings.clusterKey(in: environment) else { return nil }
            let loopback = ["127.0.0.1", "::1", "localhost"]
            return (key, Set(ClusterLocator.hosts(in: environment) + discoveredHosts + loopback))
        }
        let environment = Setting.environment
        do {
            if let cluster = try credentials(environment) { return cluster }
        } catch {
            // Without CLUSTER_KEY, ignore the error: CONFIG_FILE may belong to another program.
            if environment["CLUSTER_KEY"] ?? environment["CLUSTER_KEY_FILE"] != nil {
                throw UsageError("\(error)")
            }
        }
        var sources: [[String: String]] = []
        if let key = try? Files.text(of: ".parley/key") { sources.append(["CLUSTER_KEY": key]) }
        sources.append(ClusterLocator.serverVariables)
        for source in sources {
            if let cluster = try? credentials(source) { return cluster }
        }
        return nil
    }
}

/// A node refused a request because the token is missing, invalid or insufficient.
struct AccessRefusal: Error, CustomStringConvertible {
    /// The message for a node that requires a token when none was sent.
    static let noToken =
        "this node requires a token: set PARLEY_ACCESS, or run this on one of the cluster's servers"
        + " with an address from its PEERS or PARLEY_HTTP_NODES"

    let response: HTTPResponse
    let description: String

    var clock: ClockRefusal? { ClockRefusal(response) }

    /// Returns nil unless the response is an authentication or authorization failure.
    init?(_ response: HTTPResponse, to token: ClientToken?) {
        switch (response.status.code, token) {
        case (401, nil): description = Self.noToken
        case (401, let token?):
            description = "the node refuses the token from \(token.source): \(response.detail)"
        case (403, _?) where response.refusesUser: description = response.detail
        case (403, let token?):
            description = "the token from \(token.source) does not allow this: \(response.detail)"
        default: return nil
        }
        self.response = response
    }
}

extension HTTPClient {
    /// Sends a request with the user's token. Throws `AccessRefusal` if the node denies access.
    func requestWithToken(
        _ method: String, _ path: String, _ headers: HTTPFields = [:], _ body: [UInt8] = [],
        within timeout: Interval
    ) throws -> HTTPResponse {
        // A room shows its users who has changed it, and its moderators who owns an attachment.
        let changesRoom =
            method != "GET" && (path.hasPrefix("/rooms") || path == "/bulk")
            || headers["upload-metadata"]?.split(separator: ",")
                .contains { $0.hasPrefix(NewImage.roomKey) } == true
        let token = try ClientToken.find(for: endpoint.host, namesOperator: !changesRoom)
        let response = try request(
            method, path, fields(headers, with: token), body, within: timeout)
        guard let refusal = AccessRefusal(response, to: token) else { return response }
        guard let clock = refusal.clock, ClientToken.adapt(to: clock) else { throw refusal }
        return try requestWithToken(method, path, headers, body, within: timeout)
    }

    /// The header fields of a request that is about to be sent.
    func fields(_ headers: HTTPFields, with token: ClientToken?) -> HTTPFields {
        guard let token else { return headers }
        if let text = ClientToken.warning(forSendingTo: self) { Output.error("parley: \(text)") }
        var fields = headers
        fields.append("Authorization", "Bearer \(token.text)")
        return fields
    }
}
