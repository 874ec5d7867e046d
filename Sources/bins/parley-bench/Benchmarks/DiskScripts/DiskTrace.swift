import Protocols

/// An event at the boundary between a node and its data directory.
enum DiskTraceEvent: Equatable, Sendable {
    /// The process started and recovered this state.
    case began(Boot, DurableState)
    /// The node performed the script's next action.
    case did(DiskAction)
    /// The node requested a write, a snapshot or a compaction.
    case requested(NodeEffect)
    /// Storage reported that a write or a snapshot is durable.
    case completed(NodeEvent)
    case ended(DiskShutdown)
}

/// Plays the node's part in a disk script: turns actions into effects, and handles their
/// completions.
///
/// Like a real node, it compacts or restarts the log only after a snapshot is durable. Real and
/// simulated disks use the same player, so their traces differ only in what storage reports.
struct DiskPlayer: Sendable {
    /// Oldest first.
    private(set) var trace: [DiskTraceEvent] = []
    private(set) var boot = Boot(0)
    private var sequence: UInt64 = 0
    private var start = SnapshotPoint.zero
    private var entries: [Entry] = []
    private var term = Term(1)
    private var saving: [(token: PersistToken, point: SnapshotPoint, installs: Bool)] = []
    private var snapshotIndex = LogIndex.zero
    private var lastDurable: UInt64 = 0
    private var lastWritten: UInt64 = 0

    init() {}

    /// Whether all requests have completed.
    var isSettled: Bool { lastDurable >= lastWritten && saving.isEmpty }

    /// The next action must wait while a snapshot is being installed, because the log restarts once
    /// it is durable.
    var mustWait: Bool { saving.contains { $0.installs } }

    private var last: SnapshotPoint {
        entries.last.map { SnapshotPoint(index: $0.index, term: $0.term) } ?? start
    }

    mutating func began(_ boot: Boot, _ durable: DurableState) {
        trace.append(.began(boot, durable))
        self.boot = boot
        start = durable.snapshot?.point ?? .zero
        entries = durable.entries
        snapshotIndex = start.index
        term = max(Term(1), durable.hardState.term, last.term)
        saving = []
        sequence = 0
        lastDurable = 0
        lastWritten = 0
    }

    mutating func ended(_ shutdown: DiskShutdown) { trace.append(.ended(shutdown)) }

    /// Returns the effects to execute.
    mutating func perform(_ action: DiskAction) -> [NodeEffect] {
        trace.append(.did(action))
        switch action {
        case .append(let lengths):
            return persist(LogWrite(entries: lengths.map { append($0) }))
        case .vote:
            term = Term(term.rawValue + 1)
            return persist(LogWrite(hardState: HardState(term: term, vote: NodeID(1))))
        case .rewrite(let count):
            // Entries covered by a snapshot are committed, and are never replaced.
            let kept = max(entries.count - count, max(0, snapshotIndex - start.index))
            guard kept < entries.count else { return [] }
            entries.removeLast(entries.count - kept)
            term = Term(term.rawValue + 1)
            return persist(
                LogWrite(
                    hardState: HardState(term: term, vote: nil),
                    entries: [append(7)]))
        case .snapshot(let back, let bytes):
            let offset = entries.count - 1 - back
            guard entries.indices.contains(offset), entries[offset].index > snapshotIndex else {
                return []
            }
            return save(
                SnapshotPoint(index: entries[offset].index, term: entries[offset].term), bytes,
                installs: false)
        case .install(let ahead, let bytes):
            term = Term(term.rawValue + 1)
            let index = LogIndex(last.index.rawValue + UInt64(ahead))
            return save(SnapshotPoint(index: index, term: term), bytes, installs: true)
        case .turn, .settle, .end: return []
        }
    }

    /// Handles a completion, and returns the effects to execute next.
    mutating func handle(_ event: NodeEvent) -> [NodeEffect] {
        trace.append(.completed(event))
        switch event {
        case .persisted(let token):
            lastDurable = max(lastDurable, token.sequence)
            return []
        case .snapshotSaved(let token):
            guard let offset = saving.firstIndex(where: { $0.token == token }) else { return [] }
            let (_, point, installs) = saving.remove(at: offset)
            guard installs else { return emit(.compactLog(through: point.index)) }
            start = point
            entries = []
            return persist(LogWrite(hardState: HardState(term: term), startAfter: point))
                + emit(.compactLog(through: point.index))
        default: return []
        }
    }

    private mutating func append(_ length: Int) -> Entry {
        let index = last.index.next
        let entry = Entry(
            index: index, term: term, stamp: ClusterTime(nanoseconds: Int64(index.rawValue)),
            kind: .command,
            payload: [UInt8](repeating: UInt8(truncatingIfNeeded: index.rawValue), count: length))
        entries.append(entry)
        return entry
    }

    private mutating func persist(_ write: LogWrite) -> [NodeEffect] {
        sequence += 1
        lastWritten = sequence
        return emit(.persist(write, PersistToken(boot: boot, sequence: sequence)))
    }

    private mutating func save(
        _ point: SnapshotPoint, _ bytes: Int, installs: Bool
    ) -> [NodeEffect] {
        sequence += 1
        snapshotIndex = point.index
        let token = PersistToken(boot: boot, sequence: sequence)
        saving.append((token, point, installs))
        let chunk = [UInt8](repeating: UInt8(truncatingIfNeeded: sequence), count: bytes)
        return emit(.saveSnapshot(Snapshot(point: point, chunks: [chunk]), token))
    }

    private mutating func emit(_ effect: NodeEffect) -> [NodeEffect] {
        trace.append(.requested(effect))
        return [effect]
    }
}
