import Console
import LiveCodecs
import LiveCore
import Protocols
import Glibc

/// An HTTP client for a cluster. Tries the nodes in turn until one responds.
struct NodeClient {
    var nodes: [HTTPClient] = []
    /// How long to keep retrying.
    var timeout = Interval.seconds(10)
    /// Additional request headers. Image requests replace the content type.
    var headers: HTTPFields = ["Content-Type": "application/json"]
    /// True to print responses verbatim.
    var isJSON = false
    /// The version that a value must have; 0 if it must not exist.
    var version: Int?
    /// Ends requests after a signal. They then throw `Interruption.Pending`, or fail as usual.
    var interruption: Interruption?
    /// If false, a node's 503 is returned instead of retried.
    var retriesUnavailable = true

    static let usage = """
          --node ADDR      a node, such as 127.0.0.1:8001 or https://parley.example.org:8001,
                           optionally with a path prefix; separate several with commas. Every
                           address of a host name is tried. Without a scheme, TLS is used if
                           PARLEY_HTTP_NODES lists the address with https://, or if TLS_REQUIRED
                           is set. Certificates are verified against PARLEY_CA, or else the
                           system's authorities. A server has these in /etc/parley/parley.env.
                           Default: PARLEY_HTTP_NODES, or the nodes of parley up (127.0.0.1:8001
                           to 8003), or 127.0.0.1:8000 and then the nodes in that file
          --timeout TIME   how long to retry while no node is available (default 10s)
          --json           print the node's response verbatim

        If the nodes require a token, see parley access --help.

        Exit codes: 0 success; 1 refused or failed; 2 bad arguments; 3 the cluster is unavailable or full.
        """

    /// Parses the remaining arguments. Each is offered to `parseArgument` first, and otherwise must
    /// be one of the options that all commands share.
    init(
        _ arguments: inout Arguments,
        _ parseArgument: (String, inout Arguments) throws(UsageError) -> Bool = { _, _ in false }
    ) throws(UsageError) {
        while let argument = arguments.next() {
            if try parseArgument(argument, &arguments) { continue }
            switch argument {
            case "--node":
                let named = try ClusterLocator.clients(arguments.value(of: argument), of: argument)
                guard !named.isEmpty else { throw UsageError("--node lists no nodes") }
                nodes += named
            case "--timeout": timeout = try arguments.duration(of: argument)
            case "--json": isJSON = true
            default: throw .unknown(argument)
            }
        }
    }

    static var environmentNodes: String? { ClusterLocator.variable("PARLEY_HTTP_NODES") }

    /// The nodes from `--node`, or else `ClusterLocator.defaultNodes`.
    func locate() throws(UsageError) -> (first: [HTTPClient], fallback: [HTTPClient]) {
        // Report an invalid token file as a usage error, not as an unreachable cluster.
        _ = try ClientToken.find(for: "127.0.0.1")
        guard nodes.isEmpty else { return (nodes, []) }
        return try ClusterLocator.defaultNodes()
    }

    /// All nodes, in the order in which to try them.
    func addresses() throws(UsageError) -> [HTTPClient] {
        let (first, fallback) = try locate()
        return first + fallback
    }

    /// Like `addresses`, but with a client for each of the nodes that a name stands for.
    func eachNode() throws(UsageError) -> [HTTPClient] {
        try addresses().flatMap { $0.eachServer() }
    }

    /// Retries until a node answers with anything but 503. A response that is not from a node
    /// counts as no response.
    ///
    /// - Parameter maxWait: Additional time that the node may take to respond.
    func request(
        _ method: String, _ path: String, _ body: [UInt8] = [], maxWait: Interval = .zero
    ) throws -> HTTPResponse {
        switch try exchange(method, path, body, maxWait: maxWait) {
        case .answered(let response): return response
        case .interrupted(let reason, _): throw HTTPClient.Failure.unknown(reason)
        case .tokenExpired(let refusal):
            guard isJSON else { throw refusal }
            return refusal.response
        }
    }

    /// The outcome of a request that reached a node, or may have.
    private enum Outcome {
        case answered(HTTPResponse)
        /// A proxy answered a request that is not safe to repeat. If the proxy timed out, it has
        /// also told the node that the client disconnected.
        case interrupted(reason: String, isTimeout: Bool)
        /// The token expired or was revoked during a wait.
        case tokenExpired(AccessRefusal)
    }

