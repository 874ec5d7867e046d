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
public struct StorageJob: Sequence, IteratorProtocol, Sendable {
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
    }

    public let kind: Kind
    public let completion: Completion
    private var operations: ArraySlice<FileOperation>
    fileprivate var snapshot: SnapshotOperations?

    init(_ kind: Kind, _ operations: [FileOperation], then completion: Completion = .nothing) {
        (self.kind, self.operations, self.completion) = (kind, operations[...], completion)
    }

    public mutating func next() -> FileOperation? { operations.popFirst() ?? snapshot?.next() }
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
        case .blocks(let request):
            switch perform(request) {
            case .write(let operations, let result):
                return [.job(StorageJob(.write, operations, then: .result(.blocks(result))))]
            case .read(let read): return [.readBlocks(read)]
            }
        }
    }

    /// The work that makes a snapshot durable. The index of the packs is saved first, so that
    /// recovery finds every block of a snapshot that has its final name.
    public mutating func plan(saving snapshot: Snapshot, _ token: PersistToken) -> [StorageWork] {
        let operations = snapshot.stored == nil ? willSave(snapshot) : finish(snapshot)
        var job = StorageJob(.snapshot, operations, then: .saved(snapshot, token))
        if snapshot.stored == nil { job.snapshot = save(snapshot) }
        return [.job(job)]
    }

    /// The work that follows a job.
    public mutating func finished(_ completion: StorageJob.Completion) -> [StorageWork] {
        switch completion {
        case .nothing: return []
        case .result(let result): return [.deliver(result)]
        case .saved(let snapshot, let token):
            saved(snapshot)
            return [.snapshotSaved(token)]
        }
    }

    /// The work that follows a read of blocks.
    public mutating func finished(_ content: BlockRead.Content) -> [StorageWork] {
        [.deliver(.blocks(result(of: content)))]
    }

    /// Deletes the files and frees the blocks that neither the node nor a backup needs.
    mutating func remove(_ compaction: [FileOperation]) -> [StorageWork] {
        let operations = pins.postponing(compaction) + freeBlocks(pinned: pins.snapshots.min())
        return operations.isEmpty ? [] : [.job(StorageJob(.removal, operations))]
    }
}
