import Foundation

/// A client for one Parley cluster. Create one, and share it among all tasks.
///
/// ```swift
/// let parley = Parley("http://a:8000,http://b:8000,http://c:8000")
/// try await parley.lock("report") { try await write(report, fence: $0.fence) }
/// ```
///
/// All durations are in seconds. Concurrent calls share requests, but each has its own result and
/// can be cancelled on its own.
public struct Parley: Sendable {
    /// The version of this library.
    public static let version = Route.version

    let cluster: Cluster

    /// Does not connect yet, so a malformed address makes the first request throw.
    ///
    /// - Parameters:
    ///   - nodes: addresses separated by commas or spaces. A bare host means port 8000. An address
    ///     may have a path prefix, and each IP address of a name counts as a node. Defaults to
    ///     `PARLEY_HTTP_NODES`, or ports 8001 to 8003 of this machine.
    ///   - token: for closed clusters. Defaults to `PARLEY_ACCESS`: a token, or a file as `/PATH`
    ///     or `@PATH`, which is reread for every request.
    ///   - timeout: the time limit for a request, including retries. A `wait` is added to it.
    ///   - ca: the path of a PEM file with the certificates to trust for https. The default is
    ///     `PARLEY_CA`, or those of the system.
    ///   - batching: false sends each call in a request of its own.
    ///   - log: receives failures that no call can throw, such as a job's. It must not block. The
    ///     default writes to standard error.
    public init(
        _ nodes: String? = nil, token: String? = nil, timeout: Double = 30,
        ca: String? = nil, batching: Bool = true, log: (@Sendable (String) -> Void)? = nil
    ) {
        let source =
            token.map { TokenSource.text($0, origin: "The option token") }
            ?? TokenSource(variable: Self.variable("PARLEY_ACCESS") ?? "")
        self.init(nodes, source, timeout, ca, batching, log)
    }

    /// Takes a function for tokens that expire. After a 401 it is called once more.
    ///
    /// - Parameter reuseToken: keeps the token until it is refused, or an open WebSocket must renew
    ///   it. Otherwise the function is called before every attempt.
    public init(
        _ nodes: String? = nil, token: @escaping @Sendable () async throws -> String,
        reuseToken: Bool = false, timeout: Double = 30, ca: String? = nil, batching: Bool = true,
        log: (@Sendable (String) -> Void)? = nil
    ) {
        self.init(nodes, .function(token, isReused: reuseToken), timeout, ca, batching, log)
    }

    public init(
        _ nodes: [String], token: String? = nil, timeout: Double = 30, ca: String? = nil,
        batching: Bool = true, log: (@Sendable (String) -> Void)? = nil
    ) {
        let nodes = nodes.joined(separator: ",")
        self.init(nodes, token: token, timeout: timeout, ca: ca, batching: batching, log: log)
    }

    public init(
        _ nodes: [String], token: @escaping @Sendable () async throws -> String,
        reuseToken: Bool = false, timeout: Double = 30, ca: String? = nil, batching: Bool = true,
        log: (@Sendable (String) -> Void)? = nil
    ) {
        self.init(
            nodes.joined(separator: ","), .function(token, isReused: reuseToken), timeout, ca,
            batching, log)
    }

    private init(
        _ nodes: String?, _ token: TokenSource, _ timeout: Double, _ ca: String?,
        _ batching: Bool, _ log: (@Sendable (String) -> Void)?
    ) {
        let local = "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003"
        cluster = Cluster(
            nodes: nodes ?? Self.variable("PARLEY_HTTP_NODES") ?? local, token: token,
            timeout: timeout, caFile: ca ?? Self.variable("PARLEY_CA"), isBatching: batching,
            log: log ?? {
                try? FileHandle.standardError.write(contentsOf: Data("parley: \($0)\n".utf8))
            })
    }

    private static func variable(_ name: String) -> String? {
        ProcessInfo.processInfo.environment[name].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Stops the workers as SIGTERM does, and then closes all connections. In between, calls that
    /// were canceled or have timed out get up to five seconds to give back their locks, jobs and
    /// uploads. In a handler, this returns at once.
    ///
    /// In-flight requests throw, rooms end, and the holders of locks are cancelled. Their leases are
    /// left to expire.
    public func close() async { await cluster.close() }
}
