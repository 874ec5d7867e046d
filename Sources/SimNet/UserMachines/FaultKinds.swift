import SimEngine

/// The kinds of faults that a simulation may inject.
///
/// Up to a quarter of the messages is lost, duplicates are up to 10 seconds apart, and delays reach
/// 2 seconds. Partitions, pauses and downtime last up to half of the duration, and slowness up to
/// 8 seconds.
public struct FaultKinds: OptionSet, Sendable, CustomStringConvertible {
    public let rawValue: UInt32

    public init(rawValue: UInt32) { self.rawValue = rawValue }

    /// Single messages are lost.
    public static let messageLoss = FaultKinds(rawValue: 1 << 0)
    /// Messages arrive twice, sometimes seconds apart.
    public static let duplication = FaultKinds(rawValue: 1 << 1)
    /// Messages arrive late, or overtake each other.
    public static let delays = FaultKinds(rawValue: 1 << 2)
    /// Links are cut in one or both directions, clog, or break.
    public static let partitions = FaultKinds(rawValue: 1 << 3)
    /// Hosts crash, also in the middle of a step. Unsynced writes are lost, torn or reordered.
    public static let crashes = FaultKinds(rawValue: 1 << 4)
    /// Processes are suspended, or slow.
    public static let pauses = FaultKinds(rawValue: 1 << 5)
    /// Disks are slow, or stall.
    public static let slowDisks = FaultKinds(rawValue: 1 << 6)
    /// Each clock is up to 5% fast or slow.
    public static let clockDrift = FaultKinds(rawValue: 1 << 7)

    /// Messages outlive their link, and may arrive after the sender or the receiver has restarted
    /// and reconnected. `LiveHost` never delivers those, but UDP or a message broker does.
    public static let staleMessages = FaultKinds(rawValue: 1 << 8)
    /// A file operation fails, which stops the host. Its unsynced writes may be lost.
    public static let diskErrors = FaultKinds(rawValue: 1 << 9)
    /// A write finds the disk full, which stops the host. Part of an append may remain.
    public static let fullDisks = FaultKinds(rawValue: 1 << 10)

    /// The default: all kinds except `staleMessages`, `diskErrors` and `fullDisks`.
    public static let all = known.subtracting([.staleMessages, .diskErrors, .fullDisks])

    private static let known = FaultKinds(named.map(\.kind))

    /// The kinds that are a property of the whole run, and not an entry of its plan.
    static let continuous: FaultKinds = [
        .messageLoss, .duplication, .delays, .clockDrift, .staleMessages,
    ]

    static let named: [(kind: FaultKinds, name: String)] = [
        (.messageLoss, "messageLoss"), (.duplication, "duplication"), (.delays, "delays"),
        (.partitions, "partitions"), (.crashes, "crashes"), (.pauses, "pauses"),
        (.slowDisks, "slowDisks"), (.clockDrift, "clockDrift"), (.staleMessages, "staleMessages"),
        (.diskErrors, "diskErrors"), (.fullDisks, "fullDisks"),
    ]

    /// The set as a Swift literal.
    public var description: String {
        "[" + Self.named.filter { contains($0.kind) }.map { ".\($0.name)" }.joined(separator: ", ")
            + "]"
    }

    /// Draws the kinds of one seed: each with a chance of one half, and at least one.
    func drawSubset(from prng: inout Prng) -> FaultKinds {
        let allowed = intersection(.known)
        while !allowed.isEmpty {
            let subset = allowed.intersection(
                FaultKinds(rawValue: UInt32(truncatingIfNeeded: prng.next())))
            if !subset.isEmpty { return subset }
        }
        return []
    }
}

/// Everything that decides a run, besides the simulation's machine and clients.
struct HostScenario: PlannedRun {
    let seed: UInt64
    let hosts: Int
    var plan = Plan()
    var background: FaultKinds
    /// Nil if the clients draw their requests.
    var requests: [ScriptedRequest]?
    /// The faults stop `settling` before the end of `duration`.
    var duration: Interval
    var settling = Interval.seconds(1)

    var faultDuration: Interval { max(duration - settling, .zero) }

    /// The plan as a script; nil if a script cannot express it.
    var script: [ScriptedFault]? {
        let script = plan.faults.compactMap(ScriptedFault.init)
        return script.count == plan.faults.count ? script : nil
    }

    init<M>(_ simulation: Simulation<M>, seed: UInt64) {
        self.seed = seed
        hosts = simulation.hostCount
        requests = simulation.scriptedRequests
        let usual =
            simulation.scriptedFaults == nil ? Self.drawDuration(seed) : Self.longestDrawnDuration
        duration = (simulation.faultDuration ?? usual) + settling
        background = simulation.faultKinds
        if let script = simulation.scriptedFaults {
            plan.faults = script.map(\.planned)
            plan.sortByTime()
            return
        }
        var prng = Stream.load.prng(seed)
        let kinds = simulation.faultKinds.drawSubset(from: &prng)
        background = kinds.intersection(.continuous)
        plan = drawPlan(kinds, from: &prng)
    }

    static let longestDrawnDuration = Interval.seconds(3)

