import Foundation

/// Selects the node, and retries requests where that is safe.
@Loop
final class Cluster {
    /// Further requests are queued, so that a burst does not exhaust the file descriptors.
    nonisolated static let maxConcurrentRequests = 64

    nonisolated let timeout: Double
    nonisolated let token: TokenSource
    nonisolated let isBatching: Bool
    nonisolated let log: @Sendable (String) -> Void
    nonisolated let cleanups = Cleanups()
    nonisolated let position = LogPosition()
    private let nodes: Result<NodeList, any Error>
    private let semaphore = AsyncSemaphore(permits: maxConcurrentRequests)
    private let tokenExecutor = TokenExecutor()
    /// The function's last token, while it is reused.
    private var keptToken = ""
    /// The call of the function that requests share. It may hang, so later ones make a new call.
    private var tokenFetch: (task: ExternalTask<String>, sharedUntil: Double)?
    /// Notified when the client is closed, and when a token arrives.
    private let changed = AsyncCondition()
    /// They end before the client closes, because their handlers may still need it.
    let workers = RunningWorkers()
    private(set) var isClosed = false
    private var loggedOnce: Set<String> = []
    /// The keys that `cache.load` is loading. `String` would treat two encodings of é as equal.
    var loading: [Data: LoadCall.Group] = [:]
    /// The open WebSockets. There is more than one only if a room is open twice, or one is full.
    var links: [ChatLink] = []
    /// Held while a room looks for a WebSocket, or opens one.
    let connecting = AsyncSemaphore(permits: 1)

    nonisolated init(
        nodes: String, token: TokenSource, timeout: Double, caFile: String?, isBatching: Bool,
        log: @escaping @Sendable (String) -> Void
    ) {
        self.nodes = Result {
            guard timeout > 0 else { throw ParleyError("The timeout must be greater than 0.") }
            let addresses = try Address.list(nodes)
            if !token.isEmpty, let exposed = addresses.first(where: \.isExposed) {
                log("The token is sent unencrypted to \(exposed.url). Use TLS, and https://.")
            }
            return NodeList(addresses, caFile: caFile, timeout: timeout)
        }
        self.token = token
        self.timeout = timeout
        self.isBatching = isBatching
        self.log = log
    }

    func close() async {
        workers.stop()
        guard !workers.isEmpty else { return await shutDown() }
        let closing = spawn { [self] in
            try await workers.waitUntilEnded()
            await shutDown()
        }
        // A handler would wait for itself.
        if CurrentJob.context?.isHeld(by: self) != true { _ = await closing.result }
    }

    private func shutDown() async {
        await cleanups.finish()
        isClosed = true
        tokenFetch?.task.cancel()
        try? nodes.get().close()
        changed.notify()
    }

    func logOnce(_ message: String) {
        if loggedOnce.insert(message).inserted { log(message) }
    }

    // MARK: - Requests

    /// Returns the first response that is not retryable. The caller checks its status.
    ///
    /// A change takes effect at most once, and not after this has returned. A refusal that cannot
    /// promise that is thrown as `outcomeUnknown`.
    func perform(_ request: Request) async throws -> Parley.Answer {
        if request.needsCleanup { return try await performGranting(request) }
        var retry = RetryState(self, until: now() + (request.timeout ?? timeout))
        retry.maxBackoff = min(request.keepsLease ? request.attemptTimeout / 2 : .infinity, timeout)
        if request.isInDoubt { retry.markInDoubt() }
        let waitDeadline = now() + request.wait
        let needsPermit = !request.keepsLease && request.wait == 0
        if needsPermit, try await !semaphore.acquire(until: retry.deadline) { throw retry.failure }
        var hasPermit = needsPermit
        defer { if hasPermit { semaphore.release() } }
        var request = request
        let takesSlot = request.needsKey && request.slot == nil
        if request.needsKey { request.key = CallKey(in: request.slot ?? .take(), position) }
        let key = takesSlot ? request.key : nil
        defer {
            if let key, let late = request.late { late.key = key } else { key?.slot.release() }
        }
        var isWaiting = false
        defer { if isWaiting { request.job?.endWait() } }
        while true {
            let answer = try await tryNodes(request, &retry, waitDeadline: waitDeadline)
            guard let job = request.job, request.waitsForRoom || retry.isInDoubt,
                job.needsRoom(answer)
            else { return answer }
            if answer.isDefinite { request.key?.advance() }
            if job.claimHeadroom(for: &request) { continue }
            try job.checkWait(after: answer)
            if !exchange(&isWaiting, with: true) { job.beginWait(after: answer) }
            if exchange(&hasPermit, with: false) { semaphore.release() }
            try await retry.pauseForRoom(timeout: request.timeout ?? timeout)
            try job.checkWait(after: answer)
            if needsPermit { hasPermit = try await semaphore.acquire(until: retry.deadline) }
            guard hasPermit == needsPermit else { throw retry.failure }
        }
    }

