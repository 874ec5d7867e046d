// Draws the plan of a seed. Each kind of fault has its own random stream, and so does each planned
// fault.
extension Plan {
    /// Draws the faults of a seed's run.
    ///
    /// Faults before `after` are omitted. They are still drawn, so that the later ones do not
    /// depend on `after`.
    package static func draw(_ options: FaultOptions, seed: UInt64, after: Interval = .zero) -> Plan
    {
        var plan = Plan()
        for fault in Fault.allCases where options[fault] > .zero {
            // With one host, that is an ordinary crash.
            if fault == .crashOfAll, options.nodes == 1, options.ablation.excludes(.crash) {
                continue
            }
            var prng = Stream.fault(fault).prng(seed)
            plan.faults += faults(fault, options, &prng)
        }
        if options[.crash] > .zero || options[.crashMidStep] > .zero,
            !options.ablation.excludes(.crash)
        {
            plan.faults += stumbles(options, seed)
        }
        plan.sortByTime()
        plan.faults.removeAll { $0.at < after }
        plan.finalPhase = .draw(options, seed)
        return plan
    }

    /// Draws up to three faults soon after a time, of the kinds that the options enable. Half of
    /// them target `host`. The delay is log-uniform from 50 microseconds to 6 seconds.
    package static func drawSoon(
        _ options: FaultOptions, seed: UInt64, after at: Interval, at host: Int
    ) -> [PlannedFault] {
        let kinds = Fault.allCases.filter { options[$0] > .zero }
        var prng = Stream.afterBranch.prng(seed)
        guard !kinds.isEmpty else { return [] }
        let end = max(options.duration - options.settling, .zero)
        var faults: [PlannedFault] = []
        for _ in 0..<prng.int(in: 0..<4) {
            var stream = prng.split()
            var delay = Interval.microseconds(50)
            for _ in 0..<stream.int(in: 0..<17) { delay = delay * 2 }
            delay = stream.interval(from: delay, to: delay * 2)
            let time = at + .microseconds(delay.nanoseconds / 1_000)
            let fault = kinds[stream.int(in: 0..<kinds.count)]
            let focus = stream.chance(1, in: 2) ? host : nil
            guard time < end, let action = options.drawAction(fault, &stream, at: focus) else {
                continue
            }
            faults.append(PlannedFault(at: time, action, salt: UInt32(stream.below(10_000))))
        }
        return faults
    }

    /// Draws all planned faults of one kind.
    private static func faults(
        _ fault: Fault, _ options: FaultOptions, _ prng: inout Prng
    ) -> [PlannedFault] {
        let mean = options[fault]
        let chaos = max(options.duration - options.settling, .zero)
        let end = fault.continuesOutsideCore ? chaos + options.stallPeriod : chaos
        var faults: [PlannedFault] = []
        var time = Interval.zero
        while true {
            time = time + prng.roundedInterval(mean / 4, mean * 7 / 4) + .milliseconds(1)
            var stream = prng.split()
            guard time < end else { return faults }
            guard let action = options.drawAction(fault, &stream) else { continue }
            faults.append(PlannedFault(at: time, action, salt: UInt32(stream.below(10_000))))
            faults += lateResets(of: action, at: time, options, &stream)
            if case .backUp(let hosts) = action {
                let end = time + stream.roundedInterval(.milliseconds(5), .seconds(2))
                faults.append(
                    PlannedFault(at: end, .restore(hosts, downtime: stream.downtime(options))))
            }
        }
    }

    /// Sometimes resets the links just before an unnoticed cut ends, as when the ends time out.
    /// Requests have then arrived, but their answers are lost.
    private static func lateResets(
        of action: FaultAction, at time: Interval, _ options: FaultOptions, _ prng: inout Prng
    ) -> [PlannedFault] {
        let end: Interval
        switch action {
        case .partition(_, noticed: false, let lasting?),
            .cut(_, _, _, noticed: false, let lasting?),
            .oneWay(_, _, noticed: false, let lasting?):
            guard prng.chance(2, in: 3), !options.ablation.excludes(.linkReset) else { return [] }
            end = time + lasting - .milliseconds(1)
        default: return []
        }
        let pairs = action.paths(among: options.nodes).map {
            (min($0.from, $0.to), max($0.from, $0.to))
        }
        return pairs.enumerated().filter { index, pair in
            !pairs[..<index].contains { $0 == pair }
        }.map {
            PlannedFault(
                at: end, .resetLink($0.element.0, $0.element.1, within: .milliseconds(200)),
                salt: UInt32(prng.below(10_000)))
        }
    }

