import Foundation

/// One node: its connection pool, and single request attempts.
@Loop
final class Node {
    struct NoResponseError: Error {
        let cause: String
        /// False if the node cannot have received the request.
        let wasSent: Bool
        /// The latest time at which the node may have been processing it.
        let aliveUntil: Double
    }

    private static let silent = "no response, not even from /health"
    private nonisolated static let minHandshakeTimeout = 0.5

    nonisolated let address: Address
    /// One resolved address of the host name, or nil to connect to the host as written.
    nonisolated let ip: String?
    private let caFile: String?
    /// The node is probed after this much silence, early enough to try the others.
    private let probeInterval: Double
    private var idle: [(connection: Connection, since: Double)] = []
    private var busy: [ObjectIdentifier: Connection] = [:]
    private var isClosed = false
    private(set) var isRetired = false
    private var lastResponseAt = -Double.infinity
    /// The `/health` request in flight, shared by all waiting requests.
    private var probe: Task<Void, any Error>?
    /// Nil if the last attempt succeeded.
    var lastFailure: String?
    /// Its clock has seemed wrong.
    var isSkewed = false
    /// Reads have their own bulks, so that they never wait for a disk.
    private(set) lazy var reads = Batcher(self)
    private(set) lazy var changes = Batcher(self)
    private var bulkRefusedAt = -Double.infinity
    private var ackListRefusedAt = -Double.infinity
    /// The address of a removed machine or pod is silent, so a TCP handshake gets little time at
    /// first. That time doubles with each timeout, for slow networks.
    private var handshakeTimeout = Node.minHandshakeTimeout

    nonisolated init(_ address: Address, ip: String?, caFile: String?, timeout: Double) {
        probeInterval = min(5, max(0.25, timeout / 4))
        self.address = address
        self.ip = ip
        self.caFile = caFile
    }

    /// Identifies the node in errors.
    var label: String { address.url + (ip.map { " at \($0)" } ?? "") }

    var isBusy: Bool { !busy.isEmpty }

    /// False for a minute after a proxy has blocked `/bulk`.
    var acceptsBulks: Bool { now() - bulkRefusedAt >= 60 }

    /// False for a minute after a proxy has blocked a list of receipts.
    var acceptsAckLists: Bool { now() - ackListRefusedAt >= 60 }

    func onAckListRefused() { ackListRefusedAt = now() }

    /// True if the operations of the bulk that got this response must be sent singly.
    func refusesBulk(_ answer: Parley.Answer) -> Bool {
        if [403, 404, 405].contains(answer.status) { bulkRefusedAt = now() }
        return Bulk.isRefused(answer)
    }

    /// Opens a new connection. Pass it to `discard` when done.
    func connect(until deadline: Double) async throws -> Connection {
        guard !isClosed else { throw ConnectionError("the client is closed") }
        let connection = Connection()
        busy[ObjectIdentifier(connection)] = connection
        let start = now()
        let seconds = min(5, handshakeTimeout)
        do {
            try await connection.open(
                address, ip: ip, caFile: caFile, handshakeTimeout: seconds, until: deadline)
            handshakeTimeout = max(Self.minHandshakeTimeout, 4 * (now() - start))
        } catch {
            if now() - start >= seconds { handshakeTimeout = 2 * seconds }
            discard(connection)
            throw error
        }
        return connection
    }

    func discard(_ connection: Connection) {
        connection.close()
        busy[ObjectIdentifier(connection)] = nil
    }

    func close() {
        isClosed = true
        for connection in idle.map(\.connection) + busy.values { discard(connection) }
        idle = []
    }

    /// Lets in-flight requests finish, and stops pooling connections.
    func retire() {
        isRetired = true
        idle = []
    }

