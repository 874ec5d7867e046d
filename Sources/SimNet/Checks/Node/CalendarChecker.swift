/// Downtime counts toward the ends of values, restrictions and uploads: no more than has passed,
/// unless a majority's clocks are wrong, and not much less, if the voters' clocks are right.
///
/// The reference model makes these ends follow calendar time. This compares calendar time with
/// virtual time across each change of the leader. A clock is *wrong* if it has jumped forward, and
/// its node was not running from then until it could tell the cluster.
package struct CalendarChecker: Checker {
    package static let name = "calendar"
    /// How many bounds on the downtime of an election were checked.
    package private(set) var exercised = 0

    private struct Clock: Sendable {
        /// The node has had a session since it started.
        var hasServed = false
        /// It has jumped forward since the node last settled.
        var hasJumped = false
        var isWrong = false
        /// Since when the node has applied its leader's entries promptly, without a jump.
        var calmSince: Instant?
        var isPrompt = false
        var term = Term.zero
        /// The last term in which it has settled: it was calm for long enough to record its clock.
        var settledIn: Term?
        /// It has been calm ever since, or down.
        var isSettled = false
        /// Its last vote for another node.
        var vote: Vote?
    }

    private struct Vote: Sendable {
        let term: Term
        let at: Instant
        var readingInFlight: WallTime?
    }

    private struct Election: Sendable {
        let term: Term
        /// The term before it in the leader's log.
        let previous: Term?
        /// A majority's clocks were wrong.
        let isMisled: Bool
        /// Only a minority was wrong, or may have missed what the previous election has counted.
        let isInformed: Bool
        /// How long the slowest vote took; nil unless the clocks of all votes were settled.
        let voteDelay: Interval?
    }

    private struct Sample: Sendable {
        let point: SnapshotPoint
        let at: Instant
        let time: ClusterTime
        let downtime: Interval
    }

    private struct EntryID: Hashable, Sendable {
        let index: UInt64
        let term: UInt64

        init(_ index: LogIndex, _ term: Term) {
            self.index = index.rawValue
            self.term = term.rawValue
        }
    }

    /// The maximum clock drift, in parts per million.
    private let drift: Int64
    private var clocks = PerNode(Clock())
    /// When recent entries were made.
    private var appends: [EntryID: Instant] = [:]
    /// The votes that each candidate has received, and how long they took.
    private var votes = PerNode<[(voter: NodeID, term: Term, delay: Interval?)]>([])
    /// Those since the last sample.
    private var elections: [Election] = []
    private var lastElected = Term.zero
    /// The newest applied entry whose time is known.
    private var last: Sample?
    /// The downtime that elections could not count. A member that was absent may still report it.
    private var uncounted = Interval.zero

    private static let promptDelay = Interval.milliseconds(200)
    /// A node compares its clock with its record at least this often.
    private static let settlingTime = Interval.milliseconds(300)
    /// What one election may lose, besides the delay of its votes.
    private static let maxLoss = Interval.milliseconds(500)
    /// Allows for rounding to whole milliseconds.
    private static let slack = Interval.milliseconds(10)

    package init(drift: Int64) { self.drift = drift }

    // MARK: Clocks

    package mutating func jumped(_ id: NodeID, by jump: Interval) {
        clocks.update(id) {
            $0.calmSince = nil
            $0.isSettled = false
            guard jump > .zero else { return }
            $0.hasJumped = true
            if !$0.hasServed { $0.isWrong = true }
        }
    }

    package mutating func crashed(_ id: NodeID) {
        clocks.update(id) {
            $0.hasServed = false
            $0.calmSince = nil
            $0.isPrompt = false
            if $0.hasJumped { $0.isWrong = true }
        }
    }

    package mutating func stepped(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect], at now: Instant
    ) {
        var reading: WallTime?
        for case .send(_, let sent) in effects {
            if case .clock(let time, _) = sent { reading = time }
            guard let term = sent.termOfVote, clocks[id].vote?.term != term else { continue }
            clocks.update(id) { $0.vote = Vote(term: term, at: now, readingInFlight: reading) }
        }
        switch event {
        case .peer(let voter, .clock(let time, _)):
            guard clocks[voter].vote?.readingInFlight == time else { return }
            clocks.update(voter) { $0.vote?.readingInFlight = nil }
        case .peer(let voter, let message):
            guard let term = message.termOfVote else { return }
            // A real link neither loses the reading before a vote, nor lets the vote overtake it.
            let delay = clocks[voter].vote.flatMap {
                $0.term == term && $0.readingInFlight == nil ? now - $0.at : nil
            }
            votes[id] = votes[id].filter { $0.term >= term } + [(voter, term, delay)]
        case .tick: settle(id, node, at: now)
        default: break
        }
    }

    private mutating func settle(_ id: NodeID, _ node: Node, at now: Instant) {
        var clock = clocks[id]
        defer { clocks[id] = clock }
        guard clock.isPrompt, node.isReady, clock.term == node.base.raft.term,
            node.base.state.effectiveVersion.supports(.downtime)
        else { return clock.calmSince = nil }
        guard !clock.isSettled else { return }
        let isRecording = node.base.requests.commands.contains {
            if case .recordClock = $0.value.operation { true } else { false }
        }
        guard !isRecording else { return clock.calmSince = nil }
        let since = clock.calmSince ?? now
        clock.calmSince = since
        guard now - since >= Self.settlingTime else { return }
        clock.hasServed = true
        clock.hasJumped = false
        clock.isWrong = false
        clock.isSettled = true
        clock.settledIn = clock.term
    }

    // MARK: Entries

    /// A leader has made this entry.
    package mutating func appended(_ id: NodeID, _ node: Node, _ entry: Entry, at now: Instant) {
        if appends.count >= 256 { appends.removeAll(keepingCapacity: true) }
        appends[EntryID(entry.index, entry.term)] = now
        guard entry.term > lastElected else { return }
        lastElected = entry.term
        let log = node.base.raft.log
        var index = entry.index
        while log.term(at: index) == entry.term { index = index.previous }
        let previous = log.term(at: index)
        let voters = node.base.raft.quorum.voters.map { clocks[$0] }
        let ballots = votes[id].filter { $0.term == entry.term }
        let isSettled = ([id] + ballots.map(\.voter)).allSatisfy {
            clocks[$0].isSettled && clocks[$0].settledIn == previous
        }
        let delays = ballots.compactMap(\.delay)
        let minority = voters.count / 2
        elections.append(
            Election(
                term: entry.term, previous: previous,
                isMisled: voters.count(where: \.isWrong) > minority,
                isInformed: voters.count { $0.isWrong || $0.settledIn != previous } <= minority,
                voteDelay: isSettled && delays.count == ballots.count ? delays.max() ?? .zero : nil)
        )
    }

    /// A node has just applied entries.
    package mutating func applied(_ id: NodeID, _ node: Node, at now: Instant) throws(Violation) {
        let point = node.base.state.applied
        let madeAt = appends[EntryID(point.index, point.term)]
        clocks.update(id) {
            $0.isPrompt = madeAt.map { now - $0 <= Self.promptDelay } ?? false
            guard !$0.isPrompt || $0.term != point.term else { return }
            $0.term = point.term
            $0.calmSince = nil
            $0.isSettled = false
        }
        guard let madeAt, point.index > last?.point.index ?? .zero else { return }
        let sample = Sample(
            point: point, at: madeAt, time: node.base.state.calendarTime,
            downtime: node.base.state.services.downtime)
        guard let before = exchange(&last, with: sample) else { return }
        guard before.point.term == point.term else { return try compare(before, sample) }
        try Self.require(
            sample.downtime == before.downtime,
            "\(id) has counted downtime by entry \(point.index.rawValue), without an election")
    }

    private mutating func compare(_ before: Sample, _ after: Sample) throws(Violation) {
        let between = elections.filter {
            $0.term > before.point.term && $0.term <= after.point.term
        }
        elections.removeAll { $0.term <= after.point.term }
        let elapsed = after.at - before.at
        let advance = after.time - before.time
        // A member may have recorded its clock at any time, and two clocks drift apart twice as fast.
        let error = Self.slack + (after.at - .zero) / 1_000_000 * (2 * drift + 2)
        let finding =
            "calendar time has advanced by \(advance) from entry \(before.point.index.rawValue) to "
            + "entry \(after.point.index.rawValue), and \(elapsed) have passed"
        defer { uncounted = uncounted + max(.zero, elapsed - advance) }
        guard !between.contains(where: \.isMisled) else { return }
        exercised += 1
        let isInformed = between.count == 1 && between[0].isInformed
        try Self.require(
            advance <= elapsed + error + (isInformed ? .zero : uncounted),
            "values end early: \(finding)")
        guard between.count == 1, between[0].previous == before.point.term,
            let delay = between[0].voteDelay
        else { return }
        exercised += 1
        try Self.require(
            advance >= elapsed - error - delay - Self.maxLoss, "values end late: \(finding)")
    }
}

extension PeerMessage {
    /// Nil unless this grants a vote.
    fileprivate var termOfVote: Term? {
        guard case .raft(let message) = self, case .voteResponse(granted: true) = message.body
        else { return nil }
        return message.term
    }
}
