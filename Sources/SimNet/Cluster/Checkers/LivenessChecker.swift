/// Once the faults stop, a healthy majority elects a leader, serves every client and converges.
///
/// This is the list of what that majority must finish, and of all excuses for not finishing it. It
/// judges a copy of the world; `ProgressChecker` decides whether the list shrinks fast enough.
///
/// Some obligations also have a rule without time, which other checkers apply during the run:
/// - A node keeps no client waiting whom the log has answered.
/// - A node without pending commands owes no revocation of a lock or job that nobody has received.
/// - A node has a deadline for the next expiry, and a leader acts on it.
/// - A node without pending notices has no live inbox that is out of date.
struct LivenessChecker {
    static let name = "liveness"

    private let world: World

    init(_ world: World) { self.world = world }

    // MARK: Remaining work

    /// The causes come first: a node that refuses writes also keeps its clients waiting.
    var remainingWork: [RemainingWork] {
        let core = world.coreHosts
        let storage = core.flatMap { world.hostCheckers[$0].chores }
        let owed =
            core.allSatisfy { world.isInFirstCluster($0) }
            ? world.checkers.remainingWork(of: world.coreIDs) : []
        let optional =
            storage.filter { $0.checker != DiskSpaceChecker.name } + owed + watchWork(core)
        // Only equal states can be compared, so the rest is required even if its checker is muted.
        return storage.filter {
            $0.checker == DiskSpaceChecker.name && !world.checkers.isMuted($0.checker)
        }
            + (clientWork + replicationWork(core) + removalWork(core) + imageWork(core))
            + optional.filter { !world.checkers.isMuted($0.checker) }
    }

    private func work(_ subject: @autoclosure () -> String, _ amount: Int) -> [RemainingWork] {
        amount > 0 ? [RemainingWork(subject(), amount, checker: Self.name)] : []
    }

    private var clientWork: [RemainingWork] {
        world.clients.indices.filter {
            world.takesPart($0) && !world.clients[$0].isSatisfied
                && !isExcused(.serving(client: $0))
        }.flatMap {
            work("operations left for client \($0)", 1 + world.clients[$0].remainingOperations)
        }
    }

    private func watchWork(_ core: [Int]) -> [RemainingWork] {
        guard world.options.load.watchers > 0, let host = core.first else { return [] }
        return world.clients.indices.filter(world.takesPart).compactMap { client in
            guard let watcher = world.clients[client].watcher,
                !watcher.isCurrent(world.nodes[host].base.state),
                !isExcused(.serving(client: client))
            else { return nil }
            let subject = "changes that client \(client) has not seen with \(watcher.query)"
            return RemainingWork(subject, 1, checker: WatchChecker.name)
        }
    }

    private func replicationWork(_ core: [Int]) -> [RemainingWork] {
        // Until a leader has committed an entry, restarted nodes stay at their snapshots, which may
        // happen to be equal.
        let isCurrent = core.contains {
            world.nodes[$0].base.raft.leader != nil
                && world.nodes[$0].base.state.applied.term == world.nodes[$0].base.raft.term
        }
        let committed = core.map { world.nodes[$0].base.raft.commitIndex }.max() ?? .zero
        let applied = core.map { world.nodes[$0].base.state.applied.index }.max() ?? .zero
        var found = work("elections", isCurrent && !world.hasLostQuorum ? 0 : 1)
        for host in core {
            let id = world.simNodes[host].id
            let isUp = world.environment.hosts[host].status == .up
            let lag = max(
                applied - world.nodes[host].base.state.applied.index,
                committed - world.nodes[host].base.raft.commitIndex)
            found += work("starts of \(id)", isUp ? 0 : 1)
            found += work("entries that \(id) is behind", lag)
            let mayWrite =
                world.hasSpace(host) && world.simNodes[host].storage.space.blockedWrite == nil
            let isUnready =
                switch world.nodes[host].notReady {
                // Until it has a new session, the users of its previous boot stay in their rooms.
                case .noSession?: true
                // A leader outside the healthy majority may keep pausing, and still lead.
                case .behind?: core.contains { world.nodes[$0].base.raft.role == .leader }
                case .diskStalled?: mayWrite
                case .diskFull?: mayWrite && !world.options.disks.areSmall
                case .fetchingBlocks?:
                    mayWrite && core.count == world.simNodes.count
                        && world.simNodes.allSatisfy(\.packs.struck.isEmpty)
                default: false
                }
            found += work("the readiness of \(id)", isUnready ? 1 : 0)
            let isInRepair =
                world.nodes[host].base.raft.isInRepair && world.nodes[host].base.session != nil
            found += work("the repair of the log of \(id)", isInRepair && mayWrite ? 1 : 0)
            // In a stalled node, their number rises and falls for as long as clients retry.
            found += work("a backlog of requests at \(id)", min(1, world.nodes[host].pendingCount))
            found += work(
                "reads of blocks for members at \(id)",
                world.nodes[host].base.storage.blockLookupCount)
        }
        return found
    }

