/// One member's disk as a search sees it: what is durable, and writes that are not yet.
///
/// Writes complete in order. A crash keeps any prefix of those under way, and of a snapshot under
/// way all or nothing. Bytes, sectors and their damage are `Disk`'s affair, not a search's.
struct LocalDisk: Sendable {
    private(set) var log: DurableLog
    private(set) var snapshot: Snapshot?
    /// On their way to the disk, oldest first.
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
        log.take(write.content)
        return .persisted(write.token)
    }

    /// The oldest snapshot under way becomes durable.
    mutating func completeSave() -> Raft.Event {
        let save = saves.removeFirst()
        keep(save.snapshot)
        return .snapshotSaved(save.token)
    }

    /// Entries that the durable snapshot stands for go.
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

    /// The member stops; the first `kept` writes under way reached the disk, the others did not.
    mutating func crash(keepingWrites kept: Int, keepingSave: Bool) {
        for write in writes.prefix(kept) { log.take(write.content) }
        if keepingSave, let save = saves.first { keep(save.snapshot) }
        writes.removeAll()
        saves.removeAll()
        log = DurableLog(recovered)
    }

    /// The disk breaks its promise and forgets the vote; a search must see what comes of it.
    mutating func forgetVote() { log.hardState.vote = nil }

    /// What a start finds.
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
