import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// Why a command that uses a `DataClient` cannot go on.
struct DataError: Error, CustomStringConvertible, ExitCodeProviding {
    let description: String
    let exitCode: Int32

    /// With the `status` of a refusal, a full cluster gets its own exit code.
    init(_ text: String, status: Int = 0) {
        description = text
        exitCode = status == 507 ? 3 : 1
    }
}

/// Reads and changes a cluster's data over its public routes, one page at a time.
///
/// Its changes have keys, so all requests can be repeated. Unlike `NodeClient`, it stays with the node that has last
/// answered, so that a hung node costs one timeout, and not one for each of a million requests.
final class DataClient {
    private let options: NodeClient
    /// The node in use, followed by those that have not been tried in this round.
    private var candidates: [HTTPClient] = []
    /// Nil if each request has its own connection.
    private let reads: ReadConnections?

    private static let temporaryStatuses = [429, 502, 503, 504]
    private static let acceptsJSON: HTTPFields = ["Accept": "application/json"]
    private static let rangeBytes = 4 << 20
    private static let bulkCount = 200
    /// The most that a request's body may have, less the object around the operations.
    static let bulkBytes = (1 << 20) - 32

    /// One change in a bulk.
    struct Operation {
        let method: String
        let path: String
        var body: [UInt8] = []

        /// An upper bound, with the names of the members and the key.
        var size: Int { path.utf8.count + body.count + 160 }
    }

    /// - Parameter readsAhead: Keeps connections open, and requests pages before they are needed.
    init(_ options: NodeClient, readsAhead: Bool = false) {
        self.options = options
        reads = readsAhead ? ReadConnections() : nil
    }

    /// How long one node may take to respond.
    var attemptTimeout: Interval { min(options.timeout, .seconds(10)) }

    // MARK: Reading

    /// Calls `body` for each page of a list. Returns false if the list does not exist, or no longer.
    ///
    /// - Parameter readsAhead: For a list whose `next` is a number, and whose pages are soon done.
    private func pages(
        of path: String, readsAhead: Bool = false, _ body: (JSONObject) throws -> Void
    ) throws -> Bool {
        let prefix = "\(path)\(path.contains("?") ? "&" : "?")after="
        func following(_ page: [UInt8]) -> String? {
            readsAhead ? page.lastNumber(named: "next").map { prefix + "\($0)" } : nil
        }
        var target = path
        while let page = try get(target, following: following) {
            try body(page)
            guard let next = page.string("next") else { return true }
            target = prefix + pathSegment(next)
        }
        return false
    }

    /// Calls `body` for each page of a queue's jobs in one state.
    func jobs(of queuePath: String, in state: String, _ body: (JSONLines) throws -> Void) throws {
        let path = "\(queuePath)/messages?limit=100&state=\(state)"
        guard try pages(of: path, readsAhead: true, { try body($0.lines("messages")) }) else {
            throw DataError("GET \(path): not found")
        }
    }

    /// Calls `body` for each item of a list that must exist.
    func forEach(_ key: String, of path: String, _ body: (JSONObject) throws -> Void) throws {
        guard try pages(of: path, { try $0.objects(key).forEach(body) }) else {
            throw DataError("GET \(path): not found")
        }
    }

    /// Calls `body` for each page of a room's messages, from the oldest up to the number `last`.
    /// Returns false if the room is deleted.
    func history(of room: JSONObject, upTo last: Int? = nil, _ body: (JSONLines) throws -> Void)
        throws -> Bool
    {
        guard let prefix = room.historyPrefix(upTo: last) else { return true }
        func following(_ page: [UInt8]) -> String? {
            guard let last, let number = page.lastNumber(named: "sequence_number") else {
                return nil
            }
            return number < last ? prefix + "\(number)" : nil
        }
        var after = "0"
        while let page = try get(prefix + after, following: following) {
            let messages = page.lines("messages")
            try body(messages)
            guard page.cell("has_more") == "true", let message = messages.last else { return true }
            after = message.cell("sequence_number")
        }
        return false
    }

    /// Requests the first pages of a room's rosters, users and history together.
    func readAhead(in room: JSONObject, upTo last: Int?) {
        let rosters = [Roster.readers, .subscribers, .restricted].map(room.path)
        let paths = rosters + [room.usersPath, room.historyPrefix(upTo: last).map { $0 + "0" }]
        readAhead(paths.compactMap { $0 })
    }