    private func removalWork(_ core: [Int]) -> [RemainingWork] {
        guard !world.checkers.isMuted(MembershipChecker.name),
            let leader = core.first(where: { world.nodes[$0].base.raft.role == .leader }),
            !isExcused(.removals(leader: leader))
        else { return [] }
        let all = world.nodes[leader].members + world.nodes[leader].learners
        return work("members that are marked for removal", all.count { isLeaving($0, at: leader) })
    }

    private func isLeaving(_ id: NodeID, at host: Int) -> Bool {
        world.nodes[host].base.desiredMembers?[id]?.desiredState == .leaves
    }

    private func imageWork(_ core: [Int]) -> [RemainingWork] {
        guard !world.checkers.isMuted(UploadChecker.name) else { return [] }
        let members = core.filter { world.nodes[$0].members.contains(world.simNodes[$0].id) }
        let missing = members.flatMap { host in
            world.nodes[host].base.state.images.missing(at: world.simNodes[host].id)
                .filter { !isExcused(.fetching(image: $0, host: host)) }
                .map { "\(world.simNodes[host].id) lacks image \($0)" }
        }
        // Once all members are healthy, the one with the highest ID must become the coordinator.
        let isElecting =
            members.count == world.simNodes.count
            && world.nodes[0].base.state.images.coordinator?.node != world.nodes[0].members.max()
        return (unfinishedImageFiles(on: members) + missing + imageDiskFindings(on: members))
            .flatMap { work($0, 1) }
            + work("elections of the image coordinator", isElecting ? 1 : 0)
    }

    private func unfinishedImageFiles(on members: [Int]) -> [String] {
        guard !world.imageClients.isEmpty else { return [] }
        let isAttended =
            members.count == world.simNodes.count && world.simNodes.allSatisfy(\.images.isShared)
        return members.flatMap {
            world.imageChecker.unfinishedWork(
                on: world.simNodes[$0].imageDisk, world.nodes[$0].base.state.images,
                isAttended: isAttended)
        }
    }

    /// The findings that must end by themselves once the disks of these members work again.
    private func imageDiskFindings(on members: [Int]) -> [String] {
        members.compactMap { host in
            let report = world.nodes[host].imageDiskReport
            let remains =
                report.trouble != nil
                || report.areUploadsFailing && members.count == world.simNodes.count
            return remains ? "\(world.simNodes[host].id) reports trouble with image disks" : nil
        }
    }

