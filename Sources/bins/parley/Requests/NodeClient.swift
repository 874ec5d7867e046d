import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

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

    /// After this, a change with a key goes to the next node. One without a leader answers in 5 s.
    private static let attemptTimeout = Interval.seconds(6)

    static let usage = """
          --node ADDR      a node, such as 127.0.0.1:8001 or https://parley.example.org:8001,
                           optionally with a path prefix; separate several with commas. Every
                           address of a host name is tried. Without a scheme, TLS is used if
                           PARLEY_HTTP_NODES lists the address with https://, or if TLS_REQUIRED
                           is 1. Certificates are verified against PARLEY_CA, or else the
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
    /// counts as no response. A change gets a key, and so is also retried if its response is lost.
    ///
    /// - Parameter maxWait: Additional time that the node may take to respond.
    func request(
        _ method: String, _ path: String, _ body: [UInt8] = [], maxWait: Interval = .zero
    ) throws -> HTTPResponse {
        var key = CallKey(method, path)
        return try request(method, path, body, maxWait: maxWait, &key)
    }

    /// Sends a GET that may wait. If a node ends the wait, the next one gets the remaining time.
    func get(for time: Interval, _ path: (_ left: Interval) -> String) throws -> HTTPResponse {
        var key: CallKey?
        return try response(to: exchange("GET", path, [], maxWait: time, isWait: true, &key))
    }

    /// Sends a POST that is granted something, and does not wait. If its outcome stays unknown, it
    /// is repeated once more for `giveBack`, which also keeps a late attempt from being granted
    /// anything.
    func requestGrant(_ path: String, giveBack: (HTTPResponse) -> Void) throws -> HTTPResponse {
        var key: CallKey? = CallKey()
        do {
            return try request("POST", path, [], maxWait: .zero, &key)
        } catch HTTPClient.Failure.unknown(let reason) where key?.isRepeatable == true {
            if let response = try? forCleanup.request("POST", path, [], maxWait: .zero, &key) {
                giveBack(response)
            }
            throw HTTPClient.Failure.unknown(reason)
        }
    }

    /// After an attempt in doubt, only a success or a definite refusal is the call's outcome.
    private func request(
        _ method: String, _ path: String, _ body: [UInt8], maxWait: Interval, _ key: inout CallKey?
    ) throws -> HTTPResponse {
        let outcome: Outcome
        do {
            outcome = try exchange(method, { _ in path }, body, maxWait: maxWait, &key)
        } catch {
            throw Self.failure(error, after: key?.doubt)
        }
        return try response(to: outcome, after: key?.doubt)
    }

    private func response(to outcome: Outcome, after doubt: String? = nil) throws -> HTTPResponse {
        switch outcome {
        case .answered(let response):
            guard let doubt, response.status.code >= 400 else { return response }
            throw Self.refusedRetry(doubt, response.detail)
        case .interrupted(let reason, _): throw HTTPClient.Failure.unknown(reason)
        case .tokenExpired(let refusal):
            guard isJSON else { throw refusal }
            return refusal.response
        }
    }

    /// What to report for a call whose last attempt has ended with `error`.
    static func failure(_ error: any Error, after doubt: String?) -> any Error {
        guard let doubt else { return error }
        let isRefusal = !(error is HTTPClient.Failure || error is Interruption.Pending)
        return isRefusal ? refusedRetry(doubt, "\(error)") : HTTPClient.Failure.unknown(doubt)
    }

    private static func refusedRetry(_ doubt: String, _ refusal: String) -> HTTPClient.Failure {
        .unknown("\(doubt); a retry was refused: \(refusal)")
    }

    /// The outcome of a request that reached a node, or may have.
    private enum Outcome {
        case answered(HTTPResponse)
        /// A change got no response, or that of a proxy. If the proxy timed out, it has also told
        /// the node that the client disconnected.
        case interrupted(reason: String, isTimeout: Bool)
        /// The token expired or was revoked during a wait.
        case tokenExpired(AccessRefusal)
    }

    /// With `isWait`, all nodes share `maxWait`, and waiting at one does not count toward the timeout.
    private func exchange(
        _ method: String, _ target: (_ left: Interval) -> String, _ body: [UInt8],
        maxWait: Interval, isWait: Bool = false, _ key: inout CallKey?
    ) throws -> Outcome {
        let servers = Self.reachableFirst(try addresses())
        var deadline = Self.now + timeout
        let waitEnd = Self.now + maxWait
        func attempt(_ node: HTTPClient, within time: Interval) throws -> Outcome {
            let start = Self.now
            let left = isWait ? max(.zero, waitEnd - start) : maxWait
            defer { if isWait { deadline = deadline + min(left, Self.now - start) } }
            return try exchange(
                with: node, method, target(left), body, within: time, maxWait: left, &key)
        }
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
                    let share = max(.milliseconds(100), (deadline - Self.now) / Int64(count))
                    do {
                        guard method == "POST" || method == "DELETE" || key != nil else {
                            return try attempt(node, within: share)
                        }
                        // A change that is sent to a hung node would be in doubt.
                        try interruptible(isWait: true) {
                            try Self.checkHealth(of: node, within: share)
                        }
                        var time = deadline - Self.now
                        if key?.isRepeatable == true {
                            // One node must not use up a short timeout, such as a renewal's.
                            let isShort = timeout <= Self.attemptTimeout
                            time = isShort ? share : min(time, Self.attemptTimeout)
                        }
                        return try attempt(node, within: max(time, share))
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
        within time: Interval, maxWait: Interval, _ key: inout CallKey?
    ) throws -> Outcome {
        while true {
            var headers = headers
            if let field = key?.nextField() { headers.append(field.name, field.value) }
            let outcome = try send(
                method, path, headers, body, to: node, within: time, maxWait: maxWait,
                isChange: key != nil)
            switch outcome {
            case .answered(let response):
                if try key?.onResponse(response) == true { continue }
                let isInDoubt = [500, 502, 504].contains(response.status.code)
                if isInDoubt, key?.isRepeatable == true {
                    key?.doubt = response.detail
                } else if response.status != .serviceUnavailable {
                    return outcome
                }
                throw HTTPClient.Failure.unavailable(response.detail)
            case .interrupted(let reason, _) where key?.isRepeatable == true:
                key?.doubt = reason
                throw HTTPClient.Failure.unavailable(reason)
            case .interrupted, .tokenExpired: return outcome
            }
        }
    }

    private func send(
        _ method: String, _ path: String, _ fields: HTTPFields, _ body: [UInt8],
        to node: HTTPClient, within time: Interval, maxWait: Interval, isChange: Bool,
        isRetry: Bool = false
    ) throws -> Outcome {
        var headers = fields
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
        } catch let failure as HTTPClient.Failure where isChange {
            // For a PUT, `HTTPClient` does not tell whether it was sent.
            if case .unavailable = failure, method == "POST" || method == "DELETE" { throw failure }
            return .interrupted(reason: failure.reason, isTimeout: false)
        }
        let hasWaited = method == "POST" && maxWait > .zero && Self.now - start > .seconds(1)
        if let refusal, response.status.code == 401 {
            if hasWaited { return .tokenExpired(refusal) }
            // The token file may have been updated since it was read.
            if !isRetry {
                return try send(
                    method, path, fields, body, to: node, within: time, maxWait: maxWait,
                    isChange: isChange, isRetry: true)
            }
        }
        guard response.isFromNode(method: method, path: path) else {
            guard isChange || method == "POST", response.mayHaveBeenForwarded || hasWaited
            else { throw HTTPClient.Failure.unavailable(response.notFromNodeMessage) }
            let isTimeout = hasWaited && ![502, 503].contains(response.status.code)
            return .interrupted(
                reason: response.notFromNodeMessage,
                isTimeout: isTimeout || response.status.code == 504)
        }
        if let refusal { throw refusal }
        return .answered(response)
    }

    /// Sends a POST that may wait for a lock or a job. If a node fails before it responds, fails
    /// over with the remaining time. That node takes back its grant when the connection closes.
    ///
    /// - Parameter path: Builds the request target from the time that the node may still wait.
    func post(for time: Interval, _ path: (_ left: Interval) -> String) throws -> HTTPResponse {
        var key: CallKey? = CallKey(mayWait: true)
        let deadline = Self.now + time
        /// Why the outcome of an earlier attempt is unknown.
        var unknownReason: String?
        while true {
            let remaining = max(.zero, deadline - Self.now)
            do {
                switch try exchange("POST", path, [], maxWait: remaining, isWait: true, &key) {
                case .answered(let response):
                    let code = response.status.code
                    // The failed node may have acquired the lock for us. It then blocks this
                    // request until its lease expires.
                    let isBlockedBySelf = unknownReason != nil && [409, 423].contains(code)
                    let isGatewayError = [502, 504].contains(code)
                    guard isBlockedBySelf || isGatewayError && remaining > .zero else {
                        guard let unknownReason, code >= 400, !response.isDefinite else {
                            return response
                        }
                        throw Self.refusedRetry(unknownReason, response.detail)
                    }
                    unknownReason = unknownReason ?? response.detail
                case .interrupted(let reason, let isTimeout):
                    if !isTimeout || remaining == .zero { unknownReason = unknownReason ?? reason }
                // The next attempt has a new token, or is refused immediately.
                case .tokenExpired: break
                }
            } catch HTTPClient.Failure.unavailable where unknownReason != nil {
                throw HTTPClient.Failure.unknown(unknownReason ?? "")
            } catch is Interruption.Pending where unknownReason != nil {
                throw HTTPClient.Failure.unknown(unknownReason ?? "")
            } catch let refusal as AccessRefusal where unknownReason != nil {
                throw Self.refusedRetry(unknownReason ?? "", refusal.description)
            }
            if let unknownReason, remaining == .zero {
                throw HTTPClient.Failure.unknown(unknownReason)
            }
            usleep(200_000)
        }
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
    var isLoopbackOnly: Bool { reader.bool("loopback_only") == true }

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