    /// Draws crashes during recovery: for each host, one chance in eight every 15 seconds.
    private static func stumbles(_ options: FaultOptions, _ seed: UInt64) -> [PlannedFault] {
        var prng = Stream.stumbles.prng(seed)
        var faults: [PlannedFault] = []
        for host in 0..<options.nodes {
            var time = Interval.zero
            while time < options.duration - options.settling {
                var stream = prng.split()
                if stream.chance(1, in: 8) {
                    faults.append(
                        PlannedFault(
                            at: time,
                            .stumble(
                                host, stream.chance(1, in: 2) ? .power : .nothing,
                                downtime: stream.roundedInterval(
                                    .milliseconds(10), options.downtime)),
                            salt: UInt32(stream.below(10_000))))
                }
                time = time + .seconds(15)
            }
        }
        return faults
    }
}

extension Fault {
    /// True for faults that continue outside the healthy majority ("core") after they have stopped in
    /// it.
    fileprivate var continuesOutsideCore: Bool {
        let kinds: [Fault] = [
            .crash, .crashMidStep, .crashOfAll, .pause, .slowNode, .diskSlow, .diskStall,
            .syncFailed, .diskFull,
        ]
        return kinds.contains(self)
    }
}

extension FaultOptions {
    /// Draws one action of this kind, at the host `focus` or a random one; nil if the cluster is
    /// too small for it.
    fileprivate func drawAction(_ fault: Fault, _ prng: inout Prng, at focus: Int? = nil)
        -> FaultAction?
    {
        let drawn = prng.int(in: 0..<nodes)
        let host = focus ?? drawn
        switch fault {
        case .partition, .oneWayPartition, .partialPartition, .linkClogged, .linkReset:
            return drawNetworkAction(fault, host, &prng)
        case .clientReset: return .resetClient(prng.int(in: 0..<clients))
        case .clientUnreachable:
            return .unreachable(host, lasting: prng.roundedInterval(.milliseconds(100), cut))
        case .crash, .crashMidStep, .crashOfAll, .pause, .slowNode, .drain:
            return drawProcessAction(fault, host, &prng)
        case .diskSlow:
            return .slowDisk(
                host, factor: prng.int(in: 2..<60),
                lasting: prng.roundedInterval(slowness.lowerBound, slowness.upperBound))
        case .diskStall:
            return .stallDisk(host, lasting: prng.roundedInterval(.milliseconds(100), diskStall))
        case .syncFailed: return .failSync(host, downtime: prng.downtime(self))
        case .diskFull: return .fillDisk(host, downtime: prng.downtime(self))
        case .writeMisdirected: return .misdirect(host)
        case .bitRot: return .rot(host, tail: false)
        case .tailRot: return .rot(host, tail: true)
        case .packDamaged:
            let kinds: [PackDamage] = [.flip, .flip, .flip, .truncate, .truncate, .delete, .copy]
            let kind = prng.chance(1, in: 24) ? .index : kinds[prng.int(in: kinds.indices)]
            return .damagePacks(host, kind)
        case .blockDestroyed: return .damagePacks(host, .everywhere)
        case .wallJump:
            let maxJump = Interval.seconds(prng.chance(1, in: 4) ? 100_000 : 100)
            return .jump(host, by: prng.roundedInterval(.zero, maxJump * 2) - maxJump)
        case .wiped: return .wipe(host, downtime: prng.downtime(self))
        // A restore is a procedure of several steps, which the world draws.
        case .backupRestored: return nil
        case .setBack: return .backUp([host])
        case .transfer: return .transfer(to: prng.chance(1, in: 2) ? host : nil)
        case .messageLost, .messageDuplicated, .messageReordered, .messageLate, .slowReader,
            .clientGarbage, .messageForged,
            .restart, .writeLost, .writeTorn, .writeReordered, .directoryLost, .recoveryRefused,
            .clockDrift, .segmented, .messageEchoed, .lateBatch, .stepFailed:
            preconditionFailure("\(fault) cannot be planned on its own")
        }
    }

