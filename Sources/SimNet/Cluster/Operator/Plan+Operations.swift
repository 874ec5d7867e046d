// What operators do while clients are busy. Random faults rarely complete either procedure.
extension Plan {
    /// Restarts one node after the other with the new version, from `Options.rolloutAt` on.
    static func rollout(_ options: Options) -> [PlannedFault] {
        guard options.rolloutAt > .zero, !options.ablation.excludes(.drain) else { return [] }
        return (0..<options.nodes).map { host in
            let pause = Interval.milliseconds(1_200 / options.load.timeoutDivisor)
            let at = options.rolloutAt + pause * Int64(host) * options.load.stretch
            return PlannedFault(at: at, .drain(host, downtime: .milliseconds(200)))
        }
    }

    /// Empties the disk of the busy host. Its successor stays a learner for a while, because its
    /// acknowledgements are late, and clients reconnect to it meanwhile.
    static func replacement(_ options: Options) -> [PlannedFault] {
        let start = options.load.replacementAt
        guard start > .zero, !options.ablation.excludes(.wiped) else { return [] }
        // A disk is lost only at a moment at which all its entries are committed, and only once.
        let wipes = (0..<8 as Range<Int64>).map {
            PlannedFault(
                at: start + .milliseconds(7 * $0),
                .wipe(Load.busyHost, downtime: .milliseconds(100)))
        }
        let clients = options.faultOptions.clients
        let resets = (0..<2 * clients).map { number in
            PlannedFault(
                at: start + .milliseconds(600 + 60 * Int64(number)), .resetClient(number % clients))
        }
        let rule = MessageRule.delay(
            .matched, from: Load.busyHost, by: .milliseconds(600),
            lasting: .seconds(8) / options.load.timeoutDivisor)
        return wipes + resets + [PlannedFault(at: start, .rule(rule))]
    }
}
