/// One node at some moment of its recording: the node itself, and its unfinished writes.
///
/// ## Overview
/// A recording has all events of a node. The replay shows which writes it requested, and the
/// recorded events show which of them completed. The others were in progress at that moment, and
/// may or may not survive a crash that follows.
public struct FlightNode: Sendable {
    /// The replay up to that moment.
    public private(set) var replay = Replay()
    /// The part of the log that is known to be durable.
    private(set) var log = DurableLog()
    /// The newest durable snapshot.
    private(set) var snapshot: Snapshot?
    /// Requested writes that are not known to be complete, oldest first.
    private(set) var writes: [(write: LogWrite, token: PersistToken)] = []
    /// Requested snapshots that are not known to be complete, oldest first.
    private(set) var snapshots: [(snapshot: Snapshot, token: PersistToken)] = []
    /// Older snapshots that the node may still be sending from disk.
    private var olderSnapshots: [Snapshot] = []
    /// The chunks so far of the snapshots that are being written in parts.
    private(set) var drafts: [SnapshotPart] = []
    /// The reads, and the `closeSegment` and `claimBoot` requests, that have no answer yet.
    private(set) var requests: [StorageRequest] = []
    /// The answers that the node still expects for parts of `drafts`, or of earlier snapshots.
    private(set) var partResults: [StorageResult] = []
    /// All blocks that the packs have had or are to get, and the requests that have no answer yet.
    private(set) var blocks: [DataBlock] = []
    private(set) var blockRequests: [BlockRequest] = []
    /// The operations on image files that have no result yet.
    private(set) var imageSteps: [(number: UInt64, step: ImageFileStep)] = []
    /// The open connections of clients.
    private(set) var connections: [ConnectionID] = []
    /// The highest generation of its connections. Later ones have higher generations.
    private(set) var newestGeneration: UInt32 = 0
    /// The members whose links the node considers open.
    private(set) var peers: [NodeID] = []
    /// The last reading of the wall clock, and when it was taken.
    private(set) var wall: (time: WallTime, at: Instant)?

    public init() {}

    /// The highest cluster time that the node may show. A leader's time continues from the newest
    /// stamp that it had when it was elected, in this boot.
    var latestClusterTime: Interval {
        guard let node = replay.node else { return .zero }
        let newest = node.raft.log.entry(at: node.raft.log.lastIndex)?.stamp ?? node.state.stamp
        let stamp = max(newest, node.state.stamp)
        return Interval(nanoseconds: stamp.nanoseconds) + (replay.now - replay.startedAt)
    }
    /// How many requested writes and snapshots are not known to be complete.
    public var pendingWrites: Int { writes.count + snapshots.count }
    /// The time of the latest event.
    public var now: Instant { replay.now }

    /// Replays the next record.
    public mutating func take(_ item: RecordedItem) throws(ReplayError) {
        try replay.apply(item)
        switch item {
        case .durable(let hardState, _, let point, _, _):
            log.hardState = hardState
            log.start = point ?? .zero
            snapshot = point.map { Snapshot(point: $0, chunks: []) }
        case .snapshotChunk(let chunk): snapshot?.chunks.append(chunk)
        case .dataBlock(let block): blocks.append(block)
        case .entry(let entry): log.entries.append(entry)
        case .event(let event, _, _):
            handle(event)
            for effect in replay.lastEffects { record(effect) }
        case .configuration, .started, .check, .fullCheck, .end: break
        }
    }

    private mutating func handle(_ event: NodeEvent) {
        switch event {
        case .peerUp(let peer): if !peers.contains(peer) { peers.append(peer) }
        case .peerDown(let peer): peers.removeAll { $0 == peer }
        case .connected(let connection):
            connections.append(connection)
            newestGeneration = max(newestGeneration, connection.generation)
        case .disconnected(let connection): connections.removeAll { $0 == connection }
        case .wallClock(let time): wall = (time, replay.now)
        case .persisted(let token):
            let count = writes.prefix { $0.token.sequence <= token.sequence }.count
            for (write, _) in writes[..<count] { log.apply(write) }
            writes.removeFirst(count)
        case .snapshotSaved(let token):
            guard let index = snapshots.firstIndex(where: { $0.token == token }) else { return }
            if let snapshot, replay.node?.configuration.limits.logTailBytes != 0 {
                olderSnapshots.append(snapshot)
            }
            snapshot = snapshots.remove(at: index).snapshot
        case .storage(.entries): requests.removeAll { $0 != .closeSegment && $0 != .claimBoot }
        case .storage(.bootClaimed): requests.removeAll { $0 == .claimBoot }
        case .storage(.segmentClosed): requests.removeAll { $0 == .closeSegment }
        case .storage(.blocks(let result)):
            _ = blockRequests.firstIndex(where: result.answers).map { blockRequests.remove(at: $0) }
        case .storage(let result):
            if let index = partResults.firstIndex(of: result) { partResults.remove(at: index) }
        case .imageFile(let number, _): imageSteps.removeAll { $0.number == number }
        case .tick, .peer, .request, .backlog, .drain, .transfer, .called, .found,
            .verifyBlocks, .giveUpBlocks, .verifyImages, .giveUpImages, .adoptImageDirectory,
            .access, .job, .timeZone, .diskUsage, .paused:
            break
        }
    }

