/// An authenticated WebSocket to one node.
@Loop
final class ChatLink {
    /// Seconds after which a request fails over, even if the node answers pings.
    static let requestTimeout = 10.0

    let node: Node
    private let cluster: Cluster
    private let socket: WebSocket
    private var authentication: Task<Void, any Error>?
    private var watch: Task<Void, any Error>?

    /// Tries the nodes until `prepare` succeeds on one. The caller closes the link.
    static func open<Value>(
        _ cluster: Cluster, _ prepare: @Loop (ChatLink, _ deadline: Double) async throws -> Value
    ) async throws -> (ChatLink, Value) {
        var retry = RetryState(cluster, until: now() + cluster.timeout)
        var mayRenewToken = cluster.token.isRenewable
        while true {
            let node = try await retry.node()
            let token = try await cluster.token(until: retry.deadline)
            var link: ChatLink?
            do {
                // A frozen node still accepts connections. If all nodes time out, assume a slow
                // network.
                let deadline = min(retry.deadline, now() + (retry.hasTriedAll ? 5 : 3.5))
                let new = try await ChatLink(cluster, node, until: deadline)
                link = new
                if !token.isEmpty {
                    _ = try await new.request(
                        "authenticate", ["token": .string(token)], for: "authenticated",
                        until: retry.deadline)
                }
                let value = try await prepare(new, retry.deadline)
                node.lastFailure = nil
                return (new, value)
            } catch {
                link?.close()
                retry.status =
                    (error as? ParleyError)?.status ?? (error as? ConnectionError)?.status
                if retry.status == 401, mayRenewToken {
                    mayRenewToken = false
                    continue
                }
                guard let cause = temporaryCause(of: error) else { throw error }
                node.lastFailure = cause
            }
            try await retry.recordFailure(at: node, retryAfter: retry.status == 429 ? 1 : 0)
        }
    }

    /// Nil if a retry cannot help.
    static func temporaryCause(of error: any Error) -> String? {
        if let error = error as? ParleyError, error.isTemporary { return error.detail }
        return (error as? ConnectionError)?.cause
    }

    private init(_ cluster: Cluster, _ node: Node, until deadline: Double) async throws {
        (self.cluster, self.node) = (cluster, node)
        let connection = try await node.connect(until: deadline)
        do {
            socket = try await WebSocket(over: connection, to: node.address, until: deadline)
        } catch {
            node.discard(connection)
            throw error
        }
    }

    var isOpen: Bool { socket.connection.cause == nil }

    /// A `cause` marks the node as failed, and makes the client fail over.
    func close(because cause: String? = nil) {
        if let cause {
            node.lastFailure = cause
            cluster.failOver(from: node)
            socket.connection.close(cause)
        }
        authentication?.cancel()
        watch?.cancel()
        node.discard(socket.connection)
    }

    /// A partitioned node still answers pings, but receives no new messages.
    func closeWhenNotReady() {
        watch = spawn { [self] in
            var failures = 0
            while failures < 2 {
                try await cluster.sleep(until: now() + 5)
                guard isOpen else { return }
                let answer = try? await node.check("/ready")
                failures = answer?.status == 503 ? failures + 1 : 0
            }
            close(because: "it is not ready")
        }
    }

    /// Omits `null` fields.
    func post(_ type: String, _ fields: [String: JSON]) throws {
        let data = JSON.object(fields.filter { $0.value != .null })
        socket.post(try JSON.encode(["type": .string(type), "data": data]))
    }

    /// Waits for a response of type `answer`. Only for a link that has not joined a room.
    func request(
        _ type: String, _ fields: [String: JSON] = [:], for answer: String, until deadline: Double
    ) async throws -> ChatEvent {
        try post(type, fields)
        let deadline = min(deadline, now() + Self.requestTimeout)
        while true {
            let event = try await next(until: deadline)
            // NAME_TAKEN includes the room's ID, so it counts as a success.
            let isTaken = event.data.errorCode == "NAME_TAKEN"
            if event.isRefusal, !isTaken { throw event.error(from: node) }
            if event.type == answer { return event }
        }
    }

    func next(until deadline: Double = .infinity) async throws -> ChatEvent {
        let event = try ChatEvent(await socket.receive(until: deadline))
        if event.type == "authenticated", let expiresIn = event.data.expiresIn {
            authenticate(before: now() + expiresIn)
        }
        return event
    }

    /// Sends a fresh token after half of the remaining lifetime, and repeats until one is accepted.
    private func authenticate(before end: Double) {
        guard cluster.token.isRenewable, isOpen else { return }
        authentication?.cancel()
        authentication = spawn { [self] in
            while true {
                try await AsyncCondition().sleep(until: now() + max(1, (end - now()) / 2))
                guard let token = try? await cluster.token(until: now() + cluster.timeout) else {
                    continue
                }
                try post("authenticate", ["token": .string(token)])
            }
        }
    }
}
