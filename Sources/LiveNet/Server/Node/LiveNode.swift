import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols

/// The real driver of one `Node`: feeds it events and performs its effects.
///
/// ## Overview
/// Everything here runs on the loop's thread; `ClientLoop`s serve the clients. Each event is
/// stepped with the current time, and its effects are performed immediately, in order. Streams and
/// storage buffer their input until the loop iteration ends, so that an iteration's messages share
/// one write and its log records share one sync.
///
/// ## Function
/// It makes no decisions: those belong to `Node`, or to `Conversation` for a single connection.
public final class LiveNode: PeerLinkOwner {
    let loop: Loop
    let log: Log
    /// Only its `access` ever changes.
    var settings: NodeSettings
    let storage: Storage
    /// The state machine, exposed for status reports.
    public private(set) var node: Node
    var links: PeerLinks!
    var federation: FederationLinks!
    private(set) var clients: ClientLoops!
    /// The step count when the cluster view was last published to the client loops.
    private var publishedSteps: UInt64 = 0
    var counters = Counters()
    /// The stale reads that wait for the disk.
    var deferredReadCount = 0
    private var listeners: [Listener] = []
    private let descriptorLimit: DescriptorLimit
    var logLimiter = LogRateLimiter()
    var hasWarnedOfMissingKey = false
    var health = Health()
    var healthCheckedAt = Instant.zero
    var poolsCheckedAt = Instant.zero
    /// When the last warning about each pool was logged.
    var poolWarnings: [String: Instant] = [:]
    /// Nil if no certificate is configured.
    let certificate: CertificateMonitor?
    private var outbox = Outbox<NodeEffect>()
    /// Events raised while effects were being performed, to be stepped afterwards.
    private var deferredEvents: [NodeEvent] = []
    private var isPerforming = false
    private var wallClockSentAt = Instant.zero
    private var addressesUpdatedAt = Instant.zero
    private(set) var timeZones = TimeZoneMonitor()
    /// Log writes that are not durable yet, with their start times.
    private var pendingWrites: [(token: PersistToken, since: Instant)] = []
    var deferredSends: [NodeID: DeferredSends] = [:]
    /// Shows that a peer is still catching up, which can take hours with a large history.
    var blocksSent = 0
    /// The backups whose state is being encoded.
    var encodingBackups = 0
    lazy var lastBackupTime = readLastBackupTime()
    var refusals = RefusalCounts()
    private var explanations = PendingExplanations()
    var sourceMonitor = SourceMonitor()
    private var trimmer = HeapTrimmer()
    private var pauses = PauseDetector()
    private var recorder: Recorder?
    private(set) var images: ImageStore!
    /// Copies the queues to Redis, if configured.
    private(set) var redis: RedisLink?
    private var manager: ServiceManager?
    /// Set once the process should exit.
    public private(set) var exitReason: ExitReason?

    /// Why a node process exits.
    public enum ExitReason: Equatable, Sendable {
        /// A graceful shutdown after draining. Exit status 0.
        case stopped
        /// An unrecoverable error; the message says what to do. Exit status 1.
        case failed(String)
        /// The node must not be restarted until an operator has followed the message. Exit status
        /// 2.
        case needsOperator(String)
        /// The node must restart under this ID, because its data directory is new.
        case renamed(NodeID)
        /// The node must start again, to load the leader's snapshot in place of its state.
        case reloading
    }

