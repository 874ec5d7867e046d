/// Finds successive due times. It parses a cron expression once, and consults the zone's rules only
/// when the clocks change.
struct DueTimeSearch {
    private let timing: ScheduleTiming
    let expression: CronExpression?
    /// The latest result, and the period that contains it if that was needed.
    private var latest: WallTime?
    private var period: TimeZoneRules.Period?

    init(_ timing: ScheduleTiming) {
        self.timing = timing
        expression = if case .cron(let text, _) = timing { try? CronExpression(text) } else { nil }
    }

    /// The first due time after `time`; nil if there is none.
    mutating func next(after time: WallTime) -> WallTime? {
        let times = ScheduleTiming.times
        let time = min(max(time, times.lowerBound), times.upperBound)
        switch timing {
        case .every(let interval):
            let length = interval.milliseconds
            latest = WallTime(milliseconds: (time.milliseconds / length + 1) * length)
        case .cron(_, let zone):
            period = time == latest ? period ?? zone.period(at: time) : nil
            if let period, let next = expression?.next(afterDueTime: time, within: period) {
                latest = next
            } else {
                latest = expression?.next(after: time, in: zone)
                period = nil
            }
        }
        return latest.flatMap { times.contains($0) ? $0 : nil }
    }
}

/// The decisions of the leader. `zone` has its own rules for the schedule's zone, if it has any.
extension JobSchedule {
    /// The maximum number of missed cron times that one run counts. Later runs count the rest.
    private static let maxMissedPerRun = 256

    /// Decides the due times up to `now`; nil if there are none.
    ///
    /// While the oldest is at most `grace` late, as after a failover, each gets its own job.
    /// Otherwise there was downtime, and at most the latest gets one.
    public func run(at now: WallTime, grace: Interval, zone: TimeZoneRules? = nil) -> ScheduleRun? {
        let now = min(now, ScheduleTiming.times.upperBound)
        guard let first = upcomingRun, first <= now else { return nil }
        func isMissed(_ due: WallTime) -> Bool {
            now.milliseconds - due.milliseconds > grace.milliseconds
        }
        let end = min(now, definition.endAt ?? now)
        var last = first
        var skipped = 0
        if isMissed(first), case .every(let interval) = definition.timing {
            let count = (end.milliseconds - first.milliseconds) / interval.milliseconds
            last.milliseconds += count * interval.milliseconds
            skipped = Int(count)
        }
        var search = DueTimeSearch(definition.timing.using(zone))
        var next = dueTime(after: last, in: zone, &search)
        while isMissed(first), skipped < Self.maxMissedPerRun, let due = next, due <= end {
            last = due
            next = search.next(after: due)
            skipped += 1
        }
        var run = ScheduleRun(
            revision: revision, expected: first, due: last, skipped: skipped, next: next)
        run.nextOffset = differingOffset(at: next, in: zone)
        let isPartial = isMissed(first) && next.map { $0 <= end } ?? false
        return isPartial || definition.missed == .skip && isMissed(last) ? run.withoutJob : run
    }

    /// Ends a suspension. As after a pause, the due times up to `now` are passed over.
    public func resumption(at now: WallTime, zone: TimeZoneRules?) -> ScheduleRun? {
        guard let first = nextRun else { return nil }
        let next = first > now ? first : definition.timing.using(zone).next(after: now)
        var run = ScheduleRun(revision: revision, expected: first, due: nil, skipped: 0, next: next)
        run.nextOffset = first > now ? nextOffset : differingOffset(at: next, in: zone)
        run.suspension = .ends
        return run
    }

    /// The offset of `zone` at this time, unless the stored zone has the same.
    func differingOffset(at time: WallTime?, in zone: TimeZoneRules?) -> Int? {
        guard let time, let zone, let stored = definition.timing.zone, zone != stored else {
            return nil
        }
        let offset = zone.period(at: time).offset
        return offset == stored.period(at: time).offset ? nil : offset
    }

    /// The due time that follows `nextRun`, which may have been computed with other rules.
    ///
    /// The difference counts as a change of the clocks. If 03:00 was 01:00 UTC and is 02:00 UTC now,
    /// the search starts at 02:00 UTC, so that 03:00 is not due again. In the other direction, the
    /// local times in between are due once, right away.
    private func dueTime(
        after time: WallTime, in zone: TimeZoneRules?, _ search: inout DueTimeSearch
    ) -> WallTime? {
        guard let stored = definition.timing.zone, case let zone = zone ?? stored,
            // Older cluster versions did not record that they used other rules than the stored ones.
            nextOffset != nil
                || zone != stored && definition.timing.next(after: time.adding(seconds: -1)) == time
        else { return search.next(after: time) }
        let offset = nextOffset ?? stored.period(at: time).offset
        var shift = offset - zone.period(at: time).offset
        // The clocks may change in between.
        shift = max(shift, offset - zone.period(at: time.adding(seconds: shift)).offset)
        if search.expression?.followsClock == true { shift %= 3_600 }
        return search.next(after: time.adding(seconds: shift)).map {
            max($0, time.adding(seconds: 1))
        }
    }
}

extension WallTime {
    fileprivate func adding(seconds: Int) -> WallTime {
        WallTime(milliseconds: milliseconds + Int64(seconds) * 1_000)
    }
}
