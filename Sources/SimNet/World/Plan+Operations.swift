// What operators do while clients are busy. Random faults rarely complete either procedure.
extension Plan {
    /// Restarts one node after the other with the new version, from `Options.rolloutAt` on.
    static func rollout(_ options: Options) -> [PlannedFault] {
        guard options.rolloutAt > .zero, !options.ablation.excludes(.drain) else { return [] }
        return (0..<options.nodes).map { host in
            let at = options.rolloutAt + .milliseconds(1_200) * Int64(host) * options.load.stretch
            return PlannedFault(at: at, .drain(host, downtime: .milliseconds(200)))
        }
    }

    /// Empties the disk of the busy host. Its successor stays a learner for a while, because its
    /// acknowledgements are late, and clients reconnect to it meanwhile.
    static func replacement(_ options: Options) -> [PlannedFault] {
        let start = options.load.replacementAt
        guard start > .zero, !options.ablation.excludes(.wiped) else { return [] }
        let rule = MessageRule.delay(
            .matched, from: Load.busyHost, by: .milliseconds(600), lasting: .seconds(8))
        let resets = (0..<options.faultOptions.clients).map { client in
            PlannedFault(
                at: start + .milliseconds(2_500 + 100 * Int64(client)), .resetClient(client))
        }
        return resets + [
            PlannedFault(at: start, .wipe(Load.busyHost, downtime: .milliseconds(100))),
            PlannedFault(at: start, .rule(rule)),
        ]
    }
}
