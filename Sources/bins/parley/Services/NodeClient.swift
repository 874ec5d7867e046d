import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols
import TerminalClient

/// Asks the nodes of a cluster over HTTP: one after the other until one answers.
struct NodeClient {
    /// Where the nodes are.
    var nodes: [HTTPClient] = []
    /// How long to go on asking.
    var timeout = Interval.seconds(10)
    /// Further fields of the requests; those of images have their own type of content.
    var fields: HTTPFields = ["Content-Type": "application/json"]
    /// Print what a node answers as it is.
    var isJSON = false
    /// The version that a value must have; 0 if there must be none.
    var version: Int?

    /// Where `make up` puts its nodes; if none of them is there, where the node of a server listens.
    private static let localNodes: String = {
        func isThere(_ address: String) -> Bool {
            guard let endpoint = Endpoint(address) else { return false }
            return (try? HTTPClient(endpoint).reach(within: .seconds(1))) != nil
        }
        let nodes = ["127.0.0.1:8001", "127.0.0.1:8002", "127.0.0.1:8003"]
        if nodes.contains(where: isThere) { return nodes.joined(separator: ",") }
        // Other programs like that port, too.
        let server = "127.0.0.1:8000"
        let answer = Endpoint(server).flatMap {
            try? HTTPClient($0).ask("GET", "/cluster", within: .seconds(1))
        }
        // It gets no token before it is known to be a node. One that wants a token says so.
        let isLocked =
            answer?.status.code == 401
            && answer?.fields["content-type"] == "application/problem+json"
        let isNode = isLocked || answer.flatMap { try? NodeReport($0) }?.name != nil
        return isNode ? server : (nodes + [server]).joined(separator: ",")
    }()

    static let usage = """
          --node ADDR      a node, such as 127.0.0.1:8001 or https://parley.example.org:8001 (then it
                           must have a certificate of an authority in PARLEY_CA, or one that the
                           machine trusts), perhaps with a path prefix; several with commas between
                           them. Each address of a name is tried. Else
                           PARLEY_HTTP_NODES, else the three nodes of make up: 127.0.0.1:8001 to 8003,
                           or 127.0.0.1:8000 if only there somebody listens
          --timeout TIME   how long to go on when no node can do it (10s)
          --json           print the node's answer as it is

        If the nodes want a token: parley access --help says where it is looked for.

        Exit codes: 0 done; 1 not done, and the answer says why; 2 bad arguments; 3 no node could do it.
        """

    /// Reads the rest of a command line: the options that all commands have, and whatever `take`
    /// knows, which is asked first.
    init(
        _ words: inout Arguments,
        _ take: (String, inout Arguments) throws(UsageError) -> Bool = { _, _ in false }
    ) throws(UsageError) {
        while let word = words.next() {
            if try take(word, &words) { continue }
            switch word {
            case "--node":
                let named = try Self.endpoints(words.value(of: word), of: word)
                guard !named.isEmpty else { throw UsageError("--node names no node") }
                nodes += named
            case "--timeout": timeout = try words.time(of: word)
            case "--json": isJSON = true
            default: throw .unknown(word)
            }
        }
    }

    static func endpoints(
        _ list: String, of option: String
    ) throws(UsageError) -> [HTTPClient] {
        var found: [HTTPClient] = []
        for text in NodeAddresses.list(list) {
            guard let place = NodeAddresses.http(text), let endpoint = Endpoint(place.authority)
            else {
                throw UsageError("\(option): \(text) is no address such as 127.0.0.1:8001")
            }
            let isPlain = place.isEncrypted == false
            let trust =
                isPlain
                ? nil
                : try Trust.context(
                    host: endpoint.host, port: endpoint.port, isAsked: place.isEncrypted == true)
            found.append(HTTPClient(endpoint, trust: trust, prefix: place.prefix))
        }
        return found
    }

    /// What the environment says; an empty variable says nothing.
    static var namedNodes: String? {
        getenv("PARLEY_HTTP_NODES").map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
    }