    /// Opens the data directory, recovers the node from it, and starts listening.
    public init(loop: Loop, log: Log, settings: NodeSettings) throws(StartError) {
        self.loop = loop
        self.log = log
        descriptorLimit = DescriptorLimit(threads: settings.threads)
        try Restorer.requireComplete(settings.dataDirectory)
        let starting = StartupServer(settings)
        defer { starting.stop() }
        // A recording begins with everything that the directory holds.
        let isRecording = settings.recordDirectory != nil
        var opened: OpenedStorage
        do {
            opened = try Storage.open(
                loop: loop, path: settings.dataDirectory, node: settings.node,
                lostTail: settings.lostTail,
                evictsPayloads: settings.limits.logTailBytes > 0 && !isRecording, managesSpace: true
            )
        } catch {
            throw StartError("\(error)")
        }
        storage = opened.storage
        let settings = settings.withNodeID(opened.identity.node)
        self.settings = settings
        LiveNode.logRecovery(of: opened, settings, log)
        let configuration = LiveNode.configuration(of: opened, settings)
        let now = loop.now
        let recorded = isRecording ? opened.durable : DurableState()
        let trust: TLSContext
        do {
            node = try Node(configuration, taking: &opened.durable, now: now)
            certificate = try CertificateMonitor(settings, log: log)
            trust = try .forFederation(
                with: settings.federation.peers.flatMap(\.addresses),
                authorities: settings.federation.authorities)
            // A member serves everything else while its volume is missing.
            if node.cluster == nil { try ImageDirectory.requireUsable(settings.imageDirectory) }
            images = ImageStore(
                loop: loop, path: settings.imageDirectory, dataPath: settings.dataDirectory,
                onFailure: { [unowned self] in
                    logRateLimited(
                        .error, "images cannot be written: uploads fail unless a majority can",
                        ["directory": .text(settings.imageDirectory), "reason": .text($0)],
                        count: "failures")
                },
                onResult: { [unowned self] in step(.imageFile($0, $1)) })
        } catch {
            _ = storage.close()
            guard let refusal = error as? StartRefusal else { throw StartError("\(error)") }
            throw StartError(refusal, directory: settings.dataDirectory)
        }
        links = makeLinks()
        federation = FederationLinks(
            loop: loop, log: log, peers: settings.federation.peers, trust: trust,
            onResult: { [unowned self] in step(.called($0, $1)) })
        recorder = Recorder.begin(settings, log: log, node, recorded, storage: storage, now: now)
        attach()
        starting.stop()
        do { try listen() } catch {
            _ = storage.close()
            images.stop()
            recorder?.close(node)
            throw StartError("\(error)")
        }
        start(from: opened)
    }

    /// Begins to serve, and gives the node its first events.
    private func start(from opened: OpenedStorage) {
        startClients()
        // The snapshot may say that the cluster is closed.
        if case let mode = node.configuration.access, mode != settings.access {
            onAccessChanged(to: mode)
        }
        logReadiness(of: opened)
        step(.storage(.compacted(through: opened.compactedThrough)))
        if let usage = storage.diskMonitor?.takeUsage() { onDiskUsage(usage) }
        step(.wallClock(loop.wallTime))
        links.start()
        redis = settings.redis.map { RedisLink(self, $0) }
        if exitReason == nil { manager = ServiceManager(loop: loop) { [unowned self] in summary } }
    }

    private static func configuration(of opened: OpenedStorage, _ settings: NodeSettings)
        -> NodeConfiguration
    {
        var configuration = NodeConfiguration(
            id: settings.node, members: settings.members.map(\.id),
            incarnation: opened.identity.incarnation, boot: opened.identity.boot,
            seed: randomNumber())
        configuration.bootRecord = opened.bootRecord
        configuration.address = settings.address
        configuration.hasImages = ImageStore.hasImages(in: settings.imageDirectory)
        configuration.raft = settings.raft
        configuration.limits = settings.limits
        configuration.access = settings.access
        configuration.followsAccessRecord = settings.followsAccessRecord
        configuration.federation.name = settings.federation.name
        configuration.federation.peers = settings.federation.peers.map(\.name)
        configuration.federation.heartbeatInterval = settings.federation.heartbeatInterval
        configuration.federation.heartbeatTimeout = settings.federation.heartbeatTimeout
        return configuration
    }

    private func logReadiness(of opened: OpenedStorage) {
        log.info(
            "Node server ready",
            [
                "node": "\(settings.node)", "boot": .int(opened.identity.boot.rawValue),
                "members": .int(settings.members.count), "threads": .int(settings.threads),
                "data_dir": .text(settings.dataDirectory),
            ])
        warnIfFewDescriptors(descriptorLimit)
        warnIfOpen()
    }

