/// Work on its storage that a node may postpone, but must finish while the cluster is healthy.
enum StorageChore: Int, CaseIterable {
    case repairing, evicting, freeingPages, compacting, catchingUp, acceptingWrites

    var checker: String {
        switch self {
        case .repairing, .freeingPages: World.blocks
        case .evicting: MemoryChecker.name
        case .compacting, .catchingUp, .acceptingWrites: World.diskSpace
        }
    }
}

/// What the inspections of a running node have found.
struct StorageInspection: Sendable {
    var nextAt: Int64 = 0
    /// For each chore, the problem that every inspection has found since some time.
    var due = [(problem: String, since: Int64)?](repeating: nil, count: StorageChore.allCases.count)
    /// The node's applied index, and the cluster's commit index, at the last inspection.
    var progress = (applied: LogIndex.zero, committed: LogIndex.zero)
    var samples: [TextSample] = []
}

// Inspects the disk and the memory of each node once a second.
extension World {
    /// How long a chore may take. It allows for lost messages, and for a snapshot in tiny parts.
    var choreBound: Interval {
        .seconds(options.limits.snapshotPartBytes < 64 ? 40 : 12) * options.load.stretch
    }

    mutating func inspectStorage(_ host: Int) {
        guard now >= hosts[host].storage.inspection.nextAt else { return }
        hosts[host].storage.inspection.nextAt =
            now + Interval.seconds(options.load.stretch).nanoseconds
        updatePackDamage(host)
        let isHealthy = isClusterHealthy && mustServe(host)
        for chore in StorageChore.allCases {
            let problem = isHealthy ? problem(chore, host) : nil
            let old = hosts[host].storage.inspection.due[chore.rawValue]
            let since = old?.problem == problem ? old?.since ?? now : now
            hosts[host].storage.inspection.due[chore.rawValue] = problem.map { ($0, since) }
            guard let problem else { continue }
            // With small packs, a survey covers 64 blocks a second, and a move takes two laps.
            // It moves an eighth as many, and the blocks of all other packs may go first.
            let count =
                chore == .freeingPages ? hosts[host].storage.writer?.files.packs.count ?? 0 : 0
            let movesPerSecond = max(options.segmentBytes / 256, 64) / 8
            let bound = choreBound + .seconds(Int64(count / 32 + count / movesPerSecond))
            guard now - since >= bound.nanoseconds else { continue }
            fail(
                chore.checker,
                "for \(bound.text), \(hosts[host].id) \(problem): \(describeDisk(host))")
        }
        hosts[host].storage.inspection.progress = (
            nodes[host].state.applied.index, checkers.lastCommitted
        )
        inspectTexts(host, isHealthy: isHealthy)
        attendToDamage(host)
    }

    /// A run goes on while there are any, to show whether these nodes finish them.
    func openChores(_ core: [Int]) -> [String] {
        core.flatMap { host in
            zip(StorageChore.allCases, hosts[host].storage.inspection.due).compactMap {
                chore, due in
                checkers.isMuted(chore.checker)
                    ? nil : due.map { "\(hosts[host].id) \($0.problem)" }
            }
        }
    }

    /// How far the run may exceed its liveness bound while nodes still free dead space.
    ///
    /// With the smallest packs, a survey moves a single block, and the next one starts at the first
    /// tick after a second. `inspectStorage` still bounds the time for each pack.
    var timeToMoveBlocks: Interval {
        let counts = hosts.indices.filter(mustServe).map { hosts[$0].storage }
            .filter { $0.inspection.due[StorageChore.freeingPages.rawValue] != nil }
            .compactMap { $0.writer?.files.packs.count }
        return .milliseconds(1_250 * Int64(counts.max() ?? 0))
    }

    private func problem(_ chore: StorageChore, _ host: Int) -> String? {
        switch chore {
        case .repairing:
            guard let name = hosts[host].packs.noticed.first, hasSpace(host) else { return nil }
            return "has neither repaired nor freed the block \(name)"
        case .evicting:
            // Mirrors stay in memory. A few blocks are always being filled, read or written.
            let bound =
                2 * options.limits.blockCacheBytes + 8 * max(checkers.blocks.maxLength, 4_096)
            guard options.usesPacks, remoteClusters == nil, hasSpace(host),
                nodes[host].state.effectiveVersion >= ClusterFeature.packs.version,
                nodes[host].state.services.blockSizes.resident > bound
            else { return nil }
            return "has kept more than \(bound) bytes of blocks in memory"
        case .freeingPages:
            return wastefulPack(host).map { "has not freed the dead space of \($0)" }
        case .compacting:
            guard options.disks.areSmall, !hosts[host].hasLostSpace else { return nil }
            let disk = environment.hosts[host].disk
            let segments = disk.listing.filter { $0.hasPrefix("log-") }
            guard segments.compactMap(disk.allocatedBytes).reduce(0, +) > disk.capacity / 2 else {
                return nil
            }
            return segments.min().map { "has kept \($0), although its log takes half of the disk" }
        case .catchingUp:
            let (applied, committed) = hosts[host].storage.inspection.progress
            guard options.disks.areSmall, hasSpace(host), applied < committed,
                applied == nodes[host].state.applied.index
            else { return nil }
            return "has not applied entry \(applied.next.rawValue), although the data fits"
        case .acceptingWrites:
            guard options.disks.areSmall,
                nodes[host].state.byteCount >= nodes[host].core.stateLimit,
                hosts.indices.allSatisfy({ mustServe($0) && hasSpace($0) })
            else { return nil }
            return "has refused writes, although the data fits"
        }
    }

    /// A pack in which whole pages are dead, or smaller pieces that take more space than its blocks.
    private func wastefulPack(_ host: Int) -> String? {
        let disk = environment.hosts[host].disk
        guard case let packs = disk.packs, !packs.isEmpty else { return nil }
        var liveRanges: [String: [Range<Int>]] = [:]
        for copy in hosts[host].storage.writer?.files.packs.copies ?? [] {
            liveRanges[copy.file, default: []].append(copy.range)
        }
        // Freeing the smaller pieces takes space for a second copy of the blocks.
        let mayMove = hasSpace(host) && !options.disks.areSmall
        return packs.first { pack in
            guard let size = disk.size(of: pack), !hosts[host].packs.files.contains(pack) else {
                return false
            }
            let ranges = liveRanges[pack] ?? []
            let live = ranges.reduce(0) { $0 + $1.count }
            return disk.emptyPageBytes(of: pack, outside: ranges) > live / 8
                || mayMove
                    && min(size.allocated, size.length) > 2 * live + options.segmentBytes / 256
        }
    }

    /// The data fits on the host's disk, and neither a backup nor another program takes its space.
    func hasSpace(_ host: Int) -> Bool {
        percentNeeded(host) <= Self.fittingPercent && hosts[host].storage.backup == nil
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
            && nodes[to].raft.leader == nil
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
