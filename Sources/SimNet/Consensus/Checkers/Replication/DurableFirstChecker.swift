/// A node votes, acknowledges and counts itself only for what its disk has confirmed (Raft, figure
/// 2).
///
/// `CommittedDurableChecker` and `TermAndVoteChecker` notice an early promise only if a crash
/// follows before the write. This one follows the writes and their completions, and judges each
/// message when it is sent.
package struct DurableFirstChecker: Checker {
    package static let name = "durable-first"
    /// How many votes and acknowledgments were compared with the disk.
    package private(set) var exercised = 0

    private struct Write: Sendable {
        let token: PersistToken
        let hardState: HardState?
        /// The end of its entries that no later write has replaced.
        var last: LogIndex
    }

    private struct Disk: Sendable {
        var hardState = HardState(term: .zero, vote: nil)
        var last = LogIndex.zero
        var pending: [Write] = []
    }

    private var disks = PerNode(Disk())

    package init() {}

    /// A node that starts has on its disk what it has recovered.
    package mutating func restarted(_ id: NodeID, _ now: ReplicaSummary) {
        disks[id] = Disk(hardState: HardState(term: now.term, vote: now.vote), last: now.last.index)
    }

    package mutating func willWrite(_ id: NodeID, _ write: LogWrite, _ token: PersistToken) {
        disks.update(id) { disk in
            if let kept = write.startAfter?.index ?? write.entries.first?.index.previous {
                // A log starts anew only after a snapshot that is durable.
                disk.last = write.startAfter == nil ? min(disk.last, kept) : kept
                for index in disk.pending.indices {
                    disk.pending[index].last = min(disk.pending[index].last, kept)
                }
            }
            let last = write.entries.last?.index ?? .zero
            disk.pending.append(Write(token: token, hardState: write.hardState, last: last))
        }
    }

    /// A completion covers all earlier writes.
    package mutating func persisted(_ id: NodeID, _ token: PersistToken) {
        disks.update(id) { disk in
            while let write = disk.pending.first, write.token.boot == token.boot,
                write.token.sequence <= token.sequence
            {
                disk.pending.removeFirst()
                disk.hardState = write.hardState ?? disk.hardState
                disk.last = max(disk.last, write.last)
            }
        }
    }

    package mutating func sent(
        _ id: NodeID, to receiver: NodeID, _ message: RaftMessage, _ now: ReplicaSummary
    ) throws(Violation) {
        switch message.body {
        case .voteRequest: try checkVote(of: id, for: id, in: message.term)
        case .voteResponse(granted: true): try checkVote(of: id, for: receiver, in: message.term)
        case .appendResponse(.matched(let index)), .snapshotResponse(.installed(let index)):
            exercised += 1
            let disk = disks[id]
            // A later leader may have begun to replace the entries since.
            try Self.require(
                disk.hardState.term >= message.term
                    && (index <= disk.last || message.term < now.term),
                "\(id) acknowledges entry \(index.rawValue) in term \(message.term.rawValue), but "
                    + "its disk has confirmed only entry \(disk.last.rawValue) and term "
                    + "\(disk.hardState.term.rawValue)")
        case .appendResponse(.rejected), .snapshotResponse(.wants), .voteResponse(granted: false),
            .preVoteRequest, .preVoteResponse, .append, .heartbeat, .heartbeatResponse,
            .snapshotChunk, .timeoutNow, .forward, .readRequest, .readResponse:
            break
        }
    }

    /// A leader counts itself toward a majority for the entries that it takes to be durable.
    package mutating func changed(_ id: NodeID, to now: ReplicaSummary) throws(Violation) {
        let last = disks[id].last
        try Self.require(
            now.durable <= last,
            "\(id) takes entry \(now.durable.rawValue) to be durable, but its disk has confirmed "
                + "only \(last.rawValue)")
        if now.role == .leader { try checkVote(of: id, for: id, in: now.term) }
    }

    private mutating func checkVote(of id: NodeID, for candidate: NodeID, in term: Term)
        throws(Violation)
    {
        exercised += 1
        let stored = disks[id].hardState
        try Self.require(
            stored.term > term || stored.term == term && stored.vote == candidate,
            "\(id) acts on its vote for \(candidate) in term \(term.rawValue), but its disk has "
                + "confirmed only one for \(stored.vote?.description ?? "nobody") in term "
                + "\(stored.term.rawValue)")
    }
}
