import Glibc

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
    let settings: NodeSettings
    let storage: Storage
    /// The state machine, exposed for status reports.
    public private(set) var node: Node
    var links: PeerLinks!
    var federation: FederationLinks!
    private(set) var clients: ClientLoops!
    /// The step count when the cluster view was last published to the client loops.
    private var shownSteps: UInt64 = 0
    var counters = Counters()
    private var listeners: [Listener] = []
    private let admission: Admission
    var rareLines = RareLines()
    var hasWarnedOfKey = false
    var poolsCheckedAt = Instant.zero
    /// When the last warning about each pool was logged.
    var poolWarnings: [String: Instant] = [:]
    /// The TLS context for clients; nil if no certificate is configured.
    private var certificate: TLSContext?
    private var outbox = Outbox<NodeEffect>()
    /// Events raised while effects were being performed, to be stepped afterwards.
    private var caused: [NodeEvent] = []
    private var isPerforming = false
    private var wallSentAt = Instant.zero
    /// Log writes that are not durable yet, with their start times.
    private var writing: [(token: PersistToken, since: Instant)] = []
    private var recorder: Recorder?
    private var images: ImageStore!
    /// Copies the queues to Redis, if configured.
    private(set) var redis: RedisLink?
    private var manager: ServiceManager?
    /// Set once the process should exit.
    public private(set) var ending: Ending?

    /// Why a node process exits.
    public enum Ending: Equatable, Sendable {
        /// A graceful shutdown after draining. Exit status 0.
        case stopped
        /// An unrecoverable error; the message says what to do. Exit status 1.
        case failed(String)
        /// The node must not be restarted until an operator has followed the message. Exit status
        /// 2.
        case misplaced(String)
        /// The node must restart under this ID, because its data directory is new.
        case renamed(NodeID)
    }

    /// Opens the data directory, recovers the node from it, and starts listening.
    public init(loop: Loop, log: Log, settings: NodeSettings) throws(StartError) {
        self.loop = loop
        self.log = log
        admission = Admission(threads: settings.threads)
        let starting = StartingNode(settings)
        defer { starting.stop() }
        let opened: OpenedStorage
        do {
            opened = try Storage.open(
                loop: loop, path: settings.dataDirectory, node: settings.node,
                lostTail: settings.lostTail)
        } catch {
            throw StartError("\(error)")
        }
        storage = opened.storage
        let settings = settings.of(opened.identity.node)
        self.settings = settings
        LiveNode.tell(of: opened, settings, log)
        var configuration = NodeConfiguration(
            id: settings.node, members: settings.members.map(\.id),
            incarnation: opened.identity.incarnation, boot: opened.identity.boot,
            seed: randomNumber())
        configuration.address = settings.address
        configuration.hasImages = ImageStore.hasImages(in: settings.imageDirectory)
        configuration.raft = settings.raft
        configuration.limits = settings.limits
        configuration.access = settings.access
        configuration.federation.name = settings.federation.name
        configuration.federation.peers = settings.federation.peers.map(\.name)
        configuration.federation.heartbeatInterval = settings.federation.heartbeatInterval
        configuration.federation.heartbeatTimeout = settings.federation.heartbeatTimeout
        let now = loop.now
        do {
            node = try Node(configuration, durable: opened.durable, now: now)
            certificate = try settings.loadCertificate()
            images = try ImageStore(
                loop: loop, path: settings.imageDirectory,
                onFailure: { [unowned self] in
                    logRarely(
                        .error, "images cannot be written: uploads are refused until this is fixed",
                        ["directory": .text(settings.imageDirectory), "reason": .text($0)],
                        count: "failures")
                },
                onResult: { [unowned self] in step(.imageFile($0, $1)) })
        } catch {
            _ = storage.close()
            guard let refusal = error as? StartRefusal else { throw StartError("\(error)") }
            throw StartError(refusal, directory: settings.dataDirectory)
        }
        links = PeerLinks(self)
        federation = FederationLinks(
            loop: loop, log: log, peers: settings.federation.peers,
            onResult: { [unowned self] in step(.called($0, $1)) })
        recorder = Recorder.begin(settings, log: log, node, opened.durable, now: now)
        attach()
        starting.stop()
        do { try listen() } catch {
            _ = storage.close()
            images.stop()
            recorder?.close(node)
            throw StartError("\(error)")
        }
        startClients()
        log.info(
            "Node server ready",
            [
                "node": "\(settings.node)", "boot": .int(opened.identity.boot.rawValue),
                "members": .int(settings.members.count), "threads": .int(settings.threads),
                "data_dir": .text(settings.dataDirectory),
            ])
        noteDescriptors(admission)
        noteAccess()
        step(.wallClock(loop.wallTime))
        links.start()
        redis = settings.redis.map { RedisLink(self, $0) }
        if ending == nil { manager = ServiceManager(loop: loop) { [unowned self] in summary } }
    }

    private static func tell(of opened: OpenedStorage, _ settings: NodeSettings, _ log: Log) {
        let directory: LogFields = ["data_dir": .text(settings.dataDirectory)]
        if Storage.machineBoot() == nil {
            log.warning(
                "/proc/sys/kernel/random/boot_id cannot be read: after a crash this node may have to wait"
                    + " for other members before it votes (systemd: remove ProcSubset=pid)")
        }
        if settings.lostTail == .accept {
            log.warning("ACCEPT_LOSS is on: leave it out at the next start")
        }
        if opened.durable.mayLackTail {
            log.warning(
                "the end of the log is damaged and may have held what was acknowledged: this node does not"
                    + " vote until the other members have given it back", directory)
        } else if opened.tornTail {
            log.warning(
                settings.lostTail == .askMembers
                    ? "the end of the log was never acknowledged and is cut"
                    : "the end of the log is damaged and is cut; unless the machine lost power, it was never"
                        + " acknowledged", directory)
        }
    }

    private func attach() {
        storage.onPersisted = { [unowned self] in
            noteDurable($0)
            step(.persisted($0))
        }
        storage.onSnapshotSaved = { [unowned self] in step(.snapshotSaved($0)) }
        storage.onFailure = { [unowned self] in end(.failed("\($0)")) }
        loop.onDeadline = { [unowned self] in onDeadline($0) }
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
                    clients.accept(stream, at: port, certificate)
                })
            log.info("\(name) server started", ["address": "\(endpoint)"])
        }
    }

    private func startClients() {
        clients = ClientLoops(loop: loop, log: log, settings: settings, admission: admission)
        loop.onMail { [unowned self] in
            showCluster()
            clients.exchange(with: self)
        }
    }

    /// Client loops need the cluster view to name the leader in answers and to reject revoked
    /// tokens.
    private func showCluster() {
        guard shownSteps != counters.steps else { return }
        shownSteps = counters.steps
        clients.show(ClusterView(of: &node))
    }

    /// Reloads the certificate. Existing connections are not affected.
    public func renewCertificate() {
        do throws(SettingError) {
            certificate = try settings.loadCertificate()
            if certificate != nil { log.info("certificate read again") }
        } catch {
            log.error("the old certificate stays: \(error)")
        }
    }

    private func refuse(_ stream: Stream) {
        counters.connectionsRefused += 1
        logRarely(
            .warning, "connections are refused: too few files may be open (ulimit -n)",
            ["allowed": .int(admission.descriptors)])
        stream.close()
    }

    /// Logs an event that clients can trigger at will: at most once every ten seconds, with the
    /// total count so far.
    func logRarely(
        _ level: LogLevel, _ message: String, _ fields: @autoclosure () -> LogFields,
        count: StaticString = "refused"
    ) {
        guard let number = rareLines.admit(message, loop.now)?.count, level >= log.level else {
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
            caused.append(event)
            return
        }
        isPerforming = true
        stepNow(event)
        var position = 0
        while position < caused.count {
            stepNow(caused[position])
            position += 1
        }
        if position > 0 { caused.removeAll(keepingCapacity: true) }
        isPerforming = false
        updateDeadline()
    }

    private func stepNow(_ event: NodeEvent) {
        counters.steps += 1
        let now = loop.now
        recorder?.record(event, at: now)
        node.step(event, at: now, into: &outbox)
        if let recorder, recorder.stepped(outbox.effects) { recorder.endBlock(node) }
        counters.count(outbox.marks)
        for position in outbox.effects.indices { perform(outbox.effects[position]) }
        outbox.removeAll()
    }

    private func noteDurable(_ token: PersistToken) {
        let now = loop.now
        counters.syncs.add(storage.lastBatch)
        var done = 0
        while done < writing.count, writing[done].token.sequence <= token.sequence {
            counters.appends.add(now - writing[done].since)
            done += 1
        }
        writing.removeFirst(done)
    }

    /// Sends the wall-clock time to the node. Called before client events and once a second.
    func stepWallClock() {
        let now = loop.now
        guard now - wallSentAt >= .milliseconds(5) else { return }
        wallSentAt = now
        step(.wallClock(loop.wallTime))
    }

    /// Passes the peers' current addresses to the links, because nodes may have moved.
    func learnAddresses() {
        links.know(
            node.addresses.compactMap { PeerAddress(id: NodeID($0.id.number), $0.address) })
    }

    private func onDeadline(_ now: Instant) {
        if let due = node.deadline, due <= now {
            counters.lags.add(now - due)
            if now - wallSentAt >= .seconds(1) {
                stepWallClock()
                learnAddresses()
            }
            step(.tick)
            checkPools(now)
        }
        links.onDeadline(now)
        if let recorder, recorder.deadline <= now { recorder.handOver(node, now) }
        updateDeadline()
    }

    func updateDeadline() {
        var earliest = node.deadline ?? .distantFuture
        earliest = min(earliest, links.deadline)
        if let recorder { earliest = min(earliest, recorder.deadline) }
        loop.setDeadline(earliest)
    }

    private func perform(_ effect: NodeEffect) {
        switch effect {
        case .send(let peer, let message): links.send(message, to: peer)
        case .persist(let write, let token):
            writing.append((token, loop.now))
            storage.persist(write, token)
        case .saveSnapshot(let snapshot, let token): storage.saveSnapshot(snapshot, token)
        case .compactLog(let index): storage.compact(through: index)
        case .reply(let id, let message): reply(id, message)
        case .deliver(let receivers, let message):
            counters.deliveries += UInt64(receivers.count)
            clients.deliver(message, to: receivers).forEach(dropSlow)
        case .close(let id, let reason): clients.onLoop(of: id) { $0[id]?.close(reason) }
        case .call(let id, let cluster, let call, let context):
            federation.call(id, cluster, call, context)
        case .abandonCall(let id): federation.abandon(id)
        case .imageFile(let number, let step): images.perform(number, step)
        case .note(let note): write(note)
        case .halt(let reason): halt(reason)
        }
    }

    private func reply(_ id: ConnectionID, _ message: ServerMessage) {
        report(message)
        var facts = AnswerFacts(isAlone: outbox.marks.contains(.readAlone))
        if case .answered(let answer) = message, let query = answer.indexedQuery {
            facts.index = look { $0.state.fingerprint(of: query) }
        }
        guard clients.reply(id, message, facts) else { return dropSlow(id) }
        // Hold back the next history batch until the loop has reported the client's backlog for
        // this one.
        if message.isHistory, caused.last != .backlog(id, bytes: 1) { step(.backlog(id, bytes: 1)) }
    }

    /// Makes the node drop a slow client, by reporting a backlog above the limit.
    private func dropSlow(_ id: ConnectionID) {
        step(.backlog(id, bytes: settings.limits.clientBacklog + 1))
    }

    /// Reads computed properties of the node. Without `inout`, each access would first copy the
    /// node, which takes longer than most requests.
    func look<Answer>(_ body: (inout Node) -> Answer) -> Answer { body(&node) }

    // MARK: Exiting

    /// Explains why a node with leftover images refuses to bootstrap a new cluster.
    var hasImages: String {
        "\(settings.dataDirectory) is new, but \(settings.imageDirectory) has images, which a new cluster "
            + "would remove. Is the disk of DATA_DIR mounted? If the cluster runs elsewhere, name its members "
            + "in PEERS. Else restore a backup, or move the images away, and start the node again"
    }

    private func halt(_ reason: HaltReason) {
        let (node, directory) = (settings.node, settings.dataDirectory)
        let line: String
        switch reason {
        case .drained: return end(.stopped)
        case .renamed(let id):
            log.warning(
                "the cluster knows \(node) with another data directory: this one is new, and goes on "
                    + "as \(id)", ["data_dir": .text(directory)])
            return end(.renamed(id))
        case .diverged(let index):
            line =
                "the state differs from the leader's at index \(index.rawValue): stop, keep "
                + "\(directory) for examination, and replace this member"
        case .snapshotUnreadable(let index):
            line =
                "the leader's snapshot at index \(index.rawValue) is of a later version: start "
                + "that version here"
        case .outdated(let version):
            line =
                "the cluster speaks version \(version), which this program does not know: start "
                + "the newer program here"
        case .hasImages: line = hasImages
        case .removed:
            return end(
                .misplaced(
                    "\(node) was removed from the cluster: to join again, start it with an empty data "
                        + "directory"))
        case .wiped where self.node.cluster != nil:
            return end(
                .misplaced(
                    "\(node) belongs to a cluster by another data directory than \(directory), with which "
                        + "it has begun a second one: start it with an empty directory and all members in "
                        + "PEERS, and it asks to join; or stop the other members, if this cluster is to stay"
                ))
        case .wiped:
            line =
                "the cluster knows \(node) with another data directory than \(directory): restore "
                + "that one; a wiped member cannot vote"
        }
        end(.failed(line))
    }

    public private(set) var isDraining = false

    /// Transfers leadership, disconnects the clients, then stops.
    public func drain() {
        guard ending == nil, !isDraining else { return }
        isDraining = true
        log.info(
            "draining: handing over and closing clients with 1012",
            ["connections": .int(clients.count)])
        manager?.tell("STOPPING=1")
        for listener in listeners { listener.close() }
        listeners = []
        step(.drain)
    }

    /// Stops the loop. Output that is queued for clients is still sent.
    public func end(_ reason: Ending) {
        guard ending == nil else { return }
        ending = reason
        switch reason {
        case .failed(let line), .misplaced(let line): log.error("\(line)")
        case .stopped, .renamed: break
        }
        loop.stop()
    }

    /// Closes everything. Call it after the loop's `run` has returned.
    public func shutDown() {
        for listener in listeners { listener.close() }
        // Give the last writes, such as close frames, a moment to be sent.
        let patience = loop.now + .milliseconds(300)
        while clients.count > 0, loop.now < patience { loop.runOnce(waiting: false) }
        clients.stop()
        links.close()
        federation.close()
        redis?.stop()
        manager?.stop()
        images.stop()
        if let failure = storage.close(), ending == .stopped {
            log.error("\(failure)")
        }
        recorder?.close(node)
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
                "\(directory): the snapshot is of a form that this version does not know (\(error)); "
                + "start the version that wrote it"
        case .membershipUnreadable:
            description =
                "\(directory): the log does not begin with a membership this version knows"
        case .outdatedDirectory:
            description =
                "\(directory): the log has entries that an earlier build wrote and this one cannot take over: "
                + "start that build again, or put back the copy from before the update"
        case .foreignDirectory:
            description =
                "\(directory) is not the directory with which this member joined the cluster"
        }
    }
}
