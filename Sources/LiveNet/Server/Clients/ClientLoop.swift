import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols
import Synchronization

/// The port on which a connection was accepted.
enum ClientPort {
    case webSocket
    case http
    case xmlRPC
    case frames
}

/// Serves the clients of one event loop: TLS, parsing, JSON, compression, timeouts and writing.
///
/// ## Overview
///     sockets ◄──► ClientLoop ◄──► Mailbox ◄──► ClientLoops ◄──► LiveNode
///
/// It either has its own thread or shares the node's loop, and behaves the same in both cases. It
/// never touches the node directly; it sends messages through the mailbox.
///
/// ## Function
/// A connection stays on one loop, so that the node's replies to a client keep their order.
final class ClientLoop {
    let loop: Loop
    let log: Log
    private(set) var settings: NodeSettings
    let budgets: ClientBudgets
    let pauses: PauseMonitor
    let reader = JSONReader()
    let messageRequest: MessageRequest
    /// The buffer for encoding WebSocket replies. Empty between them; kept for its storage.
    var spareText: [UInt8] = []
    /// The last short response body, whose storage the next one may use.
    var spareBody: [UInt8] = []
    /// An empty outbox, whose storage a connection borrows for a step.
    var spareOutbox = Outbox<ConversationEffect>()
    private(set) lazy var routeRequest = RouteRequest(reader)
    /// Verifies clients' tokens.
    let keys: AccessKeys
    let keyWaiters: KeyWaiters
    /// The node reads them for `/metrics`.
    let counters = Mutex(Counters())
    var view = ClusterView()
    var downloads = DownloadQueue(limit: 4)
    var recentPayloads = RecentPayloads()
    /// The loop's index among all loops.
    private let loopIndex: Int
    private let mailbox: Mailbox
    private var inputs: InputScheduler
    private var outgoing = MessageBatch<NodeMessage>()
    private var incoming = MessageBatch<LoopMessage>()
    /// Indexed by `ConnectionID.slot` divided by the number of loops.
    private var connections: [BaseConnection?] = []
    /// Empty between calls of `readMessages`; kept for its storage.
    private var batch = FanOutBatch()
    private var timers = TimerHeap<Instant, ConnectionID>()
    private let timer: Timer
    private var timerAt = Instant.distantFuture
    private var cachedDate = (until: Instant.zero, field: HTTPFields())
    /// An empty array whose storage the connections use for short reads.
    var spareInput: [UInt8] = []

    /// The maximum number of connection timers that fire before the streams are flushed.
    private static let maxTimersPerRound = 256
    /// After this many bytes from clients, their requests go to the node without waiting for the
    /// end of the iteration.
    private static let batchBytes = 256 << 10

    init(
        loopIndex: Int, loop: Loop, log: Log, settings: NodeSettings, budgets: ClientBudgets,
        pauses: PauseMonitor,
        mailbox: Mailbox
    ) {
        self.loopIndex = loopIndex
        self.loop = loop
        self.log = log
        self.settings = settings
        self.budgets = budgets
        self.pauses = pauses
        self.mailbox = mailbox
        messageRequest = MessageRequest(reader)
        keys = AccessKeys(
            cluster: settings.keySource == .cluster ? settings.key : nil, issuers: settings.issuers)
        keyWaiters = KeyWaiters(loop: loop)
        inputs = InputScheduler(limits: settings.limits, access: settings.access)
        timer = Timer(loop: loop)
        loop.onIterationEnd { [unowned self] in inputs.endIteration() }
        loop.onMessageExchange { [unowned self] in
            readMessages()
            postMessages()
        }
    }

    // MARK: Connections

    /// Starts serving a connection that the node has accepted.
    func accept(_ socket: Socket, as id: ConnectionID, at port: ClientPort, _ tls: TLSContext?) {
        let stream = Stream(loop: loop, socket)
        stream.certificate = tls
        switch port {
        case .webSocket: ClientConnection.accept(stream, id, .webSocket, self)
        case .http: ClientConnection.accept(stream, id, .http, self)
        case .xmlRPC: ClientConnection.accept(stream, id, .http, isXMLRPC: true, self)
        case .frames: FrameConnection.accept(stream, id, self)
        }
        updatePool(for: id) { $0.open(id, amount: ClientBudgets.connectionBytes) }
    }

