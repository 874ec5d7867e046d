/// When faults have destroyed copies, and since when members have been leaving.
struct RemovalHistory: Sendable {
    /// When a leader first made each member a learner again.
    fileprivate var demotedAt = SortedMap<NodeID, Int64>()
    fileprivate(set) var imageDamagedAt = SortedMap<TextKey, Int64>()
    fileprivate var packsDamagedAt = Int64.min
    fileprivate var diskLostAt = Int64.min
    /// The blocks whose last good copies have left with a member, through no fault of the cluster.
    fileprivate(set) var lostBlocks: [BlockName] = []
    /// The blocks that a fault has left with one member.
    var lastCopies: [(name: BlockName, holder: NodeID)] = []
    /// The newest removal that a leader has appended.
    fileprivate var last: (leavers: [NodeID], index: LogIndex, term: Term)?

    mutating func recordDamage(to image: TextKey, at now: Int64) { imageDamagedAt[image] = now }
    mutating func recordPackDamage(at now: Int64) { packsDamagedAt = now }
    mutating func recordLostDisk(at now: Int64) { diskLostAt = now }
}

// A member leaves only when no data depends on it.
extension World {
    /// Judges the memberships that a leader appends.
    mutating func checkRemovals(in entries: [Entry], _ host: Int) {
        guard nodes[host].base.raft.role == .leader else { return }
        for entry in entries
        where entry.kind == .membership && entry.term == nodes[host].base.raft.term {
            guard let next = try? MembershipPayload(decoding: entry.payload) else { continue }
            let staying = (next.members + next.learners).map(\.id)
            for id in next.learners.map(\.id)
            where nodes[host].members.contains(id) && !removals.demotedAt.contains(id) {
                removals.demotedAt[id] = now
            }
            let members = memberHosts(of: host)
            let remaining = members.filter { staying.contains(hosts[$0].id) }
            let leavers = members.filter { !remaining.contains($0) }
            for leaver in leavers { checkRemoval(of: leaver, remaining: remaining, leader: host) }
            if !leavers.isEmpty {
                removals.last = (leavers.map { hosts[$0].id }, entry.index, entry.term)
            }
        }
    }

    /// No command of a member follows its removal. Only that member has read the command's blocks, and
    /// it may be gone with their last copies before the others need them.
    mutating func checkProposers(of entries: [Entry], _ host: Int) {
        guard let removal = removals.last, nodes[host].base.raft.role == .leader else { return }
        for entry in entries
        where entry.kind == .command && entry.term == removal.term && entry.index > removal.index {
            for command in Command.all(in: entry.payload) {
                guard let proposer = nodes[host].base.state.session(command.session)?.node,
                    removal.leavers.contains(proposer)
                else { continue }
                fail(
                    MembershipChecker.name,
                    "\(hosts[host].id) appends a command of \(proposer) after the removal of that member"
                )
            }
        }
    }

    /// The blocks that a fault has left with a member that is gone, and of which no copy is left. The
    /// fault may have struck after the removal was appended, or a restart may have undone a repair.
    var strandedBlocks: [BlockName] {
        removals.lastCopies.filter { copy in
            !hosts.contains { $0.id == copy.holder && !$0.isWiped }
                && !hosts.indices.contains { hasGoodCopy(of: copy.name, $0) }
        }.map(\.name)
    }

    /// Data may leave with a member if the operator has accepted that, if a fault has struck after
    /// the others began to verify, or if the member was down and the leader knew of no such data.
    private mutating func checkRemoval(of leaver: Int, remaining: [Int], leader: Int) {
        let id = hosts[leaver].id
        let node = nodes[leader]
        let blocks = lastBlocks(at: leaver, remaining: remaining)
        removals.lostBlocks += blocks
        // A run without the reference model has not seen all requests.
        let asked = checkers.modelChecker == nil ? true : checkers.removalRequests.acceptsLoss[id]
        guard let mayAcceptLoss = asked else {
            return fail(MembershipChecker.name, "\(id) is removed, although no operator has asked")
        }
        guard !mayAcceptLoss || node.base.desiredMembers?[id]?.acceptsLoss != true
        else { return }
        // The entry of an earlier leader may never have been committed.
        let demotedAt = node.members.contains(id) ? nil : removals.demotedAt[id]
        let mustVerify = demotedAt != nil || node.connectedMembers.contains(id)
        let since = demotedAt ?? .max
        guard removals.diskLostAt < since else { return }
        let knownBlocks = node.base.damagedBlocks(limit: 100).filter { $0.possibleHolders == [id] }
        for name in blocks
        where mustVerify ? removals.packsDamagedAt < since : knownBlocks.map(\.name).contains(name)
        {
            fail(
                MembershipChecker.name, "\(id) leaves with the last good copy of the block \(name)")
        }
        let knownImages = node.imageReport(limit: 100).items.filter { $0.possibleHolders == [id] }
        let voters = remaining.filter { node.members.contains(hosts[$0].id) }
        for (key, image) in images(atRiskWith: leaver) {
            let isLast =
                !isIntact(image, key.text, on: remaining)
                && isIntact(image, key.text, on: remaining + [leaver])
            let isVerified = mustVerify && removals.imageDamagedAt[key] ?? .min < since
            if isLast, isVerified || knownImages.map(\.id).contains(key.text) && !mustVerify {
                fail(
                    MembershipChecker.name,
                    "\(id) leaves with the last good copy of the image \(key.text)")
            }
            let copies = voters.count { isIntact(image, key.text, on: [$0]) }
            if isVerified, removals.imageDamagedAt.contains(key), copies <= voters.count / 2,
                isIntact(image, key.text, on: [leaver])
            {
                fail(
                    MembershipChecker.name,
                    "\(id) leaves before a majority has repaired \(key.text)")
            }
        }
    }

    /// The names under which the remaining hosts store the blocks that only the leaver can read.
    private mutating func lastBlocks(at leaver: Int, remaining: [Int]) -> [BlockName] {
        guard let first = remaining.first, !hosts[first].packs.struck.isEmpty else { return [] }
        for host in remaining + [leaver] { updatePackDamage(host) }
        return nodes[first].base.state.storedBlocks.flatMap { place -> [BlockName] in
            let unreadable = remaining.compactMap { host -> BlockName? in
                guard let own = nodes[host].base.state.storedBlock(at: place),
                    nodes[host].base.state.isEvicted(own),
                    hosts[host].packs.unreadable.contains(own.name)
                else { return nil }
                return own.name
            }
            return unreadable.count == remaining.count && hasGoodCopy(of: place.name, leaver)
                ? unreadable : []
        }
    }

    /// A leaver whose disk has failed a read may have said that it has no copy.
    private func images(atRiskWith leaver: Int) -> [(key: TextKey, value: Image)] {
        let newest = nodes.indices.max {
            nodes[$0].base.state.applied.index < nodes[$1].base.state.applied.index
        }
        guard !imageChecks.clients.isEmpty, let newest else { return [] }
        let images = nodes[newest].base.state.images
        return images.table.values.filter { key, _ in
            isSimulatedImage(key.text) && images[key.text] != nil
                && !hosts[leaver].images.misread.contains(key.text)
        }
    }
}
