/// A named set of subjects, from which the options of a run are drawn.
public enum Mix: String, CaseIterable, Sendable {
    /// Any fault may be enabled; each seed draws its own subset.
    case swarm
    /// No faults at all.
    case calm
    /// Only network faults.
    case network
    /// Disk faults, with the crashes that expose them.
    case disk
    /// Only crashes, pauses and restarts.
    case crash
    /// Like `swarm`, but always with the real codecs.
    case bytes
    /// Lost disks, removed and replaced members, and leadership transfers, during crashes and
    /// partitions.
    case members
    /// Three nodes and 200 clients that only chat, with crashes, pauses and partitions.
    case hour
    /// Few requests, and half an hour of virtual time for each minute, so that leases, sessions and
    /// delays expire.
    case rare
    /// Several federated clusters, each with its own faults, and partitions between them.
    case clusters
}

/// The clients of a run. The seed draws most of them; scripted ones only follow the orders of a plan.
public struct Load: Equatable, Sendable {
    /// How many clients are scripted; they have the lowest numbers.
    public var scripted = 0
    /// The drawn clients that take part, numbered from 0 without the scripted ones; nil for all.
    public var only: [Int]?
    /// The maximum number of operations of each drawn client before the faults stop.
    public var operations = Int.max
    /// How many clients only chat, each in one room of twenty; 0 draws clients of all kinds.
    public var crowd = 0
    /// The only kinds of clients that are drawn; empty for a mixture of many.
    var focus: [ClientKind] = []
    /// The prefix of room names.
    public var rooms = "room"
    /// How many rooms there are besides the few that are drawn.
    var extraRooms = 0
    /// Pairs of clients share a user name.
    var sharesUsers = false
    /// All clients use the same sequence of message IDs.
    public var sharesMessageIDs = false
    /// One chat client sends arbitrary requests.
    var hasErraticChat = false
    /// Some chat clients use edits, signals, private rooms and the routes for backends.
    package var hasChatUpdates = false
    /// The backend among them is four times as fast as usual.
    var hasBusyBackend = false
    /// Further clients use sources and jobs with names, which the reference model does not know.
    package var usesSources = false
    /// A worker gets a job for each finished upload.
    package var followsUploads = false
    /// How many further clients watch the values, registers or prefixes that others change.
    package var watchers = 0
    /// The size of a history from which a further client erases authors; 0 for no such client.
    package var archiveBytes = 0
    /// The size of a history whose every message a bot edits; 0 for no bot.
    package var streamBytes = 0
    /// The size of a backlog of jobs that fills and turns over; 0 for none.
    package var backlogBytes = 0
    /// The size of the values that four further clients write as fast as they can; 0 for none.
    package var fillBytes = 0
    /// How many clients fill `limits.stateBytes` with jobs whose handlers write. Unless this is 0, they
    /// are the only clients.
    package var pipelines = 0
    /// The state limit, of which two further clients write four times as much in evictable values; 0
    /// for no such clients.
    package var crawlBytes = 0

    /// Some clients vanish without closing their connection, as a phone does when it changes
    /// networks. The node notices seconds later, when the client may already be back.
    var vanishes = false
    /// The factor by which clients are slower than usual and ask for longer leases, delays and waits.
    var stretch: Int64 = 1
    /// The factor by which clients are faster than usual until the faults stop. They ask for shorter
    /// leases, delays and waits.
    public var pace: Int64 = 1
    /// Timeouts shrink less than the pauses of clients, or heartbeats would cost as many steps per
    /// request as in a long run.
    var timeoutDivisor: Int64 { (pace + 3) / 4 }
    /// Clients follow requests by others that differ in one respect.
    var repeatsWithChanges = false
    /// Operators remove one member after another, and never verify anything first.
    var removesMembers = false
    /// Some values and jobs are long.
    var variesSizes = false
    /// Clients act at the same moments, so that their requests arrive together.
    var hasBursts = false
    /// Chat clients often send many messages at once.
    var hasChatBursts = false
    /// Many clients use one key or room, mostly through `busyHost`.
    var hasHotSpot = false
    /// Clients favor some kinds of requests, and pack all kinds into batches and bulks.
    package var combinesRequests = false
    /// Clients without a session retry as the libraries do, and some of their attempts come late.
    var usesLibraries = false
    /// How often `busyHost` falls behind and needs a snapshot; zero for never.
    package var lagPeriod = Interval.zero
    /// By how much the messages to `busyHost` are delayed for a while; zero for not at all.
    package var linkDelay = Interval.zero
    /// When `busyHost` loses its disk and then serves clients as a learner; zero for never.
    package var replacementAt = Interval.zero
    static let busyHost = 0
    /// Some clients use services over HTTP, and images are uploaded over it. Only with `bytes`.
    public var speaksHTTP = false
    /// The nodes require tokens, and all clients have one.
    public var tokens = false
    /// One caller fills the state, and another needs little. Only with `tokens`.
    public var hasGreedyCaller = false
    /// Half of the service clients change the cluster's membership, as operators do.
    public var changesMembers = false