    subscript(id: ConnectionID) -> BaseConnection? {
        get {
            let index = Int(id.slot) / settings.threads
            guard index < connections.count, let connection = connections[index],
                connection.id == id
            else {
                return nil
            }
            return connection
        }
        set {
            let index = Int(id.slot) / settings.threads
            while connections.count <= index { connections.append(nil) }
            connections[index] = newValue
            timers.cancel(id)
        }
    }

    /// Each step of an HTTP connection asks for this, so the settings must not be copied.
    func filter(isLoopback: Bool) -> ClientFilter {
        let isCaughtUp = view.isAccessKnown
        return lend(&settings) { $0.filter(isLoopback: isLoopback, isCaughtUp: isCaughtUp) }
    }

    /// Closes all connections, including those that the node has not heard of yet: their tokens were
    /// handled under the other mode.
    func setAccess(_ mode: AccessMode) {
        settings.access = mode
        inputs.setAccess(mode, settings.limits)
        for case let connection? in connections { connection.close(.serviceRestart) }
    }

    // MARK: Memory

    /// Changes a connection's charge, and closes the connections that this evicts.
    func updatePool(for id: ConnectionID, _ change: (inout ClientPool) -> Void) {
        guard budgets.update(id, change).hasEvictions else { return }
        if settings.threads > 1 { onNode { $0.clients.announceEvictions() } }
        closeEvicted()
    }

    /// Attributes a connection to a caller in both the memory pool and the descriptor pool.
    func assign(_ id: ConnectionID, to caller: String?) {
        _ = budgets.update(id) { $0.assign(id, to: caller) }
        outgoing.append(.assigned(id, caller: caller))
    }

    /// Closes this loop's connections that the memory pool has evicted.
    func closeEvicted() {
        for eviction in budgets.takeEvictions(ofLoop: loopIndex) {
            guard let connection = self[eviction.connection] else { continue }
            onNode { [limit = budgets.limit] in
                $0.logEviction(eviction, from: ClientBudgets.name, limit: limit)
            }
            connection.isEvicted = true
            connection.evict(mayLinger: true)
        }
    }

    // MARK: To the node

    /// Queues an event for the node.
    func send(_ event: consuming NodeEvent) { outgoing.append(.event(event)) }

    /// Notifies the node that a connection ID can be reused.
    func releaseID(_ id: ConnectionID) { outgoing.append(.closed(id)) }

    /// Runs `work` on the node's thread.
    func onNode(_ work: @escaping (LiveNode) -> Void) { outgoing.append(.run(work)) }

    /// Runs `query` on the node's thread and passes the result to `completion`, if the connection
    /// still exists.
    func queryNode<Answer>(
        for id: ConnectionID, _ query: @escaping (LiveNode) -> Answer,
        then completion: @escaping (Answer) -> Void
    ) {
        awaitNode(for: id, { $1(query($0)) }, then: completion)
    }

    /// Like `queryNode`, for a query that passes its result to a callback.
    func awaitNode<Answer>(
        for id: ConnectionID, _ query: @escaping (LiveNode, @escaping (Answer) -> Void) -> Void,
        then completion: @escaping (Answer) -> Void
    ) {
        onNode { node in
            query(node) { answer in
                node.clients.onLoop(of: id) { if $0[id] != nil { completion(answer) } }
            }
        }
    }

    /// Accounts for bytes that pending messages to the node may hold.
    func charge(_ bytes: Int) { outgoing.bytes += bytes }

    /// Lets the connection parse its input, and returns true; or else does so in a later iteration.
    func submitInput(of connection: ClientConnection) -> Bool {
        let turn = inputs.submit(
            connection.id, of: connection.callerName, bytes: connection.inputBytes, at: loop.now)
        if let turn { parse(connection, turn) } else { arm() }
        return turn != nil
    }

    private func parse(_ connection: ClientConnection, _ turn: InputScheduler.Turn) {
        let cpuStart = turn.isCharged ? loop.cpuTime : nil
        charge(connection.parseInput())
        let cpuTime = cpuStart.map { loop.cpuTime - $0 }
        if outgoing.bytes >= Self.batchBytes { loop.exchangeMessages() }
        inputs.finish(turn, cpuTime: cpuTime, at: loop.now)
    }

    private func postMessages() {
        // On a shared loop the node runs next, so there is no need to wait.
        guard mailbox.post(&outgoing), settings.threads > 1 else { return }
        while mailbox.waitForNode() { readMessages() }
        loop.hasPendingMessages = true
    }

    // MARK: From the node

