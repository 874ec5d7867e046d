// Shows a node to the checkers that need more than its events and effects, and reports what they
// find. `lend` gives them the node without a copy, and read-only.
extension World {
    // MARK: After a step

    mutating func checkInvariants(_ host: Int) -> Violation? {
        guard checkers.invariants.isDue() else { return nil }
        let violation = lend(&nodes[host]) {
            checkers.invariants.check($0, simNodes[host].storage.writer)
        }
        guard let violation, !checkers.isMuted(violation.checker) else { return nil }
        return violation
    }

    /// Judges the lease of the host that has just stepped, and those of all if that step has committed
    /// an entry.
    mutating func checkLeases(_ stepped: Int, since before: LogIndex) -> Violation? {
        guard !checkers.isMuted(FreshReadChecker.name) else { return nil }
        let committed = checkers.lastCommitted
        let judged = committed > before ? simNodes.indices : stepped..<stepped + 1
        for host in judged where environment.hosts[host].status == .up {
            guard recovery == nil || isInFirstCluster(host) else { continue }
            let clock = environment.hosts[host].clock.monotonic(at: now)
            let reading = max(clock, environment.hosts[host].lastNow)
            let id = simNodes[host].id
            let violation = lend(&nodes[host]) {
                LeaseChecker.checkRead(at: $0, id, reading: reading, committed: committed)
            }
            if let violation { return violation }
        }
        guard !hostCheckers[stepped].lease.hasTriedPause else { return nil }
        let id = simNodes[stepped].id
        let reading = environment.hosts[stepped].lastNow
        let lease = options.raft.readLease
        return lend(&nodes[stepped]) {
            hostCheckers[stepped].lease.tryPause(of: $0, id, at: reading, lease: lease)
        }
    }

    mutating func checkCalm(_ host: Int) -> Violation? {
        // A full disk may keep a node from answering.
        isCalm = !options.mayLackSpace && statistics.faults.allSatisfy { $0 == 0 }
        guard isCalm else { return nil }
        let status = lend(&nodes[host], to: CalmChecker.status)
        do throws(Violation) {
            try checkers.calm.stepped(
                status, all: (0..<nodes.count).map { lend(&nodes[$0], to: CalmChecker.status) })
            return nil
        } catch {
            return error
        }
    }

    mutating func checkVerification(_ host: Int) {
        guard environment.hosts[host].status == .up,
            lend(&nodes[host], to: { hostCheckers[host].verification.isDue($0) })
        else { return }
        report(
            hostCheckers[host].verification.check(
                nodes[host], directory(host), simNodes[host].images, imageChecker, stepFailures.prng
            ))
    }

    // MARK: Effects

    /// Judges a message to a peer by the sender's disks.
    mutating func checkMessage(_ message: PeerMessage, from host: Int) {
        switch message {
        case .raft(let message):
            guard simNodes[host].packs.isIncomplete, hostCheckers[host].blocks.isNewVote(message)
            else { return }
            let blocks = nodes[host].base.state.storedBlocks.map(\.name)
            report(BlockChecker.checkMayVote(needing: blocks, directory(host)))
        case .images(.lacking(let id, _)):
            report(
                ImageVolumeChecker.checkLacking(
                    id, at: simNodes[host].id, simNodes[host].images.marks))
        case .images(.stored(let id, _, let count, _)):
            report(ImageFileChecker.checkStored(count, of: id, simNodes[host].imageDisk))
        default: break
        }
    }

    /// Judges the memberships that a leader appends, and the commands that follow them.
    mutating func checkRemovals(in entries: [Entry], _ host: Int) {
        guard nodes[host].base.raft.role == .leader else { return }
        for entry in entries
        where entry.kind == .membership && entry.term == nodes[host].base.raft.term {
            guard let next = try? MembershipPayload(decoding: entry.payload) else { continue }
            let staying = (next.members + next.learners).map(\.id)
            let members = memberHosts(of: host)
            let remaining = members.filter { staying.contains(simNodes[$0].id) }
            let leavers = members.filter { !remaining.contains($0) }
            removalChecker.appended(
                entry, next, voters: nodes[host].members, leavers: leavers.map { simNodes[$0].id },
                at: now)
            for leaver in leavers {
                // The checker needs to know what is still damaged.
                if let first = remaining.first, !simNodes[first].packs.struck.isEmpty {
                    for other in remaining + [leaver] { updatePackDamage(other) }
                }
                report(
                    removalChecker.checkRemoval(
                        of: leaver, remaining: remaining, leader: host, in: self))
            }
        }
        guard removalChecker.hasSeenRemoval else { return }
        let id = simNodes[host].id
        report(lend(&nodes[host]) { removalChecker.checkProposers(of: entries, leader: $0, id) })
    }

    /// Steps a node, and judges its answer if the event asks for a new image.
    mutating func stepCheckingQuota(_ host: Int, _ event: NodeEvent) {
        guard options.limits.imageQuota > 0, !simNodes[host].isStepping,
            case .request(_, .service(let message, _)) = event,
            let new = message.command(to: Images.self)?.newImage, new.length <= Images.maxLength
        else { return step(host, event) }
        let before = lend(&nodes[host]) { quotaChecker.willRequest(new, at: $0) }
        step(host, event)
        report(
            quotaChecker.check(
                nodes[host], simNodes[host].id, since: before, quota: options.limits.imageQuota,
                isClosed: options.load.tokens, nodeCount: simNodes.count))
    }

    // MARK: From time to time

    mutating func checkRetention(_ host: Int) {
        guard options.keptHistory > 0 else { return }
        report(
            RetentionChecker.check(
                nodes[host].base.state.rooms, of: simNodes[host].id, limit: options.keptHistory))
    }

    /// What the healthy majority has held at every poll since all clients left.
    mutating func pollLeftovers() -> [RemainingWork] {
        let outsiders = simNodes.indices.filter { !environment.hosts[$0].isCore }.map {
            simNodes[$0].id
        }
        let holdings = coreHosts.flatMap { host in
            LeftoverChecker.holdings(
                of: nodes[host], directory(host), simNodes[host].images,
                connections: clientNetwork.ports[host].connected.count { $0 != 0 },
                outsiders: outsiders,
                areImagesLost: simNodes.contains { !$0.images.lost.isEmpty },
                limits: options.limits,
                segmentBytes: options.segmentBytes)
        }
        return leftoverChecker.poll(holdings)
    }
}
