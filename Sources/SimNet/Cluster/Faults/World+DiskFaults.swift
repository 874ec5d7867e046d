// Damage to a data directory, and the rule that keeps it within what a cluster must survive.
// Changes the host's disk, `simNodes` and `statistics`, and may crash the node. Even `mayDamage`
// changes something: it clears `images.lost` of the hosts that have recovered.
extension World {
    /// Applies a fault to a write; true if the node stops because of it.
    mutating func failWrite(_ host: Int, _ fault: Fault) -> Bool {
        switch fault {
        case .syncFailed, .diskFull:
            // The driver never retries a failed write: the process stops, and restarts when the
            // disk works again.
            note {
                "\($0.simNodes[host].id) stops: \(fault == .diskFull ? "disk full" : "sync failed")"
            }
            statistics.count(fault)
            crashAndRestart(host, fault == .syncFailed ? .power : .nothing)
            return true
        case .writeMisdirected:
            misdirectWrite(host)
            return false
        default: preconditionFailure("\(fault) is not a write fault")
        }
    }

    private mutating func misdirectWrite(_ host: Int) {
        guard mayDamage(host), let (name, target) = simNodes[host].misdirectWrite(in: &environment)
        else { return }
        statistics.count(.writeMisdirected)
        note { "\($0.simNodes[host].id): a write of \(name) lands in \(target)" }
    }

    /// Damages the tail of the log of a node that has just gone down, if that is planned.
    mutating func rotTailIfPending(_ host: Int) {
        guard simNodes[host].hasPendingTailRot, case .some = simNodes[host].storage.writer,
            mayDamage(host),
            simNodes[host].rotTail(in: &environment)
        else { return }
        statistics.count(.tailRot)
        note { "\($0.simNodes[host].id): a bit of what it synced last rots" }
    }

    // MARK: What a cluster must survive

    /// True if a fault may destroy this host's data: a majority has undamaged copies, and every
    /// node has the first membership on disk.
    mutating func mayDamage(_ host: Int) -> Bool {
        updateRecoveredHosts()
        guard phase == .chaos, !simNodes[host].isDamaged, !simNodes[host].isWiped else {
            return false
        }
        let damaged = zip(simNodes, environment.hosts).count { host, state in
            host.isDamaged || host.isWiped || state.status == .lost || !host.images.lost.isEmpty
        }
        let others = simNodes.indices.count { $0 != host && simNodes[$0].packs.needsOtherCopies }
        guard damaged + others + 1 <= (simNodes.count - 1) / 2 else { return false }
        return isBootstrapped
            && nodes.allSatisfy { hasMajorityWithout(host, by: $0.raft.quorum.voters) }
    }

    /// A member with a new disk counts as undamaged again once the other nodes see that it has
    /// fetched all images.
    private mutating func updateRecoveredHosts() {
        for host in simNodes.indices
        where !simNodes[host].images.lost.isEmpty && !simNodes[host].isWiped {
            let others = simNodes.indices.filter {
                $0 != host && environment.hosts[$0].status == .up
            }
            func applied(_ host: Int) -> LogIndex { nodes[host].base.state.applied.index }
            let latest = others.max { applied($0) < applied($1) }
            guard let latest, nodes[latest].members.contains(simNodes[host].id),
                nodes[latest].missingImages.isEmpty
            else { continue }
            simNodes[host].images.lost = []
        }
    }

    /// True if a majority of these voters, not counting `host`, has undamaged data.
    private func hasMajorityWithout(_ host: Int, by voters: [NodeID]) -> Bool {
        let undamaged = voters.count { voter in
            let other = Int(voter.number) - 1
            return other != host && simNodes[other].id == voter && !simNodes[other].isDamaged
                && !simNodes[other].isWiped && environment.hosts[other].status != .lost
                && !simNodes[other].packs.needsOtherCopies
        }
        return undamaged > voters.count / 2
    }

}
