/// A whole cluster with its network, disks, clocks and clients, driven by one seed.
///
/// ## Overview
/// A world is a value, so a copy is a branch with the same past. It takes one event at a time from
/// its `Environment` and hands it to a node or a client, whose effects become new events. The plan says
/// which faults are injected when. Every other choice, such as the delay or loss of a message, is
/// drawn from the random stream of one host, link, disk or client. So a run can be repeated
/// exactly, and a change to one part leaves the others alone.
///
/// ## Parts
/// Each part has a folder, and changes only its own state. The methods of `World` connect them, and are
/// the only code that steps a node or a client.
///
/// - `SimNode`: a node's identity, storage and image files, as `LiveNode` has them.
/// - `ClientNetwork`: the connections of clients.
/// - Checkers: they get read-only values, and return or throw violations. Those that need no `World` are
///   in `SimNet/Checks` or with their service.
///
/// ## Function
/// A run begins with the chaos phase, in which safety is checked after each step. In the final phase,
/// the faults stop for a healthy majority ("core" in identifiers) and continue for the other nodes. That
/// majority must elect a leader, serve every client and converge. It may take any time, as long as it
/// makes progress.
public struct World: Sendable {
    /// The phase of a run.
    public enum Phase: Equatable, Sendable {
        /// Faults can hit any host.
        case chaos
        /// The faults have stopped for a majority.
        case settling
        /// All clients have left.
        case leaving
        /// The run is over.
        case finished
    }

    // MARK: The run

    /// The seed of all random choices.
    public let seed: UInt64
    public let options: Options
    /// The hosts, links, disks and clocks, with the plan and the queue of events.
    package var environment: Environment
    /// Distinguishes `leaving` from `settling`, which are the same to the environment.
    private var isLeaving = false
    /// The rolling fingerprint of all events and effects.
    public internal(set) var digest = Digest()
    /// Replaces the nodes when a test drives disks and links; nil in a normal run.
    var probe: Probe?

    // MARK: Nodes

    /// The nodes, in order of ID. The node of a host that is down keeps its last state.
    public package(set) var nodes: [Node]
    /// The drivers of `nodes`, with their storage and files, by host.
    package internal(set) var simNodes: [SimNode]
    /// The voters after the latest change that any node has applied.
    var voters = (ids: [NodeID](), index: LogIndex.zero)
    var outbox = Outbox<NodeEffect>()
    var messages = Pool<PeerMessage>(
        empty: .raft(RaftMessage(group: .main, term: .zero, body: .timeoutNow)))
    /// The bytes in flight between peers, in byte mode.
    var segments = Pool<[UInt8]>(empty: [])
    /// Translates connection IDs between the world and its nodes.
    package var connectionNames: ConnectionIDMap
    /// Calls to and from other clusters; nil in a world of one cluster.
    package var remoteClusters: RemoteClusters?
    /// Events that come from other clusters.
    var remoteEvents = Pool<NodeEvent>(empty: .tick)

    // MARK: Clients

    package var clients: [SimClient]
    /// The numbers of the image clients.
    let imageClients: [Int]
    var clientNetwork: ClientNetwork
    var clientOutbox = Outbox<ClientEffect>()

    // MARK: Faults and the operator

    var rules = MessageRules()
    /// Decides when the steps in `options.failingSteps` fail.
    var stepFailures: StepFailures
    /// True while a node handles a forged message. The node is right to call the sender faulty.
    var isForging = false
    /// False from the first fault, transfer or change of members on.
    package var isCalm = true
    var blockLosses = BlockLosses()
    var imageInspections = ImageInspections()
    /// The random stream for backups, and for the messages that `ErasureChecker` follows.
    var backupStream: Prng

    // MARK: Checkers

    /// The checkers that see the events and effects of nodes, and what clients observe.
    package var checkers: Checkers
    /// The checkers that follow one node and its disk, by host.
    var hostCheckers: [HostCheckers]
    var imageChecker = ImageFileChecker()
    var quotaChecker = ImageQuotaChecker()
    var removalChecker = RemovalChecker()
    var leftoverChecker = LeftoverChecker()
    var progress: ProgressChecker
    /// Nil unless a second cluster may arise.
    var recovery: Recovery?
    /// How many promises the operator's mistakes have put to the test.
    var mistakeChecks = 0

    // MARK: Records, which have no effect on the run

    /// Counts rare moments at which a run can be branched.
    package var moments = Moments()
    /// The lines of the trace since the last `takeTrace`; nil without a trace.
    var trace: [String]?
    /// Empty without a trace.
    var entryTrace = EntryTrace()
    /// See `observeSteps`.
    var stepObserver: (@Sendable (String) -> Void)?
    /// Nil unless the clients' actions are recorded as orders.
    var transcript: Transcript?
    /// What scripted clients saw since the last `takeObservations`; nil before the first call.
    var observations: [(client: Int, what: Observation)]?
    /// Records the run for a report; nil without one.
    var recorder: Recorder?
    /// Nil unless costs are measured.
    var costs: CostMeter?
    /// Nil unless pairs are recorded.
    var pairs: PairRecorder?

