/// The twin of `LiveNode`: what the driver of one simulated node has. That is the node's identity and
/// settings, its storage and image files, and what faults have done to them.
///
/// It changes only itself and the disk of its host. The disk is in the `Environment`, because it
/// outlives the process, and a crash tears it. The `Node` is in `World.nodes`, where checkers can read
/// all nodes without their drivers.
package struct SimNode: Sendable {
    /// Its index in the `Environment`.
    let host: Int
    /// The node's ID, which changes when the data directory is replaced.
    package private(set) var id: NodeID
    /// The identity of the data directory.
    private(set) var incarnation: Incarnation
    /// How often the node was started with this directory.
    package private(set) var boot = Boot(0)

    // MARK: Settings, which the operator changes

    /// The newest cluster version that the node's binary supports.
    var version = NodeConfiguration.newestVersion
    /// False if the list of members is missing from the node's settings.
    var hasMemberList = true
    /// The node is configured with limits that are too low, such as `undersizedStateBytes`.
    var isUndersized = false

    // MARK: The process

    /// True while the effects of a step are being performed. Events that they cause wait in
    /// `deferredEvents`.
    private(set) var isStepping = false
    private var deferredEvents: [NodeEvent] = []
    /// The wall-clock time that the node received last.
    private var lastWall = WallTime(milliseconds: .min)
    private var pauses = PauseDetector()
    /// The applied index at the last `shrinkBlocks`.
    private var shrunkAt = LogIndex.zero
    /// The backups that it is sending.
    var backups: [RunningBackup] = []

    // MARK: Files

    var storage: SimStorage
    var images = ImageFiles()
    /// The highest index that the node has ever written to its log.
    private(set) var highestWritten = LogIndex.zero

    // MARK: Faults

    /// The fault that hits the next write of the log.
    var nextWriteFault: Fault?
    /// When the node goes down next, a bit in the last synced part of the log flips.
    private(set) var hasPendingTailRot = false
    var packs = DamagedPacks()
    /// A fault damaged the data directory, so the node may refuse to start.
    private(set) var isDamaged = false
    /// Only the tail of the log was damaged, and the node is fetching it from the other members.
    private(set) var isTailDamaged = false
    /// The directory was emptied, and the cluster has not accepted the new one as a member yet.
    private(set) var isWiped = false
    /// The operator has replaced the first directory during a recovery.
    private(set) var isReplaced = false
    /// The highest index that the log had when the directory was restored from an older copy.
    private(set) var restoredFrom: LogIndex?
    /// The last backup of the directory.
    private(set) var backup: DiskBackup?
    /// A copy of the disk that the operator may start by mistake.
    private(set) var diskImage: Disk?

    /// A node that was never started, with the ID that it has in the settings.
    init(host: Int, incarnation: Incarnation, _ options: Options) {
        self.host = host
        id = NodeID(UInt32(host + 1))
        self.incarnation = incarnation
        storage = SimStorage(host: host, writer: nil, space: SimSpace(host: host, options))
    }

    var imageDisk: ImageDisk { ImageDisk(images, of: id, isWiped: isWiped) }

    /// True if a fault may have destroyed this host's copy of the image.
    func hasLost(_ id: String) -> Bool { isWiped || images.hasLost(id) }

    // MARK: Start and stop

    /// Reads the data directory. Also returns a file that it has read although a fault damaged it.
    func recover(on machine: HostState, lostTail: LostTailPolicy, segmentBytes: Int)
        throws(RecoveryError) -> (result: RecoveryResult?, corrupted: String?)
    {
        let disk = machine.disk
        var corrupted: String?
        let recovered = try DataDirectory.recover(lostTail: lostTail) {
            (policy) throws(RecoveryError) in
            try DataDirectory.recover(
                names: disk.listing, node: id, segmentLimit: segmentBytes,
                machine: MachineBoot(machine.powerLosses), lostTail: policy
            ) { name in
                if disk.isCorrupted(name) { corrupted = name }
                return disk.read(name)
            }
        }
        return (recovered, corrupted)
    }

    /// A new process has recovered the directory.
    mutating func start(from recovered: RecoveryResult, logBatchBytes: Int) {
        boot = recovered.boot
        var writer = recovered.writer
        writer.batchLimit = logBatchBytes
        storage = SimStorage(host: host, writer: writer, space: storage.space)
        backups = []
        lastWall = WallTime(milliseconds: .min)
        pauses = PauseDetector()
        nextWriteFault = nil
    }

    /// The configuration of the process that has just started.
    func configuration(
        _ recovered: RecoveryResult, members: [NodeID], _ options: Options, streamSeed: UInt64
    ) -> NodeConfiguration {
        let identity = recovered.identity
        var configuration = NodeConfiguration(
            id: id, members: members, incarnation: identity.incarnation, boot: identity.boot,
            seed: streamSeed &* 31 &+ UInt64(host) &+ UInt64(identity.boot.rawValue) &* 977
                &+ UInt64(id.rawValue >> 16) &* 7_919)
        options.configure(&configuration, host: host, isUndersized: isUndersized)
        configuration.versions = NodeConfiguration.oldestVersion...version
        // A host moves to another address from time to time.
        configuration.address = "host\(host):\(identity.boot.rawValue / 4)"
        if !hasMemberList {
            configuration.members = [configuration.id]
            configuration.address = ""
        }
        configuration.bootRecord = recovered.bootRecord
        configuration.hasImages = !images.files.isEmpty
        return configuration
    }

    /// The node has started, so at most the tail of the log was damaged, and recovery has truncated it.
    mutating func didCreateNode(isInRepair: Bool) {
        isDamaged = isDamaged && isInRepair
        isTailDamaged = isDamaged
    }

    mutating func didCrash() {
        storage = SimStorage(host: host, writer: nil, space: storage.space)
        backups = []
        packs.forgetProcess()
    }

    // MARK: Steps

    /// Keeps an event until all effects of the current step are performed, as `LiveNode` does.
    mutating func postpone(_ event: NodeEvent) { deferredEvents.append(event) }

    /// After a pause, its report takes the place of the event, which is postponed.
    mutating func beginStep(_ event: inout NodeEvent, at reading: Instant) {
        isStepping = true
        if let pause = pauses.takePause(at: reading) {
            deferredEvents.append(exchange(&event, with: .paused(pause)))
        }
    }

    /// Returns the postponed events.
    mutating func endStep() -> [NodeEvent] {
        isStepping = false
        return exchange(&deferredEvents, with: [])
    }

    mutating func endIteration(at reading: Instant, deadline: Instant?) {
        pauses.endIteration(at: reading, deadline: deadline)
    }

    /// True if the node has not been told this time yet, and now must be.
    mutating func updateWallClock(_ wall: WallTime) -> Bool {
        exchange(&lastWall, with: wall) != wall
    }

    /// True once for each applied index.
    mutating func isShrinkDue(at applied: LogIndex) -> Bool {
        exchange(&shrunkAt, with: applied) != applied
    }

    mutating func recordWrite(_ write: LogWrite) {
        if let last = write.entries.last?.index { highestWritten = max(highestWritten, last) }
    }

    // MARK: Damage

    mutating func markDamaged() { isDamaged = true }

    mutating func planTailRot() { hasPendingTailRot = true }

    mutating func markTailRotten() {
        hasPendingTailRot = false
        isDamaged = true
    }

    /// The node has fetched the tail of its log from the other members.
    mutating func didRepairLog() {
        if isTailDamaged { isDamaged = false }
        isTailDamaged = false
    }

    // MARK: New directories

    /// Empties the data directory and the image directory of a node that is down.
    mutating func wipe(_ options: Options, in environment: inout Environment) {
        isWiped = true
        environment.hosts[host].disk = options.disks.emptyDisk(host)
        packs = DamagedPacks()
        // The backup belongs to the old directory, which had another node ID.
        backup = nil
        diskImage = nil
        images.wipe()
        incarnation = nextIncarnation
    }

    /// Gives a node that is down an empty disk, and the name that it has in the settings. Unless it
    /// `staysEmpty`, the operator restores a backup on it.
    mutating func replaceDirectory(
        staysEmpty: Bool, _ options: Options, in environment: inout Environment
    ) {
        self = SimNode(host: host, incarnation: nextIncarnation, options)
        isReplaced = true
        isWiped = staysEmpty
        environment.hosts[host].disk = options.disks.emptyDisk(host)
    }

    private var nextIncarnation: Incarnation { Incarnation(incarnation.rawValue &* 5 &+ 1) }

    /// Stores the ID that the cluster has given to a new directory.
    mutating func rename(to id: NodeID, in environment: inout Environment) {
        self.id = id
        let identity = DirectoryIdentity(incarnation: incarnation, node: id, boot: boot)
        for operation in identity.saveOperations() {
            environment.hosts[host].disk.perform(operation)
        }
    }

    /// The cluster has accepted the new directory as a member.
    mutating func didJoin() { isWiped = false }

    // MARK: Copies of the directory

    /// Copies the data directory, as a crash of the process would leave it.
    mutating func backUp(_ raft: Raft, in environment: inout Environment) {
        var disk = environment.hosts[host].disk
        disk.foreignBytes = 0
        _ = disk.crash(.nothing, from: &environment.hosts[host].faultStream)
        backup = DiskBackup(disk, raft)
    }

    /// Replaces the data directory of a node that is down by that copy. Its log ended at `lastIndex`.
    mutating func rollBack(from lastIndex: LogIndex, in environment: inout Environment) {
        guard let backup = backup.take() else { return }
        // The identity file stays, because it counts the starts and must never go back.
        let name = "identity"
        let identity = environment.hosts[host].disk.read(name) ?? []
        environment.hosts[host].disk = backup.disk
        environment.hosts[host].disk.perform(.truncate(name, length: 0))
        environment.hosts[host].disk.perform(.append(name, identity))
        environment.hosts[host].disk.perform(.sync(name))
        // Without the record of its boots, the node takes all earlier ones for its own.
        for name in backup.disk.listing where name.hasPrefix("boots-") {
            environment.hosts[host].disk.perform(.delete(name))
        }
        environment.hosts[host].disk.perform(.syncDirectory)
        let last = max(highestWritten, lastIndex)
        restoredFrom = max(last, restoredFrom ?? last)
    }

    /// Copies the disk of a running node, as the snapshot of a virtual machine does.
    mutating func takeImage(of disk: Disk) {
        diskImage = disk
        diskImage?.foreignBytes = 0
    }
}

/// A copy of a data directory, with the node's term and vote at that time.
struct DiskBackup: Sendable {
    let disk: Disk
    let term: Term
    let vote: NodeID?

    init(_ disk: Disk, _ raft: Raft) {
        self.disk = disk
        term = raft.term
        vote = raft.vote
    }
}

extension Options {
    /// Sets the limits, timeouts and access mode of a host's node.
    func configure(_ configuration: inout NodeConfiguration, host: Int, isUndersized: Bool) {
        configuration.raft = raft
        configuration.state = state
        configuration.limits = limits
        if load.tokens { configuration.access = .closed }
        if load.hasGreedyCaller {
            configuration.limits.stateBytes = Options.greedyStateBytes
        }
        if load.crawlBytes > 0 { configuration.limits.stateBytes = load.crawlBytes }
        configuration.limits.history = historyLimits(host, boot: configuration.boot)
        if isUndersized {
            if undersizedStateBytes > 0 {
                configuration.limits.stateBytes = undersizedStateBytes
            }
            configuration.limits.roomLimit = undersizedRoomLimit
            configuration.limits.memberLimit = undersizedMemberLimit
        }
    }
}
