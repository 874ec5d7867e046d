/// The disks of a run whose nodes keep their logs on disk, and its backups.
struct DiskOptions: Equatable, Sendable {
    var capacity = Self.roomyBytes
    /// The first host's disk is eight times as large.
    var isFirstLarge = false
    var pageBytes = 4_096
    /// One node is down for this long, while the others replace their data.
    var outage = Interval.zero
    /// When the faults stop, another program fills all disks.
    var endFull = false
    /// The mean time between two backups of a node; zero for none.
    var backupPeriod = Interval.zero

    /// More than the clients of any run store.
    static let roomyBytes = 1 << 30

    var areSmall: Bool { capacity < Self.roomyBytes }

    func emptyDisk(_ host: Int) -> Disk {
        Disk(capacity: capacity * (host == 0 && isFirstLarge ? 8 : 1), pageBytes: pageBytes)
    }
}

extension Options {
    /// The driver measures its disk, and lets writes wait for space, as `parley-node` does.
    var managesSpace: Bool { limits.logTailBytes > 0 }

    /// Nodes may refuse or delay requests for lack of disk space.
    var mayLackSpace: Bool { managesSpace && (disks.areSmall || self[.diskFull] > .zero) }

    mutating func drawDisks(from prng: inout Prng) {
        guard managesSpace else { return }
        disks.pageBytes = prng.pick([128, 256, 512, 4_096])
        if prng.chance(1, in: 3) { disks.backupPeriod = drawPeriod(&prng) }
        if [.swarm, .bytes, .disk, .members].contains(mix) {
            if usesPacks, prng.chance(1, in: 4) { self[.packDamaged] = drawPeriod(&prng) }
            // The requests of these clients would take a tenth of a small disk.
            let hasLargeRequests = load.hasGreedyCaller || load.lagPeriod > .zero
            if !hasLargeRequests, prng.chance(1, in: 7) { drawSmallDisks(from: &prng) }
            // The operator may need an intact pack to copy the block back into.
            if usesPacks, self[.packDamaged] == .zero, prng.chance(1, in: 2),
                load.archiveBytes + load.streamBytes + load.backlogBytes > 0
            {
                self[.blockDestroyed] = drawPeriod(&prng)
            }
        }
        // Members of older versions neither share their budgets nor repair all damage.
        if upgrades, disks.areSmall || self[.packDamaged] > .zero || self[.blockDestroyed] > .zero {
            let oldest = ClusterFeature.blockRepair.version
            upgradesFrom = max(
                upgradesFrom,
                UInt32(prng.int(in: Int(oldest)..<Int(NodeConfiguration.newestVersion))))
        }
    }

    private func drawPeriod(_ prng: inout Prng) -> Interval {
        .milliseconds(Int64(prng.int(in: 3_000..<15_000))) * load.stretch
    }

    /// Adds a client that stores half as much as a disk can hold, or more.
    private mutating func drawSmallDisks(from prng: inout Prng) {
        disks.capacity = prng.int(in: 400..<700) << 10
        disks.isFirstLarge = nodes > 1 && prng.chance(1, in: 3)
        disks.endFull = !disks.isFirstLarge && prng.chance(1, in: 4)
        let bytes = disks.capacity * prng.int(in: 50..<115) / 100
        switch prng.below(8) {
        case 0..<4: load.archiveBytes = bytes
        case 4, 5: load.backlogBytes = bytes
        case 6: load.fillBytes = bytes * 2 / 3
        // These values fit, so overwriting them fills the disk with the log instead.
        default: load.fillBytes = disks.capacity / 7
        }
        if nodes > 1, prng.chance(load.backlogBytes > 0 ? 3 : 1, in: 4) {
            disks.outage = drawPeriod(&prng) + .seconds(3)
        }
        fitLimitsToSmallDisks()
    }

    private mutating func fitLimitsToSmallDisks() {
        // Buffers are no larger, relative to the disk, than those of a real node.
        disks.pageBytes = min(disks.pageBytes, 256)
        segmentBytes = min(max(segmentBytes, 8 << 10), disks.capacity / 3)
        limits.snapshotPartBytes = min(max(limits.snapshotPartBytes, 2 << 10), 8 << 10)
        raft.inflightBytes = min(raft.inflightBytes, 32 << 10)
        raft.appendBytes = min(raft.appendBytes, 8 << 10)
        raft.trailingBytes = min(raft.trailingBytes, 32 << 10)
        // Only the disk limits what the client stores, and a block has messages of several users.
        let defaults = StateLimits()
        (state.historyCount, state.historyBytes) = (defaults.historyCount, defaults.historyBytes)
        (state.historyAge, shortHistory, shortHistoryAge) = (.zero, 0, .zero)
        (state.historyBlockBytes, undersizedStateBytes) = (disks.capacity / 64, 0)
        limits.workUnit = NodeLimits().workUnit
        limits.pendingBytes = NodeLimits().pendingBytes
        raft.uncommittedBytes = RaftConfiguration().uncommittedBytes
    }
}

extension Plan {
    /// Stops a node once the disks have filled.
    static func outage(_ options: Options, seed: UInt64) -> [PlannedFault] {
        guard options.disks.outage > .zero, !options.ablation.excludes(.crash) else { return [] }
        var prng = Stream.capacities.prng(~seed)
        let host = prng.int(in: 0..<options.nodes)
        let time = Interval.milliseconds(Int64(prng.int(in: 4_000..<14_000)))
        return [PlannedFault(at: time, .crash([host], .nothing, downtime: options.disks.outage))]
    }
}