    private func tryNodes(_ request: Request, _ retry: inout RetryState, waitDeadline: Double)
        async throws -> Parley.Answer
    {
        var mayRenewToken = token.isRenewable
        while true {
            let node = try await retry.node(for: request)
            let token = try await self.token(for: retry)
            let sentAt = now()
            let wait = max(0, waitDeadline - now())
            var retryAfter = 0.0
            var mayBeDone = false
            var isRateLimited = false
            do {
                var answer = try await attempt(request, at: node, token: token, wait: wait, &retry)
                // A key yields the first answer again, and a lease has begun with that one.
                answer.sentAt = request.retry == .key ? retry.inDoubtSince ?? sentAt : sentAt
                answer.isRetryInDoubt = retry.isInDoubt
                if request.isExpected?(answer) == true { return answer }
                if !request.operations.isEmpty, node.refusesBulk(answer) { return answer }
                if answer.isDefinite {
                    retry.clearDoubt()
                    answer.isRetryInDoubt = false
                }
                retry.deadline += min(wait, now() - sentAt)
                // A long poll may outlast its token, or a proxy's timeout.
                let hasWaited = wait > 0 && now() - sentAt > 1
                if hasWaited {
                    mayRenewToken = self.token.isRenewable
                    retry.resetBackoff()
                }
                mayBeDone = answer.mayBeDone || answer.isForeign && hasWaited
                if answer.status == 401 { onRefused(token) }
                if answer.status == 401, mayRenewToken, !(answer.isForeign && mayBeDone) {
                    mayRenewToken = false
                    continue
                }
                let isSkewed = answer.status == 401 && hasWrongClock(node, answer.tokenTime)
                if isSkewed, !answer.isForeign { mayBeDone = false }
                let needsRoom = request.job?.needsRoom(answer) == true
                guard answer.isTemporary || isSkewed, !needsRoom else {
                    node.lastFailure = nil
                    if retry.isInDoubt, answer.status >= 400, !needsRoom { throw answer.doubt }
                    return answer
                }
                if answer.isDefinite { request.key?.advance() }
                if mayBeDone { request.late?.markInDoubt() }
                node.lastFailure = answer.failureReason
                retry.status = answer.status
                retryAfter = answer.headers["retry-after"].flatMap { Double($0) } ?? 0
                isRateLimited = answer.status == 429 && !answer.isForeign
            } catch let failure as Node.NoResponseError {
                node.lastFailure = failure.cause
                retry.status = nil
                retry.deadline += min(wait, max(0, failure.aliveUntil - sentAt))
                mayBeDone = failure.wasSent
            }
            if mayBeDone, !request.isRead {
                retry.markInDoubt(since: sentAt)
                if request.hasOwnKey { retry.endBeforeKeyExpires() }
                if !request.isRetryable { retry.deadline = 0 }
            }
            // Being rate limited is no reason to fail over.
            try await retry.recordFailure(at: node, retryAfter: retryAfter, keepNode: isRateLimited)
        }
    }