    private mutating func record(_ effect: NodeEffect) {
        switch effect {
        case .persist(let write, let token): writes.append((write, token))
        case .saveSnapshot(let snapshot, let token):
            let chunks = snapshot.stored.flatMap { takeDraft($0.source)?.chunks } ?? snapshot.chunks
            snapshots.append((Snapshot(point: snapshot.point, chunks: chunks), token))
        case .storage(let request): record(request)
        case .close(let connection, _): connections.removeAll { $0 == connection }
        case .imageFile(let number, let step): imageSteps.append((number, step))
        case .send, .compactLog, .reply, .deliver, .note, .halt, .call, .abandonCall: break
        }
    }

    private mutating func record(_ request: StorageRequest) {
        switch request {
        case .readEntries, .closeSegment, .claimBoot: requests.append(request)
        case .markOutdated: break
        case .writeSnapshot(let part):
            partResults.append(.snapshotWritten(part.source, bytes: part.size))
            guard var draft = takeDraft(part.source), part.number > 0 else {
                return drafts.append(part)
            }
            draft.chunks += part.chunks
            drafts.append(draft)
        case .replaceFirstChunk(let chunk):
            guard var draft = takeDraft(.local) else { return }
            draft.chunks[0] = chunk
            drafts.append(draft)
        case .discardSnapshot(let source): _ = takeDraft(source)
        case .compact(_, let kept): olderSnapshots.removeAll { !kept.contains($0.point.index) }
        case .blocks(let request):
            blockRequests.append(request)
            if case .write(let written, _, _) = request { blocks += written }
        }
    }

    private mutating func takeDraft(_ source: SnapshotSource) -> SnapshotPart? {
        drafts.firstIndex { $0.source == source }.map { drafts.remove(at: $0) }
    }
}

extension FlightNode {
    /// The log with all requested writes, complete or not.
    var writtenLog: RaftLog {
        var written = RaftLog(start: log.start, entries: log.entries)
        for (write, _) in writes { written.apply(write) }
        return written
    }

    /// The directory at that moment, with all completed writes and none of the others, and the
    /// writer that continues it.
    func directory(segmentBytes: Int) -> (disk: Disk, writer: LogWriter) {
        guard let configuration = replay.node?.configuration else {
            preconditionFailure("a recording without a node has no directory")
        }
        var disk = Disk()
        func perform(_ operations: [FileOperation]) {
            for operation in operations { disk.perform(operation) }
        }
        func open() -> LogWriter {
            do throws(RecoveryError) {
                let recovered = try DataDirectory.recover(
                    names: disk.listing, segmentLimit: segmentBytes, read: { disk.read($0) })
                guard let recovered else {
                    preconditionFailure("a formatted directory must be recoverable")
                }
                perform(recovered.operations)
                return recovered.writer
            } catch {
                preconditionFailure("a directory that was just made is refused: \(error)")
            }
        }
        perform(
            DataDirectory.format(
                incarnation: configuration.incarnation, node: configuration.id))
        var writer = open()
        if configuration.boot > Boot(1) {
            // Sets the boot counter directly instead of starting the directory many times.
            perform(
                DirectoryIdentity(
                    incarnation: configuration.incarnation, node: configuration.id,
                    boot: Boot(configuration.boot.rawValue - 1)
                ).saveOperations())
            writer = open()
        }
        // Their last uses are not known, so they stay until the log has grown past all snapshots.
        let indexes = drafts.map(\.point.index) + snapshots.map(\.snapshot.point.index)
        let lastUse = indexes.reduce(writtenLog.lastIndex, max)
        var work = writer.plan(.blocks(.write(blocks, usedAt: lastUse, damaged: false)))
        for snapshot in olderSnapshots + [snapshot].compactMap({ $0 }) {
            let whole = Snapshot(point: snapshot.point, chunks: snapshot.chunks)
            work += writer.plan(saving: whole, PersistToken(boot: configuration.boot, sequence: 0))
        }
        for case .job(let job) in work {
            perform(Array(job))
            _ = writer.finished(job.completion)
        }
        for draft in drafts { perform(writer.write(draft)) }
        // The entries before the snapshot are included, because the node may read them.
        var writes = [
            LogWrite(hardState: log.hardState, startAfter: log.start == .zero ? nil : log.start)
        ]
        writes += log.entries.map { LogWrite(entries: [$0]) }
        for first in stride(from: 0, to: writes.count, by: 1_000) {
            perform(writer.append(Array(writes[first..<min(first + 1_000, writes.count)])))
        }
        perform(writer.syncOperations)
        writer.synced(through: writer.end)
        return (disk, writer)
    }
}

extension BlockResult {
    /// Requests of the same kind are answered in order.
    fileprivate func answers(_ request: BlockRequest) -> Bool {
        switch (self, request) {
        case (.written, .write), (.missing, .use), (.read, .read), (.scanned, .scan): true
        case (.written, .free), (.surveyed, .survey), (.filesScanned, .scanFiles): true
        default: false
        }
    }
}