    /// Sends a request once. If that fails or is cancelled, the socket is closed.
    ///
    /// - Parameters:
    ///   - route: the method and path, which determine what a node's response looks like.
    ///   - attemptTimeout: seconds to connect, and again until the response starts.
    ///   - wait: seconds that the node may hold the request, added to `attemptTimeout` and
    ///     `deadline`.
    ///   - probeInterval: shortens the node's own. With nil, the node is not probed.
    ///   - late: takes over the socket instead, if the request was sent.
    func send(
        _ request: [UInt8], to route: (method: String, path: String), until deadline: Double,
        attemptTimeout: Double = .infinity, wait: Double = 0, probeInterval: Double? = .infinity,
        operationCount: Int = 1, late: LateResponses? = nil
    ) async throws -> Parley.Answer {
        let connection: Connection
        let start = now()
        do {
            connection = try await idleOrNewConnection(
                for: operationCount, until: min(deadline, start + attemptTimeout))
        } catch let failure as ConnectionError {
            throw NoResponseError(cause: failure.cause, wasSent: false, aliveUntil: start)
        }
        if operationCount > 1 { connection.bulkLoad.add(operationCount) }
        let watch = probeInterval.map { interval in
            spawn { try await self.watch(connection, every: min(interval, self.probeInterval)) }
        }
        defer { watch?.cancel() }
        connection.transcript = late == nil ? nil : []
        // A node that refuses a large body responds and closes before it has read all of it.
        let wasWritten = (try? await connection.write(request, until: deadline)) != nil
        do {
            let answer = try await readResponse(
                on: connection, to: route, headUntil: min(deadline, now() + attemptTimeout) + wait,
                bodyUntil: deadline + wait)
            connection.transcript = nil
            if !answer.isForeign { lastResponseAt = now() }
            // A new connection may reach another instance of a proxy.
            let isLast =
                answer.headers["connection"]?.lowercased() == "close" || answer.isForeign
                || isRetired
            if isLast || !wasWritten { discard(connection) } else { keep(connection) }
            return answer
        } catch {
            if let late, wasWritten {
                if wait > 0 { connection.stopSending() }
                connection.input = exchange(&connection.transcript, with: nil)?[...] ?? []
                late.add { [self] end in
                    defer { discard(connection) }
                    return try await readResponse(
                        on: connection, to: route, headUntil: end, bodyUntil: end)
                }
            } else {
                // A node begins an upload before it has the whole body.
                late?.markInDoubt()
                discard(connection)
            }
            guard let cause = (error as? ConnectionError)?.cause else { throw error }
            let aliveUntil = cause == Self.silent ? max(start, lastResponseAt) : now()
            throw NoResponseError(cause: cause, wasSent: true, aliveUntil: aliveUntil)
        }
    }

    private func readResponse(
        on connection: Connection, to route: (method: String, path: String), headUntil: Double,
        bodyUntil: Double
    ) async throws -> Parley.Answer {
        var answer = try await connection.readHead(from: address.url, until: headUntil)
        if route.method != "HEAD", answer.status != 101 {
            answer.bytes = try await connection.readBody(after: answer, until: bodyUntil)
        }
        answer.isForeign = !answer.isFromNode(method: route.method, path: route.path)
        return answer
    }

    private func idleOrNewConnection(
        for operationCount: Int, until deadline: Double
    ) async throws -> Connection {
        try Task.checkCancellation()
        // A node limits the rate of operations per connection. Bulks spread over as many
        // connections as the separate requests would have used.
        let mayOpen = operationCount > 1 && idle.count < Cluster.maxConcurrentRequests
        while let index = idle.lastIndex(where: { !mayOpen || $0.connection.bulkLoad.hasRoom }) {
            let (connection, since) = idle.remove(at: index)
            // Nodes and firewalls drop idle connections, which would lose the request.
            guard now() - since < 20, connection.isUsable else { continue }
            busy[ObjectIdentifier(connection)] = connection
            return connection
        }
        return try await connect(until: deadline)
    }

    private func keep(_ connection: Connection) {
        busy[ObjectIdentifier(connection)] = nil
        idle.append((connection, now()))
        if idle.count > Cluster.maxConcurrentRequests { idle.removeFirst() }
    }

    /// A paused node keeps its sockets open. Only `/health` distinguishes it from a long poll.
    private func watch(_ connection: Connection, every probeInterval: Double) async throws {
        var due = now() + probeInterval
        var failures = 0
        while failures < 2 {
            try await AsyncCondition().sleep(until: due)
            let since = now() - probeInterval
            if lastResponseAt <= since {
                probe = probe ?? spawn { try await self.probeHealth() }
                _ = await probe?.result
            }
            failures = lastResponseAt > since ? 0 : failures + 1
            due = lastResponseAt + probeInterval
        }
        try Task.checkCancellation()
        connection.close(Self.silent)
    }

    private func probeHealth() async throws {
        defer { probe = nil }
        // A proxy may hide the route, so a 4xx response counts as healthy.
        let answer = try await check("/health", within: max(0.5, 0.4 * probeInterval))
        if answer.status < 500 { lastResponseAt = now() }
    }

    /// Gets `/health` or `/ready`.
    func check(_ path: String, within seconds: Double = 2) async throws -> Parley.Answer {
        let request = try Connection.request("GET", path, to: address)
        return try await send(
            request, to: ("GET", path), until: now() + seconds, probeInterval: nil)
    }
}
