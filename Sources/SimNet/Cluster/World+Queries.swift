// Questions about a world that its checkers, its faults and its operator share. None changes it.
extension World {
    // MARK: Members

    /// The indexes of the hosts in the healthy majority ("core").
    var coreHosts: [Int] { simNodes.indices.filter { environment.hosts[$0].isCore } }

    /// The nodes of the healthy majority ("core"), for which the faults stop.
    var coreIDs: [NodeID] { coreHosts.map { simNodes[$0].id } }

    /// True if no majority is left, because members were removed while others were damaged.
    var hasLostQuorum: Bool {
        let core = coreHosts
        return core.isEmpty
            || !core.allSatisfy { isMajority(core, of: nodes[$0].base.raft.quorum.voters) }
    }

    func isMajority(_ core: [Int], of voters: [NodeID]) -> Bool {
        let present = core.count { voters.contains(simNodes[$0].id) }
        return present > voters.count / 2
    }

    /// The hosts that are voters or learners according to this node.
    func memberHosts(of host: Int) -> [Int] {
        let ids = nodes[host].members + nodes[host].learners
        return simNodes.indices.filter { ids.contains(simNodes[$0].id) }
    }

    /// Every node has the first membership on its disk.
    var isBootstrapped: Bool {
        nodes.allSatisfy { $0.raft.durableIndex > .zero }
    }

    // MARK: Health

    func isHealthy(_ host: Int) -> Bool {
        let state = environment.hosts[host]
        return state.status == .up && max(state.busyUntil, state.diskStalledUntil) <= now
            && state.stepCost == 0 && state.diskFactor == 1
            && simNodes[host].storage.space.filler == nil
            && !simNodes[host].isWiped && !simNodes[host].isDamaged
            && simNodes[host].storage.space.blockedWrite == nil
    }

    func mustServe(_ host: Int) -> Bool {
        phase == .chaos || environment.hosts[host].isCore
    }

    /// The nodes that must serve are healthy, and reach each other. Messages may still be lost.
    var isClusterHealthy: Bool {
        let serving = simNodes.indices.filter { mustServe($0) }
        return rules.isEmpty && (phase == .chaos || !hasLostQuorum)
            && serving.allSatisfy { host in
                isHealthy(host) && serving.allSatisfy { $0 == host || isOpen(from: host, to: $0) }
            }
    }

    private func isOpen(from: Int, to: Int) -> Bool {
        let path = environment.network.paths[environment.network.path(from, to)]
        // A late message holds up all that follow it. Raft elects a leader only if messages take
        // less than an election timeout (Raft 5.6).
        let delaysElection =
            path.earliestArrival - now > options.raft.electionLower.nanoseconds
            && nodes[to].base.raft.leader == nil
        return !path.isCut && path.cloggedUntil <= now && path.knownEpoch != 0 && !delaysElection
    }

    // MARK: Disks

    func directory(_ host: Int) -> DirectoryView {
        DirectoryView(
            id: simNodes[host].id, disk: environment.hosts[host].disk,
            powerLosses: environment.hosts[host].powerLosses, isDamaged: simNodes[host].isDamaged,
            packs: simNodes[host].packs, writer: simNodes[host].storage.writer,
            jobs: simNodes[host].storage.backgroundJobs)
    }

    /// The data fits on the host's disk, and neither a backup nor another program takes its space.
    func hasSpace(_ host: Int) -> Bool {
        percentNeeded(host) <= DiskSpaceChecker.fittingPercent
            && simNodes[host].backups.isEmpty
            && environment.hosts[host].disk.foreignBytes == 0
    }

    /// The share of a host's disk that the cluster's data needs.
    func percentNeeded(_ host: Int) -> Int {
        guard options.disks.areSmall else { return 0 }
        let newest = nodes.indices.max {
            nodes[$0].base.state.applied.index < nodes[$1].base.state.applied.index
        }
        return DiskSpaceChecker.percentNeeded(
            by: nodes[newest ?? host].base.state, of: environment.hosts[host].disk.capacity,
            usesPacks: options.usesPacks, cacheBytes: options.limits.blockCacheBytes)
    }

    func describeDisk(_ host: Int) -> String {
        let disk = environment.hosts[host].disk
        let sizes = ["log-", "snapshot-", "pack-"].map { prefix in
            let sizes = disk.listing.filter { $0.hasPrefix(prefix) }.compactMap(disk.allocatedBytes)
            return "\(sizes.reduce(0, +)) in \(sizes.count) \(prefix)*"
        }
        return "the data needs \(percentNeeded(host)) % of \(disk.capacity) bytes, of which "
            + "\(disk.freeBytes) are free, \(disk.ballastBytes) ballast, \(disk.foreignBytes) foreign, "
            + sizes.joined(separator: ", ")
            + "; the state has \(nodes[host].base.state.byteCount) bytes and "
            + "\(nodes[host].base.state.services.blockSizes)"
    }

    // MARK: Blocks and images

    func hasGoodCopy(of name: BlockName, _ host: Int) -> Bool {
        guard !simNodes[host].packs.unreadable.contains(name) else { return false }
        // A host that is down has no index in memory.
        return simNodes[host].storage.writer?.files.packs.names.contains(name)
            ?? (!simNodes[host].isWiped
                && checkers.blocks.uses(of: name, by: simNodes[host].id) != nil)
    }

    /// A host's node with all of its history in memory, for checkers that read it.
    package func loadedNode(_ host: Int) -> Node {
        var node = nodes[host]
        node.replaceState(with: checkers.blocks.loaded(node.state))
        return node
    }

    /// The images according to a node that has applied everything that is committed, if one has.
    var latestImages: Images? {
        let committed = checkers.lastCommitted
        return nodes.indices.first { nodes[$0].base.state.applied.index == committed }
            .map { nodes[$0].base.state.images }
    }

    /// True if each safe piece can be read from one of these hosts.
    func isIntact(_ image: Image, _ id: String, on group: [Int]) -> Bool {
        imageChecker.isIntact(
            image, id, in: group.compactMap { simNodes[$0].images.files[TextKey(id)] })
    }
}
