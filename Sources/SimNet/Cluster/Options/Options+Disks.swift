/// The disks of a run whose nodes keep their logs on disk, and its backups.
struct DiskOptions: Equatable, Sendable {
    var capacity = Self.roomyBytes
    /// The disks of this many hosts, from the first, are eight times as large.
    var largeCount = 0
    var pageBytes = 4_096
    /// One node is down for this long, while the others replace their data.
    var outage = Interval.zero
    /// When the faults stop, another program fills all disks.
    var endFull = false
    /// The mean time between two backups of a node; zero for none.
    var backupPeriod = Interval.zero
    /// The kernel's cache keeps the bytes that rot on the medium, until the power fails.
    var hideDamage = false

    /// More than the clients of any run store.
    static let roomyBytes = 1 << 30

    var areSmall: Bool { capacity < Self.roomyBytes }

    func emptyDisk(_ host: Int) -> Disk {
        var disk = Disk(capacity: capacity * (host < largeCount ? 8 : 1), pageBytes: pageBytes)
        disk.hidesDamage = hideDamage
        return disk
    }
}

extension Options {
    /// The driver measures its disk, and lets writes wait for space, as `parley-node` does.
    var managesSpace: Bool { limits.logTailBytes > 0 }

    /// Even without a fault, nodes may refuse or delay requests for lack of disk space.
    var mayLackSpace: Bool { managesSpace && disks.areSmall }
}

extension Plan {
    /// Stops a node once the disks have filled.
    static func outage(_ options: Options, seed: UInt64) -> [PlannedFault] {
        guard options.disks.outage > .zero, !options.ablation.excludes(.crash) else { return [] }
        var prng = Stream.capacities.prng(~seed)
        let host = prng.int(in: 0..<options.nodes)
        let time = Interval.milliseconds(Int64(prng.int(in: 4_000..<14_000)) / options.load.pace)
        return [PlannedFault(at: time, .crash([host], .nothing, downtime: options.disks.outage))]
    }

    /// Leaves one host after another with the last good copy of a block.
    static func lastCopies(_ options: Options, seed: UInt64) -> [PlannedFault] {
        let period = options.lastCopyPeriod.milliseconds
        guard period > 0, !options.ablation.excludes(.packDamaged) else { return [] }
        var prng = Stream.fault(.packDamaged).prng(~seed)
        let chaos = (options.duration - options.settling).milliseconds
        return stride(from: period, to: chaos, by: Int(period)).map { time in
            PlannedFault(
                at: .milliseconds(time), .damagePacks(prng.int(in: 0..<options.nodes), .elsewhere),
                salt: UInt32(prng.below(10_000)))
        }
    }
}