    /// A timeout on the `ClientClock` that shrinks only as much as those of the nodes.
    func clientTimeout(_ timeout: Interval) -> Interval { timeout * pace / timeoutDivisor }
}

/// The parameters of one run: the cluster's size, timeouts and limits, and the faults with their
/// frequencies.
///
/// Chances are out of 65,536. An interval of zero between faults means that the fault is off.
public struct Options: Equatable, Sendable {
    public var mix: Mix
    /// The names of the subjects that the seed has drawn; empty if the options were set by hand.
    package var subjects: [String] = []
    /// Virtual time of the whole run. The final phase may exceed it.
    public var duration = Interval.seconds(60)
    /// How long before the end of `duration` the faults stop.
    public var settling = Interval.seconds(10)
    /// How long the healthy majority may go without progress once the faults have stopped. It is twice
    /// the longest timeout that holds up work: the disk budget of a member that is gone counts for a
    /// minute.
    package var stallPeriod = Interval.seconds(120)

    public var nodes = 3
    /// Raft's timeouts and limits, equal on all nodes.
    public var raft = RaftConfiguration()
    /// The limits of the replicated state, equal on all nodes.
    public var state = StateLimits()
    /// The limits of a node's local work, equal on all nodes.
    public var limits = NodeLimits()
    /// A state limit that is too low, with which one node is misconfigured; 0 for none.
    public var undersizedStateBytes = 0
    /// The room limit of that node; 0 for no limit.
    public var undersizedRoomLimit = 0
    /// That node's limit on the members of a room; 0 for no limit.
    public var undersizedMemberLimit = 0
    /// How many messages per room every second node keeps; 0 if all nodes have the same limits.
    public var shortHistory = 0
    /// How long these nodes keep a message; zero means forever.
    public var shortHistoryAge = Interval.zero
    /// A count of messages above the log's initial limit. It is the only history setting, and
    /// nodes lose and regain it as they restart. 0 for none.
    public var keptHistory = 0
    /// All nodes begin with the previous release's version, and are upgraded one by one.
    public var upgrades = false
    /// From then on, every node that starts has the new version; zero for when the faults stop.
    package var rolloutAt = Interval.zero
    /// Byte mode: peers and clients use the real codecs.
    public var bytes = false
    /// The size at which the log starts a new segment file.
    public var segmentBytes = 1 << 20
    /// The size at which the log splits a batch.
    var logBatchBytes = 64 << 20
    /// The number of items in a block of a map, an index or the log; 0 for the real sizes.
    var blockLength = 0
    /// At the end all clients leave, and the nodes must free everything that belonged to them.
    public var leaves = false
    /// At the end the operator starts an outdated copy, and drops lists of members; see `MistakeTrial`.
    var makesMistakes = false
    public var load = Load()
    public var ablation = Ablation()
    /// The driver tells a node when it has not run for a while.
    var reportsPauses = false

    /// The shortest time that a message takes from one node to another.
    public var latency = Interval.microseconds(200)
    /// The maximum delay of an ordinary message beyond `latency`.
    public var jitter = Interval.microseconds(400)
    /// The maximum extra delay of a late message.
    public var lateness = Interval.seconds(1)
    /// The chance that a message is lost.
    public var lossChance: UInt64 = 0
    /// The chance that a message is duplicated.
    public var duplicateChance: UInt64 = 0
    /// The chance that a message overtakes those before it.
    public var reorderChance: UInt64 = 0
    /// The chance that a message is very late.
    var lateChance: UInt64 = 0
    /// The chance that a duplicate arrives up to ten seconds later.
    var echoChance: UInt64 = 0

