/// Computes a node's findings from its `Vitals`.
///
/// Most findings follow from the present moment. This machine remembers what the others need: the
/// recent elections, syncs and refused connections, and how often each finding has returned.
///
/// It is not part of `Node`, because only the driver knows half of its inputs, and no decision of
/// the node depends on it. A node without a leader cannot know whether the others serve, so paging
/// for that is left to the alert `ParleyUnavailable`, which sees all nodes.
package struct Health: Sendable {
    /// What the operator's log should say.
    package enum Change: Equatable, Sendable {
        case began(Finding)
        case ended(Finding)
    }

    /// A name and a subject.
    private typealias Key = Pair<TextKey, TextKey>

    private struct Record {
        var finding: Finding
        /// When it began, for the last few times.
        var onsets: [Instant] = []
        var activeSince = Instant.zero, lastSeen = Instant.zero
        /// The severity with which it was logged.
        var logged: Finding.Severity?
    }

    /// The most severe come first.
    package private(set) var findings: [Finding] = []
    private var records = OrderedMap<Key, Record>()
    private var trends = Trends()
    /// What happens while the node starts does not count as a return.
    private var hasBeenReady = false

    /// How often the driver must call `update`. It also does so when a link breaks.
    package static let period = Interval.seconds(1)
    /// A finding that begins this often within the window stays listed between its occurrences. A
    /// rolling restart causes at most two.
    private static let recurrences = 4
    private static let window = Interval.seconds(3_600)
    /// How long it then stays, and for how much of that time it may be critical.
    private static let linger = Interval.seconds(1_200)
    private static let criticalLinger = Interval.seconds(120)
    /// Shorter findings are not logged, unless they keep returning.
    private static let logDelay = Interval.seconds(5)

    package init() {}

    package mutating func update(_ vitals: Vitals, at now: Instant) -> [Change] {
        hasBeenReady = hasBeenReady || vitals.obstacle == nil && vitals.unreachable.isEmpty
        trends.record(vitals, at: now)
        let current = vitals.findings(trends, at: now).map { record($0, at: now) }
        var changes: [Change] = []
        findings = []
        for case (let key, var record) in records {
            record.onsets.removeAll { now - $0 > Self.window }
            record.finding.isActive = current.contains(key)
            let shown = Self.present(record, at: now)
            if let shown {
                findings.append(shown)
                let isDue = now - record.activeSince >= Self.logDelay || Self.isRecurring(record)
                if isDue, shown.isActive, record.logged != shown.severity {
                    record.logged = shown.severity
                    changes.append(.began(shown))
                }
            } else if record.logged.take() != nil {
                changes.append(.ended(record.finding))
            }
            records[key] = shown == nil && record.onsets.isEmpty ? nil : record
        }
        findings = [.critical, .warning, .notice].flatMap { severity in
            findings.filter { $0.severity == severity }
        }
        return changes
    }

    private mutating func record(_ finding: Finding, at now: Instant) -> Key {
        let key = Pair(TextKey(finding.name.rawValue), TextKey(finding.subject))
        let earlier = records[key]
        var record = earlier ?? Record(finding: finding)
        let hasBegun = earlier?.finding.isActive != true
        if hasBegun { record.activeSince = now }
        if finding.severity != .notice, hasBeenReady,
            hasBegun || earlier?.finding.severity == .notice
        {
            record.onsets = record.onsets.suffix(Self.recurrences - 1) + [now]
        }
        record.finding = finding
        record.lastSeen = now
        records[key] = record
        return key
    }

    private static func isRecurring(_ record: Record) -> Bool { record.onsets.count >= recurrences }

    /// The finding as it is listed now; nil if it is not.
    private static func present(_ record: Record, at now: Instant) -> Finding? {
        var finding = record.finding
        let absence = now - record.lastSeen
        guard isRecurring(record) else { return finding.isActive ? finding : nil }
        guard absence < linger else { return nil }
        if absence >= criticalLinger || finding.severity == .notice { finding.severity = .warning }
        finding.facts +=
            finding.isActive
            ? " (this keeps returning)"
            : " (this keeps returning, and ended \(absence.milliseconds / 1_000) s ago)"
        return finding
    }
}

/// The recent course of the counters in `Vitals`.
struct Trends: Sendable {
    /// When the last few terms began.
    private var elections: [Instant] = []
    private var term: Term?
    /// The totals of the last ten seconds, oldest first.
    private var syncs: [(at: Instant, count: Int, time: Interval)] = []
    private var refusedConnections = 0
    private(set) var lastRefusedConnection: Instant?

    /// How long an election or a refused connection counts. One burst of them must outlast the ten
    /// minutes for which the alert waits.
    static let memory = Interval.seconds(900)
    private static let syncWindow = Interval.seconds(10)

    var electionCount: Int { elections.count }

    /// The mean time of the recent syncs or, if there were too few, of all.
    func syncTime(_ vitals: Vitals) -> Interval {
        var (count, time) = vitals.syncs
        if let first = syncs.first {
            let recent = (count: count - first.count, time: time - first.time)
            // A slow disk completes only a few.
            if recent.count >= 5 || recent.count > 0 && recent.time >= .milliseconds(500) {
                (count, time) = recent
            }
        }
        return count > 0 ? time / Int64(count) : .zero
    }

    mutating func record(_ vitals: Vitals, at now: Instant) {
        elections.removeAll { now - $0 > Self.memory }
        if let term, term != vitals.term { elections = elections.suffix(99) + [now] }
        // The terms that a node learns of as it starts may be long over.
        if term != nil || vitals.obstacle == nil { term = vitals.term }
        syncs.removeAll { now - $0.at > Self.syncWindow }
        if syncs.last.map({ now - $0.at >= Health.period }) ?? true {
            syncs.append((now, vitals.syncs.count, vitals.syncs.time))
        }
        if exchange(&refusedConnections, with: vitals.refusedConnections) < refusedConnections {
            lastRefusedConnection = now
        }
    }
}
