/// Measures a data directory, and decides how much space stays preallocated as its ballast.
///
/// When another program has filled the disk, a write gets just as much of the ballast as it needs,
/// so that a program that is still writing cannot take the rest.
///
/// The ballast does not cover every case. If no majority has room, the log also gets the space of
/// the snapshot, because the next entry may be a deletion. On a node that is behind, a snapshot
/// that starts just as the disk fills can use it up; a restart discards that snapshot. If the disk
/// fills while a snapshot is being completed, the node may need free space before it can compact
/// its log.
///
/// The cost of a measurement does not depend on the number of packs. It covers those that the node
/// has changed, and a few others in rotation.
package struct SpaceKeeper: Equatable, Sendable {
    package static let startBytes = DiskUsage.startBallast
    /// Allocating takes time on some file systems, during which the log waits.
    private static let maxGrowth = 32 << 20
    private static let packsPerRotation = 16

    /// The files that the next measurement covers: all but the unchanged packs.
    private var watched = OrderedMap<String, DataFile>()
    private var isListed = false
    /// The space that each pack took when it was last measured.
    private var packs = OrderedMap<String, Int>()
    private var packBytes = 0
    private var nextPack = ""
    /// The free space that only root may use. It cannot be measured once root has begun to use it.
    private var rootBytes = 0

    package init() {}

    /// Call it for every operation on the directory.
    package mutating func record(_ operation: FileOperation) {
        switch operation {
        case .create(let name), .append(let name, _), .write(let name, _, _),
            .truncate(let name, _), .punchHole(let name, _), .rename(_, let name),
            .delete(let name):
            watch(name)
        case .overwrite, .sync, .syncDirectory: break
        }
    }

    /// Resizes the ballast for a snapshot of `snapshotBytes`; while that is nil, it does not shrink.
    /// Returns nil if the file system reports no size, as some network and FUSE ones do.
    package mutating func measure(
        _ volume: inout some Volume, _ reason: MeasurementReason, snapshotBytes: Int?
    ) -> DiskUsage? {
        if !isListed, let names = volume.names {
            for name in names { watch(name) }
            isListed = true
        }
        if reason != .changed { watchNextPacks() }
        let files = measureFiles(volume)
        guard isListed, var disk = volume.space, disk.capacity > 0 else { return nil }
        var usage = DiskUsage(capacity: disk.capacity, free: disk.free)
        usage.isBlocked = reason == .blocked
        usage.files = files.bytes + packBytes + volume.bytesToFree
        usage.unfinished = files.unfinished
        let target = usage.ballastTarget(snapshotBytes: snapshotBytes ?? 0)
        let held = volume.ballastBytes
        let step = usage.logBallast / 32
        if held > target + 2 * step, snapshotBytes != nil {
            _ = volume.resizeBallast(to: target + step)
        } else if held < target, reason == .periodic || reason == .changed && files.snapshots < 2 {
            // As soon as the old snapshot is deleted, before another program takes its space.
            let usable = volume.isRoot ? disk.unused : disk.free
            let growth = min(target + step - held, usable, Self.maxGrowth)
            if growth > 0 { _ = volume.resizeBallast(to: held + growth) }
        }
        // If root has filled the disk, released ballast only refills root's reserve, whereas space
        // beyond the end of the log remains usable.
        if reason == .periodic, let segment = files.lastSegment,
            let size = volume.size(of: segment),
            size.allocated < size.length + usage.logBallast / 16
        {
            volume.preallocate(size.length..<size.length + usage.logBallast / 8, of: segment)
        }
        disk = volume.space ?? disk
        if disk.free > 0, !volume.isRoot { rootBytes = disk.unused - disk.free }
        usage.free = disk.free
        usage.ballast = max(volume.ballastBytes - max(rootBytes - disk.unused, 0), 0)
        return usage
    }

    /// Frees ballast for a write of this size that has found no space; false if none is left.
    package static func release(
        _ bytes: Int, from volume: inout some Volume, isStarting: Bool,
        startBytes: Int = startBytes
    ) -> Bool {
        let held = volume.ballastBytes
        let kept = isStarting ? 0 : startBytes
        // The file system needs some space of its own for the write.
        return held > kept && volume.resizeBallast(to: max(held - bytes - startBytes / 8, kept))
    }

    private mutating func watch(_ name: String) {
        guard !watched.contains(name), case let kind = DataFile(name: name), kind != .other else {
            return
        }
        watched[name] = kind
    }

    /// Another program may have changed a pack.
    private mutating func watchNextPacks() {
        let names = packs.elements(from: nextPack).prefix(Self.packsPerRotation).map(\.key)
        for name in names { watched[name] = .blocks }
        nextPack = names.count < Self.packsPerRotation ? "" : names[names.count - 1]
    }

    /// Updates `packs`, and returns the totals of the other files.
    private mutating func measureFiles(_ volume: some Volume)
        -> (bytes: Int, unfinished: Int, snapshots: Int, lastSegment: String?)
    {
        var found = (bytes: 0, unfinished: 0, snapshots: 0, lastSegment: String?.none)
        for (name, kind) in watched {
            let size = volume.size(of: name)
            if size == nil || kind == .blocks { watched[name] = nil }
            if kind == .blocks {
                let bytes = size.map { min($0.length, $0.allocated) }
                packBytes += (bytes ?? 0) - (packs[name] ?? 0)
                packs[name] = bytes
            } else if let size {
                found.bytes += size.length
                if kind == .temporary { found.unfinished += size.length }
                if case .snapshot = kind { found.snapshots += 1 }
                if case .log = kind { found.lastSegment = name }
            }
        }
        return found
    }
}
