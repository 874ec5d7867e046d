/// Measures the next snapshot by encoding it without writing it.
///
/// `nextSnapshotBytes` follows the state's size in memory, which can be several times as large. On a
/// disk that is too tight for that estimate, the snapshot that would free space may still fit.
struct SnapshotSizing: Equatable, Sendable {
    /// The measurement in progress; at most one.
    fileprivate var encoder: [StateEncoder] = []
    fileprivate var bytes = 0
    /// The snapshot that the node had when the measurement began; nil if there is no measurement.
    fileprivate var base: LogIndex?
    /// `nextSnapshotBytes` and `LocalSnapshots.logBytes` at that time.
    fileprivate var estimate = 0
    fileprivate var logBytes = 0
    fileprivate var repeatAt = Instant.zero

    fileprivate static let interval = Interval.seconds(5)
}

extension NodeStorage {
    /// Like `nextSnapshotBytes`, but lower after a measurement.
    var snapshotSizeBound: Int {
        guard disk.sizing.base == log.snapshotIndex, disk.sizing.encoder.isEmpty
        else { return nextSnapshotBytes }
        // The estimate alone would miss new data that has replaced data which it overrates.
        let growth =
            max(nextSnapshotBytes - disk.sizing.estimate, 0)
            + max(snapshots.logBytes - disk.sizing.logBytes, 0)
        return min(
            nextSnapshotBytes, DiskUsage.snapshotBytes(stateBytes: disk.sizing.bytes + growth))
    }

    mutating func measureSnapshotIfShort(_ state: some StoredState) {
        guard !hasSpaceForSnapshot, !isWritingSnapshot, disk.sizing.encoder.isEmpty,
            now >= disk.sizing.repeatAt
        else { return }
        disk.sizing = SnapshotSizing(
            encoder: [state.makeEncoder()], base: log.snapshotIndex,
            estimate: nextSnapshotBytes, logBytes: snapshots.logBytes)
        nextPartAt = nextPartAt ?? now
    }

    /// Encodes the next part, and returns true if more remain.
    mutating func resumeMeasuring() -> Bool {
        guard !disk.sizing.encoder.isEmpty else { return false }
        let isDone = disk.sizing.encoder[0].encode(for: configuration.snapshotPartBytes)
        let hasTakenFirst = disk.sizing.bytes > 0
        let chunks =
            isDone
            ? Array(disk.sizing.encoder.removeLast().finish().dropFirst(hasTakenFirst ? 1 : 0))
            : disk.sizing.encoder[0].takeChunks()
        disk.sizing.bytes += chunks.reduce(0) { $0 + $1.count }
        if disk.sizing.bytes > disk.usage?.available ?? 0 { disk.sizing = SnapshotSizing() }
        disk.sizing.repeatAt = now + SnapshotSizing.interval
        return !disk.sizing.encoder.isEmpty
    }
}