    private static func logRecovery(of opened: OpenedStorage, _ settings: NodeSettings, _ log: Log)
    {
        let directory: LogFields = ["data_dir": .text(settings.dataDirectory)]
        if Storage.machineBoot() == nil {
            log.warning(
                "/proc/sys/kernel/random/boot_id cannot be read: after a crash this node may have to wait"
                    + " for other members before it votes (systemd: remove ProcSubset=pid)")
        }
        if settings.lostTail == .accept {
            log.warning("ACCEPT_LOSS is on: remove it before the next start")
        }
        if opened.durable.mayLackTail {
            log.warning(
                "the end of the log is damaged and may have held acknowledged entries: this node does not"
                    + " vote until the other members have restored them", directory)
        } else if opened.tornTail {
            log.warning(
                settings.lostTail == .repairFromPeers
                    ? "the end of the log was never acknowledged and is cut"
                    : "the end of the log is damaged and is cut; unless the machine lost power, it was never"
                        + " acknowledged", directory)
        }
        if opened.packIndexFault != nil {
            log.warning("the index of the packs was damaged and is rebuilt", directory)
        }
    }

    private func attach() {
        storage.onPersisted = { [unowned self] in
            recordWriteLatency($0)
            step(.persisted($0))
        }
        storage.onSnapshotSaved = { [unowned self] in
            step(.snapshotSaved($0))
            trimmer.invalidate()
        }
        // A commit waits for a follower, whose write starts later than the leader's.
        storage.willBeginBatch = { [unowned self] in links.flushNow() }
        storage.onResult = { [unowned self] in step(.storage($0)) }
        storage.onUsage = { [unowned self] in onDiskUsage($0) }
        storage.onFailure = { [unowned self] in end(.failed("\($0)")) }
        loop.onDeadline = { [unowned self] in onDeadline($0) }
        loop.onIterationEnd { [self] in
            let now = loop.now
            let deadline = node.deadline
            pauses.endIteration(at: now, deadline: deadline)
            clients.pauses.endIteration(at: now, deadline: deadline)
        }
    }

    private func listen() throws(ListenError) {
        let ports: [(Endpoint?, name: String, ClientPort)] = [
            (settings.webSocket, "WebSocket", .webSocket), (settings.http, "HTTP", .http),
            (settings.xmlRPC, "XML-RPC", .xmlRPC), (settings.tcp, "TCP", .frames),
        ]
        for case (let endpoint?, let name, let port) in ports {
            listeners.append(
                try Listener.listen(
                    loop: loop, host: endpoint.host, port: endpoint.port
                ) { [unowned self] stream in
                    guard clients.admit(at: port, self) else { return refuse(stream) }
                    clients.accept(stream, at: port, certificate?.context)
                })
            log.info("\(name) server started", ["address": "\(endpoint)"])
        }
    }

    private func startClients() {
        // From here on there may be clients to drain. A second signal stops the node immediately.
        for signal in [SIGTERM, SIGINT] {
            loop.onSignal(signal) { [unowned self] in isDraining ? end(.stopped) : drain() }
        }
        clients = ClientLoops(
            loop: loop, log: log, settings: settings, descriptorLimit: descriptorLimit)
        // Unlike the clients' memory, the default limit of the state adapts to a small container.
        images.cacheLimit = { [budgets = clients.budgets, most = settings.limits.stateBytes / 4] in
            min(budgets.spareBytes, most)
        }
        loop.onMessageExchange { [self] in
            publishClusterView()
            clients.exchange(with: self)
        }
    }

    /// Client loops need the cluster view to name the leader in answers and to reject revoked
    /// tokens.
    private func publishClusterView() {
        guard publishedSteps != counters.steps else { return }
        publishedSteps = counters.steps
        withNode { clients.publishView(of: $0) }
    }

    /// Reloads the certificate. Existing connections are not affected.
    public func reloadCertificate() { certificate?.reload() }

    private func refuse(_ stream: Stream) {
        counters.connectionsRefused += 1
        logRateLimited(
            .warning, "connections are refused: too few files may be open (ulimit -n)",
            ["allowed": .int(descriptorLimit.descriptors)])
        stream.close()
    }

