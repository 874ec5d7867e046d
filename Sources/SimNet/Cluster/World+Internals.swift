// Reaches inside a node between two of its steps.
extension World {
    mutating func checkInvariants(_ host: Int) -> Violation? {
        guard checkers.invariants.isDue() else { return nil }
        do throws(Violation) {
            try checkers.invariants.check(&nodes[host], &hosts[host].storage.writer)
            return nil
        } catch {
            return checkers.isMuted(error.checker) ? nil : error
        }
    }

    /// A read that arrived now must not miss a committed entry: at the host that has just stepped,
    /// and at all if that step has committed one.
    mutating func checkLeases(_ stepped: Int, since before: LogIndex) -> Violation? {
        let committed = checkers.lastCommitted
        let judged = committed > before ? hosts.indices : stepped..<stepped + 1
        for host in judged where environment.hosts[host].status == .up {
            guard recovery == nil || isInFirstCluster(host) else { continue }
            let clock = environment.hosts[host].clock.monotonic(at: now)
            let reading = max(clock, environment.hosts[host].lastNow)
            let applied = nodes[host].base.state.applied.index
            guard applied < committed, nodes[host].base.raft.canReadLocally(at: applied, reading),
                !checkers.isMuted(FreshReadChecker.name)
            else { continue }
            return Violation(
                FreshReadChecker.name,
                "\(hosts[host].id) would answer a read from its state at \(applied.rawValue), and "
                    + "\(committed.rawValue) is committed")
        }
        return tryPause(stepped)
    }

    /// Pauses a copy of a node that holds a lease, once per run. The lease must be over afterward.
    private mutating func tryPause(_ host: Int) -> Violation? {
        let applied = nodes[host].base.state.applied.index
        let reading = environment.hosts[host].lastNow
        // The only voter needs nobody to renew its lease.
        guard !hosts[host].hasTriedPause,
            nodes[host].base.raft.canReadLocally(at: applied, reading),
            nodes[host].members.count > 1, !checkers.isMuted(FreshReadChecker.name)
        else { return nil }
        hosts[host].hasTriedPause = true
        let pause = options.raft.readLease
        var copy = nodes[host]
        var out = Outbox<NodeEffect>()
        copy.step(.paused(pause), at: reading + pause, into: &out)
        guard copy.base.raft.canReadLocally(at: applied, reading + pause) else { return nil }
        return Violation(
            FreshReadChecker.name,
            "\(hosts[host].id) would still read under its lease after a pause of \(pause)")
    }

    mutating func checkCalm(_ host: Int) -> Violation? {
        // A full disk may keep a node from answering.
        isCalm = !options.mayLackSpace && statistics.faults.allSatisfy { $0 == 0 }
        do throws(Violation) {
            if isCalm { try checkers.calm.stepped(host, of: &nodes) }
            return nil
        } catch {
            return error
        }
    }

    /// Gives the run's block length to whatever the node has created or restored.
    ///
    /// The second node keeps the real sizes, so replicas diverge if a result depends on them.
    mutating func shrinkBlocks(_ host: Int) {
        guard options.blockLength > 0, host != 1 else { return }
        let applied = nodes[host].base.state.applied.index
        guard exchange(&hosts[host].shrunkAt, with: applied) != applied else { return }
        nodes[host].shrinkBlocks(to: max(2, options.blockLength))
    }
}