    // MARK: Shorthands

    /// The faults, each with its time.
    public package(set) var plan: Plan {
        get { environment.plan }
        set { environment.plan = newValue }
    }

    /// Virtual nanoseconds since the start.
    public internal(set) var now: Int64 {
        get { environment.now }
        set { environment.now = newValue }
    }

    /// How the run ended; nil before it has.
    public internal(set) var verdict: Verdict? {
        get { environment.verdict }
        set { environment.verdict = newValue }
    }

    /// Counts of steps, faults and marks.
    public internal(set) var statistics: Statistics {
        get { environment.statistics }
        _modify { yield &environment.statistics }
    }

    package var phase: Phase {
        get {
            switch environment.phase {
            case .chaos: .chaos
            case .settling: isLeaving ? .leaving : .settling
            case .finished: .finished
            }
        }
        set {
            isLeaving = newValue == .leaving
            switch newValue {
            case .chaos: environment.phase = .chaos
            case .settling, .leaving: environment.phase = .settling
            case .finished: environment.phase = .finished
            }
        }
    }

    // MARK: Creating

    /// Creates the world of a seed, with drawn options.
    public init(
        seed: UInt64, mix: Mix = .swarm, duration: Interval = .seconds(60),
        codecs: ByteCodecs? = nil
    ) {
        self.init(
            seed: seed, options: Options.draw(mix: mix, seed: seed, duration: duration),
            codecs: codecs)
    }

    /// Creates the world of a seed with the given options, and draws its plan from them.
    public init(seed: UInt64, options: Options, codecs: ByteCodecs? = nil) {
        self.init(
            seed: seed, options: options, plan: Plan.draw(options, seed: seed), codecs: codecs)
    }

    /// Creates the world of a seed with the given plan. `guests` are additional clients, in a world
    /// of several clusters.
    package init(
        seed: UInt64, options: Options, plan: Plan, codecs: ByteCodecs? = nil,
        guests: [SimClient] = [], remoteClusters: RemoteClusters? = nil
    ) {
        var options = options
        if codecs?.http == nil { options.load.speaksHTTP = false }
        // Packs need the log on disk, and shrinking resets one option at a time.
        if options.limits.logTailBytes == 0 { options.limits.blockCacheBytes = 0 }
        self.seed = seed
        self.options = options
        environment = Environment(seed: seed, options: options.faultOptions, plan: plan)
        stepFailures = StepFailures(
            prng: Stream.fault(.stepFailed).prng(seed),
            timeoutDivisor: options.load.timeoutDivisor)
        backupStream = Stream.backups.prng(seed)
        self.remoteClusters = remoteClusters
        clients = Workload.draw(options, plan, seed: seed, codecs: codecs) + guests
        imageClients = clients.enumerated().compactMap { number, client in
            if case .images = client { number } else { nil }
        }
        let firstGuest = clients.count - guests.count
        let hasRawClients = plan.hasRawOrders
        let links = clients.enumerated().map { slot, client in
            // Drawn clients are numbered without the scripted ones, so that another scripted client
            // changes nothing for them.
            let number = slot - options.load.scripted
            let isDrawn = number >= 0 && slot < firstGuest
            // A raw client has the latencies of the drawn client that it replaces.
            return ClientLink(
                for: client, isMuted: isDrawn && options.load.only?.contains(number) == false,
                prng: Stream.clientLink(hasRawClients && number < 0 ? slot : number).prng(seed))
        }
        clientNetwork = ClientNetwork(
            links, hostCount: environment.hosts.count, options, codecs: codecs,
            isFederated: remoteClusters != nil, seed: seed)
        checkers = Checkers(drift: options.clockDrift, muted: options.ablation.checkers)
        hostCheckers = Array(repeating: HostCheckers(), count: environment.hosts.count)
        progress = ProgressChecker(period: options.stallPeriod)
        checkers.chat.limits = options.state
        let clientCount = clients.count
        connectionNames = ConnectionIDMap(clientCount: UInt32(clientCount))
        checkers.enableModelChecker(options.state, connectionNames)
        simNodes = environment.hosts.enumerated().map { number, host in
            SimNode(
                host: number, incarnation: Incarnation(host.identity), options)
        }
        let members = simNodes.map(\.id)
        nodes = simNodes.map { World.placeholderNode($0, members) }
        begin()
    }

    /// The placeholder for a node that was never started.
    private static func placeholderNode(_ driver: SimNode, _ members: [NodeID]) -> Node {
        let configuration = NodeConfiguration(
            id: driver.id, members: members, incarnation: driver.incarnation, boot: Boot(0), seed: 0
        )
        do throws(StartRefusal) {
            return try Node(configuration, durable: DurableState(), now: .zero)
        } catch {
            preconditionFailure("an empty disk is refused: \(error)")
        }
    }

