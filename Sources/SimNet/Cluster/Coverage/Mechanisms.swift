// Counts which of production's mechanisms a run exercised. Changes only `mechanisms`.

extension Statistics {
    /// Records which of production's mechanisms one run had, and which of them did something.
    mutating func countMechanisms(of options: Options) {
        func sent(_ kind: EventKind) -> Bool { nodeEvents[kind.rawValue].count > 0 }
        func hit(_ mark: Mark) -> Bool { marks[Int(mark.rawValue)] > 0 }
        func row(_ name: String, applies: Bool = true, _ isOn: Bool, acted: Bool) -> Mechanism {
            let isOn = applies && isOn
            return Mechanism(
                name: name, applies: applies ? 1 : 0, on: isOn ? 1 : 0, acted: isOn && acted ? 1 : 0
            )
        }
        let packs = options.usesPacks
        let tokens = options.load.tokens
        let isLogOnDisk = options.limits.logTailBytes > 0
        mechanisms = [
            row("old log entries only on disk", isLogOnDisk, acted: sent(.entries)),
            row("packs", packs, acted: hit(.blockEvicted)),
            row("job blocks", packs && options.sealsJobs, acted: hit(.payloadsEvicted)),
            row("disk budget", sent(.diskUsage), acted: hit(.diskLimitHit)),
            row(
                "work budgets", applies: tokens, options.limits.callerWork > 0,
                acted: hit(.workDelayed)),
            row("pauses", options.reportsPauses, acted: sent(.paused)),
            row("compaction before a start", isLogOnDisk, acted: sent(.compacted)),
            row("time zone files", options.reportsPauses, acted: sent(.timeZone)),
            row(
                "packs, real codecs and tokens", packs && options.bytes && tokens,
                acted: hit(.blockEvicted)),
        ]
    }
}