    /// Logs an event that clients can trigger at will: at most once every ten seconds, with the
    /// total count so far.
    func logRateLimited(
        _ level: LogLevel, _ message: String, _ fields: @autoclosure () -> LogFields,
        count: StaticString = "refused"
    ) {
        guard let number = logLimiter.admit(message, loop.now)?.count, level >= log.level else {
            return
        }
        var fields = fields()
        fields.fields.append((count, .int(number)))
        log.write(level, message, fields)
    }

    // MARK: Stepping

    /// Steps the node with an event and performs the effects.
    func step(_ event: NodeEvent) {
        guard !isPerforming else {
            deferredEvents.append(event)
            return
        }
        isPerforming = true
        let deadline = node.deadline
        stepNow(event)
        var position = 0
        while position < deferredEvents.count {
            stepNow(deferredEvents[position])
            position += 1
        }
        if position > 0 { deferredEvents.removeAll(keepingCapacity: true) }
        isPerforming = false
        // The links report their own deadlines.
        if node.deadline != deadline || recorder != nil { updateDeadline() }
    }

    package func linkUp(_ peer: NodeID) {
        deferredSends[peer] = nil
        step(.peerUp(peer))
    }

    package func linkDown(_ peer: NodeID) {
        // A link may come and go between two periodic checks.
        let mayCheck = exitReason == nil && !isPerforming
        if mayCheck { checkHealth() }
        step(.peerDown(peer))
        if mayCheck { checkHealth() }
    }

    package func receive(_ message: ByteReader, from peer: NodeID) throws {
        step(.peer(peer, try PeerMessage(decoding: message)))
    }

    private func stepNow(_ event: NodeEvent) {
        let now = loop.now
        if let pause = pauses.takePause(at: now) { stepNow(.paused(pause), at: now) }
        stepNow(event, at: now)
    }

    private func stepNow(_ event: NodeEvent, at now: Instant) {
        counters.steps += 1
        recorder?.record(event, at: now)
        if case .disconnected(let connection) = event { explanations.forget(connection) }
        node.step(event, at: now, into: &outbox)
        if let recorder, recorder.stepped(outbox.effects) { recorder.endBlock(node) }
        counters.count(outbox.marks)
        let explained = withNode { $0.explanations }
        if outbox.effects.isEmpty, explained.isEmpty { return outbox.removeAll() }
        let isLocal = outbox.marks.contains(.readAlone)
        var recorded = 0
        var performed = 0
        outbox.drain { effect in
            while recorded < explained.count, explained[recorded].effectCount == performed {
                record(explained[recorded], at: now)
                recorded += 1
            }
            performed += 1
            perform(effect, isLocal: isLocal)
        }
        for explanation in explained[recorded...] { record(explanation, at: now) }
    }

    private func record(_ explanation: Explanation, at now: Instant) {
        explanations.add(explanation)
        if let limit = explanation.cause.limit { refusals.count(limit, at: now) }
    }

    private func recordWriteLatency(_ token: PersistToken) {
        let now = loop.now
        counters.syncs.add(storage.lastBatch)
        var done = 0
        while done < pendingWrites.count, pendingWrites[done].token.sequence <= token.sequence {
            counters.appends.add(now - pendingWrites[done].since)
            done += 1
        }
        pendingWrites.removeFirst(done)
    }

    /// Sends the wall-clock time to the node. Called before client events and once a second.
    func stepWallClock() {
        let now = loop.now
        guard now - wallClockSentAt >= .milliseconds(5) else { return }
        wallClockSentAt = now
        step(.wallClock(loop.wallTime))
    }

    private func onDeadline(_ now: Instant) {
        if let due = node.deadline, due <= now {
            counters.lags.add(now - due)
            if now - wallClockSentAt >= .seconds(1) { stepWallClock() }
            if now - addressesUpdatedAt >= .seconds(1) {
                addressesUpdatedAt = now
                updatePeerAddresses()
            }
            for event in withNode({ timeZones.changes(for: $0, at: now) }) { step(event) }
            let proposes = withNode { $0.hasBufferedCommands }
            step(.tick)
            // A leader sends the new entry in this iteration, together with its other messages.
            if proposes, let next = node.deadline, next <= loop.now { step(.tick) }
            checkPools(now)
            if now - healthCheckedAt >= Health.period { checkHealth() }
            images.trimCache()
            if trimmer.isDue(now) {
                let stateBytes = withNode { $0.state.residentByteCount }
                trimmer.check(stateBytes: stateBytes + images.cacheBytes)
            }
        }
        links.onDeadline(now)
        certificate?.check(now)
        if let recorder, recorder.deadline <= now { recorder.flush(node, now) }
        updateDeadline()
    }

