// The passes of the shrinker. Each reduces one aspect of a scenario.
extension Shrinker {
    // MARK: Time

    /// Ends the run soon after the failure.
    mutating func cutTime() {
        pass = "time"
        var candidate = best
        candidate.plan.faults.removeAll { $0.at > failsAt }
        _ = tryCandidate(candidate)
        // A failure during the faults needs no time after them. A later one needs the end of the run.
        for settling in [Interval.seconds(1), .seconds(3), best.options.settling] {
            let isEarly = failsAt <= best.chaosDuration
            let last = best.plan.faults.last?.at ?? .zero
            let chaos = isEarly ? failsAt : min(best.chaosDuration, last + .seconds(1))
            candidate = best
            candidate.options.settling = settling
            let seconds = (chaos.milliseconds + 999) / 1_000
            candidate.options.duration = .seconds(seconds) + settling
            if candidate.options.duration < best.options.duration, tryCandidate(candidate) {
                return
            }
        }
        while best.chaosDuration > .seconds(2) {
            candidate = best
            candidate.options.duration = best.options.duration - best.chaosDuration / 3
            candidate.options.duration = .seconds(candidate.options.duration.milliseconds / 1_000)
            let chaos = candidate.chaosDuration
            candidate.plan.faults.removeAll { $0.at > chaos }
            guard tryCandidate(candidate) else { return }
        }
    }

    /// Moves faults closer to the previous ones, and the end of the run with them.
    mutating func closeGaps() {
        pass = "gaps"
        for position in best.plan.faults.indices {
            while runs < limit, position < best.plan.faults.count, closeGap(before: position) {}
        }
    }

    private mutating func closeGap(before position: Int) -> Bool {
        let faults = best.plan.faults
        let gap = faults[position].at - (position == 0 ? .zero : faults[position - 1].at)
        guard gap > .seconds(2) else { return false }
        for share in [3, 2] as [Int64] {
            // Whole seconds, so that round times stay round.
            let shift = Interval.seconds(gap.milliseconds * share / 4 / 1_000)
            guard shift > .zero, best.chaosDuration > shift else { continue }
            var candidate = best
            for later in position..<faults.count {
                candidate.plan.faults[later].at = faults[later].at - shift
            }
            candidate.options.duration = best.options.duration - shift
            if tryCandidate(candidate) { return true }
        }
        return false
    }

    // MARK: Faults

    /// Removes planned faults, and then the conditions of the nodes outside the core.
    mutating func shrinkFaults() {
        pass = "faults"
        deltaDebug {
            $0.plan.faults.count
        } removing: {
            $0.plan.faults.removeSubrange($1)
        }
        var candidate = best
        candidate.plan.finalPhase = FinalPhase()
        if tryCandidate(candidate) { return }
        for host in best.plan.finalPhase.conditions.indices {
            candidate = best
            candidate.plan.finalPhase.conditions[host] = .down
            _ = tryCandidate(candidate)
        }
    }

    /// Delta debugging: tries to remove smaller and smaller ranges.
    private mutating func deltaDebug(
        count: (Scenario) -> Int, removing: (inout Scenario, Range<Int>) -> Void
    ) {
        var parts = 2
        while count(best) > 0, runs < limit {
            let total = count(best)
            let size = max(1, (total + parts - 1) / parts)
            var isSmaller = false
            var start = 0
            while start < count(best), runs < limit {
                var candidate = best
                removing(&candidate, start..<min(start + size, count(best)))
                // A kept candidate may still have as many parts, because options can depend on each
                // other.
                if tryCandidate(candidate), count(best) < total {
                    isSmaller = true
                } else {
                    start += size
                }
            }
            if size == 1, !isSmaller { break }
            parts = size == 1 ? max(2, count(best)) : min(total, parts * 2)
        }
    }

    /// Simplifies the remaining faults, one at a time.
    mutating func simplifyFaults() {
        pass = "details"
        for position in best.plan.faults.indices {
            while runs < limit, simplify(position) {}
        }
    }

