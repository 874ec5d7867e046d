/// A log as a reader of a directory has it after a number of writes.
package struct DurableLog: Equatable, Sendable {
    /// Term and vote.
    package var hardState = HardState()
    /// The entry before the first one.
    package var start = SnapshotPoint.zero
    /// The entries, consecutive.
    package var entries: [Entry] = []

    /// An empty log.
    package init() {}

    /// The log that a start found.
    init(_ durable: DurableState) {
        hardState = durable.hardState
        start = durable.snapshot?.point ?? .zero
        entries = durable.entries
    }

    /// Takes one more write.
    package mutating func take(_ write: LogWrite) {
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

    /// What a start makes of the log and the newest snapshot, joined as `DataDirectory.recover`
    /// joins them; nil when entries are missing between.
    package func joined(with snapshot: Snapshot?) -> DurableState? {
        let point = snapshot?.point ?? .zero
        guard point.index >= start.index else { return nil }
        var state = DurableState(hardState: hardState, snapshot: snapshot)
        let covered = point.index - start.index
        var own: Term?
        if covered == 0 {
            own = start.term
        } else if covered <= entries.count {
            own = entries[covered - 1].term
        }
        if own == point.term { state.entries = Array(entries.dropFirst(covered)) }
        return state
    }
}
