import Glibc
import LiveCodecs
import LiveLoop
import Protocols
import Synchronization

/// The node's side of all client loops. Confined to the node's thread.
///
/// A new connection goes to the loop with the fewest connections. Its ID identifies the loop:
/// `slot` modulo the number of loops.
///
/// Messages between the threads can cross. The node may answer a client that has just disconnected,
/// and a lock in that answer stays held until its lease expires. The simulator's fault `lateBatch`
/// tests this.
final class ClientLoops {
    private final class Link {
        let clients: ClientLoop
        let mailbox: Mailbox
        var thread: pthread_t?
        /// The address of each connection, for the log.
        var addresses = SlotMap<String>()
        var outgoing = MessageBatch<LoopMessage>()
        /// The bytes waiting for the loop in the mailbox, as of the last post.
        var waitingBytes = 0
        /// The reply bytes queued for each client since the mailbox became full.
        var overflowBytes: [ConnectionID: Int] = [:]
        /// The bytes of deliveries since the loop last emptied the mailbox.
        var deliveredBytes = 0
        /// Those of `lastReceivers` that are on this loop.
        var receivers: [ConnectionID] = []
        var incoming = MessageBatch<NodeMessage>()

        init(_ clients: ClientLoop, _ mailbox: Mailbox) {
            self.clients = clients
            self.mailbox = mailbox
        }

        func write(_ message: consuming LoopMessage, bytes: Int = 0) {
            outgoing.append(consume message)
            outgoing.bytes += bytes
        }

        func post() {
            let newBytes = outgoing.bytes
            waitingBytes = mailbox.post(&outgoing)
            guard waitingBytes <= newBytes else { return }
            deliveredBytes = 0
            if !overflowBytes.isEmpty { overflowBytes = [:] }
        }
    }

    /// The memory that the clients of all loops share.
    let budgets: ClientBudgets
    let pauses = PauseMonitor()
    private let descriptorLimit: DescriptorLimit
    /// The pool of descriptors for clients.
    private var slots: ClientPool
    /// Only callers with tokens can be told apart, so only a closed node evicts for a new
    /// connection.
    private var evictsForNewClients: Bool
    private let loop: Loop
    private var links: [Link] = []
    private var view = ClusterView()
    /// The last delivery's receivers. Their split by loop is cached, because consecutive messages
    /// of a room have the same receivers.
    private var lastReceivers: [ConnectionID] = []

    /// Once this many delivery bytes are waiting for a loop, the receivers of further messages
    /// count as slow.
    private let maxWaitingBytes: Int

    /// The name of the descriptor pool in logs and metrics.
    private static let slotsName = "connections"

    /// Creates the loops and starts their threads. A single loop shares the node's thread.
    init(loop: Loop, log: Log, settings: NodeSettings, descriptorLimit: DescriptorLimit) {
        self.loop = loop
        self.descriptorLimit = descriptorLimit
        budgets = ClientBudgets(settings)
        evictsForNewClients = settings.access == .closed
        slots = ClientPool(limit: descriptorLimit.maximum(.webSocket), requiresTokens: true)
        maxWaitingBytes = max(settings.clientMemory / 4, 2 * Mailbox.capacity)
        for number in 1...settings.threads {
            let clientLoop = settings.threads == 1 ? loop : Loop()
            let mailbox = Mailbox(node: loop, clients: clientLoop)
            let clients = ClientLoop(
                loopIndex: number - 1, loop: clientLoop, log: log, settings: settings,
                budgets: budgets, pauses: pauses,
                mailbox: mailbox)
            let link = Link(clients, mailbox)
            if clientLoop !== loop {
                link.thread = startThread("clients-\(number)", clientLoop.run)
            }
            links.append(link)
        }
    }

    /// The number of open connections.
    var count: Int { links.reduce(0) { $0 + $1.addresses.count } }

    /// The counters of each loop.
    var counters: [Counters] { links.map { $0.clients.counters.withLock { $0 } } }

    /// How many of the descriptors for clients are in use, and by whom.
    var connectionUsage: PoolUsage { slots.usage(Self.slotsName) }

    // MARK: Connections

    /// Returns whether one more client may connect. A closed node that is full evicts another
    /// connection to make room.
    func admit(at port: ClientPort, _ node: LiveNode) -> Bool {
        // An evicted connection keeps its descriptor until its loop has closed it.
        guard count < descriptorLimit.maximum(.http) else { return false }
        guard slots.used >= slots.limit else { return true }
        guard evictsForNewClients, let eviction = slots.makeRoom() else {
            return port != .webSocket
        }
        node.logEviction(eviction, from: Self.slotsName, limit: slots.limit)
        onLoop(of: eviction.connection) { $0[eviction.connection]?.evict(mayLinger: false) }
        return true
    }

    /// Makes every loop close the connections that the memory pool has evicted.
    func announceEvictions() {
        for link in links { link.write(.run { $0.closeEvicted() }) }
    }

    /// Hands a new connection to a loop.
    func accept(_ stream: Stream, at port: ClientPort, _ certificate: TLSContext?) {
        let address = stream.peerAddress ?? "unknown"
        guard let socket = stream.release(),
            let loopIndex = links.indices.min(by: {
                links[$0].addresses.count < links[$1].addresses.count
            })
        else { return }
        let localID = links[loopIndex].addresses.insert(address)
        let id = ConnectionID(
            slot: localID.slot * UInt32(links.count) + UInt32(loopIndex),
            generation: localID.generation)
        slots.open(id, amount: 1)
        onLoop(of: id) { $0.accept(socket, as: id, at: port, certificate) }
    }