    private mutating func begin() {
        digest.combine(seed)
        for host in simNodes.indices where options.imageCapacity > 0 {
            simNodes[host].images.capacity = options.imageCapacity << host
        }
        for host in simNodes.indices { simNodes[host].images.isShared = options.sharesImages }
        if options.undersizedStateBytes | options.undersizedRoomLimit
            | options.undersizedMemberLimit > 0
        {
            var prng = Stream.undersized.prng(seed)
            simNodes[prng.int(in: 0..<simNodes.count)].isUndersized = true
        }
        for host in simNodes.indices {
            if options.upgrades { simNodes[host].version = NodeConfiguration.oldestVersion }
            environment.hosts[host].disk = options.disks.emptyDisk(host)
            environment.scheduleStart(host)
        }
        for client in clients.indices {
            clientNetwork.scheduleWake(client, clients[client].deadline, in: &environment)
        }
        environment.scheduleNextFault()
        let chaos = options.duration - options.settling
        push(.liveness, after: max(chaos, .zero))
    }

    // MARK: Running

    /// Runs to the end.
    public mutating func run() -> RunResult {
        while advance() {}
        return result
    }

    /// The outcome of the run. Call it when the run is over.
    package var result: RunResult {
        var statistics = statistics
        checkers.snapshotMessages.report(to: &statistics)
        statistics.snapshotResponses = statistics.responses
        checkers.messages.report(to: &statistics)
        statistics.commands = UInt64(checkers.commandCount)
        statistics.countMechanisms(of: options)
        statistics.undecidedHistories = UInt64(checkers.undecided)
        statistics.checkers = checkers.exercised.map {
            Statistics.Count(name: $0.name, count: UInt64($0.count))
        }
        statistics.checkers.append(
            Statistics.Count(name: LeftoverChecker.name, count: UInt64(leftoverChecker.exercised)))
        statistics.checkers.append(
            Statistics.Count(
                name: RecoveryChecker.name,
                count: UInt64(mistakeChecks + (recovery?.checker.exercised ?? 0))))
        var result = RunResult(
            seed: seed, options: options, verdict: verdict ?? .held,
            simulated: Interval(nanoseconds: now), digest: digest.value, statistics: statistics)
        if let pairs { result.pairs = pairs.coverage }
        return result
    }

    /// Processes one event; false when the run is over.
    public mutating func advance() -> Bool {
        guard let event = environment.nextEvent() else { return false }
        process(event)
        if stepFailures.aimed != nil { strikeAimedFailure() }
        if recorder != nil { recordEvent(event) }
        return verdict == nil
    }

    /// Enables tracing; `takeTrace` returns the lines.
    public mutating func beginTrace() {
        trace = ["seed \(seed): \(options)"]
    }

    /// The lines of the trace since the last call.
    public mutating func takeTrace() -> [String] {
        guard let lines = trace else { return [] }
        trace = []
        return lines
    }

    /// What scripted clients saw since the last call. Nothing is recorded before the first call.
    mutating func takeObservations() -> [(client: Int, what: Observation)] {
        let seen = observations ?? []
        observations = []
        return seen
    }

    /// Switches to other random streams: another future of the same past.
    mutating func reseed(_ future: UInt64) {
        environment.reseed(future)
        let streamSeed = environment.streamSeed
        clientNetwork.reseed(streamSeed)
        backupStream = Stream.backups.prng(streamSeed)
        stepFailures.prng = Stream.fault(.stepFailed).prng(streamSeed)
        for client in clients.indices {
            clients[client].reseed(Stream.client(client).prng(streamSeed))
        }
    }

    // MARK: Helpers

    /// Schedules an event `delay` from now.
    package mutating func push(
        _ kind: ScheduledKind, after delay: Interval = .zero, host: Int = 0, other: Int = 0,
        payload: UInt32 = 0, epoch: UInt32 = 0
    ) {
        push(
            kind, at: now + delay.nanoseconds, host: host, other: other, payload: payload,
            epoch: epoch)
    }

    /// Schedules an event at a virtual time.
    mutating func push(
        _ kind: ScheduledKind, at time: Int64, host: Int = 0, other: Int = 0,
        payload: UInt32 = 0, epoch: UInt32 = 0
    ) {
        environment.push(kind, at: time, host: host, other: other, payload: payload, epoch: epoch)
    }

    mutating func fail(_ checker: String, _ message: String) { fail(Violation(checker, message)) }

    /// Ends the run with a violation, unless its checker is muted.
    mutating func fail(_ violation: Violation) {
        guard !checkers.isMuted(violation.checker) else { return }
        if verdict == nil { verdict = .violated(violation) }
        note { _ in "VIOLATION \(violation.checker): \(violation.message)" }
    }

    /// Reports what a checker has found.
    mutating func report(_ violation: Violation?) { if let violation { fail(violation) } }

    mutating func report(_ violations: [Violation]) {
        for violation in violations { fail(violation) }
    }

    /// Adds a line to the trace and to the report, if they are enabled.
    mutating func note(_ line: (World) -> String) {
        guard trace != nil || recorder != nil else { return }
        let text = Trace.readable(line(self))
        trace?.append("\(Trace.time(environment.now)) \(text)")
        recorder?.record(-1, .note, text, at: environment.now)
    }
}
