// Derives the fault options and the fault plan of a run from the options of its world.
extension Options {
    /// The options that concern the environment and the plan.
    package var faultOptions: FaultOptions {
        var faults = FaultOptions()
        faults.nodes = nodes
        faults.duration = duration
        faults.settling = settling
        // Faults outside the healthy majority must outlast a stall that they cause.
        faults.stallPeriod = settling + stallPeriod + stallPeriod / 4
        faults.ablation = ablation
        faults.latency = latency
        faults.jitter = jitter
        faults.lateness = lateness
        faults.lossChance = lossChance
        faults.duplicateChance = duplicateChance
        faults.reorderChance = reorderChance
        faults.lateChance = lateChance
        faults.echoChance = echoChance
        faults.maxEchoDelay = Network.maxEchoDelay / load.pace
        faults.diskLatency = diskLatency
        faults.diskJitter = diskJitter
        faults.diskStall = diskStall
        faults.slowness =
            faults.slowness.lowerBound / load.pace...faults.slowness.upperBound / load.pace
        faults.clockDrift = clockDrift
        faults.tickLateness = tickLateness
        faults.pause = pause
        faults.downtime = downtime
        faults.cut = cut
        faults.meanIntervals = meanIntervals
        // Few runs have more, and a fault for an absent client is lost.
        faults.clients = 16
        faults.drawsCore = mix != .calm
        faults.carriesBytes = bytes
        faults.keepsPageCache = true
        return faults
    }
}

extension Plan {
    /// Draws the faults of a seed's run, without those before `after`.
    package static func draw(_ options: Options, seed: UInt64, after: Interval = .zero) -> Plan {
        var plan = draw(options.faultOptions, seed: seed, after: after)
        let scripted =
            lags(options, seed: seed) + outage(options, seed: seed) + rollout(options)
            + replacement(options) + lastCopies(options, seed: seed) + slowLink(options)
            + restores(options, seed: seed)
        plan.faults += scripted.filter { $0.at >= after }
        plan.sortByTime()
        return plan
    }
}