    private func exchange(
        _ method: String, _ path: String, _ body: [UInt8], maxWait: Interval
    ) throws -> Outcome {
        let servers = Self.reachableFirst(try addresses())
        let deadline = Self.now + timeout
        var errors = servers.map { "\($0.endpoint): there is no such host" }
        while true {
            var clockRefusal: AccessRefusal?
            var isAnyUnavailable = false
            for (index, server) in servers.enumerated() {
                let nodes = server.eachAddress()
                var causes: [String] = []
                for node in nodes {
                    // A hung node must leave time for the others.
                    let count = servers.count * nodes.count
                    var remaining = max(.milliseconds(100), (deadline - Self.now) / Int64(count))
                    do {
                        if method == "POST" || method == "DELETE" {
                            // The request is not safe to repeat, so send it only to a responsive
                            // node.
                            try interruptible(isWait: true) {
                                try Self.checkHealth(of: node, within: remaining)
                            }
                            remaining = max(remaining, deadline - Self.now)
                        }
                        return try exchange(
                            with: node, method, path, body, within: remaining, maxWait: maxWait)
                    } catch HTTPClient.Failure.unavailable(let reason) {
                        isAnyUnavailable = true
                        if !causes.contains(reason) { causes.append(reason) }
                        errors[index] = "\(node.endpoint): \(causes.joined(separator: "; "))"
                    } catch let refusal as AccessRefusal where refusal.clock != nil {
                        // A node whose clock agrees with ours is the better judge.
                        if clockRefusal?.clock?.isSkewed != false { clockRefusal = refusal }
                    } catch let refusal as AccessRefusal where isJSON {
                        return .answered(refusal.response)
                    }
                }
            }
            if let clockRefusal,
                !isAnyUnavailable || clockRefusal.clock?.isSkewed == false || Self.now >= deadline
            {
                guard isJSON else { throw clockRefusal }
                return .answered(clockRefusal.response)
            }
            guard Self.now < deadline else {
                throw HTTPClient.Failure.unavailable(errors.joined(separator: "; "))
            }
            usleep(200_000)
        }
    }

    /// Whether each server has accepted a connection at once. Only the main thread sends requests.
    private nonisolated(unsafe) static var probes: [String: Bool] = [:]

    /// A machine that is off stays silent, and would delay every request by seconds. No server is
    /// left out, because on a slow network all of them seem silent.
    private static func reachableFirst(_ servers: [HTTPClient]) -> [HTTPClient] {
        guard servers.count > 1 else { return servers }
        for (index, server) in servers.enumerated() {
            let name = "\(server.address)"
            probes[name] =
                probes[name] ?? ((try? server.checkConnection(within: .milliseconds(500))) != nil)
            if probes[name] == true { return Array(servers[index...] + servers[..<index]) }
        }
        return servers
    }

    /// A proxy that refuses `/health` may still forward the request itself.
    private static func checkHealth(of node: HTTPClient, within time: Interval) throws {
        let health = try node.request("GET", "/health", within: time)
        if !health.isFromNode(method: "GET", path: "/health"), health.mayHaveBeenForwarded {
            throw HTTPClient.Failure.unavailable(health.notFromNodeMessage)
        }
    }

    private func interruptible<Value>(
        isWait: Bool, timeout: Interval? = nil, _ request: () throws -> Value
    ) throws -> Value {
        guard let interruption else { return try request() }
        return try interruption.run(isWait: isWait, timeout: timeout, request)
    }

    /// Sends the request to one node. Throws `unavailable` if it is safe to try another.
    private func exchange(
        with node: HTTPClient, _ method: String, _ path: String, _ body: [UInt8],
        within time: Interval, maxWait: Interval, isRetry: Bool = false
    ) throws -> Outcome {
        var headers = headers
        switch version {
        case nil: break
        case 0?: headers.append("If-None-Match", "*")
        case let version?: headers.append("If-Match", "\"\(version)\"")
        }
        let start = Self.now
        let response: HTTPResponse
        var refusal: AccessRefusal?
        // Without a key, only its response can tell what a POST was granted.
        let mayLoseGrant =
            interruption != nil && method == "POST" && headers["idempotency-key"] == nil
        let limit = time + maxWait
        do {
            response = try interruptible(
                isWait: mayLoseGrant && maxWait > .zero, timeout: mayLoseGrant ? limit : nil
            ) {
                try node.requestWithToken(
                    method, path, headers, body,
                    within: mayLoseGrant ? limit + Interruption.responseTime : limit)
            }
        } catch let error as AccessRefusal {
            response = error.response
            refusal = error
        }
        let hasWaited = method == "POST" && maxWait > .zero && Self.now - start > .seconds(1)
        if let refusal, response.status.code == 401 {
            if hasWaited { return .tokenExpired(refusal) }
            // The token file may have been updated since it was read.
            if !isRetry {
                return try exchange(
                    with: node, method, path, body, within: time, maxWait: maxWait,
                    isRetry: true)
            }
        }
        guard response.isFromNode(method: method, path: path) else {
            guard method == "POST" || method == "DELETE", response.mayHaveBeenForwarded || hasWaited
            else { throw HTTPClient.Failure.unavailable(response.notFromNodeMessage) }
            let isTimeout = hasWaited && ![502, 503].contains(response.status.code)
            return .interrupted(
                reason: response.notFromNodeMessage,
                isTimeout: isTimeout || response.status.code == 504)
        }
        if let refusal { throw refusal }
        guard response.status != .serviceUnavailable || !retriesUnavailable else {
            throw HTTPClient.Failure.unavailable(response.detail)
        }
        return .answered(response)
    }

