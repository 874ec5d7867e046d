/// What a checker may know about a node's data directory. It is a copy, so changing it would change
/// nothing.
///
/// Make one for a single call. While it exists, a write to the disk would copy the disk's files.
package struct DirectoryView {
    let id: NodeID
    let disk: Disk
    /// How often the machine has lost power.
    let powerLosses: UInt64
    /// A fault damaged the directory, so the node may refuse to start.
    let isDamaged: Bool
    let packs: DamagedPacks
    /// Nil while the node is down.
    let writer: LogWriter?
    /// The background jobs that have not completed, in order.
    let jobs: [StorageJob]

    package init(
        id: NodeID, disk: Disk, powerLosses: UInt64, isDamaged: Bool, packs: DamagedPacks,
        writer: LogWriter?, jobs: [StorageJob]
    ) {
        self.id = id
        self.disk = disk
        self.powerLosses = powerLosses
        self.isDamaged = isDamaged
        self.packs = packs
        self.writer = writer
        self.jobs = jobs
    }

    /// Those of the blocks that the index of the packs does not list.
    package func absent(_ names: [BlockName]) -> [BlockName] {
        let present = Set(writer?.files.packs.names ?? [])
        return names.filter { !present.contains($0) }
    }

    /// What the disk would hold if the power failed now.
    func diskAfterPowerFailure(_ prng: Prng) -> Disk {
        var disk = disk
        var prng = prng
        _ = disk.crash(.unsynced, from: &prng)
        return disk
    }
}
