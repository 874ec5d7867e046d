/// An authenticated WebSocket to one node. One task reads it, and passes each event to its channel.
@Loop
final class ChatLink {
    private struct Pending {
        /// The types of the possible responses.
        let types: [String]
        let roomID: String?
        var answer: ChatEvent?
    }

    /// Seconds after which a request fails over, even if the node answers pings.
    static let requestTimeout = 10.0

    let node: Node
    /// Notified after each event, and when the link closes.
    let changed = AsyncCondition()
    var channels: [ChatChannel] = []
    private let cluster: Cluster
    private let socket: WebSocket
    /// The one that was sent last.
    private var token: String
    private var authentication: Task<Void, any Error>?
    private var tasks: [Task<Void, any Error>] = []
    /// Responses do not identify their requests, so these are sent one at a time.
    private let requesting = AsyncSemaphore(permits: 1)
    private var pending: Pending?

    /// Connects and authenticates. The link closes when its last channel is removed.
    init(_ cluster: Cluster, _ node: Node, _ retry: RetryState) async throws {
        self.cluster = cluster
        self.node = node
        token = try await cluster.token(until: retry.deadline)
        // A frozen node still accepts connections. If all nodes time out, assume a slow network.
        let deadline = min(retry.deadline, now() + (retry.hasTriedAll ? 5 : 3.5))
        let connection = try await node.connect(until: deadline)
        do {
            socket = try await WebSocket(over: connection, to: node.address, until: deadline)
        } catch {
            node.discard(connection)
            throw error
        }
        tasks = [spawn { await self.read() }, spawn { try await self.closeWhenNotReady() }]
        do {
            if !token.isEmpty {
                _ = try await request(
                    "authenticate", ["token": .string(token)], for: "authenticated",
                    until: retry.deadline)
            }
        } catch {
            close()
            throw error
        }
        cluster.links.append(self)
    }

    var isOpen: Bool { socket.connection.cause == nil }
    var failure: ConnectionError { ConnectionError(socket.connection.cause ?? "the room was left") }

    func accepts(_ topic: ChatChannel.Topic?) -> Bool {
        guard let topic else { return isOpen }
        return isOpen && !channels.contains { $0.topic == topic }
            && channels.count { $0.topic?.isRoom == topic.isRoom } < topic.limit
    }

    func remove(_ channel: ChatChannel) {
        channels.removeAll { $0 === channel }
        if channels.isEmpty { close() }
    }

    /// A `cause` marks the node as failed, and makes the client fail over.
    func close(because cause: String? = nil) {
        guard !tasks.isEmpty else { return }
        if let cause {
            node.lastFailure = cause
            cluster.failOver(from: node)
            socket.connection.close(cause)
        }
        authentication?.cancel()
        for task in exchange(&tasks, with: []) { task.cancel() }
        node.discard(socket.connection)
        cluster.links.removeAll { $0 === self }
        changed.notify()
    }

    /// Omits `null` fields.
    func post(_ type: String, _ fields: [String: JSON]) throws {
        let data = JSON.object(fields.filter { $0.value != .null })
        socket.post(try JSON.encode(["type": .string(type), "data": data]))
    }

    /// Waits for a response of type `answer`.
    func request(
        _ type: String, _ fields: [String: JSON], for answer: String, until deadline: Double
    ) async throws -> ChatEvent {
        guard try await requesting.acquire(until: deadline) else {
            throw ConnectionError("timed out")
        }
        let done = AsyncCondition()
        var result: Result<ChatEvent, any Error>?
        // Even if the caller is cancelled, the next request must not get this one's response.
        spawn { [self] in
            do {
                result = .success(try await response(to: type, fields, answer))
            } catch {
                result = .failure(error)
            }
            requesting.release()
            done.notify()
        }
        try await done.wait(until: deadline) { result != nil }
        guard let event = try result?.get() else { throw ConnectionError("timed out") }
        if event.isRefusal { throw event.error(from: node) }
        return event
    }

    private func response(
        to type: String, _ fields: [String: JSON], _ answer: String
    ) async throws -> ChatEvent {
        pending = Pending(
            types: [answer, "\(type)_error", "error"], roomID: fields["room_id"]?.string)
        defer { pending = nil }
        try post(type, fields)
        try await changed.wait(until: now() + Self.requestTimeout) {
            pending?.answer != nil || !isOpen
        }
        if let event = pending?.answer { return event }
        close(because: "timed out")
        throw failure
    }

    private func read() async {
        do {
            while true {
                try await changed.wait { !channels.contains(where: \.isBacklogged) || !isOpen }
                dispatch(try ChatEvent(await socket.receive(until: .infinity)))
                changed.notify()
            }
        } catch {
            close(because: (error as? ConnectionError)?.cause)
        }
    }

    private func dispatch(_ event: ChatEvent) {
        if event.data.errorCode == "UNAUTHENTICATED" { cluster.onRefused(token) }
        if event.type == "authenticated", let expiresIn = event.data.expiresIn {
            authenticate(before: now() + expiresIn)
        }
        if let pending, pending.answer == nil, pending.types.contains(event.type),
            pending.roomID == nil || event.data.roomId ?? pending.roomID == pending.roomID
        {
            self.pending?.answer = event
        } else {
            for channel in channels { channel.receive(event) }
        }
    }

    /// A partitioned node still answers pings, but receives no new messages.
    private func closeWhenNotReady() async throws {
        var failures = 0
        while failures < 2 {
            try await cluster.sleep(until: now() + 5)
            guard isOpen else { return close() }
            let answer = try? await node.check("/ready")
            failures = answer?.status == 503 ? failures + 1 : 0
        }
        close(because: "it is not ready")
    }

    /// Sends a fresh token after half of the remaining lifetime, and repeats until one is accepted.
    private func authenticate(before end: Double) {
        guard cluster.token.isRenewable, isOpen else { return }
        authentication?.cancel()
        authentication = spawn { [self] in
            while true {
                try await AsyncCondition().sleep(until: now() + max(1, (end - now()) / 2))
                let deadline = now() + cluster.timeout
                guard let fresh = try? await cluster.token(until: deadline, replacing: token) else {
                    continue
                }
                token = fresh
                try post("authenticate", ["token": .string(token)])
            }
        }
    }
}
