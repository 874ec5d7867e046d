/// Decides whether work that must be finished is still getting done, however slowly.
///
/// Work makes progress when its amount reaches a new minimum. It may first grow, as dead space does
/// while a client deletes, so the minimum counts from its latest peak. Work that comes and goes, such
/// as the entries that renew sessions, must not hide a stall: it counts only once it has lasted for
/// a sixteenth of the period. Requests that time out again and again last longer, so it also counts
/// only the first three times.
package struct ProgressChecker: Sendable {
    private struct Record: Sendable {
        let subject: String
        let since: Instant
        var peak = 0
        var minimum = 0
    }

    /// Ends a run in which new work keeps arriving.
    private static let maxPeriods: Int64 = 30

    private let period: Interval
    private var records: [Record] = []
    /// The subjects that have lasted and then ended, once for each time.
    private var finished: [String] = []
    /// When there last was no work, and when there last was progress.
    private var times: (idle: Instant, progress: Instant)?

    package init(period: Interval) { self.period = period }

    /// The time since the last progress.
    package func stalledTime(at now: Instant) -> Interval { now - (times?.progress ?? now) }

    /// Records the work that is left. True if none of it has made progress for the period.
    package mutating func isStalled(_ work: [RemainingWork], at now: Instant) -> Bool {
        var (idleAt, progressAt) = work.isEmpty ? (now, now) : times ?? (now, now)
        for record in records where now - record.since >= period / 16 {
            let amount = work.first { $0.subject == record.subject }?.amount ?? 0
            guard amount < record.minimum, finished.count(where: { $0 == record.subject }) < 3
            else { continue }
            progressAt = now
            if amount == 0 { finished.append(record.subject) }
        }
        records = work.map { item in
            var record =
                records.first { $0.subject == item.subject }
                ?? Record(subject: item.subject, since: now)
            record.minimum =
                item.amount > record.peak ? item.amount : min(record.minimum, item.amount)
            record.peak = max(record.peak, item.amount)
            return record
        }
        times = (idleAt, progressAt)
        return now - progressAt > period || now - idleAt > period * Self.maxPeriods
    }
}