    package func updateDeadline() {
        var earliest = node.deadline ?? .distantFuture
        earliest = min(earliest, links.deadline)
        if let recorder { earliest = min(earliest, recorder.deadline) }
        loop.setDeadline(earliest)
    }

    /// `isLocal` means that the step has answered a read without asking the leader.
    private func perform(_ effect: consuming NodeEffect, isLocal: Bool) {
        switch consume effect {
        case .send(let peer, let message): send(message, to: peer)
        case .persist(let write, let token):
            pendingWrites.append((token, loop.now))
            storage.persist(write, token)
        case .saveSnapshot(let snapshot, let token): storage.saveSnapshot(snapshot, token)
        case .compactLog(let index): storage.compact(through: index)
        case .storage(let request): storage.perform(request)
        case .reply(let id, let message): reply(id, message, isLocal: isLocal)
        case .deliver(let receivers, let message):
            counters.deliveries += UInt64(receivers.count)
            clients.deliver(message, to: receivers).forEach(dropSlowClient)
        case .close(let id, let reason): clients.onLoop(of: id) { $0[id]?.close(reason) }
        case .call(let id, let cluster, let call, let context):
            federation.call(id, cluster, call, context)
        case .abandonCall(let id): federation.abandon(id)
        case .imageFile(let number, let step): images.perform(number, step)
        case .note(let note): write(note)
        case .halt(let reason): halt(reason)
        }
    }

    private func reply(_ id: ConnectionID, _ message: consuming ServerMessage, isLocal: Bool) {
        report(message)
        var info = AnswerInfo(isLocal: isLocal)
        if case .answered(let answer) = message, let query = answer.indexedQuery {
            info.index = withNode { $0.state.fingerprint(of: query) }
        } else if case .answered(let answer) = message, answer.service == Bulk.service {
            info.indexes = withNode { answer.indexedQueries.map($0.state.fingerprint) }
        }
        info.causes = explanations.take(for: message, to: id)
        let isHistory = message.isHistory
        guard clients.reply(id, message, info) else { return dropSlowClient(id) }
        // Hold back the next history batch until the loop has reported the client's backlog for
        // this one.
        if isHistory, deferredEvents.last != .backlog(id, bytes: 1) {
            step(.backlog(id, bytes: 1))
        }
    }

    /// Makes the node drop a slow client, by reporting a backlog above the limit.
    private func dropSlowClient(_ id: ConnectionID) {
        step(.backlog(id, bytes: settings.limits.clientBacklog + 1))
    }

    /// Reads the node in place. Any other access would first copy it, which takes longer than most
    /// requests.
    func withNode<Answer>(_ body: (Node) -> Answer) -> Answer { lend(&node, to: body) }

    // MARK: Exiting

    /// Explains why a node with leftover images refuses to bootstrap a new cluster.
    var leftoverImagesMessage: String {
        "\(settings.dataDirectory) is new, but \(settings.imageDirectory) has images of an earlier "
            + "cluster. Is the disk of DATA_DIR mounted? If the cluster runs elsewhere, list its members "
            + "in PEERS. Otherwise restore a backup, or move the images away, and start the node again"
    }