    /// Sends a POST that is safe to repeat, such as acquiring a lock. If a node fails before it
    /// responds, fails over with the remaining time.
    ///
    /// - Parameters:
    ///   - key: An idempotency key. After a failure, `replay` finds out what was granted.
    ///   - path: Builds the request target from the time that the node may still wait.
    func post(
        for time: Interval, key: String? = nil, _ path: (_ left: Interval) -> String
    ) throws -> HTTPResponse {
        var client = self
        if let key { client.headers.append("Idempotency-Key", key) }
        let usesIdempotencyKey = key != nil
        let deadline = Self.now + (usesIdempotencyKey ? timeout : time)
        /// Why the outcome of an earlier attempt is unknown.
        var unknownReason: String?
        while true {
            let remaining = max(.zero, deadline - Self.now)
            do {
                let wait = usesIdempotencyKey ? .zero : remaining
                switch try client.exchange("POST", path(wait), [], maxWait: wait) {
                case .answered(let response):
                    let code = response.status.code
                    // There are too many idempotency keys, or the lease granted under this one has
                    // expired. Retry without a key.
                    if usesIdempotencyKey, code == 429 || code == 409 && unknownReason != nil {
                        return try request("POST", path(.zero))
                    }
                    // The failed node may have acquired the lock for us. It then blocks this
                    // request until its lease expires.
                    let isBlockedBySelf =
                        !usesIdempotencyKey && unknownReason != nil && [409, 423].contains(code)
                    let isGatewayError = [502, 504].contains(code)
                    guard isBlockedBySelf || isGatewayError && remaining > .zero else {
                        return response
                    }
                    unknownReason = unknownReason ?? response.detail
                case .interrupted(let reason, let isTimeout):
                    if !isTimeout || remaining == .zero { unknownReason = unknownReason ?? reason }
                // The next attempt has a new token, or is refused immediately.
                case .tokenExpired: break
                }
            } catch HTTPClient.Failure.unknown(let reason) where remaining > .zero {
                unknownReason = reason
            } catch HTTPClient.Failure.unavailable where unknownReason != nil {
                throw HTTPClient.Failure.unknown(unknownReason ?? "")
            } catch is Interruption.Pending where unknownReason != nil {
                throw HTTPClient.Failure.unknown(unknownReason ?? "")
            }
            if let unknownReason, remaining == .zero {
                throw HTTPClient.Failure.unknown(unknownReason)
            }
            usleep(200_000)
        }
    }

    /// Repeats a POST whose outcome is unknown, to give back what it was granted. If the first one
    /// is still on its way, the key keeps it from being granted anything afterward.
    func replay(_ path: String, key: String) -> HTTPResponse? {
        try? forCleanup.post(for: .zero, key: key) { _ in path }
    }

    private static let slot = String(UInt64.random(in: 0 ... .max), radix: 36)
    private nonisolated(unsafe) static var keyCount = 0

    /// The cluster remembers only the latest of these keys, however many files a process uploads.
    static func newKey() -> String {
        keyCount += 1
        return "parley-slot/\(slot)/\(keyCount)"
    }

    static var now: Instant {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Instant(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec))
    }
}

extension Interval {
    /// Seconds with millisecond precision, as query parameters expect.
    var inSeconds: Double { Double(milliseconds) / 1_000 }
}

extension HTTPResponse {
    /// Prints the error and returns the exit code.
    func reportFailure() -> Int32 {
        Output.error("parley: \(detail)")
        return status.code < 500 ? 1 : 3
    }
}

/// A node's response to `GET /cluster`.
struct NodeReport {
    private let reader = JSONReader()

    init(_ response: HTTPResponse) throws { try reader.parse(response.body) }

    var name: String? { reader.string("node") }
    var role: String { reader.string("role") ?? "" }
    var leader: String? { reader.string("leader") }
    var cluster: String? { reader.string("cluster_id") }
    /// The upload coordinator; nil without a leader, when no uploads are accepted. The node itself
    /// keeps reporting the last coordinator.
    var activeCoordinator: String? { leader == nil ? nil : reader.string("coordinator") }
    var isReady: Bool { reader.bool("ready") == true }

    /// The members that lack images, and how many each one lacks.
    var missingImages: [(name: String, count: Int64)] {
        var missing: [(name: String, count: Int64)] = []
        reader.forEach("missing_images") {
            missing.append((reader.string("node") ?? "", reader.int64("count") ?? 0))
            return true
        }
        return missing
    }

    func names(_ key: StaticString) -> [String] { reader.strings(key) ?? [] }
    func number(_ key: StaticString) -> Int64? { reader.int64(key) }
    func text(_ key: StaticString) -> String? { reader.string(key) }
}

extension HTTPClient.Failure: ExitCodeProviding {
    /// No node could handle the request.
    public var exitCode: Int32 { 3 }
}
