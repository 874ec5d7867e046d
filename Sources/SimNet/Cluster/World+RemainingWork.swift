// What the healthy majority must finish in the final phase, and all excuses for not finishing it.
extension World {
    /// The name in reports.
    static let liveness = "liveness"

    enum Obligation {
        /// To make any progress.
        case everything
        case serving(client: Int)
        /// To remove the members that are marked for removal.
        case removals(leader: Int)
        case fetching(image: String, host: Int)
        /// To do work that takes space on the disk.
        case writing(host: Int)
    }

    /// True if a correct cluster may be unable to meet the obligation.
    func isExcused(_ obligation: Obligation) -> Bool {
        switch obligation {
        case .everything:
            let hasLostDisk = hosts.indices.contains {
                hosts[$0].isDamaged || hosts[$0].isWiped || environment.hosts[$0].status == .lost
            }
            // An operator may keep such a member even after its host has joined under a new ID.
            let hasLostVoter = !voters.ids.allSatisfy(hosts.map(\.id).contains)
            return hasLostQuorum && (hasLostDisk || hasLostVoter) || awaitsAbsentHolder
        case .serving(let client):
            // The version cannot rise without members that never return.
            guard case let core = coreHosts, core.count < hosts.count, let host = core.first else {
                return false
            }
            return clients[client].needsCalls
                && !nodes[host].base.state.clusterVersion.supports(.calls)
        case .removals(let leader):
            switch nodes[leader].memberObstacle {
            case .learner(let id)?: return !isLeaving(id, at: leader) && !coreIDs.contains(id)
            case .majority(let leaver, _)?:
                return !isMajority(coreHosts, of: nodes[leader].members.filter { $0 != leaver })
            case .verification(_, let member, _)?: return !coreIDs.contains(member)
            case .repairs(let leaver, let member, _)?:
                guard let host = coreHosts.first(where: { hosts[$0].id == member }) else {
                    return true
                }
                // The image's other pieces may depend on the leaver, if an outsider has this one.
                let missing = nodes[host].base.state.images.missing(at: member)
                return !hasSpace(host) || missing.contains { isOutOfReach($0, for: host) }
                    || !coreIDs.contains(leaver) && nodes[host].connectedMembers.contains(leaver)
            // Only the operator can end this wait.
            case .lastCopy(let leaver)?: return !coreIDs.contains(leaver)
            // The others cannot fetch its images over a link that works in one direction only.
            case .images(let leaver, _)?:
                return !coreIDs.contains(leaver) && nodes[leader].connectedMembers.contains(leaver)
                    && plan.finalPhase.condition(of: Int(leaver.number) - 1) != .connected
            case nil: return false
            }
        case .fetching(let id, let host): return isOutOfReach(id, for: host)
        case .writing(let host): return !hasSpace(host)
        }
    }

    func hasGoodCopy(of name: BlockName, _ host: Int) -> Bool {
        guard !hosts[host].packs.unreadable.contains(name) else { return false }
        // A host that is down has no index in memory.
        return hosts[host].storage.writer?.files.packs.names.contains(name)
            ?? (!hosts[host].isWiped && checkers.blocks.uses(of: name, by: hosts[host].id) != nil)
    }

    /// The causes come first: a node that refuses writes also keeps its clients waiting.
    var remainingWork: [RemainingWork] {
        let core = coreHosts
        let storage = core.flatMap { hosts[$0].storage.inspection.remainingWork }
        let owed = core.allSatisfy(isInFirstCluster) ? checkers.remainingWork(of: coreIDs) : []
        let optional = storage.filter { $0.checker != World.diskSpace } + owed
        // Only equal states can be compared, so the rest is required even if its checker is muted.
        return storage.filter { $0.checker == World.diskSpace && !checkers.isMuted($0.checker) }
            + (clientWork + replicationWork(core) + removalWork(core) + imageWork(core))
            + optional.filter { !checkers.isMuted($0.checker) }
    }

