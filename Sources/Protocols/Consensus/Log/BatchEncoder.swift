/// Encodes the records of one batch, as `LogFormat` describes them. The header must come first, at
/// the start of the cursor.
struct BatchEncoder {
    /// The offset in the segment at which the batch will be written.
    let fileOffset: Int
    /// The seed of the next record's checksum: first that of the segment, then that of the batch.
    private var seed: UInt32

    init(fileOffset: Int, segmentSeed: UInt32) {
        self.fileOffset = fileOffset
        seed = segmentSeed
    }

    mutating func write(_ header: BatchHeader, to cursor: inout ByteCursor) {
        write(.batch, size: LogFormat.batchContentSize, to: &cursor) {
            $0.put(fixed: header.boot.rawValue)
            $0.put(fixed: header.number)
            $0.put(fixed: UInt64(header.synced))
            $0.put(fixed: UInt32(header.length))
            $0.put(fixed: UInt32(header.count))
        }
        seed = LogFormat.seed(seed, boot: header.boot, batch: header.number)
    }

    func write(_ hardState: HardState, to cursor: inout ByteCursor) {
        write(.hardState, size: LogFormat.hardStateSize, to: &cursor) {
            $0.put(fixed: hardState.term.rawValue)
            $0.put(byte: hardState.vote == nil ? 0 : 1)
            $0.put(fixed: hardState.vote?.rawValue ?? 0)
        }
    }

    func write(_ point: SnapshotPoint, to cursor: inout ByteCursor) {
        write(.start, size: LogFormat.startSize, to: &cursor) {
            $0.put(fixed: point.index.rawValue)
            $0.put(fixed: point.term.rawValue)
        }
    }

    func write(_ entry: Entry, to cursor: inout ByteCursor) {
        write(.entry, size: LogFormat.entryHeaderSize + entry.payload.count, to: &cursor) {
            $0.put(fixed: entry.index.rawValue)
            $0.put(fixed: entry.term.rawValue)
            $0.put(fixed: entry.stamp.nanoseconds)
            $0.put(fixed: entry.kind.rawValue)
            $0.put(entry.payload)
        }
    }

    private func write(
        _ type: LogFormat.RecordType, size: Int, to cursor: inout ByteCursor,
        content: (inout ByteCursor) -> Void
    ) {
        cursor.putWithChecksum(seed: LogFormat.seed(seed, offset: fileOffset + cursor.position)) {
            $0.put(fixed: UInt32(size))
            $0.put(fixed: type.rawValue)
            content(&$0)
        }
    }
}
