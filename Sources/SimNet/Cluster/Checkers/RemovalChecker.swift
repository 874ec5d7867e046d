/// A member leaves only when no data depends on it. It reports as `MembershipChecker`.
///
/// It remembers when faults have destroyed copies, and since when members have been leaving.
/// Data may leave with a member only if the operator has accepted the loss, if a fault has struck
/// after the others began to verify, or if the member was down and the leader knew of no such data.
struct RemovalChecker: Sendable {
    /// When a leader first made each member a learner again.
    private var demotedAt = SortedMap<NodeID, Int64>()
    private(set) var imageDamagedAt = SortedMap<TextKey, Int64>()
    private var packsDamagedAt = Int64.min
    private var diskLostAt = Int64.min
    /// The blocks whose last good copies have left with a member, through no fault of the cluster.
    private(set) var lostBlocks: [BlockName] = []
    /// The newest removal that a leader has appended.
    private var last: (leavers: [NodeID], index: LogIndex, term: Term)?

    // MARK: Faults

    mutating func recordDamage(to image: TextKey, at now: Int64) { imageDamagedAt[image] = now }
    mutating func recordPackDamage(at now: Int64) { packsDamagedAt = now }
    mutating func recordLostDisk(at now: Int64) { diskLostAt = now }

    // MARK: Entries

    /// A leader that has these voters appends a membership, without the leavers.
    mutating func appended(
        _ entry: Entry, _ next: MembershipPayload, voters: [NodeID], leavers: [NodeID],
        at now: Int64
    ) {
        for id in next.learners.map(\.id) where voters.contains(id) && !demotedAt.contains(id) {
            demotedAt[id] = now
        }
        if !leavers.isEmpty { last = (leavers, entry.index, entry.term) }
    }

    /// No command of a member follows its removal. Only that member has read the command's blocks, and
    /// it may be gone with their last copies before the others need them.
    func checkProposers(of entries: [Entry], leader node: Node, _ id: NodeID) -> [Violation] {
        guard let removal = last else { return [] }
        var found: [Violation] = []
        for entry in entries
        where entry.kind == .command && entry.term == removal.term && entry.index > removal.index {
            for command in Command.all(in: entry.payload) {
                guard let proposer = node.base.state.session(command.session)?.node,
                    removal.leavers.contains(proposer)
                else { continue }
                let problem =
                    "\(id) appends a command of \(proposer) after the removal of that member"
                found.append(Violation(MembershipChecker.name, problem))
            }
        }
        return found
    }

    var hasSeenRemoval: Bool { last != nil }

    /// Data may leave with a member if the operator has accepted that, if a fault has struck after
    /// the others began to verify, or if the member was down and the leader knew of no such data.
    mutating func checkRemoval(of leaver: Int, remaining: [Int], leader: Int, in world: World)
        -> [Violation]
    {
        var problems: [String] = []
        let id = world.simNodes[leaver].id
        let node = world.nodes[leader]
        let blocks = Self.lastBlocks(at: leaver, remaining: remaining, in: world)
        lostBlocks += blocks
        // A run without the reference model has not seen all requests.
        let asked =
            world.checkers.modelChecker == nil
            ? true : world.checkers.removalRequests.acceptsLoss[id]
        guard let mayAcceptLoss = asked else {
            return [
                Violation(
                    MembershipChecker.name, "\(id) is removed, although no operator has asked")
            ]
        }
        guard !mayAcceptLoss || node.base.desiredMembers?[id]?.acceptsLoss != true
        else { return [] }
        // The entry of an earlier leader may never have been committed.
        let demotedAt = node.members.contains(id) ? nil : self.demotedAt[id]
        let mustVerify = demotedAt != nil || node.connectedMembers.contains(id)
        let since = demotedAt ?? .max
        guard diskLostAt < since else { return [] }
        let knownBlocks = node.base.damagedBlocks(limit: 100).filter { $0.possibleHolders == [id] }
        for name in blocks
        where mustVerify ? packsDamagedAt < since : knownBlocks.map(\.name).contains(name) {
            problems.append("\(id) leaves with the last good copy of the block \(name)")
        }
        let knownImages = node.imageReport(limit: 100).items.filter { $0.possibleHolders == [id] }
        let voters = remaining.filter { node.members.contains(world.simNodes[$0].id) }
        for (key, image) in Self.images(atRiskWith: leaver, in: world) {
            let isLast =
                !world.isIntact(image, key.text, on: remaining)
                && world.isIntact(image, key.text, on: remaining + [leaver])
            let isVerified = mustVerify && imageDamagedAt[key] ?? .min < since
            if isLast, isVerified || knownImages.map(\.id).contains(key.text) && !mustVerify {
                problems.append(
                    "\(id) leaves with the last good copy of the image \(key.text)")
            }
            let copies = voters.count { world.isIntact(image, key.text, on: [$0]) }
            if isVerified, imageDamagedAt.contains(key), copies <= voters.count / 2,
                world.isIntact(image, key.text, on: [leaver])
            {
                problems.append(
                    "\(id) leaves before a majority has repaired \(key.text)")
            }
        }
        return problems.map { Violation(MembershipChecker.name, $0) }
    }

    /// The names under which the remaining hosts store the blocks that only the leaver can read.
    private static func lastBlocks(at leaver: Int, remaining: [Int], in world: World) -> [BlockName]
    {
        guard let first = remaining.first, !world.simNodes[first].packs.struck.isEmpty else {
            return []
        }
        return world.nodes[first].base.state.storedBlocks.flatMap { place -> [BlockName] in
            let unreadable = remaining.compactMap { host -> BlockName? in
                guard let own = world.nodes[host].base.state.storedBlock(at: place),
                    world.nodes[host].base.state.isEvicted(own),
                    world.simNodes[host].packs.unreadable.contains(own.name)
                else { return nil }
                return own.name
            }
            return unreadable.count == remaining.count && world.hasGoodCopy(of: place.name, leaver)
                ? unreadable : []
        }
    }

    /// A leaver whose disk has failed a read may have said that it has no copy.
    private static func images(atRiskWith leaver: Int, in world: World) -> [(
        key: TextKey, value: Image
    )] {
        let newest = world.nodes.indices.max {
            world.nodes[$0].base.state.applied.index < world.nodes[$1].base.state.applied.index
        }
        guard !world.imageClients.isEmpty, let newest else { return [] }
        let images = world.nodes[newest].base.state.images
        return images.table.values.filter { key, _ in
            isSimulatedImage(key.text) && images[key.text] != nil
                && !world.simNodes[leaver].images.misread.contains(key.text)
        }
    }
}
