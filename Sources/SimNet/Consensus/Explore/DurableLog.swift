/// The log that recovery would read from a directory after a sequence of writes.
package struct DurableLog: Equatable, Sendable {
    package var hardState = HardState()
    /// The entry before the first one.
    package var start = SnapshotPoint.zero
    /// Consecutive entries, beginning right after `start`.
    package var entries: [Entry] = []

    package init() {}

    /// The log that a node recovered at startup.
    init(_ durable: DurableState) {
        hardState = durable.hardState
        start = durable.snapshot?.point ?? .zero
        entries = durable.entries
    }

    package mutating func apply(_ write: LogWrite) {
        if let hardState = write.hardState { self.hardState = hardState }
        if let point = write.startAfter {
            start = point
            entries = []
        }
        guard let first = write.entries.first else { return }
        let kept = first.index - start.index - 1
        precondition((0...entries.count).contains(kept), "a write leaves a gap in the log")
        entries.removeLast(entries.count - kept)
        entries += write.entries
    }

    /// Combines the log with the newest snapshot, as `DataDirectory.recover` does; nil if there is
    /// a gap between them.
    package func joined(with snapshot: Snapshot?) -> DurableState? {
        let point = snapshot?.point ?? .zero
        guard point.index >= start.index else { return nil }
        var state = DurableState(hardState: hardState, snapshot: snapshot)
        let covered = point.index - start.index
        var logTerm: Term?
        if covered == 0 {
            logTerm = start.term
        } else if covered <= entries.count {
            logTerm = entries[covered - 1].term
        }
        if logTerm == point.term { state.entries = Array(entries.dropFirst(covered)) }
        return state
    }
}
