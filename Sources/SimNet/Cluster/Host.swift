/// What a host has besides its `HostState`: the node's identity, storage and client connections.
package struct Host: Sendable {
    /// The node's ID, which changes when the data directory is replaced.
    package var id: NodeID
    /// The highest index that the node has ever written to its log.
    var highestWritten = LogIndex.zero
    /// The identity of the data directory.
    package var incarnation: Incarnation
    /// How often the node was started with this directory.
    package var boot = Boot(0)

    /// The wall-clock time that the node received last.
    var lastWall = WallTime(milliseconds: .min)
    var pauses = PauseDetector()
    /// True while the effects of a step are being performed. Events that they cause wait in
    /// `deferredEvents`.
    var isStepping = false
    /// The applied index at the last `shrinkBlocks`.
    var shrunkAt = LogIndex.zero
    var deferredEvents: [NodeEvent] = []
    /// The host's ends of HTTP connections and WebSockets.
    var http: [ConnectionID: HTTPServerEnd] = [:]
    /// The messages between these and the node while a batch is late; otherwise nil.
    var lateBatch: [ConversationMessage]?
    /// The epoch of each client's open connection, 0 where there is none.
    var connected: [UInt32]
    /// Connections whose clients vanished without closing them. The node still considers them open.
    var vanishedConnections: [ConnectionID] = []

    var images = ImageFiles()
    /// Log and snapshot writes that are in progress or queued.
    package var storage = HostStorage()
    /// The fault that hits the next write of the log.
    var nextWriteFault: Fault?

    var filler: DiskFiller?
    var packs = DamagedPacks()

    /// When the node goes down next, a bit in the last synced part of the log flips.
    var hasPendingTailRot = false
    /// A fault damaged the data directory, so the node may refuse to start.
    var isDamaged = false
    /// Only the tail of the log was damaged, and the node is fetching it from the other members.
    var isTailDamaged = false
    /// The highest index that the log had when the directory was restored from an older copy.
    var restoredFrom: LogIndex?
    /// The last backup of the directory.
    var backup: DiskBackup?
    /// A copy of the disk that the operator may start by mistake.
    var diskImage: Disk?
    /// False if the list of members is missing from the node's settings.
    var hasMemberList = true
    /// The directory was emptied, and the cluster has not accepted the new one as a member yet.
    var isWiped = false
    /// The operator has replaced the first directory during a recovery.
    var isReplaced = false
    /// The node is configured with limits that are too low, such as `undersizedStateBytes`.
    var isUndersized = false
    /// The newest cluster version that the node's binary supports.
    package var version = NodeConfiguration.newestVersion
    /// Clients cannot reach it before this time.
    var unreachableUntil: Int64 = 0

    var imageDisk: ImageDisk { ImageDisk(images, of: id, isWiped: isWiped) }

    /// True if a fault may have destroyed this host's copy of the image.
    func hasLost(_ id: String) -> Bool { isWiped || images.hasLost(id) }

    mutating func recordWrite(_ write: LogWrite) {
        if let last = write.entries.last?.index { highestWritten = max(highestWritten, last) }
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

extension StepKind {
    /// True if a step with these effects is of this kind.
    func matches(_ effects: [NodeEffect]) -> Bool {
        guard self != .any else { return true }
        for effect in effects {
            switch effect {
            case .persist(let write, _):
                switch self {
                case .hardState: if write.hardState != nil { return true }
                case .entries: if !write.entries.isEmpty { return true }
                case .snapshot: if write.startAfter != nil { return true }
                case .any, .answer: break
                }
            case .saveSnapshot, .compactLog, .storage: if self == .snapshot { return true }
            case .reply, .deliver: if self == .answer { return true }
            case .send, .close, .note, .halt, .call, .abandonCall, .imageFile: break
            }
        }
        return false
    }
}

/// The writes of one node that are in progress or queued.
package struct HostStorage: Sendable {
    /// Encodes the log's file operations; nil while the node is down.
    package var writer: LogWriter?
    /// A batch has begun and accepts writes until `iterationEnd`.
    var isBatchOpen = false
    /// The end of the event loop iteration that began the batch.
    var iterationEnd: Int64 = 0
    /// The file operations of the log write in progress. They take effect when it completes.
    var logOperations: [FileOperation] = []
    /// The end of the log after these operations.
    var logEnd: LogPosition?
    /// The ends of the last two writes that the disk has synced, oldest first.
    var syncedEnds: (previous: LogPosition?, last: LogPosition?)
    /// The first bytes of the newest batch that has writes of the node.
    var lastBatch: (file: String, bytes: [UInt8])?
    /// The token of the newest write in progress.
    var logToken: UInt64 = 0
    var isLogBusy = false
    /// Writes that wait for the next batch.
    var queued: [LogWrite] = []
    /// The token of the newest of them.
    var queuedToken: UInt64 = 0

    /// The file operations of the background job in progress.
    var backgroundOperations: [FileOperation] = []
    var isBackgroundBusy = false
    /// Background jobs, in order. The first one is in progress if `isBackgroundBusy`.
    var backgroundJobs: [StorageJob] = []

    var space = HostSpace()
    var backups: [RunningBackup] = []

    /// Reads in progress. They complete together, and then wait in `completed`.
    var reads: [StorageCompletion] = []
    /// What the process has yet to take from its storage thread, oldest first.
    var completed: [StorageCompletion] = []
    /// The highest index through which the node has asked to delete its log.
    var compactedThrough = LogIndex.zero

    /// True while a write is not synced.
    var isWriting: Bool {
        !logOperations.isEmpty || !backgroundOperations.isEmpty || !queued.isEmpty
    }

    /// True while a snapshot is being written.
    var isSavingSnapshot: Bool { isBackgroundBusy && backgroundJobs.first?.kind != .removal }

    /// The directory was closed cleanly, so recovery detects damage to any byte of the log.
    var isClosed = false

    /// Recovery must detect damage before this position. That covers all writes but the last, even if
    /// the writer claims less.
    func guardedEnd(of writer: LogWriter) -> LogPosition {
        max(writer.guarded, syncedEnds.previous ?? writer.guarded)
    }

    /// Turns the queued writes into one batch, unless the node is down.
    ///
    /// Changes the writer in place: a copy of it would copy all of its data with each batch.
    mutating func closeBatch() {
        if case .none = writer { return }
        isBatchOpen = false
        logOperations = writer!.append(queued)
        for case .append(let file, let bytes) in logOperations.reversed() where !queued.isEmpty {
            lastBatch = (file, bytes)
        }
        logOperations += writer!.syncOperations
        queued.removeAll(keepingCapacity: true)
        logToken = queuedToken
        logEnd = writer!.end
    }
}