    private func readMessages() {
        mailbox.collect(into: &incoming)
        guard !incoming.isEmpty else { return }
        let estimatedSize = incoming.bytes
        while !incoming.isEmpty {
            switch incoming.removeFirst() {
            case .deliver(let receivers, let message):
                if receivers != batch.receivers || batch.text.isFull {
                    deliverBatch()
                    batch.receivers = receivers
                    batch.text.reserve(estimatedSize: estimatedSize)
                }
                batch.text.append { ChatJSON.encode(message, in: cluster, into: &$0) }
            case .reply(let id, let message, let info):
                if batch.receivers.count > FanOutBatch.maxSearchedReceivers { deliverBatch() }
                if info.chargedBytes > 0 {
                    updatePool(for: id) { $0.add(-info.chargedBytes, to: id) }
                }
                guard let connection = self[id] else { continue }
                if let index = batch.receivers.firstIndex(of: id) {
                    while batch.sentCounts.count <= index { batch.sentCounts.append(0) }
                    let first = exchange(&batch.sentCounts[index], with: batch.text.count)
                    connection.send(&batch.text, from: first)
                }
                connection.handle(answer: message, info)
            case .run(let work):
                deliverBatch()
                work(self)
            }
        }
        deliverBatch()
    }

    /// Consecutive messages for the same receivers. They are encoded into one buffer that the
    /// streams share, so that a busy room costs one write per client and batch.
    private struct FanOutBatch {
        var receivers: [ConnectionID] = []
        var text = OutgoingMessages()
        /// How many of the messages each receiver has already been sent, because it got a reply in
        /// between. Trailing zeros are omitted.
        var sentCounts: [Int] = []

        /// With more receivers, a reply flushes the batch instead of searching it for its client.
        static let maxSearchedReceivers = 256
    }

    private func deliverBatch() {
        guard !batch.receivers.isEmpty else { return }
        // Without work budgets, only the wait for the deliveries slows down their senders.
        let isSliced =
            inputs.percent > 0
            && FlushQueue<Stream>.isLarge(batch.text.byteCount, to: batch.receivers.count)
        for (index, id) in batch.receivers.enumerated() {
            guard let connection = self[id] else { continue }
            let first = index < batch.sentCounts.count ? batch.sentCounts[index] : 0
            connection.send(&batch.text, from: first)
            if isSliced { connection.stream.flushState.addLargeFanOut() }
        }
        batch.receivers = []
        if !batch.sentCounts.isEmpty { batch.sentCounts.removeAll(keepingCapacity: true) }
        batch.text.removeAll()
    }

    /// The cluster information that some answers include.
    var cluster: ChatJSON.Cluster {
        ChatJSON.Cluster(
            node: settings.node, available: view.live,
            unavailable: view.members.filter { !view.live.contains($0) })
    }

    // MARK: Time

    /// Schedules the connection's `onTimer`, replacing any earlier schedule.
    func schedule(_ id: ConnectionID, at time: Instant) {
        timers.schedule(id, at: time)
        arm()
    }

    private func arm() {
        let next = earliest(timers.next, inputs.deadline)
        guard let next, next < timerAt, !timer.isClosed else { return }
        timerAt = next
        timer.start(milliseconds: max(0, (next - loop.now).milliseconds) + 1) { [unowned self] in
            onTimer()
        }
    }

    /// Fires a bounded number of timers and leaves the rest for the next round, so that pinging
    /// thousands of clients does not starve the sockets.
    private func onTimer() {
        let now = loop.now
        timerAt = .zero
        while let turn = inputs.next(at: loop.now) {
            if let client = self[turn.connection] as? ClientConnection { parse(client, turn) }
        }
        for _ in 0..<Self.maxTimersPerRound {
            guard let (id, _) = timers.popFirst(through: now) else { break }
            self[id]?.onTimer()
        }
        timerAt = .distantFuture
        arm()
    }

    /// The current HTTP date (RFC 9110, 6.6.1), formatted at most once per second.
    func dateField(at now: Instant) -> HTTPFields {
        if now >= cachedDate.until {
            let remaining = Interval.milliseconds(1_000 - loop.wallTime.milliseconds % 1_000)
            cachedDate = (now + remaining, ["Date": ImageEdge.date(in: .zero)])
        }
        return cachedDate.field
    }

    /// Logs a rate-limited warning, for events that clients can trigger at will.
    func warnRateLimited(_ message: String, _ fields: LogFields) {
        onNode { $0.logRateLimited(.warning, message, fields) }
    }
}
