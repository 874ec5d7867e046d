import LiveLoop
import Protocols

/// The Redis server to which the queues are copied.
public struct RedisSettings: Equatable, Sendable {
    public var endpoint: Endpoint
    /// The ACL user; empty for the default user.
    public var user: String
    /// The password; empty for none.
    public var password: String
}

/// Drives a node's `QueueCopy`: one connection to Redis, reopened whenever it is lost.
final class RedisLink: StreamHandler {
    /// Exposed for metrics.
    private(set) var copy: QueueCopy
    private unowned let server: LiveNode
    private let settings: RedisSettings
    private let timer: Timer
    private var connector: Connector?
    private var stream: Stream?
    private var codec = RedisCodec()
    private var outbox = Outbox<QueueCopy.Effect>()
    /// The evicted blocks that were read for the next tick.
    private var blocks: [DataBlock] = []
    private var isReading = false
    private var lastError: String?
    /// The state that was logged last: whether the queues are copied, and since when.
    private var loggedState: (isCopied: Bool, since: Instant)?
    let startedAt: Instant

    init(_ server: LiveNode, _ settings: RedisSettings) {
        self.server = server
        self.settings = settings
        copy = QueueCopy(
            node: server.settings.node, user: settings.user, password: settings.password)
        timer = Timer(loop: server.loop)
        startedAt = server.loop.now
        arm()
    }

    /// Closes the connection without reconnecting.
    func stop() {
        timer.close()
        // This clears `stream` before closing it. Otherwise the close callback would restart the
        // timer.
        perform(.close)
    }

    private func arm() {
        let wait = (copy.deadline ?? .distantFuture) - server.loop.now
        timer.start(milliseconds: max(1, wait.milliseconds)) { [unowned self] in
            var input = QueueCopyInput(server.node, live: server.node.liveMembers)
            input.load(exchange(&blocks, with: []))
            step(.tick(input))
            readMissingBlocks()
        }
    }

    private func readMissingBlocks() {
        guard !isReading, !copy.missingBlocks.isEmpty else { return }
        isReading = true
        server.readBlocks(copy.missingBlocks) { [weak self] found in
            self?.blocks = found
            self?.isReading = false
        }
    }

    private func step(_ event: QueueCopy.Event) {
        let wasConnected = copy.isConnected
        let foreignKeys = copy.foreignKeyCount
        copy.step(event, at: server.loop.now, into: &outbox)
        let effects = outbox.effects
        outbox.removeAll()
        for effect in effects { perform(effect) }
        if copy.foreignKeyCount > foreignKeys, let name = copy.lastForeignKey {
            server.log.warning(
                "a queue is not copied to Redis while another program uses its key",
                ["queue": "\(name)"])
        }
        let isLost = wasConnected && !copy.isConnected
        logState(copy.lastError ?? (isLost ? lastError ?? "connection closed" : nil))
        arm()
    }

    private func perform(_ effect: QueueCopy.Effect) {
        switch effect {
        case .connect:
            connector = Connector(
                loop: server.loop, host: settings.endpoint.host, port: settings.endpoint.port
            ) { [unowned self] result in
                connector = nil
                switch result {
                case .success(let stream):
                    self.stream = stream
                    codec = RedisCodec()
                    stream.start(self)
                    step(.connected)
                case .failure(let error):
                    logState("\(error)")
                    step(.closed)
                }
            }
        case .close:
            connector?.cancel()
            connector = nil
            stream.take()?.close()
        case .send(let command): stream?.write { RedisCodec.encode(command, into: &$0) }
        }
    }

    /// Logs one line when the copy fails, and one when it is complete again.
    private func logState(_ failure: String?) {
        let address: LogFields = ["address": "\(settings.endpoint)"]
        if let failure {
            guard loggedState?.isCopied != false else { return }
            loggedState = (false, server.loop.now)
            server.log.warning(
                "the queues are not copied to Redis until this is fixed: \(failure)", address)
        } else if let completedAt = copy.completeAt, loggedState?.isCopied != true,
            completedAt > loggedState?.since ?? .zero
        {
            loggedState = (true, completedAt)
            server.log.info("queues are copied to Redis", address)
        }
    }

    func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
        guard stream === self.stream else { return }
        guard let values = codec.decode(bytes) else {
            lastError = "this is not Redis"
            return stream.close()
        }
        for value in values where stream === self.stream {
            // Log the first error: later ones are often only its consequences.
            if case .error(let text) = value { logState(text) }
            step(.answered(value))
        }
    }

    func streamReachedEnd(_ stream: Stream) {
        lastError = "Redis has closed the connection"
        stream.close()
    }

    func stream(_ stream: Stream, closed end: StreamEnd) {
        guard stream === self.stream else { return }
        self.stream = nil
        if end != .closedLocally { lastError = "\(end)" }
        step(.closed)
    }
}