    private mutating func simplify(_ position: Int) -> Bool {
        for simpler in best.plan.faults[position].simpler {
            var candidate = best
            candidate.plan.faults[position] = simpler
            let times = candidate.plan.faults.map(\.at)
            // A rounded time must not pass its neighbors, because their order is part of the
            // schedule.
            guard times == times.sorted() else { continue }
            if tryCandidate(candidate) { return true }
        }
        return false
    }

    // MARK: Options

    /// Resets options to their defaults: in halves first, then in smaller and smaller groups.
    mutating func resetOptions() {
        pass = "options"
        let defaults = Scenario().options
        let fields = Shrinker.resettable
        // Adjacent options often belong together, such as the bounds of one timeout, so they are
        // reset together.
        deltaDebug {
            $0.differing(fields, from: defaults).count
        } removing: { candidate, range in
            for field in candidate.differing(fields, from: defaults)[range] {
                field.copy(from: defaults, to: &candidate.options)
            }
        }
    }

    /// The options to reset. The others have their own passes.
    private static let resettable = OptionField.all.filter {
        !["settling", "liveness-bound", "operations"].contains($0.name)
    }

    // MARK: Large reductions

    /// Variants of the best scenario with much removed at once.
    var largeReductions: [Scenario] {
        var largeReductions: [Scenario] = []
        func add(_ change: (inout Scenario) -> Void) {
            var candidate = best
            change(&candidate)
            if candidate != best { largeReductions.append(candidate) }
        }
        let defaults = Scenario().options
        let fields = best.differing(Shrinker.resettable, from: defaults)
        for parts in [1, 2, 4] {
            for part in 0..<parts {
                add {
                    let count = $0.plan.faults.count
                    let range = count * part / parts..<count * (part + 1) / parts
                    $0.plan.faults.removeSubrange(range)
                }
                add { candidate in
                    let count = fields.count
                    for field in fields[count * part / parts..<count * (part + 1) / parts] {
                        field.copy(from: defaults, to: &candidate.options)
                    }
                }
            }
        }
        for (share, total) in [(1, 3), (2, 3)] as [(Int64, Int64)]
        where best.chaosDuration > .seconds(3) {
            add {
                let chaos = Interval.seconds($0.chaosDuration.milliseconds * share / total / 1_000)
                $0.options.duration = chaos + $0.options.settling
                $0.plan.faults.removeAll { $0.at > chaos }
            }
        }
        if let only = best.options.load.only, only.count > 1 {
            add { $0.options.load.only = Array(only.prefix(only.count / 2)) }
            add { $0.options.load.only = Array(only.dropFirst(only.count / 2)) }
        }
        return largeReductions
    }

    // MARK: Nodes

    /// Removes nodes, the last ones first.
    mutating func dropNodes() {
        pass = "nodes"
        for nodes in [1, 2, 3, 4] where nodes < best.options.nodes {
            var candidate = best
            candidate.options.nodes = nodes
            candidate.plan = best.plan.limited(to: nodes)
            if tryCandidate(candidate) { return }
        }
    }

    // MARK: Clients

    /// Removes clients, then operations.
    mutating func dropClients() {
        pass = "clients"
        var candidate = best
        if best.options.load.only != [] {
            candidate.options.load.only = []
            candidate.options.load.operations = .max
            if tryCandidate(candidate) { return }
        }
        if best.options.load.only == nil {
            candidate = best
            let clients = best.world().clients.count - best.options.load.scripted
            candidate.options.load.only = Array(0..<clients)
            guard tryCandidate(candidate) else { return }
        }
        var position = 0
        while let only = best.options.load.only, position < only.count, runs < limit {
            candidate = best
            candidate.options.load.only?.remove(at: position)
            if !tryCandidate(candidate) { position += 1 }
        }
        for operations in [0, 1, 2, 4, 8, 16, 32, 64]
        where best.options.load.only != [] && operations < best.options.load.operations {
            candidate = best
            candidate.options.load.operations = operations
            if tryCandidate(candidate) { return }
        }
    }
}

extension Scenario {
    /// The fields whose values differ from those in `other`.
    fileprivate func differing(_ fields: [OptionField], from other: Options) -> [OptionField] {
        fields.filter { !$0.isEqual(options, other) }
    }
}
