/// Keeps Raft's log and snapshots in a host's files, through `disk` effects.
///
/// Group commit: one batch is written and synced at a time, and the writes that arrive in the
/// meantime form the next. Snapshots and deletions queue between the batches.
struct LogStore: Equatable, Sendable {
    /// What a `disk` effect is for.
    enum Job: Equatable, Sendable {
        /// Makes the recovered state and the new boot durable.
        case open
        case batch(end: LogPosition, PersistToken)
        /// The index is nil if a later job deletes the file.
        case snapshot(LogIndex?, PersistToken)
        case compaction
    }

    /// The content of a `disk` effect.
    struct Submission: Equatable, Sendable {
        let operations: [FileOperation]
        let token: UInt64
    }

    /// False until the `open` job is done. Nothing may depend on the recovered state before then.
    private(set) var isOpen = false
    private var writer: LogWriter
    private var submissions: [Submission] = []
    private var jobs: SortedMap<UInt64, Job> = [:]
    private var lastToken: UInt64 = 0
    private var queued: [LogWrite] = []
    private var queuedToken: PersistToken?
    private var isWriting = false

    var incarnation: Incarnation { writer.incarnation }
    var boot: Boot { writer.boot }

    /// Recovers the host's files. If there are none, formats the directory as `incarnation`.
    static func recover(
        _ start: HostStart, incarnation: Incarnation, segmentBytes: Int
    ) throws(RecoveryError) -> (LogStore, DurableState) {
        func read(_ files: SortedMap<String, [UInt8]>) throws(RecoveryError) -> RecoveryResult? {
            // A host does not tell a crash from a power loss, so every torn tail is repaired.
            try DataDirectory.recover(
                names: files.keys, node: start.id, segmentLimit: segmentBytes,
                lostTail: start.peers.isEmpty ? .refuse : .repairFromPeers, read: { files[$0] })
        }
        if let found = try read(start.files) { return (LogStore(found), found.durable) }
        let identity = DirectoryIdentity(incarnation: incarnation, node: start.id, boot: Boot(0))
        guard var formatted = try read([DataFile.identityName: identity.encoded()]) else {
            preconditionFailure("a formatted directory must be recoverable")
        }
        formatted.operations = identity.saveOperations() + formatted.operations
        return (LogStore(formatted), formatted.durable)
    }

    private init(_ recovered: RecoveryResult) {
        writer = recovered.writer
        submit(recovered.operations, .open)
    }

    mutating func persist(_ write: LogWrite, _ token: PersistToken) {
        queued.append(write)
        queuedToken = token
    }

    mutating func save(_ snapshot: Snapshot, _ token: PersistToken) {
        submit(Array(writer.save(snapshot)), .snapshot(snapshot.point.index, token))
    }

    mutating func compact(through index: LogIndex) {
        let operations = writer.compact(through: index)
        guard !operations.isEmpty else { return }
        // A duplicated message may be saving an old snapshot again. It must not be deleted twice.
        for case (let key, .snapshot(let old?, let token)) in jobs
        where operations.contains(.delete(DataFile.snapshotName(old))) {
            jobs[key] = .snapshot(nil, token)
        }
        submit(operations, .compaction)
    }

    /// Returns the `disk` effects of this step, in order.
    mutating func takeSubmissions() -> [Submission] {
        if !isWriting, let token = queuedToken {
            let operations = writer.append(queued) + writer.syncOperations
            submit(operations, .batch(end: writer.end, token))
            queued = []
            queuedToken = nil
            isWriting = true
        }
        defer { submissions = [] }
        return submissions
    }

    /// Completes a job, and returns the event that Raft is waiting for, if any.
    mutating func complete(_ token: UInt64) -> Raft.Event? {
        guard let job = jobs[token] else { return nil }
        jobs[token] = nil
        switch job {
        case .open:
            isOpen = true
            return nil
        case .batch(let end, let token):
            writer.synced(through: end)
            isWriting = false
            return .persisted(token)
        case .snapshot(let index, let token):
            if let index { writer.saved(index) }
            return .snapshotSaved(token)
        case .compaction: return nil
        }
    }

    private mutating func submit(_ operations: [FileOperation], _ job: Job) {
        lastToken += 1
        jobs[lastToken] = job
        submissions.append(Submission(operations: operations, token: lastToken))
    }
}