    /// The client's remote address.
    func address(of id: ConnectionID) -> String {
        link(of: id).addresses[localID(of: id)] ?? "unknown"
    }

    private func link(of id: ConnectionID) -> Link { links[Int(id.slot) % links.count] }

    private func localID(of id: ConnectionID) -> ConnectionID {
        ConnectionID(slot: id.slot / UInt32(links.count), generation: id.generation)
    }

    // MARK: To the loops

    /// Runs `work` on the connection's thread, after all messages already queued for it.
    func onLoop(of id: ConnectionID, bytes: Int = 0, _ work: @escaping (ClientLoop) -> Void) {
        link(of: id).write(.run(work), bytes: bytes)
    }

    /// Replies to one client. Returns false if its replies far exceed what its loop can absorb.
    /// That can happen because requests that the node has already read are answered even while the
    /// mailbox is full.
    func reply(_ id: ConnectionID, _ message: consuming ServerMessage, _ info: consuming AnswerInfo)
        -> Bool
    {
        let link = link(of: id)
        let bytes = message.estimatedSize
        if bytes >= ClientBudgets.largeOutputBytes || link.waitingBytes >= Mailbox.capacity {
            let (isKept, hasEvictions) = budgets.update(id) { $0.add(bytes, to: id) }
            if hasEvictions { announceEvictions() }
            // The connection is being closed, and the node will be notified.
            guard isKept else { return true }
            info.chargedBytes = bytes
        }
        link.write(.reply(id, consume message, consume info), bytes: bytes)
        guard link.waitingBytes >= Mailbox.capacity else { return true }
        link.overflowBytes[id, default: 0] += bytes
        return link.overflowBytes[id, default: 0] <= maxWaitingBytes
    }

    /// Sends a message to many clients. Returns those whose loop is too far behind.
    func deliver(_ message: consuming ServerMessage, to receivers: [ConnectionID]) -> [ConnectionID]
    {
        guard let last = receivers.last.map(link(of:)) else { return [] }
        if receivers != lastReceivers {
            lastReceivers = receivers
            for (loopIndex, link) in links.enumerated() {
                link.receivers = receivers.filter { Int($0.slot) % links.count == loopIndex }
            }
        }
        let bytes = message.estimatedSize
        var slow: [ConnectionID] = []
        for link in links where !link.receivers.isEmpty {
            if link !== last { link.write(.deliver(link.receivers, copy message), bytes: bytes) }
            // Replies to other clients also fill the mailbox, but they are charged to those
            // clients.
            link.deliveredBytes += bytes
            if min(link.waitingBytes, link.deliveredBytes) > maxWaitingBytes {
                slow += link.receivers
            }
        }
        last.write(.deliver(last.receivers, message), bytes: bytes)
        return slow
    }

    /// Changes the mode of all loops, before they see any later reply.
    func setAccess(_ mode: AccessMode) {
        evictsForNewClients = mode == .closed
        budgets.setAccess(mode)
        for link in links { link.write(.run { $0.setAccess(mode) }) }
    }

    /// Sends the cluster view to all loops if it has changed.
    func publishView(of node: Node) {
        guard view.update(from: node) else { return }
        let view = view
        for link in links { link.write(.run { $0.view = view }) }
    }

    // MARK: The exchange

    /// Handles the loops' messages to the node, then posts the node's messages to the loops.
    func exchange(with node: LiveNode) {
        for link in links {
            if link.waitingBytes >= Mailbox.capacity { link.post() }
            guard link.waitingBytes < Mailbox.capacity else { continue }
            // Finish the previous batch before collecting a new one, so that backpressure reaches
            // the loop.
            read(link, node)
            guard link.incoming.isEmpty else { continue }
            link.mailbox.collect(into: &link.incoming)
            read(link, node)
        }
        for link in links { link.post() }
    }

    /// Stops while the mailbox to the loop is full. The loop wakes the node once it has drained it.
    private func read(_ link: Link, _ node: LiveNode) {
        guard !link.incoming.isEmpty else { return }
        node.stepWallClock()
        while true {
            if link.outgoing.bytes >= Mailbox.capacity { link.post() }
            guard link.waitingBytes < Mailbox.capacity, !link.incoming.isEmpty else { return }
            switch link.incoming.removeFirst() {
            case .event(let event): node.step(event)
            case .assigned(let id, let caller): slots.assign(id, to: caller)
            case .closed(let id):
                link.addresses.remove(localID(of: id))
                slots.close(id)
            case .run(let work): work(node)
            }
        }
    }

    /// Stops the threads and closes their connections.
    func stop() {
        for link in links {
            guard let thread = link.thread else { continue }
            link.write(.run { $0.loop.stop() })
            link.post()
            link.mailbox.close()
            pthread_join(thread, nil)
            loop.retireWaker()
            link.clients.loop.retireWaker()
            link.clients.loop.shutDown()
            link.thread = nil
        }
    }
}

extension LiveNode {
    /// Logs an eviction, at most once every ten seconds for each pool and caller.
    func logEviction(_ eviction: ClientPool.Eviction, from pool: String, limit: Int) {
        let caller = eviction.caller ?? "no token"
        guard let line = logLimiter.admit("evicted \(pool) \(caller)", loop.now) else { return }
        log.warning(
            "a pool is exhausted: a client is disconnected",
            [
                "pool": .text(pool), "caller": .text(caller),
                "from": .text(clients.address(of: eviction.connection)), "limit": .int(limit),
                "disconnected": .int(line.count),
            ])
    }
}