    /// The chance, for each message, that a leader also receives one that no correct member would
    /// send.
    public var forgeChance: UInt64 = 0
    /// The chance that a client sends junk in place of a request or a handshake. Only with `bytes`.
    var garbageChance: UInt64 = 0
    /// The idle time after which a client is pinged. Only with `bytes`.
    var pingInterval = EdgeLimits().pingInterval

    /// The shortest time of a write with its sync.
    public var diskLatency = Interval.microseconds(300)
    /// The maximum duration of an ordinary write beyond `diskLatency`.
    var diskJitter = Interval.milliseconds(2)
    /// The longest stall of a disk.
    public var diskStall = Interval.seconds(4)

    var disks = DiskOptions()

    /// How many times slower the disk for images is on the first node.
    var imageDiskFactor: Int64 = 1
    /// How many bytes of images the first host can store until the faults stop; 0 for no limit. Each
    /// further host has twice as much.
    var imageCapacity = 0
    /// All hosts use one directory for images, until they lose their disks.
    var sharesImages = false

    /// The rare steps that sometimes fail.
    var failingSteps: [FallibleStep] = []
    /// The marks after which `rare-path` and `isolation` strike; empty for any that is rare in the run.
    var aimedMarks: [Mark] = []
    /// The time between two faults that leave only one good copy of a block; zero for never.
    var lastCopyPeriod = Interval.zero
    /// The chance that an operation on an image file fails, if its kind is in `failingSteps`.
    var imageFailureChance: UInt64 = 4_096

    /// The maximum drift of a clock in either direction, in parts per million.
    public var clockDrift: Int64 = 0
    /// The maximum delay of a tick after its deadline.
    public var tickLateness = Interval.microseconds(500)
    /// The longest pause of a process.
    public var pause = Interval.seconds(3)
    /// The longest time that a crashed node stays down.
    package var downtime = Interval.seconds(5)
    /// The longest time that a cut or a clog lasts.
    public var cut = Interval.seconds(6)

    /// The mean time between two faults of each kind, indexed by raw value; zero if the kind is
    /// disabled.
    package var meanIntervals = [Interval](repeating: .zero, count: Fault.allCases.count)

    /// The mean time between two faults of this kind; zero if it is disabled.
    public subscript(fault: Fault) -> Interval {
        get { meanIntervals[Int(fault.rawValue)] }
        set { meanIntervals[Int(fault.rawValue)] = newValue }
    }

    /// Creates options without faults. Use `draw` for the options of a seed.
    public init(mix: Mix = .calm) {
        self.mix = mix
        state.jobBlockBytes = Self.unreachedJobBlockBytes
    }

    var sealsJobs: Bool { state.jobBlockBytes < Self.unreachedJobBlockBytes }
    var usesPacks: Bool { limits.blockCacheBytes > 0 }
    var keysOutlastRun: Bool {
        state.idempotencyKeyLife > (duration + settling) * 2 * load.pace
    }

    /// The options of the erratic chat client; nil if the run has none.
    var erraticChat: ChatClient.ErraticOptions? {
        guard load.hasErraticChat else { return nil }
        return .init(hasToken: load.tokens, speaksJSON: bytes, usesUpdates: load.hasChatUpdates)
    }

    /// The history limits configured on this host; every second host has shorter ones.
    func historyLimits(_ host: Int, boot: Boot) -> HistoryLimits? {
        if keptHistory > 0 {
            return .configured(count: (host + Int(boot.rawValue)) % 2 == 0 ? keptHistory : nil)
        }
        guard shortHistory > 0 else { return nil }
        var history = state.history
        if host % 2 == 0 {
            history.count = min(history.count, shortHistory)
            history.age = shortHistoryAge
        }
        return history
    }
}

