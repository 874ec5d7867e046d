import Protocols

@testable import ParleyRaft

// Short constructors for the values of Raft and its log.

func node(_ id: UInt32) -> NodeID { NodeID(id) }
func index(_ value: UInt64) -> LogIndex { LogIndex(value) }
func point(_ index: UInt64, _ term: UInt64) -> SnapshotPoint {
    SnapshotPoint(index: LogIndex(index), term: Term(term))
}

/// An entry with a zero stamp.
func entry(
    _ index: UInt64, _ term: UInt64, _ kind: EntryKind = .command, _ payload: [UInt8] = []
) -> Entry {
    Entry(
        index: LogIndex(index), term: Term(term), stamp: .zero, kind: kind, payload: payload)
}

/// Consecutive entries with these terms, starting at index `first`.
func entries(from first: UInt64 = 1, terms: [UInt64]) -> [Entry] {
    terms.enumerated().map { entry(first + UInt64($0.offset), $0.element) }
}

func message(_ term: UInt64, _ body: RaftMessage.Body) -> RaftMessage {
    RaftMessage(group: .main, term: Term(term), body: body)
}

func sent(_ to: UInt32, _ term: UInt64, _ body: RaftMessage.Body) -> Raft.Effect {
    .send(node(to), message(term, body))
}

func append(
    after previous: SnapshotPoint, commit: UInt64, _ entries: [Entry] = []
) -> RaftMessage.Body {
    .append(AppendRequest(previous: previous, commit: LogIndex(commit), entries: entries))
}

func matched(_ value: UInt64) -> RaftMessage.Body { .appendResponse(.matched(index(value))) }

func voteRequest(_ last: SnapshotPoint, transfer: Bool = false) -> RaftMessage.Body {
    .voteRequest(VoteRequest(last: last, transfer: transfer))
}

func preVoteRequest(_ last: SnapshotPoint) -> RaftMessage.Body {
    .preVoteRequest(VoteRequest(last: last, transfer: false))
}

func heartbeat(commit: UInt64 = 0, round: UInt64 = 0) -> RaftMessage.Body {
    .heartbeat(commit: index(commit), round: round)
}

func hardState(_ term: UInt64, _ vote: UInt32? = nil) -> HardState {
    HardState(term: Term(term), vote: vote.map { NodeID($0) })
}

/// A small but valid snapshot. Raft does not read its chunks.
func snapshot(_ at: SnapshotPoint, chunks: Int = 1) -> Snapshot {
    Snapshot(point: at, chunks: (0..<chunks).map { [UInt8($0), UInt8(at.index.rawValue & 255)] })
}

func chunk(_ of: Snapshot, _ number: Int) -> RaftMessage.Body {
    .snapshotChunk(
        SnapshotChunk(
            point: of.point, number: number, count: of.chunks.count, bytes: of.chunks[number]))
}

func token(_ sequence: UInt64, boot: UInt64 = 1) -> PersistToken {
    PersistToken(boot: Boot(boot), sequence: sequence)
}

func persist(
    _ sequence: UInt64, hardState: HardState? = nil, startAfter: SnapshotPoint? = nil,
    endsRepair: Bool = false, _ entries: [Entry] = []
) -> Raft.Effect {
    .persist(
        LogWrite(
            hardState: hardState, startAfter: startAfter, entries: entries, endsRepair: endsRepair),
        token(sequence))
}

/// An entry whose content is derived from its index.
func logEntry(_ index: UInt64, term: UInt64 = 1, bytes: Int = 20) -> Entry {
    Entry(
        index: LogIndex(index), term: Term(term),
        stamp: ClusterTime(nanoseconds: Int64(index) * 1_000), kind: .command,
        payload: (0..<bytes).map { UInt8(truncatingIfNeeded: Int(index &* 31 &+ term) &+ $0) })
}

/// A snapshot whose content is derived from its index.
func logSnapshot(_ index: UInt64, term: UInt64 = 1, chunks: Int = 3) -> Snapshot {
    Snapshot(
        point: SnapshotPoint(index: LogIndex(index), term: Term(term)),
        chunks: (0..<chunks).map { chunk in
            (0..<chunk * 100).map { UInt8(truncatingIfNeeded: $0 &+ Int(index) &+ chunk) }
        })
}

extension DurableState {
    mutating func apply(_ write: LogWrite) {
        if let hardState = write.hardState { self.hardState = hardState }
        if write.startAfter != nil { entries = [] }
        guard let first = write.entries.first else { return }
        entries.removeAll { $0.index >= first.index }
        entries += write.entries
    }
}