    private func readAhead(_ paths: [String]) {
        guard let node = candidates.first else { return }
        reads?.sendAhead(paths, Self.acceptsJSON, to: node, within: attemptTimeout)
    }

    /// Calls `body` for each user of a private room, with the user's role. Returns false if the room
    /// is deleted.
    func users(of room: JSONObject, _ body: (String, String) throws -> Void) throws -> Bool {
        guard let path = room.usersPath else { return true }
        return try pages(of: path) { page in
            for (name, role) in page.usersWithRoles { try body(name, role) }
        }
    }

    /// Calls `body` for each user who has joined a room and is online, unless the room is deleted.
    func members(of room: JSONObject, _ body: (String) -> Void) throws {
        guard room.cell("member_count") != "0" else { return }
        _ = try pages(of: room.roomPath + "/members") { $0.values("members").forEach(body) }
    }

    /// Calls `body` for each entry of one of a room's rosters, unless the room is deleted.
    func forEach(_ roster: Roster, of room: JSONObject, _ body: (JSONObject) throws -> Void) throws
    {
        guard let path = room.path(of: roster) else { return }
        _ = try pages(of: path) { try $0.objects(roster.listName).forEach(body) }
    }

    /// Calls `body` for each attachment of a room, unless the room is deleted.
    func images(of room: JSONObject, _ body: (JSONObject) throws -> Void) throws {
        _ = try readAttachment(in: room) {
            try pages(of: "/images?room=\(pathSegment(room.cell("room_id")))") {
                try $0.objects("images").forEach(body)
            }
        }
    }

    /// Passes an image to `consume` in pieces. Returns false if it is deleted.
    func download(_ image: JSONObject, _ consume: ([UInt8]) throws -> Void) throws -> Bool {
        let length = Int(image.cell("length")) ?? 0
        for start in stride(from: 0, to: length, by: Self.rangeBytes) {
            let end = min(start + Self.rangeBytes, length)
            let range: HTTPFields = ["Range": "bytes=\(start)-\(end - 1)"]
            let bytes = try readAttachment(in: image) { try request("GET", image.imagePath, range) }
            guard case let bytes?? = bytes else { return false }
            guard bytes.count == end - start else {
                throw DataError(
                    "GET \(image.imagePath): got \(bytes.count) bytes instead of \(end - start); "
                        + "a proxy must pass on the header field Range")
            }
            try consume(bytes)
        }
        return true
    }

    /// Nil if the image or its room is deleted. A node tells that only to callers who may read all
    /// images. The moderator of a room gets 403 instead, although it may still read the room.
    private func readAttachment<Value>(in room: JSONObject, _ read: () throws -> Value) throws
        -> Value?
    {
        do {
            return try read()
        } catch let refusal as AccessRefusal {
            guard refusal.response.status.code == 403, room.string("room_id") != nil else {
                throw refusal
            }
            _ = try get(room.roomPath)
            return nil
        }
    }

    /// Nil if there is no such thing.
    ///
    /// - Parameter following: Guesses the path of the next request from the unparsed response.
    func get(_ path: String, following: ([UInt8]) -> String? = { _ in nil }) throws -> JSONObject? {
        guard let body = try request("GET", path, Self.acceptsJSON) else { return nil }
        if let next = following(body) { readAhead([next]) }
        let page = JSONObject(body)
        // It would otherwise pass for the empty last page of a list.
        guard !page.names.isEmpty else { throw DataError("GET \(path): the response is not JSON") }
        return page
    }

    // MARK: Changing

    func post(_ path: String, _ body: [UInt8] = []) throws -> JSONObject {
        guard let answer = try request("POST", path, ["Content-Type": "application/json"], body)
        else { throw DataError("POST \(path): not found") }
        return JSONObject(answer)
    }

    /// Bans a user from a room, unless the room is deleted.
    func ban(_ user: String, from room: JSONObject, _ terms: RestrictionTerms) throws {
        let path = "\(room.roomPath)/restrictions/\(pathSegment(user))\(terms.query(for: .banned))"
        _ = try request("PUT", path, ["Content-Type": "application/json"], terms.body)
    }

