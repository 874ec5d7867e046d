// Smaller plans and simpler faults.
extension Plan {
    /// The plan for a smaller cluster, without faults on the removed hosts.
    package func limited(to nodes: Int) -> Plan {
        var plan = self
        plan.faults = faults.compactMap { planned in
            var planned = planned
            switch planned.action {
            case .partition(let side, let noticed, let lasting):
                let remaining = side.filter { $0 < nodes }
                guard !remaining.isEmpty, remaining.count < nodes else { return nil }
                planned.action = .partition(remaining, noticed: noticed, lasting: lasting)
            case .crash(let hosts, let loss, let downtime):
                let remaining = hosts.filter { $0 < nodes }
                guard !remaining.isEmpty else { return nil }
                planned.action = .crash(remaining, loss, downtime: downtime)
            case .recovery(let step):
                guard let remaining = step.limited(to: nodes) else { return nil }
                planned.action = .recovery(remaining)
            default:
                guard planned.action.hosts.allSatisfy({ $0 < nodes }) else { return nil }
            }
            return planned
        }
        if let core = finalPhase.core {
            let remaining = core.filter { $0 < nodes }
            plan.finalPhase.core = remaining.isEmpty ? nil : remaining
        }
        plan.finalPhase.conditions = Array(finalPhase.conditions.prefix(nodes))
        return plan
    }
}

extension PlannedFault {
    /// Simpler variants of this fault, each to be tried alone.
    var simpler: [PlannedFault] {
        var others: [PlannedFault] = []
        func add(_ action: FaultAction) { others.append(PlannedFault(at: at, action, salt: salt)) }
        switch action {
        case .partition(let side, true, let lasting):
            add(.partition(side, noticed: false, lasting: lasting))
        case .oneWay(let host, let incoming, true, let lasting):
            add(.oneWay(host, incoming: incoming, noticed: false, lasting: lasting))
        case .crash(let hosts, let loss, let downtime):
            for host in hosts where hosts.count > 1 {
                add(.crash([host], loss, downtime: downtime))
            }
            if loss == .power {
                add(.crash(hosts, .nothing, downtime: downtime))
                add(.crash(hosts, .unsynced, downtime: downtime))
            }
            add(.crash(hosts, loss, downtime: .seconds(1)))
        case .ambush(let host, let kind, let after, .drawn, let loss, let downtime):
            add(.ambush(host, kind, after: after, .all, loss, downtime: downtime))
        default: break
        }
        let tenth: Int64 = 100_000_000
        // Orders follow each other more closely than faults.
        let isOrder = if case .order = action { true } else { false }
        for step in [tenth * 5, tenth] + (isOrder ? [tenth / 100] : []) {
            let rounded = Interval(nanoseconds: (at.nanoseconds + step / 2) / step * step)
            if at.nanoseconds % step != 0, rounded > .zero {
                others.append(PlannedFault(at: rounded, action, salt: salt))
            }
            if let round = action.rounded(to: step) { add(round) }
        }
        if salt != 0 { others.append(PlannedFault(at: at, action, salt: 0)) }
        return others
    }
}

extension FaultAction {
    /// The same action with its duration rounded to `step`; nil if that is round already or there
    /// is none.
    fileprivate func rounded(to step: Int64) -> FaultAction? {
        func round(_ lasting: Interval?, _ action: (Interval) -> FaultAction) -> FaultAction? {
            guard let lasting, lasting.nanoseconds % step != 0 else { return nil }
            let nearest = (lasting.nanoseconds + step / 2) / step * step
            return action(Interval(nanoseconds: max(step, nearest)))
        }
        return switch self {
        case .partition(let side, let noticed, let lasting):
            round(lasting) { .partition(side, noticed: noticed, lasting: $0) }
        case .oneWay(let host, let incoming, let noticed, let lasting):
            round(lasting) { .oneWay(host, incoming: incoming, noticed: noticed, lasting: $0) }
        case .cut(let a, let b, let bothWays, let noticed, let lasting):
            round(lasting) { .cut(a, b, bothWays: bothWays, noticed: noticed, lasting: $0) }
        case .clog(let from, let to, let lasting): round(lasting) { .clog(from, to, lasting: $0) }
        case .unreachable(let host, let lasting):
            round(lasting) { .unreachable(host, lasting: $0) }
        case .crash(let hosts, let loss, let downtime):
            round(downtime) { .crash(hosts, loss, downtime: $0) }
        case .ambush(let host, let kind, let after, let last, let loss, let downtime):
            round(downtime) { .ambush(host, kind, after: after, last, loss, downtime: $0) }
        case .pause(let host, let lasting): round(lasting) { .pause(host, lasting: $0) }
        case .drain(let host, let downtime): round(downtime) { .drain(host, downtime: $0) }
        case .stallDisk(let host, let lasting): round(lasting) { .stallDisk(host, lasting: $0) }
        case .failSync(let host, let downtime): round(downtime) { .failSync(host, downtime: $0) }
        case .restore(let hosts, let downtime): round(downtime) { .restore(hosts, downtime: $0) }
        case .fillDisk(let host, let downtime): round(downtime) { .fillDisk(host, downtime: $0) }
        default: nil
        }
    }
}
