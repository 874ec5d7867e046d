import Foundation

/// A request and its retry policy.
struct Request: Sendable {
    /// The longest wait of one request by `lock` or `work`. Proxies cut off longer ones.
    static let maxWait = 240.0
    static let bytesType = "application/octet-stream"
    private static let grantingIDs: Set = [
        "lock.acquire", "queue.receive", "queue.take", "image.begin",
    ]
    /// A node checks tokens and signals against its own copy, which must have the client's own
    /// revocations and bans. So only these changes go to the leader.
    private static let leaderPrefixes = [
        "lock.", "queue.", "cache.", "register.", "batch", "room.publish",
    ]
    /// A renewal has no time for a detour.
    private static let renewalIDs: Set = ["lock.renew", "queue.extend"]

    let route: Route
    let path: String
    private let routeSuitsLeader: Bool
    private var query: [String] = []
    var headers: [String: String] = [:]
    var body: Data?
    var isRead: Bool
    /// The body is a value for the cache. In a bulk or batch, it travels in Base64.
    let writesBytes: Bool
    /// It may be part of a bulk, unless it waits or is large.
    var mayShare: Bool
    /// The requests in a bulk that the library has put together.
    var operations: [Request] = []
    /// An earlier attempt may have been applied.
    var isInDoubt = false
    /// Whether it is sent again after a lost answer.
    var isRetryable: Bool
    /// Set beforehand only to continue a call. Otherwise `Cluster.perform` makes the key.
    var key: CallKey?
    /// Sending it through this slot keeps the slot's earlier calls from taking effect after it.
    var slot: Slot?
    /// Seconds that the node may hold the request. Each attempt asks for the remaining time.
    var wait = 0.0
    /// Seconds for all attempts; overrides the client's timeout.
    var timeout: Double?
    /// Seconds after which the request fails over, even if the node is healthy.
    var attemptTimeout = 10.0
    /// Seconds of silence after which the node is probed, if that is sooner than usual.
    var probeInterval = Double.infinity
    /// Such a request is never queued behind others.
    var keepsLease = false
    /// The job whose handler makes the request.
    var job = CurrentJob.context
    /// If false, the caller deals with a lack of room.
    var waitsForRoom = true
    /// True for a response that the caller handles, even if it is temporary or leaves a doubt.
    var isExpected: (@Sendable (Parley.Answer) -> Bool)?
    /// What it can be granted that nobody else would give back.
    var grantKind: GrantKind?
    /// Gets the responses that arrive after an attempt was canceled or has timed out.
    var late: LateResponses?
    /// Set for an acknowledgment without a result, which a list of receipts can replace.
    var plainAck: (queue: String, receipt: String)?

    /// The route table says where each parameter goes. Nil parameters are omitted.
    init(_ id: String, _ name: String? = nil, _ parameters: [String: Any?] = [:]) throws {
        guard let route = Route.all[id] else { throw Self.unknownOperation(id) }
        self.route = route
        isRead = route.retry == .unchanged
        isRetryable = route.retry != .never
        routeSuitsLeader =
            Self.leaderPrefixes.contains(where: id.hasPrefix) && !Self.renewalIDs.contains(id)
        writesBytes = id == "cache.set_bytes"
        mayShare = route.isShareable || writesBytes
        var parameters = parameters
        if let start = route.path.firstIndex(of: "{"), let end = route.path.firstIndex(of: "}") {
            guard let name, !name.isEmpty else { throw ParleyError("\(id) needs a name.") }
            // A file name keeps the slashes between its directories.
            let parts = id == "node.file" ? name.components(separatedBy: "/") : [name]
            let text = parts.map(Self.escaped).joined(separator: "/")
            var path = route.path.replacingCharacters(in: start...end, with: text)
            // Some routes have a second parameter, such as a job's ID after the name of its queue.
            for key in ["id", "key", "sequence_number", "user"] where path.contains("{\(key)}") {
                // A proxy would resolve "..", and so address the whole queue.
                guard case let value?? = parameters.removeValue(forKey: key),
                    !["", ".", ".."].contains("\(value)")
                else { throw ParleyError("\(id) needs \(key == "id" ? "an" : "a") \(key).") }
                path.replace("{\(key)}", with: Self.escaped("\(value)"))
            }
            self.path = path
        } else {
            guard name == nil else { throw ParleyError("\(id) takes no name.") }
            path = route.path
        }
        for (key, value) in parameters.sorted(by: { $0.key < $1.key }) {
            if let value { try set(key, to: value) }
        }
        if Self.grantingIDs.contains(id) { grantKind = GrantKind(self) }
    }

    var target: String { target(waiting: wait) }

    func target(waiting seconds: Double) -> String {
        let query = query + (wait > 0 ? ["wait=\(Self.text(seconds))"] : [])
        return query.isEmpty ? path : path + "?" + query.joined(separator: "&")
    }