    /// The nodes that were named, or those of the environment.
    func addresses() throws(UsageError) -> [HTTPClient] {
        // A file without a token is the person's mistake, and not that no node answers.
        _ = try OwnToken.find(for: "127.0.0.1")
        guard nodes.isEmpty else { return nodes }
        return try Self.endpoints(Self.namedNodes ?? Self.localNodes, of: "PARLEY_HTTP_NODES")
    }

    /// Asks until a node answers with anything but 503. A response that is not from a node counts as none.
    ///
    /// - Parameter patience: how long the answer itself may take.
    func ask(
        _ method: String, _ path: String, _ body: [UInt8] = [], patience: Interval = .zero
    ) throws -> HTTPResponse {
        switch try exchange(method, path, body, patience: patience) {
        case .answered(let response): return response
        case .interrupted(let why, _): throw HTTPClient.Failure.unknown(why)
        case .tokenExpired(let refusal):
            guard isJSON else { throw refusal }
            return refusal.response
        }
    }

    /// How a request ended that reached a node, or may have.
    private enum Outcome {
        case answered(HTTPResponse)
        /// A proxy answered a request that must not be repeated blindly. After its timeout, it has told the node that
        /// the client is gone.
        case interrupted(why: String, isTimeout: Bool)
        /// The token expired or was revoked during a wait.
        case tokenExpired(AccessRefusal)
    }

    private func exchange(
        _ method: String, _ path: String, _ body: [UInt8], patience: Interval
    ) throws -> Outcome {
        let servers = try addresses()
        let end = Self.now + timeout
        var problem = ""
        while true {
            for server in servers {
                let nodes = server.eachAddress()
                if nodes.isEmpty { problem = "\(server.endpoint): there is no such host" }
                var causes: [String] = []
                for node in nodes {
                    // One that hangs must leave time for the others.
                    let count = servers.count * nodes.count
                    var left = max(.milliseconds(100), (end - Self.now) / Int64(count))
                    do {
                        if method == "POST" || method == "DELETE" {
                            // This must not be repeated: only one that answers is asked.
                            try Self.checkHealth(of: node, within: left)
                            left = max(left, end - Self.now)
                        }
                        return try exchange(
                            with: node, method, path, body, within: left, patience: patience)
                    } catch HTTPClient.Failure.unavailable(let why) {
                        if !causes.contains(why) { causes.append(why) }
                        problem = "\(node.endpoint): \(causes.joined(separator: "; "))"
                    } catch let refusal as AccessRefusal where isJSON {
                        return .answered(refusal.response)
                    }
                }
            }
            guard Self.now < end else { throw HTTPClient.Failure.unavailable(problem) }
            usleep(200_000)
        }
    }

    /// A proxy that refuses `/health` may still forward the request itself.
    private static func checkHealth(of node: HTTPClient, within time: Interval) throws {
        let health = try node.ask("GET", "/health", within: time)
        if !health.isFromNode(method: "GET", path: "/health"), health.mayBeForwarded {
            throw HTTPClient.Failure.unavailable(health.foreignCause)
        }
    }

