// The passes that reduce Parley's options, nodes and clients. `PlanShrinker` has those for faults
// and time.
extension Shrinker: PlanShrinker {
    package var hasRunsLeft: Bool { runs < limit }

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