    private func drawNetworkAction(_ fault: Fault, _ host: Int, _ prng: inout Prng) -> FaultAction?
    {
        guard nodes > 1 else { return nil }
        let other = (host + 1 + prng.int(in: 0..<nodes - 1)) % nodes
        let lasting = prng.roundedInterval(.milliseconds(50), cut)
        // The ends either detect the silence on the link, or miss the cut entirely.
        let noticed = prng.chance(2, in: 3)
        switch fault {
        case .partition:
            let side = (0..<nodes).filter { _ in prng.chance(1, in: 2) }
            return .partition(side, noticed: noticed, lasting: lasting)
        case .oneWayPartition:
            return .oneWay(
                host, incoming: prng.chance(1, in: 2), noticed: noticed, lasting: lasting)
        case .partialPartition:
            return .cut(
                host, other, bothWays: prng.chance(2, in: 3), noticed: noticed, lasting: lasting)
        case .linkClogged: return .clog(host, other, lasting: lasting)
        default:
            return .resetLink(host, other, within: prng.roundedInterval(.zero, .milliseconds(500)))
        }
    }

    private func drawProcessAction(_ fault: Fault, _ host: Int, _ prng: inout Prng) -> FaultAction {
        let loss: Loss = prng.chance(1, in: 2) ? .power : .nothing
        switch fault {
        case .crash: return .crash([host], loss, downtime: prng.downtime(self))
        case .crashOfAll:
            return .crash(Array(0..<nodes), loss, downtime: prng.downtime(self))
        case .crashMidStep:
            let kind = StepKind.allCases[prng.int(in: 0..<5)]
            return .ambush(
                host, kind, after: prng.int(in: 0..<(kind == .any ? 30 : 3)), .drawn, loss,
                downtime: prng.downtime(self))
        case .pause:
            return .pause(host, lasting: prng.roundedInterval(.milliseconds(10), pause))
        case .slowNode:
            return .slowNode(
                host, step: .microseconds(Int64(prng.int(in: 20..<3_000))),
                lasting: prng.roundedInterval(slowness.lowerBound, slowness.upperBound))
        default: return .drain(host, downtime: prng.downtime(self))
        }
    }
}

extension FinalPhase {
    /// Draws the healthy majority (`core`), and the conditions of the other hosts.
    fileprivate static func draw(_ options: FaultOptions, _ seed: UInt64) -> FinalPhase {
        var finalPhase = FinalPhase()
        guard options.drawsCore else { return finalPhase }
        var prng = Stream.finalPhase.prng(seed)
        var core = Array(0..<options.nodes)
        let size = prng.int(in: options.nodes / 2 + 1..<options.nodes + 1)
        while core.count > size { core.remove(at: prng.int(in: 0..<core.count)) }
        finalPhase.core = core
        finalPhase.conditions = (0..<options.nodes).map { _ in
            Condition.allCases[prng.int(in: 0..<Condition.allCases.count)]
        }
        if finalPhase.conditions.allSatisfy({ $0 == .down }) { finalPhase.conditions = [] }
        return finalPhase
    }
}

extension Prng {
    /// Draws an interval between the two in whole milliseconds, so that plans are easy to read.
    fileprivate mutating func roundedInterval(_ lower: Interval, _ upper: Interval) -> Interval {
        let drawn = interval(from: lower, to: upper)
        return .milliseconds(drawn.milliseconds)
    }

    fileprivate mutating func downtime(_ options: FaultOptions) -> Interval {
        roundedInterval(.milliseconds(10), options.downtime)
    }
}
