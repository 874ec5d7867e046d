/// The input of a run, as far as the passes of a `PlanShrinker` change it.
package protocol PlannedRun: Equatable {
    var plan: Plan { get set }
    /// Virtual time of the whole run.
    var duration: Interval { get set }
    /// How long before the end of `duration` the faults stop.
    var settling: Interval { get set }
}

extension PlannedRun {
    /// When the faults stop.
    package var chaosDuration: Interval { max(duration - settling, .zero) }
}

/// Makes the plan of a failing run smaller and the run shorter.
///
/// The passes choose the candidates. The conforming type runs them, and calls the passes in turn
/// with its own.
package protocol PlanShrinker {
    associatedtype Run: PlannedRun

    /// The smallest run so far that fails.
    var best: Run { get }
    /// The virtual time at which `best` fails.
    var failsAt: Interval { get }
    var hasRunsLeft: Bool { get }
    /// The name of the current pass.
    var pass: String { get set }

    /// Runs a candidate, unless it equals `best` or no runs are left. If it still fails, updates
    /// `best` and `failsAt` and returns true.
    mutating func tryCandidate(_ candidate: Run) -> Bool
}

extension PlanShrinker {
    // MARK: Time

    /// Ends the run soon after the failure.
    package mutating func cutTime() {
        pass = "time"
        var candidate = best
        candidate.plan.faults.removeAll { $0.at > failsAt }
        _ = tryCandidate(candidate)
        // A failure during the faults needs no time after them. A later one needs the end of the run.
        for settling in [Interval.seconds(1), .seconds(3), best.settling] {
            let isEarly = failsAt <= best.chaosDuration
            let last = best.plan.faults.last?.at ?? .zero
            let chaos = isEarly ? failsAt : min(best.chaosDuration, last + .seconds(1))
            candidate = best
            candidate.settling = settling
            let seconds = (chaos.milliseconds + 999) / 1_000
            candidate.duration = .seconds(seconds) + settling
            if candidate.duration < best.duration, tryCandidate(candidate) {
                return
            }
        }
        while best.chaosDuration > .seconds(2) {
            candidate = best
            candidate.duration = best.duration - best.chaosDuration / 3
            candidate.duration = .seconds(candidate.duration.milliseconds / 1_000)
            let chaos = candidate.chaosDuration
            candidate.plan.faults.removeAll { $0.at > chaos }
            guard tryCandidate(candidate) else { return }
        }
    }

    /// Moves faults closer to the previous ones, and the end of the run with them.
    package mutating func closeGaps() {
        pass = "gaps"
        for position in best.plan.faults.indices {
            while hasRunsLeft, position < best.plan.faults.count, closeGap(before: position) {}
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
            candidate.duration = best.duration - shift
            if tryCandidate(candidate) { return true }
        }
        return false
    }

    // MARK: Faults

    /// Removes planned faults, and then the conditions of the nodes outside the healthy majority.
    package mutating func shrinkFaults() {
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
    package mutating func deltaDebug(
        count: (Run) -> Int, removing: (inout Run, Range<Int>) -> Void
    ) {
        var parts = 2
        while count(best) > 0, hasRunsLeft {
            let total = count(best)
            let size = max(1, (total + parts - 1) / parts)
            var isSmaller = false
            var start = 0
            while start < count(best), hasRunsLeft {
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
    package mutating func simplifyFaults() {
        pass = "details"
        for position in best.plan.faults.indices {
            while hasRunsLeft, simplify(position) {}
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
}
