// What Raft asks of its driver if old entries and snapshots are only on disk (decision 0006).
extension RaftModel {
    struct Files: Sendable {
        /// How many bytes of received chunks may wait for the disk.
        let window: Int
        var writingBytes = 0
        /// An unfinished snapshot from the leader is on disk.
        var hasIncoming = false
        var purgeThrough = LogIndex.zero

        var isCongested: Bool { writingBytes >= window }
    }

    mutating func write(_ chunk: SnapshotChunk) {
        guard files != nil else { return }
        files?.writingBytes += chunk.bytes.count
        files?.hasIncoming = true
        let part = SnapshotPart(
            source: .leader, point: chunk.point, number: chunk.number, chunks: [chunk.bytes])
        expected.append(.other(.storage(.writeSnapshot(part))))
    }

    mutating func onStorage(_ result: StorageResult) {
        switch result {
        case .entries, .blocks, .compacted: break
        case .segmentClosed(let highest):
            let index = max(highest, snapshot?.point.index ?? .zero)
            files?.purgeThrough = index
        case .snapshotWritten(_, let bytes):
            // The request for the next chunk was held back while the disk was behind.
            let wasCongested = files?.isCongested == true
            files?.writingBytes -= bytes
            guard wasCongested, files?.isCongested == false, role == .follower, let leader,
                let incoming, !incoming.isSaving
            else { return }
            send(
                .snapshotResponse(.wants(number: incoming.chunks.count, of: incoming.point.index)),
                to: leader, after: .hardState)
        }
    }

    mutating func discardAbandonedSnapshot() {
        guard files?.hasIncoming == true, incoming == nil else { return }
        files?.hasIncoming = false
        expected.append(.other(.storage(.discardSnapshot(.leader))))
    }

    /// The files keep what the log in memory keeps, and each snapshot that is being sent, unless the
    /// entries after it are dropped.
    mutating func compactFiles(through index: LogIndex, for snapshot: LogIndex) {
        guard files != nil else { return expected.append(.other(.compactLog(through: snapshot))) }
        var kept = [snapshot]
        for position in followers.indices {
            guard let sent = followers[position].sending?.snapshot.point.index else { continue }
            if sent >= index { kept.append(sent) } else { followers[position].probeAfterMatch() }
        }
        expected.append(.other(.storage(.compact(through: index, keeping: kept.sorted()))))
    }
}