    /// Deletes in bulks. What is already gone counts as deleted.
    func delete(_ paths: [String]) throws {
        try perform(paths.map { Operation(method: "DELETE", path: $0) }) { _, _ in }
    }

    /// Sends the operations in bulks, and reports each success or 404. Throws at any other refusal.
    func perform(_ operations: [Operation], report: (_ status: Int, _ body: JSONObject) -> Void)
        throws
    {
        var rest = operations[...]
        while !rest.isEmpty {
            var bytes = 0
            let fitting = rest.prefix(Self.bulkCount).prefix {
                bytes += $0.size
                return bytes <= Self.bulkBytes
            }
            let count = max(fitting.count, 1)
            try perform(bulk: rest.prefix(count), report: report)
            rest = rest.dropFirst(count)
        }
    }

    private func perform(bulk: ArraySlice<Operation>, report: (Int, JSONObject) -> Void) throws {
        var pending = bulk.enumerated().map { (operation: $1, key: CallKey(slot: $0)) }
        var deadline = NodeClient.now + options.timeout
        while !pending.isEmpty {
            var keys = pending.map(\.key)
            let responses = try send(pending.map(\.operation), &keys)
            var failed: [(operation: Operation, key: CallKey)] = []
            for (index, response) in responses.enumerated() {
                let operation = pending[index].operation
                let status = Int(response.cell("status")) ?? 0
                let body = response.object("body") ?? JSONObject([])
                _ = try keys[index].onAnswer(status: status, problem: status >= 400 ? body : nil)
                guard ![200, 204, 404].contains(status) else {
                    report(status, body)
                    deadline = NodeClient.now + options.timeout
                    continue
                }
                let reason = "\(operation.method) \(operation.path): \(body.cell("detail"))"
                if status == 504 { keys[index].doubt = reason }
                guard Self.temporaryStatuses.contains(status) else {
                    let refusal = DataError(reason, status: status)
                    throw NodeClient.failure(refusal, after: keys[index].doubt)
                }
                guard NodeClient.now < deadline else {
                    let failure = HTTPClient.Failure.unavailable(reason)
                    throw NodeClient.failure(failure, after: keys[index].doubt)
                }
                failed.append((operation, keys[index]))
            }
            pending = failed
            if !failed.isEmpty { usleep(200_000) }
        }
    }

    /// Returns the response to each operation.
    private func send(_ operations: [Operation], _ keys: inout [CallKey]) throws -> [JSONObject] {
        let answer = try request("POST", "/bulk", &keys) { fields in
            let bulk = JSONWriter.object {
                $0.field("operations", objects: Array(operations.indices)) { writer, index in
                    writer.field("method", operations[index].method)
                    writer.field("path", operations[index].path)
                    if let key = fields[index] { writer.field("idempotency_key", key) }
                    guard !operations[index].body.isEmpty else { return }
                    writer.key("body")
                    writer.raw(operations[index].body)
                }
            }
            return (["Content-Type": "application/json"], bulk)
        }
        guard let responses = answer.map({ JSONObject($0).objects("responses") }),
            responses.count == operations.count
        else { throw DataError("POST /bulk: the response does not match the request") }
        return responses
    }

    // MARK: Failover

    /// The body of the response; nil for 404.
    private func request(
        _ method: String, _ path: String, _ headers: HTTPFields = [:], _ body: [UInt8] = []
    ) throws -> [UInt8]? {
        var keys = CallKey(method, path).map { [$0] } ?? []
        return try request(method, path, &keys) { fields in
            var headers = headers
            for case let key? in fields { headers.append("Idempotency-Key", key) }
            return (headers, body)
        }
    }

    /// After an attempt in doubt, any failure but a definite refusal leaves the outcome unknown.
    ///
    /// - Parameter encode: Builds an attempt from the text of each key.
    private func request(
        _ method: String, _ path: String, _ keys: inout [CallKey],
        encode: ([String?]) -> (headers: HTTPFields, body: [UInt8])
    ) throws -> [UInt8]? {
        do {
            return try exchange(method, path, &keys, encode: encode)
        } catch {
            throw NodeClient.failure(error, after: keys.compactMap(\.doubt).first)
        }
    }