    /// What a node may postpone, but must finish once the faults have stopped.
    func chores(_ host: Int) -> [RemainingWork] {
        var found: [RemainingWork] = []
        func add(_ subject: String, _ amount: Int, _ checker: String) {
            guard amount > 0 else { return }
            found.append(
                RemainingWork("\(subject) at \(world.simNodes[host].id)", amount, checker: checker))
        }
        let disk = world.environment.hosts[host].disk
        let mayWrite = !isExcused(.writing(host: host))
        if world.options.disks.areSmall, !world.hostCheckers[host].space.hasLostSpace {
            let log = disk.listing.filter { $0.hasPrefix("log-") }.compactMap(disk.allocatedBytes)
            add(
                "bytes of log over half of the disk", log.reduce(0, +) - disk.capacity / 2,
                DiskSpaceChecker.name)
        }
        if world.options.disks.areSmall,
            world.simNodes.indices.allSatisfy({
                world.mustServe($0) && !isExcused(.writing(host: $0))
            }
            )
        {
            let excess =
                world.nodes[host].base.state.byteCount - world.nodes[host].base.stateLimit + 1
            add(
                "bytes over the limit for writes, although the data fits,", excess,
                DiskSpaceChecker.name)
        }
        // Freeing pieces smaller than a page takes space for a second copy of the blocks.
        let packs = BlockChecker.wastefulPacks(
            world.directory(host), mayMove: mayWrite && !world.options.disks.areSmall,
            segmentBytes: world.options.segmentBytes)
        add(
            "packs with much dead space, and their blocks,", packs.count + packs.reduce(0, +),
            BlockChecker.name)
        guard mayWrite else { return found }
        add(
            "bytes of evictable values beyond their room",
            EvictionChecker.excess(at: world.nodes[host]), EvictionChecker.name)
        add("damaged blocks", world.simNodes[host].packs.noticed.count, BlockChecker.name)
        // Mirrors stay in memory. A few blocks are always being filled, read or written.
        if world.options.usesPacks, world.remoteClusters == nil {
            let bound =
                2 * world.options.limits.blockCacheBytes + 8
                * max(world.checkers.blocks.maxLength, 4_096)
            let excess = world.nodes[host].base.state.services.blockSizes.resident - bound
            add("bytes of blocks beyond the cache", excess, MemoryChecker.name)
        }
        return found
    }

    // MARK: Excuses

    private enum Obligation {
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
    private func isExcused(_ obligation: Obligation) -> Bool {
        switch obligation {
        case .everything:
            let hasLostDisk = world.simNodes.indices.contains {
                world.simNodes[$0].isDamaged || world.simNodes[$0].isWiped
                    || world.environment.hosts[$0].status == .lost
            }
            // An operator may keep such a member even after its host has joined under a new ID.
            let hasLostVoter = !world.voters.ids.allSatisfy(world.simNodes.map(\.id).contains)
            return world.hasLostQuorum && (hasLostDisk || hasLostVoter) || awaitsAbsentHolder
        case .serving(let client):
            // The version cannot rise without members that never return.
            guard case let core = world.coreHosts, core.count < world.simNodes.count,
                let host = core.first
            else {
                return false
            }
            return world.clients[client].neededVersion > world.nodes[host].base.state.clusterVersion
        case .removals(let leader):
            switch world.nodes[leader].memberObstacle {
            case .learner(let id)?: return !isLeaving(id, at: leader) && !world.coreIDs.contains(id)
            case .majority(let leaver, _)?:
                return !world.isMajority(
                    world.coreHosts, of: world.nodes[leader].members.filter { $0 != leaver })
            case .verification(_, let member, _)?: return !world.coreIDs.contains(member)
            case .repairs(let leaver, let member, _)?:
                guard let host = world.coreHosts.first(where: { world.simNodes[$0].id == member })
                else {
                    return true
                }
                // The image's other pieces may depend on the leaver, if an outsider has this one.
                let missing = world.nodes[host].base.state.images.missing(at: member)
                return !world.hasSpace(host) || missing.contains { isOutOfReach($0, for: host) }
                    || !world.coreIDs.contains(leaver)
                        && world.nodes[host].connectedMembers.contains(leaver)
            // Only the operator can end this wait.
            case .lastCopy(let leaver)?: return !world.coreIDs.contains(leaver)
            // The others cannot fetch its images over a link that works in one direction only.
            case .images(let leaver, _)?:
                return !world.coreIDs.contains(leaver)
                    && world.nodes[leader].connectedMembers.contains(leaver)
                    && world.plan.finalPhase.condition(of: Int(leaver.number) - 1) != .connected
            case nil: return false
            }
        case .fetching(let id, let host): return isOutOfReach(id, for: host)
        case .writing(let host): return !world.hasSpace(host)
        }
    }