    /// Asks one node. Throws `unavailable` if another one may be asked.
    private func exchange(
        with node: HTTPClient, _ method: String, _ path: String, _ body: [UInt8],
        within time: Interval, patience: Interval, isRepeated: Bool = false
    ) throws -> Outcome {
        var fields = fields
        switch version {
        case nil: break
        case 0?: fields.append("If-None-Match", "*")
        case let version?: fields.append("If-Match", "\"\(version)\"")
        }
        let start = Self.now
        let response: HTTPResponse
        var refusal: AccessRefusal?
        do {
            response = try node.askWithToken(method, path, fields, body, within: time + patience)
        } catch let error as AccessRefusal {
            (response, refusal) = (error.response, error)
        }
        let hasWaited = method == "POST" && patience > .zero && Self.now - start > .seconds(1)
        if let refusal, response.status.code == 401 {
            if hasWaited { return .tokenExpired(refusal) }
            // The file may have got a new token since it was read.
            if !isRepeated {
                return try exchange(
                    with: node, method, path, body, within: time, patience: patience,
                    isRepeated: true)
            }
        }
        guard response.isFromNode(method: method, path: path) else {
            guard method == "POST" || method == "DELETE", response.mayBeForwarded || hasWaited
            else { throw HTTPClient.Failure.unavailable(response.foreignCause) }
            let isTimeout = hasWaited && ![502, 503].contains(response.status.code)
            return .interrupted(
                why: response.foreignCause, isTimeout: isTimeout || response.status.code == 504)
        }
        if let refusal { throw refusal }
        guard response.status != .serviceUnavailable else {
            throw HTTPClient.Failure.unavailable(response.detail)
        }
        return .answered(response)
    }

    /// Posts what may be done twice, such as taking a lock: if a node ends before it has answered, another
    /// one is asked, with what is left of the time.
    ///
    /// - Parameter path: names what is wanted, given how long the node may wait for it.
    func post(
        for time: Interval, isNamed: Bool = false, _ path: (_ left: Interval) -> String
    ) throws -> HTTPResponse {
        var client = self
        if isNamed {
            client.fields.append(
                "Idempotency-Key", String(UInt64.random(in: 0 ... .max), radix: 36))
        }
        let end = Self.now + (isNamed ? timeout : time)
        /// Why nobody knows what became of an earlier request.
        var lost: String?
        while true {
            let left = max(.zero, end - Self.now)
            do {
                let wait = isNamed ? .zero : left
                switch try client.exchange("POST", path(wait), [], patience: wait) {
                case .answered(let response):
                    let code = response.status.code
                    // The lease that the name stands for is over, or there are too many names: it is asked without one.
                    if isNamed, code == 429 || code == 409 && lost != nil {
                        return try ask("POST", path(.zero))
                    }
                    // The node that ended may have taken it for us: then we are in our own way for a while.
                    let isTaken = !isNamed && lost != nil && [409, 423].contains(code)
                    let hasEnded = [502, 504].contains(code)
                    guard isTaken || hasEnded && left > .zero else { return response }
                    lost = lost ?? response.detail
                case .interrupted(let why, let isTimeout):
                    if !isTimeout || left == .zero { lost = lost ?? why }
                // The next request has a new token, or is refused at once.
                case .tokenExpired: break
                }
            } catch HTTPClient.Failure.unknown(let why) where left > .zero {
                lost = why
            } catch HTTPClient.Failure.unavailable where lost != nil {
                throw HTTPClient.Failure.unknown(lost ?? "")
            }
            if let lost, left == .zero { throw HTTPClient.Failure.unknown(lost) }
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
    /// The time as nodes want it, to the millisecond.
    var inSeconds: Double { Double(milliseconds) / 1_000 }
}

extension HTTPResponse {
    /// Says why it was not done; returns the exit code.
    func refused() -> Int32 {
        Output.error("parley: \(detail)")
        return status.code < 500 ? 1 : 3
    }
}

/// What a node says of itself and its cluster.
struct NodeReport {
    private let reader = JSONReader()

    init(_ response: HTTPResponse) throws { try reader.parse(response.body) }

    var name: String? { reader.string("node") }
    var role: String { reader.string("role") ?? "" }
    var leader: String? { reader.string("leader") }
    var cluster: String? { reader.string("cluster_id") }
    /// The node that coordinates uploads; nil without a leader, for then nobody takes any. The node goes on naming
    /// the last one that was appointed.
    var presentCoordinator: String? { leader == nil ? nil : reader.string("coordinator") }
    var isReady: Bool { reader.bool("ready") == true }

    /// The members that have not got all images, and how many each of them lacks.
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

extension HTTPClient.Failure: ExitCoded {
    /// No node could do it.
    public var exitCode: Int32 { 3 }
}
