/// What a driver must do for a node's storage. `LogWriter` plans it, and the driver decides nothing.
public enum StorageWork: Sendable {
    /// Perform the job after all earlier ones, then pass its `completion` to `LogWriter.finished`.
    case job(StorageJob)
    /// Perform the read before any later job, then deliver its entries. Nil if a compaction has
    /// deleted them, which is a bug in the node.
    case readEntries(StoredRead?)
    /// Perform the read on any thread, then pass its content to `LogWriter.finished`.
    case readBlocks(BlockRead)
    /// Pass the result to the node.
    case deliver(StorageResult)
    /// Tell the node that the snapshot is durable.
    case snapshotSaved(PersistToken)
}

/// File operations that run beside those of the log. There may be none.
///
/// Large files are encoded as the operations are requested, on the thread that performs them.
/// The driver creates a pack that is missing, and `truncate` extends one that is too short.
public struct StorageJob: Sequence, IteratorProtocol, Sendable {
    /// What a job is for.
    public enum Kind: Sendable {
        case write
        /// Makes a snapshot durable.
        case snapshot
        /// Deletes files, or frees blocks.
        case removal
    }

    /// What follows a job. Only `LogWriter` interprets it.
    public enum Completion: Sendable {
        case nothing
        case result(StorageResult)
        case saved(Snapshot, PersistToken)
        case free(fromPack: UInt32)
        case read(BlockRead)
        case surveyed(BlockResult)
    }

    public let kind: Kind
    public let completion: Completion
    // The parts of the job, in order.
    private var index: PackIndexFile?
    private var operations: ArraySlice<FileOperation>
    fileprivate var snapshot: SnapshotOperations?

    init(
        _ kind: Kind, index: PackIndexFile? = nil, _ operations: [FileOperation],
        then completion: Completion = .nothing
    ) {
        self.kind = kind
        self.operations = operations[...]
        self.completion = completion
        self.index = index
    }

    public mutating func next() -> FileOperation? {
        index?.next() ?? operations.popFirst() ?? snapshot?.next()
    }
}

extension LogWriter {
    /// The work for a node's request.
    public mutating func plan(_ request: StorageRequest) -> [StorageWork] {
        switch request {
        case .readEntries(let entries): return [.readEntries(files.read(entries))]
        case .writeSnapshot(let part):
            let result = StorageResult.snapshotWritten(part.source, bytes: part.size)
            return [.job(StorageJob(.write, write(part), then: .result(result)))]
        case .replaceFirstChunk(let chunk):
            replaceFirstChunk(with: chunk)
            return []
        case .discardSnapshot(let source): return [.job(StorageJob(.write, discard(source)))]
        case .closeSegment: return [.deliver(.segmentClosed(highest: closeSegment()))]
        case .compact(let index, let kept): return remove(compact(through: index, keeping: kept))
        case .blocks(let request): return [plan(request)]
        case .claimBoot: return [.job(planClaim())]
        case .markOutdated: return [.job(planOutdatedMark())]
        }
    }

    private mutating func plan(_ request: BlockRequest) -> StorageWork {
        let written = StorageJob.Completion.result(.blocks(.written))
        switch request {
        case .write(let blocks, let index, let damaged):
            let operations = files.packs.write(blocks, usedAt: index, damaged: damaged)
            return .job(StorageJob(.write, operations, then: written))
        case .use(let names, let index, let ticket):
            let result = BlockResult.missing(files.packs.use(names, at: index), ticket: ticket)
            return .job(StorageJob(.write, [], then: .result(.blocks(result))))
        case .read(let names, let peer): return .readBlocks(files.packs.read(names, for: peer))
        case .scan(let bytes): return .readBlocks(planScan(bytes: bytes))
        case .scanFiles(let bytes): return planFileScan(bytes: bytes)
        case .survey(let room):
            // A backup would keep the old copies, so a move would only take more space.
            let read = files.packs.planSurvey(room: room, mayMove: pins.uses.isEmpty)
            return .job(StorageJob(.write, [], then: .read(read)))
        case .free(let index):
            files.packs.abandon(before: index, pinned: pins.uses)
            let saved = files.packs.willSave(snapshot: .zero)
            let freed = files.packs.free(before: .zero, pinned: pins.uses)
            return .job(StorageJob(.write, index: saved, freed.operations, then: written))
        }
    }

    /// The work that makes a snapshot durable. The index of the packs is saved first, so that
    /// recovery finds every block of a snapshot that has its final name.
    public mutating func plan(saving snapshot: Snapshot, _ token: PersistToken) -> [StorageWork] {
        let index = files.packs.willSave(snapshot: snapshot.point.index)
        let operations = snapshot.stored == nil ? [] : finish(snapshot)
        var job = StorageJob(.snapshot, index: index, operations, then: .saved(snapshot, token))
        if snapshot.stored == nil { job.snapshot = save(snapshot) }
        saving.append(snapshot.point.index)
        return [.job(job)]
    }

    /// The work that follows a job.
    public mutating func finished(_ completion: StorageJob.Completion) -> [StorageWork] {
        switch completion {
        case .nothing: return []
        case .result(let result): return [.deliver(result)]
        case .saved(let snapshot, let token):
            if saving.removeFirst() != nil { saved(snapshot) }
            return [.snapshotSaved(token)]
        case .free(let pack): return remove([], fromPack: pack)
        case .read(let read): return [.readBlocks(read)]
        case .surveyed(let result):
            files.packs.survey.moving.removeAll()
            return remove([]) + [.deliver(.blocks(result))]
        }
    }

    /// Deletes the files, and frees the blocks that neither the node nor a backup needs. A large index
    /// takes several jobs, so that no step is long.
    mutating func remove(_ compaction: [FileOperation], fromPack first: UInt32 = 0) -> [StorageWork]
    {
        let (holes, next) = files.packs.free(
            before: snapshots.first ?? .zero, pinned: pins.uses, from: first,
            work: files.packs.entriesPerStep)
        let operations = compaction + holes
        guard !operations.isEmpty || next != nil else { return [] }
        let completion = next.map(StorageJob.Completion.free) ?? .nothing
        return [.job(StorageJob(.removal, operations, then: completion))]
    }
}