    /// Many protocols are most vulnerable while they start. A short run puts all its faults there,
    /// and costs less.
    private static func drawDuration(_ seed: UInt64) -> Interval {
        let choices: [Int64] = [100, 200, 400, 800, 1_500, 3_000]
        var prng = Stream.focus.prng(seed)
        return .milliseconds(choices[prng.int(in: choices.indices)])
    }

    /// The seed alone decides latencies and rates, so a script with the same seed repeats them.
    var options: FaultOptions {
        var prng = Stream.options.prng(seed)
        func power(_ exponents: Range<Int>, if kind: FaultKinds = []) -> Int64 {
            let value: Int64 = 1 << prng.int(in: exponents)
            return background.contains(kind) ? value : 0
        }
        var options = FaultOptions()
        options.nodes = hosts
        options.duration = duration
        options.settling = settling
        options.latency = .microseconds(power(6..<12))
        options.jitter = .microseconds(power(6..<14))
        options.diskLatency = .microseconds(power(6..<12))
        options.diskJitter = .microseconds(power(6..<14))
        options.tickLateness = .microseconds(power(0..<12))
        // Chances are out of 65,536, so 1 << 14 is a quarter.
        options.lossChance = UInt64(power(9..<15, if: .messageLoss))
        options.duplicateChance = UInt64(power(9..<15, if: .duplication))
        options.echoChance = UInt64(power(8..<13, if: .duplication))
        options.reorderChance = UInt64(power(12..<17, if: .delays))
        options.lateChance = UInt64(power(8..<14, if: .delays))
        options.lateness = .milliseconds(power(4..<12))
        options.clockDrift = power(0..<10, if: .clockDrift) * 50_000 / 512
        return options
    }

    private static let plannedFaults: [(kind: FaultKinds, faults: [Fault])] = [
        (.partitions, [.partition, .oneWayPartition, .partialPartition, .linkClogged, .linkReset]),
        (.crashes, [.crash, .crashMidStep, .crashOfAll]),
        (.pauses, [.pause, .slowNode]),
        (.slowDisks, [.diskSlow, .diskStall]),
        (.diskErrors, [.syncFailed]), (.fullDisks, [.diskFull]),
    ]

    /// Faults scale with the run: each kind strikes about one to eight times, for up to half of it.
    private func drawPlan(_ kinds: FaultKinds, from prng: inout Prng) -> Plan {
        var options = options
        options.stallPeriod = .zero
        options.downtime = faultDuration / (2 << Int64(prng.below(4)))
        options.cut = faultDuration / (2 << Int64(prng.below(2)))
        options.pause = options.cut
        options.diskStall = options.cut
        // Heavy faults leave little progress to disturb, so most seeds get light ones.
        let intensity = 1 << prng.int(in: 0..<4)
        for (kind, faults) in Self.plannedFaults where kinds.contains(kind) {
            let certain = faults[prng.int(in: faults.indices)]
            for fault in faults where fault == certain || prng.chance(1, in: 2) {
                // Many crashes in the middle of a step wait for a step that never comes.
                let count = prng.int(in: 1..<intensity + 1) * (fault == .crashMidStep ? 4 : 1)
                options[fault] = faultDuration / Int64(count)
            }
        }
        var plan = Plan()
        // Faults begin at once, so that they also strike a protocol that finishes early.
        let lead = prng.interval(from: .zero, to: faultDuration / 4).milliseconds
        options.duration = duration + .milliseconds(lead)
        plan.faults = Plan.draw(options, seed: seed).faults.compactMap { drawn in
            var drawn = drawn
            drawn.at = max(drawn.at - .milliseconds(lead), .zero)
            return drawn.at < faultDuration ? ScriptedFault(drawn)?.planned : nil
        }
        if kinds.contains(.crashes), prng.chance(3, in: 4) {
            plan.faults += drawAimedCrashes(from: &prng)
            plan.sortByTime()
        }
        return plan
    }

    /// Draws power losses during or just after one of a host's next two sends or writes, from the
    /// start of the run on. The host returns within 8 ms, while the others are in the same round.
    private func drawAimedCrashes(from prng: inout Prng) -> [PlannedFault] {
        // A broadcast begins a phase of most protocols, and a crash lets only some peers see it.
        let steps: [ScriptedFault.Step] = [.broadcast, .broadcast, .send, .write]
        let step = steps[prng.int(in: steps.indices)]
        let meanGap = faultDuration / Int64(prng.int(in: 2..<9))
        var faults: [PlannedFault] = []
        for host in 0..<hosts {
            var at = Interval.zero
            while at < faultDuration {
                let action = FaultAction.ambush(
                    host, step.kind, after: prng.int(in: 0..<2), .drawn,
                    prng.chance(1, in: 2) ? .power : .unsynced,
                    downtime: .milliseconds(1 << Int64(prng.below(4))))
                faults.append(PlannedFault(at: at, action, salt: UInt32(prng.below(10_000))))
                at =
                    at + .milliseconds(prng.interval(from: .zero, to: meanGap * 2).milliseconds + 1)
            }
        }
        return faults
    }
}
