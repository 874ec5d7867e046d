/// The state of a node whose log may lack entries that it acknowledged.
///
/// ## Overview
/// Damage at the very end of a log may be a write torn by a power failure, or corruption of data
/// that was synced and acknowledged (Alagappan et al., "Protocol-aware recovery", FAST 2018). In
/// both cases the node truncates the log, and recovers any lost entries from its peers before it
/// votes normally again:
///
/// ```
/// A  1 2 3 4 5      5 was acknowledged by A and B, and is committed.
/// B  1 2 3 4 x      B's last entry is damaged. If B voted for C now, 5 would be lost.
/// C  1 2 3
/// ```
///
/// ## Function
/// During repair, the node follows and acknowledges as usual, because it does have the entries that
/// it acknowledges now. Only its vote is restricted:
/// - Repair ends when an entry that the node proposed after its restart is committed and locally
///   durable. Everything that it acknowledged earlier precedes that entry in the leader's log.
/// - If no leader can be elected without the node, it must first learn where the logs of enough
///   peers end, in a term later than any in which it voted or acknowledged. Enough means all peers,
///   or so many with complete logs that every majority that includes this node also includes one of
///   them. It then votes only for logs that are at least as up to date as enough of theirs, and
///   becomes leader only if that many peers vote for it.
///
/// The term, the vote and the membership are never lost (see `LogWriter`).
@usableFromInline
struct Repair: Equatable, Sendable {
    /// The term at restart. All earlier votes and acknowledgments are from this term or before.
    let startTerm: Term
    /// The log ends that peers have reported in a later term.
    var logEnds: SortedMap<NodeID, LogEnd> = [:]
    /// Repair is complete once this entry is durable. Nil until the entry is known.
    var completionIndex: LogIndex?

    struct LogEnd: Equatable, Sendable {
        /// The peer's last entry, or an upper bound on it.
        let last: SnapshotPoint
        /// False if the peer is in repair too, and so may also have lost acknowledged entries.
        let isComplete: Bool
    }

    func digest(into digest: inout Digest) {
        digest.combine(startTerm.rawValue)
        for (peer, logEnd) in logEnds {
            digest.combine(UInt64(peer.rawValue))
            digest.combine(logEnd.last.index.rawValue)
            digest.combine(logEnd.last.term.rawValue)
            digest.combine(logEnd.isComplete)
        }
        digest.combine(completionIndex?.rawValue ?? 0)
    }
}

extension Raft {
    /// True while the log may lack entries that this node acknowledged.
    @inlinable public var isInRepair: Bool { repair != nil }

    /// The peers that must still report their log end before this node votes again, unless the
    /// others elect a leader without it.
    public var unheardForRepair: [NodeID] {
        guard let repair, leader == nil, !areEnough(logEndsOfVoters(repair)) else { return [] }
        return quorum.voters.filter { $0 != id && !repair.logEnds.contains($0) }
    }

    /// Every majority that includes this node includes at least one of any set of this many peers.
    private var requiredPeerCount: Int { quorum.voters.count - quorum.majority + 1 }

    /// A peer may have been removed since it reported.
    private func logEndsOfVoters(_ repair: Repair) -> [Repair.LogEnd] {
        repair.logEnds.filter { quorum.contains($0.key) }.map(\.value)
    }

    /// True if one of the peers that have reported must have everything that this node
    /// acknowledged, or if all peers have reported.
    private func areEnough(_ logEnds: [Repair.LogEnd]) -> Bool {
        logEnds.count(where: \.isComplete) >= requiredPeerCount
            || logEnds.count == quorum.voters.count - 1
    }

    /// Records that the sender's log ends at or before `last`. Ignored unless the term is later
    /// than any in which this node voted or acknowledged before its restart.
    mutating func recordLogEnd(_ sender: NodeID, _ last: SnapshotPoint, isComplete: Bool) {
        guard let startTerm = repair?.startTerm, term > startTerm, sender != id,
            quorum.contains(sender)
        else {
            return
        }
        repair?.logEnds[sender] = Repair.LogEnd(last: last, isComplete: isComplete)
    }

    /// Records the log end in a pre-vote request, because its sender may never get to request
    /// votes: with one of four members down, it needs the pre-vote of a peer with a longer log.
    mutating func recordLogEnd(
        _ sender: NodeID, inPreVote request: VoteRequest, for requestedTerm: Term
    ) {
        // The sender is still in the term before the requested one. Up to `startTerm`, it could
        // yet acknowledge an entry that this node has lost.
        guard let startTerm = repair?.startTerm, requestedTerm > startTerm.next else { return }
        recordLogEnd(sender, request.last, isComplete: !request.isInRepair)
    }

    /// True if voting for a log that ends at `last` cannot lose entries that this node acknowledged
    /// (Raft section 5.4.1).
    func mayVote(for last: SnapshotPoint) -> Bool {
        guard !condition.isIncomplete else { return false }
        guard log.isCovered(by: last) else { return false }
        guard let repair else { return true }
        // A longer log elsewhere is no obstacle: its node may have died since it reported.
        return areEnough(logEndsOfVoters(repair).filter { last.isUpToDate(with: $0.last) })
    }

    /// True if the sender should be allowed to campaign just so that this node learns where its log
    /// ends.
    func needsLogEnd(_ sender: NodeID) -> Bool {
        repair.map { !$0.logEnds.contains(sender) } ?? false
    }

    /// True if so many peers have voted for this node that its own log does not matter. In a
    /// pre-vote, any response counts.
    func hasWonInRepair() -> Bool {
        var count = 0
        for (peer, granted) in votes
        where peer != id && quorum.contains(peer) && (granted || role == .preCandidate) {
            count += 1
        }
        return count >= requiredPeerCount
    }

    /// The entry at `index` was proposed for this node after its restart, and is committed.
    mutating func onRejoined(at index: LogIndex) {
        if repair?.completionIndex == nil { repair?.completionIndex = index }
    }

    /// Ends repair once the log is durable through `completionIndex`.
    mutating func endRepairIfComplete(_ step: inout Step) {
        guard let index = repair?.completionIndex, index <= durableIndex else { return }
        step.mark(.repairEnded)
        repair = nil
        durability.endsRepair = true
        step.emit(.repaired)
    }
}
