/// What the inspections of a running node have found.
struct StorageInspection: Sendable {
    var nextAt: Int64 = 0
    /// What the node may postpone, but must finish once the faults have stopped.
    var remainingWork: [RemainingWork] = []
    var samples: [TextSample] = []
}

// Inspects the disk and the memory of each node once a second.
extension World {
    mutating func inspectStorage(_ host: Int) {
        guard now >= hosts[host].storage.inspection.nextAt else { return }
        hosts[host].storage.inspection.nextAt = now + inspectionPeriod.nanoseconds
        updatePackDamage(host)
        if phase == .settling { hosts[host].storage.inspection.remainingWork = chores(host) }
        inspectTexts(host, isHealthy: isClusterHealthy && mustServe(host))
        attendToDamage(host)
    }

    var inspectionPeriod: Interval { .seconds(options.load.stretch) }

    private func chores(_ host: Int) -> [RemainingWork] {
        var found: [RemainingWork] = []
        func add(_ subject: String, _ amount: Int, _ checker: String) {
            guard amount > 0 else { return }
            found.append(RemainingWork("\(subject) at \(hosts[host].id)", amount, checker: checker))
        }
        let disk = environment.hosts[host].disk
        let mayWrite = !isExcused(.writing(host: host))
        if options.disks.areSmall, !hosts[host].hasLostSpace {
            let log = disk.listing.filter { $0.hasPrefix("log-") }.compactMap(disk.allocatedBytes)
            add(
                "bytes of log over half of the disk", log.reduce(0, +) - disk.capacity / 2,
                World.diskSpace)
        }
        if options.disks.areSmall,
            hosts.indices.allSatisfy({ mustServe($0) && !isExcused(.writing(host: $0)) })
        {
            let excess = nodes[host].base.state.byteCount - nodes[host].base.stateLimit + 1
            add("bytes over the limit for writes, although the data fits,", excess, World.diskSpace)
        }
        // Freeing pieces smaller than a page takes space for a second copy of the blocks.
        let packs = wastefulPacks(host, mayMove: mayWrite && !options.disks.areSmall)
        add(
            "packs with much dead space, and their blocks,", packs.count + packs.reduce(0, +),
            World.blocks)
        guard mayWrite else { return found }
        add("damaged blocks", hosts[host].packs.noticed.count, World.blocks)
        // Mirrors stay in memory. A few blocks are always being filled, read or written.
        if options.usesPacks, remoteClusters == nil {
            let bound =
                2 * options.limits.blockCacheBytes + 8 * max(checkers.blocks.maxLength, 4_096)
            let excess = nodes[host].base.state.services.blockSizes.resident - bound
            add("bytes of blocks beyond the cache", excess, MemoryChecker.name)
        }
        return found
    }

    /// The number of blocks in each pack in which whole pages are dead, or with `mayMove`, smaller
    /// pieces that take more space than its blocks.
    private func wastefulPacks(_ host: Int, mayMove: Bool) -> [Int] {
        let disk = environment.hosts[host].disk
        var liveRanges: [String: [Range<Int>]] = [:]
        for copy in hosts[host].storage.writer?.files.packs.copies ?? [] {
            liveRanges[copy.file, default: []].append(copy.range)
        }
        return disk.packs.compactMap { pack in
            guard let size = disk.size(of: pack), !hosts[host].packs.files.contains(pack) else {
                return nil
            }
            let ranges = liveRanges[pack] ?? []
            let live = ranges.reduce(0) { $0 + $1.count }
            let isWasteful =
                disk.emptyPageBytes(of: pack, outside: ranges) > live / 8
                || mayMove
                    && min(size.allocated, size.length) > 2 * live + options.segmentBytes / 256
            return isWasteful ? ranges.count : nil
        }
    }

    /// The data fits on the host's disk, and neither a backup nor another program takes its space.
    func hasSpace(_ host: Int) -> Bool {
        percentNeeded(host) <= Self.fittingPercent && hosts[host].storage.backups.isEmpty
            && environment.hosts[host].disk.foreignBytes == 0
    }

    private func mustServe(_ host: Int) -> Bool {
        phase == .chaos || environment.hosts[host].isCore
    }

    /// The nodes that must serve are healthy, and reach each other. Messages may still be lost.
    private var isClusterHealthy: Bool {
        let serving = hosts.indices.filter { mustServe($0) }
        return rules.isEmpty && candidates == nil && (phase == .chaos || !hasLostQuorum)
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

    func isHealthy(_ host: Int) -> Bool {
        let state = environment.hosts[host]
        return state.status == .up && max(state.busyUntil, state.diskStalledUntil) <= now
            && state.stepCost == 0 && state.diskFactor == 1 && hosts[host].filler == nil
            && !hosts[host].isWiped && !hosts[host].isDamaged
            && hosts[host].storage.space.blockedWrite == nil
    }
}