extension Options: CustomStringConvertible {
    /// The options that differ from a calm run, as `name=value` with one space between.
    public var description: String {
        var parts = ["mix=\(mix.rawValue)", "nodes=\(nodes)"]
        parts.append("heartbeat=\(raft.heartbeat.milliseconds)ms")
        parts.append(
            "election=\(raft.electionLower.milliseconds)-\(raft.electionUpper.milliseconds)ms")
        parts.append("latency=\(latency.nanoseconds / 1_000)+\(jitter.nanoseconds / 1_000)us")
        parts.append("disk=\(diskLatency.nanoseconds / 1_000)+\(diskJitter.nanoseconds / 1_000)us")
        if bytes { parts.append("bytes") }
        if upgrades { parts.append("upgrades") }
        if disks.hideDamage { parts.append("hidesDamage") }
        if imageCapacity > 0 { parts.append("imageCapacity=\(imageCapacity)") }
        if sharesImages { parts.append("sharesImages") }
        if imageDiskFactor > 1 { parts.append("imageDisk=\(imageDiskFactor)x") }
        if sealsJobs { parts.append("jobBlock=\(state.jobBlockBytes)") }
        if limits.blockCacheBytes > 0 { parts.append("blockCache=\(limits.blockCacheBytes)") }
        if leaves { parts.append("leaves") }
        if makesMistakes { parts.append("mistakes") }
        if load.crowd > 0 { parts.append("crowd=\(load.crowd)") }
        if !load.focus.isEmpty { parts.append("focus=\(OptionField.text(of: load.focus))") }
        if !failingSteps.isEmpty { parts.append("failing=\(OptionField.text(of: failingSteps))") }
        if load.sharesUsers { parts.append("sharesUsers") }
        if load.vanishes { parts.append("vanishes") }
        if load.speaksHTTP { parts.append("http") }
        if load.tokens { parts.append("tokens") }
        if load.hasGreedyCaller { parts.append("greedy") }
        if load.sharesMessageIDs { parts.append("sharesMessageIDs") }
        if load.changesMembers { parts.append("changesMembers") }
        var calm = Options()
        if reportsPauses {
            calm.raft = .production
            calm.limits = .production
        }
        func add(_ names: String...) {
            for name in names {
                guard let field = OptionField.named(name), !field.isEqual(self, calm) else {
                    continue
                }
                parts.append("\(Self.camelCased(name))=\(field.text(self))")
            }
        }
        add(
            "cramped", "cramped-rooms", "cramped-members", "loss", "duplicate", "reorder", "late",
            "echo", "forged", "garbage")
        if pingInterval.milliseconds != calm.pingInterval.milliseconds {
            parts.append("pingMilliseconds=\(pingInterval.milliseconds)")
        }
        add(
            "drift", "inflight", "inflight-bytes", "append-bytes", "uncommitted", "trailing",
            "snapshot-log", "snapshot-part", "log-tail", "restore-bytes", "erasure-delay",
            "history", "client-sessions", "outcomes",
            "message-keys", "pending", "pending-bytes", "backlog", "apply-batch")
        if limits.inactivityTimeout.milliseconds != 0 {
            parts.append("inactivityMilliseconds=\(limits.inactivityTimeout.milliseconds)")
        }
        add("pace", "aimed-at", "last-copy")
        add("work-per-entry", "slice", "work-unit", "caller-work")
        add("kept-history")
        add("rate", "short-history", "hot-spot", "sources", "combined", "lag", "link-delay")
        add("libraries", "watchers")
        add("archive", "stream", "backlog-jobs", "fill", "crawl", "replacement", "rollout")
        add("capacity", "large-disks", "page", "outage", "ends-full", "backups")
        if load.pipelines > 0 { add("pipelines", "state-limit") }
        for fault in Fault.allCases where self[fault] > .zero {
            parts.append("\(fault)=\(self[fault].milliseconds)ms")
        }
        let excluded = ablation.faults.map { "\($0)" } + ablation.checkers
        if !excluded.isEmpty { parts.append("without=" + excluded.joined(separator: ",")) }
        return parts.joined(separator: " ")
    }

    /// Converts an option's name to camel case: `clientSessions` for `client-sessions`.
    private static func camelCased(_ name: String) -> String {
        let words = name.split(separator: "-")
        return words[0]
            + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
    }
}
