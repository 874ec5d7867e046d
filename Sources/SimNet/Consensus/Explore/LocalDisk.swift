/// One member's disk in a search: the durable state and the pending writes.
///
/// Writes complete in order. A crash keeps any prefix of the pending writes, and all or nothing of
/// a pending snapshot. Bytes, sectors and corruption are modeled only by `Disk`.
struct LocalDisk: Sendable {
    private(set) var log: DurableLog
    private(set) var snapshot: Snapshot?
    /// Pending writes, oldest first.
    var writes: [(content: LogWrite, token: PersistToken)] = []
    var saves: [(snapshot: Snapshot, token: PersistToken)] = []

    init(_ durable: DurableState) {
        log = DurableLog(durable)
        snapshot = durable.snapshot
    }

    // MARK: Writing

    /// The oldest write becomes durable.
    mutating func completeWrite() -> Raft.Event {
        let write = writes.removeFirst()
        log.apply(write.content)
        return .persisted(write.token)
    }

    /// The oldest pending snapshot becomes durable.
    mutating func completeSave() -> Raft.Event {
        let save = saves.removeFirst()
        keep(save.snapshot)
        return .snapshotSaved(save.token)
    }

    /// Removes the entries that the durable snapshot covers.
    mutating func compact(through index: LogIndex) {
        let drop = index - log.start.index
        guard drop > 0, drop <= log.entries.count else { return }
        log.start = SnapshotPoint(index: index, term: log.entries[drop - 1].term)
        log.entries.removeFirst(drop)
    }

    private mutating func keep(_ saved: Snapshot) {
        if saved.point.index > snapshot?.point.index ?? .zero { snapshot = saved }
    }

    // MARK: Crashes

    /// Applies a crash in which only the first `kept` pending writes reached the disk.
    mutating func crash(keepingWrites kept: Int, keepingSave: Bool) {
        for write in writes.prefix(kept) { log.apply(write.content) }
        if keepingSave, let save = saves.first { keep(save.snapshot) }
        writes.removeAll()
        saves.removeAll()
        log = DurableLog(recovered)
    }

    /// An injected flaw, whose consequences a search must detect.
    mutating func forgetVote() { log.hardState.vote = nil }

    /// The state that a restart would recover.
    var recovered: DurableState {
        guard let durable = log.joined(with: snapshot) else {
            preconditionFailure("entries after the snapshot are missing")
        }
        return durable
    }

    // MARK: Fingerprint

    func abstractDigest(names: [UInt32], into digest: inout Digest) {
        func combine(_ state: HardState) {
            digest.combine(state.term.rawValue)
            digest.combine(state.vote.map { UInt64(names[Int($0.rawValue)]) } ?? 0)
        }
        func combine(_ point: SnapshotPoint?) {
            digest.combine(point?.index.rawValue ?? 0)
            digest.combine(point?.term.rawValue ?? 0)
        }
        combine(log.hardState)
        combine(log.start)
        digest.combine(log.entries.count)
        for entry in log.entries { entry.abstractDigest(into: &digest) }
        snapshot?.abstractDigest(into: &digest)
        for write in writes {
            combine(write.content.hardState ?? HardState())
            combine(write.content.startAfter)
            digest.combine(write.content.entries.count)
            digest.combine(write.content.entries.first?.index.rawValue ?? 0)
            for entry in write.content.entries { entry.abstractDigest(into: &digest) }
        }
        digest.combine(saves.count)
        for save in saves { save.snapshot.abstractDigest(into: &digest) }
    }
}