    /// A request for a grant that does not wait is keyed too, so that it can be repeated and share
    /// a bulk. A caller with its own slot finds out by itself what it was granted.
    var retry: Route.Retry {
        guard route.retry == .attempt, wait == 0, slot == nil else { return route.retry }
        return route.headers.contains(CallKey.header) ? .key : .attempt
    }

    /// The caller's own key takes the place of the library's.
    var hasOwnKey: Bool { key == nil && headers[CallKey.header] != nil }

    var needsKey: Bool { key == nil && !hasOwnKey && (retry == .key || retry == .attempt) }

    var needsCleanup: Bool { late == nil && grantKind != nil }

    /// True for a change that loses nothing if it has to be repeated at another node. The cluster
    /// does not remember a refusal under the caller's own key.
    var suitsLeader: Bool {
        guard operations.isEmpty else { return operations.allSatisfy(\.suitsLeader) }
        return routeSuitsLeader && retry == .key && wait == 0 && !isInDoubt && !hasOwnKey
    }

    var isShareable: Bool { mayShare && wait == 0 && body?.count ?? 0 <= 16 << 10 }

    @Loop
    func bytes(for address: Address, token: String, waiting seconds: Double = 0) throws -> [UInt8] {
        var headers = headers
        if !token.isEmpty { headers["Authorization"] = "Bearer " + token }
        let body = operations.isEmpty ? body : try Bulk.body(of: operations)
        return try Connection.request(
            route.method, target(waiting: seconds), to: address, headers: headers, body: body)
    }

    /// `Data` is sent unchanged, anything else as JSON.
    mutating func setBody(_ value: some Encodable) throws {
        guard route.method != "GET", route.method != "HEAD" else {
            throw ParleyError("\(route.method) \(route.path) takes no body.")
        }
        guard value is Data || !writesBytes else {
            throw ParleyError("The body of cache.set_bytes must be Data.")
        }
        body = try value as? Data ?? JSON.encode(value)
        let isImage = route.path.hasPrefix("/images")
        let type = writesBytes ? Self.bytesType : "application/json"
        headers["Content-Type"] = isImage ? "application/offset+octet-stream" : type
    }

    /// Makes it a repetition of the request that had this key, whose sender takes the grants.
    mutating func repeatCall(with key: CallKey) {
        self.key = key
        isInDoubt = true
        grantKind = nil
    }

    /// For a key without a position. Only a position proves that the cluster has the version.
    mutating func requireClusterVersion() {
        query.append("cluster_version=\(Route.clusterVersion)")
    }

    /// Makes a write conditional on the value's version; 0 means absent.
    mutating func expect(version: Int?) throws {
        guard let version else { return }
        try set(version == 0 ? "If-None-Match" : "If-Match", to: version == 0 ? "*" : "\(version)")
    }

    private mutating func set(_ key: String, to value: Any) throws {
        func normalized(_ name: String) -> String { name.lowercased().filter(\.isLetter) }
        let text = (value as? Date)?.rfc3339 ?? (value as? Double).map(Self.text) ?? "\(value)"
        if let header = route.headers.first(where: { normalized($0) == normalized(key) }) {
            let isVersion = header.hasPrefix("If-") && UInt64(text) != nil
            let field = isVersion ? "\"\(text)\"" : text
            guard headers.updateValue(field, forKey: header) ?? field == field else {
                throw ParleyError("\(header) has two values.")
            }
        } else if ["wait", "timeout"].contains(key), let seconds = Double(text), seconds > 0 {
            wait = seconds
        } else {
            // The node knows the synonyms. It refuses any other name, and suggests the nearest.
            query.append(Self.escaped(key) + "=" + Self.escaped(text))
        }
    }

    private static func unknownOperation(_ id: String) -> ParleyError {
        let distances = Route.all.keys.map { ($0.difference(from: id).count, $0) }
        let nearest = distances.filter { $0.0 <= id.count / 2 }.min { $0 < $1 }
        let hint = nearest.map { " Did you mean \($0.1)?" } ?? ""
        return ParleyError("There is no operation \(id).\(hint)")
    }

    /// Formats without an exponent, and integers without a point. A short time must not become 0.
    private static func text(_ number: Double) -> String {
        Int(exactly: number).map(String.init)
            ?? String(format: "%.3f", number > 0 ? max(0.001, number) : number)
    }

    private static let unreserved = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~")

    /// Also escapes the dot segments "." and ".." (RFC 3986, 5.2.4).
    private static func escaped(_ text: String) -> String {
        let allowed = text == "." || text == ".." ? CharacterSet() : unreserved
        // It fails only for invalid Unicode, which a `String` cannot hold.
        return text.addingPercentEncoding(withAllowedCharacters: allowed)!
    }
}

/// A unique ID for a request, message or owner.
func uniqueName() -> String { UUID().uuidString.lowercased() }

/// Unlike `ProcessInfo.hostName`, this does not wait for a name server.
func hostName() -> String {
    var host = [UInt8](repeating: 0, count: 65)
    gethostname(&host, 64)
    return String(decoding: host.prefix { $0 != 0 }, as: UTF8.self)
}
