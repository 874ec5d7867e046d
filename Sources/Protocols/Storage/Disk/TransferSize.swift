/// How much of a leader's snapshot a node has accepted.
struct TransferSize: Equatable, Sendable {
    fileprivate var point = SnapshotPoint.zero
    fileprivate var chunks = 0, bytes = 0
}

// A member whose disk the data has outgrown can return once enough of that data is deleted. So it must
// not get stuck in writing the old snapshot, and the leader must offer it a new one.
extension NodeStorage {
    /// False for a chunk whose write would wait for space, and hold up all later ones.
    mutating func fits(_ chunk: SnapshotChunk) -> Bool {
        guard let usage = disk.usage else { return true }
        if chunk.number == 0 { disk.transfer = TransferSize(point: chunk.point) }
        // Raft ignores the others, or has counted them already.
        guard chunk.point == disk.transfer.point, chunk.number >= disk.transfer.chunks else {
            return true
        }
        let bytes = disk.transfer.bytes + chunk.bytes.count
        guard bytes <= usage.available + usage.unfinished - usage.logBallast / 4 else {
            return false
        }
        if chunk.number == disk.transfer.chunks {
            disk.transfer.chunks = chunk.number + 1
            disk.transfer.bytes = bytes
        }
        return true
    }

    /// Replaces a snapshot that is being sent once the state has shrunk by a third. A state that fits
    /// takes under a third of a disk, and a follower whose log is full may have only half of it free.
    mutating func replaceOversizedSnapshot(_ usage: DiskUsage) {
        guard log.isSendingSnapshot, hasSpaceForSnapshot,
            snapshots.lastBytes > nextSnapshotBytes / 2 * 3 + usage.logBallast / 4
        else { return }
        replaceSnapshot()
    }
}