    /// Sends the request, and again if the node only asks for a newer position.
    private func attempt(
        _ request: Request, at node: Node, token: String, wait: Double, _ retry: inout RetryState
    ) async throws -> Parley.Answer {
        let deadline = retry.attemptDeadline
        while true {
            let answer = try await send(
                request.withKeys(isInDoubt: retry.isInDoubt), to: node, token: token, wait: wait,
                until: deadline)
            if let name = answer.headers[LeaderTracker.header], let nodes = try? nodes.get() {
                nodes.leader.onHint(name, from: node, among: nodes.all)
            }
            // The operations of a bulk have one position.
            guard let offered = answer.offeredPosition, let key = request.keys.first else {
                return request.explainingOlderNode(answer).explainingUnknownRoute(of: request)
            }
            position.update(to: offered)
            guard offered > key.position else {
                return Parley.Answer(
                    status: 503, headers: answer.headers, node: answer.node, bytes: answer.bytes)
            }
            if request.retry == .attempt { continue }
            guard key.canRestart(isInDoubt: retry.isInDoubt) else { throw answer.doubt }
            for key in request.keys { key.restart(at: offered) }
            retry.clearDoubt()
        }
    }

    private func send(
        _ request: Request, to node: Node, token: String, wait: Double, until deadline: Double
    ) async throws -> Parley.Answer {
        func alone() async throws -> Parley.Answer {
            try await node.send(
                request.bytes(for: node.address, token: token, waiting: wait),
                to: (request.route.method, request.route.path), until: deadline,
                attemptTimeout: request.attemptTimeout, wait: wait,
                probeInterval: request.probeInterval,
                operationCount: max(1, request.operations.count), late: request.late)
        }
        guard isBatching, request.isShareable, node.acceptsBulks else { return try await alone() }
        return try await (request.isRead ? node.reads : node.changes)
            .send(request, token: token, until: deadline, alone: alone)
    }

    private func token(for retry: RetryState) async throws -> String {
        do {
            return try await token(until: retry.deadline)
        } catch let error where retry.isInDoubt && !(error is CancellationError) {
            throw ParleyError("No token for a retry: \(error)", kind: .outcomeUnknown)
        }
    }

    /// Returns an empty string if there is no token. Other requests can go on using an `expiring`
    /// token while it is replaced.
    func token(until deadline: Double, replacing expiring: String = "") async throws -> String {
        switch token {
        case .text(let text, let origin): return try CredentialParser.token(text, origin: origin)
        case .function(let function, let isReused):
            if !keptToken.isEmpty, keptToken != expiring { return keptToken }
            if let fetch = tokenFetch, fetch.sharedUntil < now() { tokenFetch = nil }
            let task =
                tokenFetch?.task ?? ExternalTask(on: tokenExecutor, notifying: changed, function)
            if isReused, tokenFetch == nil { tokenFetch = (task, now() + 5) }
            defer { if !isReused { task.cancel() } }
            try await changed.wait(until: deadline) { task.result != nil || isClosed }
            guard !isClosed else { throw ParleyError.closed }
            guard let result = task.result else {
                throw ParleyError("The token function did not return in time.", kind: .unavailable)
            }
            if tokenFetch?.task === task { tokenFetch = nil }
            let fetched = try CredentialParser.token(
                result.get(), origin: "The result of the token function")
            if isReused { keptToken = fetched }
            return fetched
        }
    }

    /// A late refusal must not discard the token's successor.
    func onRefused(_ token: String) { if token == keptToken { keptToken = "" } }

    // MARK: - Nodes

    func allNodes() throws -> [Node] { try nodes.get().all }

    func currentNode(until deadline: Double) async throws -> Node {
        try await nodes.get().current(until: deadline)
    }

    /// True if the node calls a token expired or not yet valid, and this machine's clock disagrees.
    /// If all clocks seem wrong, ours is.
    func hasWrongClock(_ node: Node, _ refused: TokenTime?) -> Bool {
        guard refused?.isAcceptedHere == true else { return false }
        node.isSkewed = true
        return (try? allNodes())?.contains { !$0.isSkewed } == true
    }

    func failOver(from node: Node) { try? nodes.get().failOver(from: node) }

    var otherLeader: Node? { try? nodes.get().otherLeader }

    func dropLeader(_ node: Node) { try? nodes.get().leader.drop(node) }

    /// Returns early when the client is closed.
    func sleep(until deadline: Double) async throws {
        try await changed.wait(until: deadline) { isClosed }
    }
}