    /// Gives up once `--timeout` has passed since the first failure and every node has been tried.
    private func exchange(
        _ method: String, _ path: String, _ keys: inout [CallKey],
        encode: ([String?]) -> (headers: HTTPFields, body: [UInt8])
    ) throws -> [UInt8]? {
        var deadline: Instant?
        var refusers: Set<String> = []
        while true {
            if candidates.isEmpty {
                candidates = try options.addresses().flatMap { server in
                    let nodes = server.eachAddress()
                    return nodes.isEmpty ? [server] : nodes
                }
            }
            guard let node = candidates.first else { throw UsageError("no nodes are listed") }
            let (headers, body) = encode(keys.indices.map { keys[$0].nextField()?.value })
            var reason: String
            var isInDoubt = false
            do {
                let response =
                    if let reads, method == "GET" {
                        try reads.get(path, headers, from: node, within: attemptTimeout)
                    } else {
                        try node.requestWithToken(
                            method, path, headers, body, within: attemptTimeout)
                    }
                if response.isFromNode(method: method, path: path) {
                    if try restarts(&keys, after: response, isBulk: path == "/bulk") { continue }
                    if response.status.code < 300 { return response.body }
                    if response.isAbsent { return nil }
                    reason = "\(method) \(path): \(response.detail)"
                    guard Self.temporaryStatuses.contains(Int(response.status.code)) else {
                        throw DataError(reason, status: Int(response.status.code))
                    }
                    isInDoubt = [502, 504].contains(response.status.code)
                } else {
                    reason = response.notFromNodeMessage
                    isInDoubt = response.mayHaveBeenForwarded
                }
            } catch let failure as HTTPClient.Failure {
                reason = failure.reason
                // For a PUT, `HTTPClient` does not tell whether it was sent.
                isInDoubt = failure == .unknown(reason) || method == "PUT"
            } catch let refusal as AccessRefusal where refusal.clock != nil {
                // Only this node's clock may be wrong, so try the others once.
                guard refusers.insert("\(node.address)").inserted else { throw refusal }
                reason = refusal.description
            }
            for index in keys.indices where isInDoubt { keys[index].doubt = reason }
            candidates.removeFirst()
            reads?.reset()
            if candidates.isEmpty {
                if let deadline, NodeClient.now > deadline {
                    throw HTTPClient.Failure.unavailable("\(node.endpoint): \(reason)")
                }
                usleep(200_000)
            }
            deadline = deadline ?? NodeClient.now + options.timeout
        }
    }

    /// True if the node only asks for the request to be sent again at once.
    private func restarts(
        _ keys: inout [CallKey], after response: HTTPResponse, isBulk: Bool
    ) throws -> Bool {
        // The success of a bulk says nothing about its operations.
        guard !keys.isEmpty, !isBulk || response.status.code == 428 else { return false }
        return try keys.indices.map { try keys[$0].onResponse(response) }.allSatisfy { $0 }
    }
}

extension JSONObject {
    var roomPath: String { "/rooms/\(pathSegment(cell("room_id")))" }
    var imagePath: String { "/images/\(pathSegment(cell("id")))" }

    // The paths of a room's lists are nil if it cannot have entries in them.

    fileprivate var usersPath: String? { cell("private") == "true" ? roomPath + "/users" : nil }

    fileprivate func path(of roster: Roster) -> String? {
        guard roster == .readers || cell("private") != "true" else { return nil }
        return "\(roomPath)/\(roster.listName)\(roster == .readers ? "?readers=true" : "")"
    }

    /// Ends with `after=`.
    fileprivate func historyPrefix(upTo last: Int?) -> String? {
        guard last != 0 else { return nil }
        return "\(roomPath)/messages?limit=200\(last.map { "&before=\($0 + 1)" } ?? "")&after="
    }
}

extension Roster {
    fileprivate var listName: String { self == .restricted ? "restrictions" : "subscribers" }
}

extension [UInt8] {
    /// The number, with or without quotes, in the last JSON member of this name. It may be a member
    /// of a user's data, so this is only a guess.
    fileprivate func lastNumber(named name: String) -> Int? {
        let key = Array("\"\(name)\":".utf8)
        guard
            let start = indices.last(where: { self[$0] == key[0] && self[$0...].starts(with: key) })
        else { return nil }
        let value = self[(start + key.count)...].drop { $0 == UInt8(ascii: "\"") }
        return Int(String(decoding: value.prefix { $0 &- 0x30 < 10 }, as: UTF8.self))
    }
}
