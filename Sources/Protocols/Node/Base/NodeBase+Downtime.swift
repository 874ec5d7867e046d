/// What a node knows about wall clocks, in order to count downtime.
struct ClockWitness: Equatable, Sendable {
    /// This node's clock without the forward jumps that its recorded origin does not reflect yet.
    /// Nil until it has had a session.
    fileprivate var steady: WallReading?
    /// The clocks that came with the responses to this node's current campaign.
    fileprivate var peers: SortedMap<NodeID, WallReading> = [:]
    /// The number of the node's last `recordClock` request.
    fileprivate var request: UInt64?
}

/// A node's part in counting downtime; see `ClockOrigins`.
///
/// ```
/// while the cluster runs    each member keeps the origin of its clock up to date in the state
/// in an election            each vote comes with the voter's clock
/// the leader's first entry  has these clocks, and applying it counts what a majority agrees on
/// ```
///
/// So an election takes no further round trip or entry, and the leader need not have applied its log.
extension NodeBase {
    /// An origin is recorded this much too late, so that jitter does not require a new one.
    private static let originMargin: Int64 = 50
    /// An origin that is more than this too late is recorded again. Both are in milliseconds.
    private static let originTolerance: Int64 = 250
    /// Reads wait for an expiry that is this late. A leader that runs proposes it much sooner.
    private static let maxExpiryDelay = Interval.seconds(1)

    /// What this node tells an election.
    private var witnessedTime: WallTime {
        witness.steady.map { min($0.read(now), wallTime) } ?? wallTime
    }

    // MARK: While the cluster runs

    /// Records the origin of this node's clock if it has none, or if the clock has jumped or drifted.
    package mutating func maintainClockOrigin() {
        guard session != nil, state.effectiveVersion.supports(.downtime) else { return }
        if witnessedTime == wallTime { witness.steady = WallReading(time: wallTime, at: now) }
        if let request = witness.request, requests.commands.contains(request) { return }
        guard raft.leader != nil, state.applied.term == raft.term, wallTime.isPlausible,
            (state.members + state.learners).contains(peering.localMember)
        else { return }
        // The last entry was made before it was applied here, so the true origin is no later.
        let origin = wallTime.origin(at: clusterTime(at: now) + state.services.downtime)
        if let recorded = state.clockOrigins.origins[configuration.id],
            (0...Self.originTolerance).contains(recorded.milliseconds - origin.milliseconds)
        {
            witness.steady = WallReading(time: wallTime, at: now)
        } else if !maintenance.isDraining {
            let padded = WallTime(milliseconds: origin.milliseconds + Self.originMargin)
            witness.request = submit(.recordClock(origin: padded, term: raft.term))
        }
    }

    /// Makes reads wait for a new entry if expiry is long overdue, as after all nodes were paused.
    /// The leader's clock has kept running then, but the state has not followed it yet.
    package mutating func catchUpAfterPause() {
        guard let time = raft.clusterTime(at: now), time - state.stamp >= Self.maxExpiryDelay,
            let expiry = state.nextCalendarExpiry, time - expiry >= Self.maxExpiryDelay,
            state.effectiveVersion.supports(.downtime), state.applied.term == raft.term,
            state.applied.index >= raft.reads.barrier
        else { return }
        stepRaft(.propose(.noop, payload: []))
        raft.deferReadsUntilLogIsCommitted()
    }

    // MARK: Elections

    /// Called before a message of Raft is sent.
    @inline(__always)
    mutating func accompany(_ message: RaftMessage, to peer: NodeID) {
        switch message.body {
        case .preVoteResponse, .voteResponse: sendClock(to: peer, in: message.term)
        default: break
        }
    }

    private mutating func sendClock(to peer: NodeID, in term: Term) {
        guard let theirs = peering.hellos[peer]?.newestVersion,
            min(theirs, configuration.versions.upperBound).supports(.downtime),
            witnessedTime.isPlausible
        else { return }
        emit(.send(peer, .clock(witnessedTime, term)))
    }

    package mutating func onClock(_ time: WallTime, in term: Term, from peer: NodeID) {
        guard isCampaigning, term >= raft.term, time.isPlausible, peering.accepts(peer),
            raft.quorum.contains(peer)
        else { return }
        // A reading that was delayed shows too early a time.
        if let known = witness.peers[peer], known.read(now) > time { return }
        witness.peers[peer] = WallReading(time: time, at: now)
    }

    private var isCampaigning: Bool { raft.role == .preCandidate || raft.role == .candidate }

    /// Called before each step of a candidate, which may make it the leader.
    mutating func prepareFirstEntry() {
        guard configuration.versions.upperBound.supports(.downtime) else { return }
        var clocks = SortedMap<NodeID, WallTime>()
        if witnessedTime.isPlausible { clocks[configuration.id] = witnessedTime }
        for (peer, reading) in witness.peers { clocks[peer] = reading.read(now) }
        raft.firstPayload = clocks.isEmpty ? [] : ElectionClocks(clocks).encoded()
    }

    /// Once a cluster runs, the peers may record other origins, which old readings do not match.
    package mutating func forgetClocksAfterCampaign() {
        if !isCampaigning { witness.peers.removeAll() }
    }
}