    private func work(_ subject: @autoclosure () -> String, _ amount: Int) -> [RemainingWork] {
        amount > 0 ? [RemainingWork(subject(), amount, checker: World.liveness)] : []
    }

    private var clientWork: [RemainingWork] {
        clients.indices.filter {
            takesPart($0) && !clients[$0].isSatisfied && !isExcused(.serving(client: $0))
        }.flatMap { work("operations left for client \($0)", 1 + clients[$0].remainingOperations) }
    }

    private func replicationWork(_ core: [Int]) -> [RemainingWork] {
        // Until a leader has committed an entry, restarted nodes stay at their snapshots, which may
        // happen to be equal.
        let isCurrent = core.contains {
            nodes[$0].base.raft.leader != nil
                && nodes[$0].base.state.applied.term == nodes[$0].base.raft.term
        }
        let committed = core.map { nodes[$0].base.raft.commitIndex }.max() ?? .zero
        let applied = core.map { nodes[$0].base.state.applied.index }.max() ?? .zero
        var found = work("elections", isCurrent && !hasLostQuorum ? 0 : 1)
        for host in core {
            let id = hosts[host].id
            let isUp = environment.hosts[host].status == .up
            let lag = max(
                applied - nodes[host].base.state.applied.index,
                committed - nodes[host].base.raft.commitIndex)
            found += work("starts of \(id)", isUp ? 0 : 1)
            found += work("entries that \(id) is behind", lag)
            let mayWrite = hasSpace(host) && hosts[host].storage.space.blockedWrite == nil
            let isUnready =
                switch nodes[host].notReady {
                // Until it has a new session, the users of its previous boot stay in their rooms.
                case .noSession?: true
                // A leader outside the healthy majority may keep pausing, and still lead.
                case .behind?: core.contains { nodes[$0].base.raft.role == .leader }
                case .diskStalled?: mayWrite
                case .diskFull?: mayWrite && !options.disks.areSmall
                case .fetchingBlocks?:
                    mayWrite && core.count == hosts.count
                        && hosts.allSatisfy(\.packs.struck.isEmpty)
                default: false
                }
            found += work("the readiness of \(id)", isUnready ? 1 : 0)
            let isInRepair = nodes[host].base.raft.isInRepair && nodes[host].base.session != nil
            found += work("the repair of the log of \(id)", isInRepair && mayWrite ? 1 : 0)
            // In a stalled node, their number rises and falls for as long as clients retry.
            found += work("a backlog of requests at \(id)", min(1, nodes[host].pendingCount))
            found += work(
                "reads of blocks for members at \(id)", nodes[host].base.storage.blockLookupCount)
        }
        return found
    }

    private func removalWork(_ core: [Int]) -> [RemainingWork] {
        guard !checkers.isMuted(MembershipChecker.name),
            let leader = core.first(where: { nodes[$0].base.raft.role == .leader }),
            !isExcused(.removals(leader: leader))
        else { return [] }
        let all = nodes[leader].members + nodes[leader].learners
        return work("members that are marked for removal", all.count { isLeaving($0, at: leader) })
    }

    private func isLeaving(_ id: NodeID, at host: Int) -> Bool {
        nodes[host].base.desiredMembers?[id]?.desiredState == .leaves
    }

    private func imageWork(_ core: [Int]) -> [RemainingWork] {
        guard !checkers.isMuted(UploadChecker.name) else { return [] }
        let members = core.filter { nodes[$0].members.contains(hosts[$0].id) }
        let missing = members.flatMap { host in
            nodes[host].base.state.images.missing(at: hosts[host].id)
                .filter { !isExcused(.fetching(image: $0, host: host)) }
                .map { "\(hosts[host].id) lacks image \($0)" }
        }
        // Once all members are healthy, the one with the highest ID must become the coordinator.
        let isElecting =
            members.count == hosts.count
            && nodes[0].base.state.images.coordinator?.node != nodes[0].members.max()
        return (unfinishedImageWork(on: members) + missing + imageDiskFindings(on: members))
            .flatMap { work($0, 1) }
            + work("elections of the image coordinator", isElecting ? 1 : 0)
    }
}
