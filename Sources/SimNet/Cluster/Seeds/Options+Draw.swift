// Turns a seed into options.
extension Options {
    /// One seed in this many is long, for what needs age: expiring sessions and slow leaks.
    private static let longInOneOf: UInt64 = 20

    /// The options of a seed. Its run takes at most `duration`, unless the mix is `rare`.
    public static func draw(mix: Mix, seed: UInt64, duration: Interval) -> Options {
        draw(mix: mix, seed: seed, duration: duration, pace: nil)
    }

    public static func draw(mix: Mix, from prng: inout Prng) -> Options {
        draw(mix: mix, seed: prng.next(), duration: .seconds(60))
    }

    /// - Parameter pace: If it is given, the run has this pace and takes all of `duration`.
    package static func draw(mix: Mix, seed: UInt64, duration: Interval, pace: Int64?) -> Options {
        var prng = Stream.options.prng(seed)
        let isLong = prng.chance(1, in: longInOneOf) || [.hour, .rare, .clusters].contains(mix)
        var production = Options(mix: mix)
        production.raft = .production
        production.limits = .production
        production.reportsPauses = true

        var options = production
        let subjects = Subject.of(seed: seed, in: mix)
        options.subjects = subjects.map(\.name)
        for draws in [mix.draws] + subjects.map(\.draws) { draws.perform(on: &options, &prng) }
        if let pace = pace ?? (isLong ? 1 : nil) {
            options.load.pace = pace
            options.duration = duration * options.load.stretch
            if pace == 1 { options.settling = max(options.settling, production.settling) }
        }
        // With few kinds of clients, each soon gets as many requests as in a whole mixed run.
        if isLong, pace == nil, mix == .swarm, !options.load.focus.isEmpty {
            options.duration = min(duration, max(duration / 2, .seconds(30)))
        }
        options.duration = min(options.duration, duration * options.load.stretch)
        options.scaleTimes(changedFrom: production)
        options.fit()
        return options
    }

    /// The table states times for a long seed. At a higher pace, the drawn ones shrink.
    private mutating func scaleTimes(changedFrom production: Options) {
        let periods: [WritableKeyPath<Options, Interval>] = [
            \.load.lagPeriod, \.load.replacementAt, \.rolloutAt, \.disks.backupPeriod,
            \.disks.outage, \.limits.upgradeDelay, \.limits.erasureDelay, \.limits.blockIdleTime,
            \.shortHistoryAge, \.state.historyAge, \.state.messageKeyLife,
            \.state.idempotencyKeyLife, \.state.deduplicationWindow, \.state.idleQueueLife,
            \.state.lateAnswerLife, \.state.scheduleGrace, \.state.recentResultLife,
        ]
        for path in periods where self[keyPath: path] != production[keyPath: path] {
            self[keyPath: path] = (self[keyPath: path] * load.stretch / load.pace).roundedUp
        }
        for path in [\Options.downtime, \.pause, \.cut, \.diskStall] {
            self[keyPath: path] = (self[keyPath: path] / load.pace).roundedUp
        }
        meanIntervals = meanIntervals.map { ($0 / load.pace).roundedUp }
        let timeouts: [WritableKeyPath<Options, Interval>] = [
            \.raft.heartbeat, \.raft.electionLower, \.raft.electionUpper, \.raft.diskStall,
            \.limits.requestTimeout, \.limits.proposalRetry, \.limits.inactivityTimeout,
            \.limits.cleanupInterval, \.state.nodeSessionLife, \.state.clientSessionLife,
            \.state.uploadExpiry, \.pingInterval, \.lateness,
        ]
        for path in timeouts where self[keyPath: path] != production[keyPath: path] {
            self[keyPath: path] = (self[keyPath: path] / load.timeoutDivisor).roundedUp
        }
        for path in [\Options.limits.rateLimit, \.limits.callerRate, \.limits.userRate]
        where self[keyPath: path] != production[keyPath: path] {
            self[keyPath: path] *= Int(load.pace)
        }
    }
}

extension Interval {
    /// To whole milliseconds, so that options are easy to read.
    fileprivate var roundedUp: Interval { .milliseconds((nanoseconds + 999_999) / 1_000_000) }
}