    /// True if a block has left with a member, and cannot be given up because another member stays away.
    /// The operator would remove that one too.
    private var awaitsAbsentHolder: Bool {
        guard world.options.lastCopyPeriod > .zero, world.options.load.changesMembers else {
            return false
        }
        let absent = world.simNodes.indices.filter { !world.environment.hosts[$0].isCore }.map {
            world.simNodes[$0].id
        }
        return !absent.isEmpty
            && world.coreHosts.flatMap { world.nodes[$0].base.damagedBlocks(limit: 100) }.contains {
                block in
                block.possibleHolders.contains(where: absent.contains)
                    && !world.simNodes.indices.contains { world.hasGoodCopy(of: block.name, $0) }
            }
    }

    /// True if the healthy majority has no good copy of the image, and only members outside it may have
    /// one. The node must list the image in its report, unless it still waits for their answers.
    private func isOutOfReach(_ id: String, for host: Int) -> Bool {
        let core = world.memberHosts(of: host).filter { world.environment.hosts[$0].isCore }
        guard let image = world.nodes[host].base.state.images[id],
            world.simNodes.contains(where: { $0.hasLost(id) }),
            !world.isIntact(image, id, on: core)
        else { return false }
        let coreIDs = core.map { world.simNodes[$0].id }
        let members = world.nodes[host].members + world.nodes[host].learners
        let outsiders = world.nodes[host].connectedMembers.filter {
            members.contains($0) && !coreIDs.contains($0)
        }
        return !outsiders.isEmpty
            || world.nodes[host].imageReport(limit: .max / 2).items.contains {
                $0.id == id && !$0.possibleHolders.isEmpty
                    && !$0.possibleHolders.contains(where: coreIDs.contains)
            }
    }

    // MARK: The verdict

    /// The first item whose checker is not muted names the failure.
    func verdict(onStalled work: [RemainingWork]) -> Verdict {
        guard !isExcused(.everything),
            let first = work.first(where: { !world.checkers.isMuted($0.checker) })
        else { return .held }
        let amounts = work.map { "\($0.subject): \($0.amount)" }
        var lines = ["no progress for \(world.options.stallPeriod.text)"] + amounts
        for host in world.simNodes.indices {
            let raft = world.nodes[host].base.raft
            let leader = raft.leader.map(\.description) ?? "nobody"
            lines.append(
                "\(world.simNodes[host].id)\(world.environment.hosts[host].isCore ? "" : " (not core)") is"
                    + " \(world.environment.hosts[host].status) and \(raft.role) in term \(raft.term.rawValue) under"
                    + " \(leader), log to \(raft.log.lastIndex.rawValue), durable to"
                    + " \(raft.durableIndex.rawValue), commit \(raft.commitIndex.rawValue), applied"
                    + " \(world.nodes[host].base.state.applied.index.rawValue)")
        }
        if world.options.disks.areSmall { lines += world.coreHosts.map { world.describeDisk($0) } }
        let waiting = world.clients.indices.filter {
            world.takesPart($0) && !world.clients[$0].isSatisfied
        }
        lines += waiting.map { "client \($0) waits for \(world.clients[$0].statusDescription)" }
        let text = lines.joined(separator: "; ")
        guard first.checker == Self.name else {
            return .violated(Violation(first.checker, text))
        }
        let isRecovering =
            world.recovery?.finalMembers != nil && !world.checkers.isMuted(RecoveryChecker.name)
        return isRecovering ? .violated(Violation(RecoveryChecker.name, text)) : .stuck(text)
    }
}