    private func halt(_ reason: HaltReason) {
        let node = settings.node
        let directory = settings.dataDirectory
        let line: String
        switch reason {
        case .drained: return end(.stopped)
        case .reloading: return isDraining ? end(.stopped) : reload()
        case .renamed(let id):
            log.warning(
                "the cluster knows \(node) with another data directory: this one is new, so the node continues "
                    + "as \(id)", ["data_dir": .text(directory)])
            return end(.renamed(id))
        case .diverged(let index):
            line =
                "the state differs from the leader's at index \(index.rawValue): stop, keep "
                + "\(directory) for examination, and replace this member"
        case .snapshotUnreadable(let index):
            line =
                "the leader's snapshot at index \(index.rawValue) is from a later version: start "
                + "that version here"
        case .outdated(let version):
            line =
                "the cluster uses version \(version), which this program does not know: start "
                + "the newer program here"
        case .blockLost(let index):
            line =
                "entry \(index.rawValue) needs chat history that is damaged in \(directory), and no "
                + "other member has sent it: check the disk, and replace this member"
        case .hasImages: line = leftoverImagesMessage
        case .needsMemberList:
            return end(
                .needsOperator(
                    "\(node) is new, and has no list of members: set PEERS to all members of its cluster. "
                        + "For a cluster of one, list only this node, or remove NODE_ID"))
        case .removed:
            return end(
                .needsOperator(
                    "\(node) was removed from the cluster: to join again, start it with an empty data "
                        + "directory"))
        case .wiped:
            return end(
                .needsOperator(
                    "\(node) belongs to a cluster with a data directory other than \(directory), with which "
                        + "it has created a second one: start it with an empty directory and all members in "
                        + "PEERS, and it asks to join; or stop the other members, to keep this cluster"
                ))
        }
        end(.failed(line))
    }

    public private(set) var isDraining = false

    /// Transfers leadership, disconnects the clients, then stops.
    public func drain() {
        guard exitReason == nil, !isDraining else { return }
        isDraining = true
        log.info(
            "draining: transferring leadership and closing clients with 1012",
            ["connections": .int(clients.count)])
        manager?.notify("STOPPING=1")
        for listener in listeners { listener.close() }
        listeners = []
        step(.drain)
    }

    /// Stops the loop. Output that is queued for clients is still sent.
    public func end(_ reason: ExitReason) {
        guard exitReason == nil else { return }
        exitReason = reason
        switch reason {
        case .failed(let line), .needsOperator(let line): log.writeLast(.error, line)
        case .stopped, .renamed, .reloading: break
        }
        loop.stop()
    }

    /// Closes everything. Call it after the loop's `run` has returned.
    public func shutDown() {
        for listener in listeners { listener.close() }
        // Give the last writes, such as close frames, a moment to be sent.
        let deadline = loop.now + .milliseconds(300)
        while clients.count > 0, loop.now < deadline { loop.runOnce(waiting: false) }
        clients.stop()
        saveAddressHints()
        links.close()
        federation.close()
        redis?.stop()
        // Nothing feeds the watchdog while the state is loaded, which may take minutes.
        if exitReason == .reloading { manager?.notify("EXTEND_TIMEOUT_USEC=300000000") }
        manager?.stop()
        images.stop()
        if let failure = storage.close(), exitReason == .stopped {
            log.writeLast(.error, "\(failure)")
        }
        recorder?.close(node)
    }

    /// Frees the replicated state, whatever else still refers to this object. Call it after
    /// `shutDown`, before another node starts in the process.
    public func releaseState() {
        if let empty = try? Node(node.configuration, durable: DurableState(), now: .zero) {
            node = empty
        }
        HeapTrimmer.trim()
    }
}

/// A one-line explanation of why a node cannot start.
public struct StartError: Error, Equatable, Sendable, CustomStringConvertible {
    public let description: String

    init(_ line: String) { description = line }

    init(_ refusal: StartRefusal, directory: String) {
        switch refusal {
        case .snapshotUnreadable(let error):
            description =
                "\(directory): the snapshot has a format that this version does not know (\(error)); "
                + "start the version that wrote it"
        case .membershipUnreadable:
            description =
                "\(directory): the log does not begin with a membership this version knows"
        case .outdatedDirectory:
            description =
                "\(directory): the log has entries that an earlier build wrote and this one cannot migrate: "
                + "start that build again, or restore the copy from before the upgrade"
        case .foreignDirectory:
            description =
                "\(directory) is not the directory with which this member joined the cluster"
        }
    }
}
