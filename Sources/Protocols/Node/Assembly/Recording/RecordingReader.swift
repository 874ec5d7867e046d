/// One record of a recording.
public enum RecordedItem: Equatable, Sendable {
    /// The first record: the node's configuration and start time.
    case configuration(NodeConfiguration, now: Instant)
    /// The durable state. This many chunks and entries follow.
    case durable(HardState, mayLackTail: Bool, snapshot: SnapshotPoint?, chunks: Int, entries: Int)
    /// The next chunk of the snapshot.
    case snapshotChunk([UInt8])
    /// The next entry.
    case entry(Entry)
    /// The node was created and had this digest.
    case started(digest: UInt64)
    /// A block that the packs had at the start.
    case dataBlock(DataBlock)
    /// An event, the time of its step, and 16 bits of the digest of all earlier effects.
    case event(NodeEvent, at: Instant, effects: UInt16)
    /// The control digest and the digest of all effects after `steps` events.
    case check(steps: UInt64, control: UInt64, effects: UInt64)
    /// The digest of the whole node after `steps` events.
    case fullCheck(steps: UInt64, digest: UInt64)
    /// The recording ended cleanly.
    case end(RecordingEnd)
}

/// Why reading a recording failed.
public enum RecordingError: Error, Equatable, Sendable {
    /// The file is not part of a recording, or its header is damaged.
    case notARecording
    /// The part has an unsupported format version.
    case otherVersion(UInt8)
    /// The part belongs to another recording.
    case otherRecording
    /// The part that should come here is missing.
    case partMissing(UInt32)
    /// The block at this offset has a wrong checksum or is out of sequence.
    case damaged(part: UInt32, offset: Int)
    /// The block's checksum is right, but the record at this offset is invalid.
    case malformed(part: UInt32, offset: Int)
}

/// Reads a recording part by part; never traps on any bytes.
public struct RecordingReader: Sendable {
    /// The number of the part being read; 0 before the first.
    public private(set) var part: UInt32 = 0
    /// The size of the incomplete block that a crash left at the end of the part.
    public private(set) var tornBytes = 0
    /// Identifies the recording, once a part is open.
    public private(set) var id: UInt64 = 0
    private var bytes: [UInt8] = []
    private var nextBlock = 0
    private var blockNumber: UInt64 = 0
    private var records = ByteReader([])
    private var last = Instant.zero

    public init() {}

    /// Opens the next part. The first must be part 1.
    public mutating func open(part bytes: [UInt8]) throws(RecordingError) {
        let magic = Recording.magic
        guard bytes.count >= Recording.partHeaderLength,
            bytes.starts(with: magic.dropLast())
        else { throw .notARecording }
        guard bytes[magic.count - 1] == Recording.version else {
            throw .otherVersion(bytes[magic.count - 1])
        }
        var header = ByteReader(bytes, in: magic.count..<Recording.partHeaderLength)
        guard let id = try? header.fixed64(), let number = try? header.fixed32(),
            let crc = try? header.fixed32(),
            crc == CRC32C.extend(0, bytes, in: 0..<Recording.partHeaderLength - 4)
        else { throw .notARecording }
        guard part == 0 || id == self.id else { throw .otherRecording }
        guard number == part + 1 else { throw .partMissing(part + 1) }
        // Only the last part may be truncated.
        guard tornBytes == 0 else {
            throw .damaged(part: part, offset: self.bytes.count - tornBytes)
        }
        self.id = id
        self.bytes = bytes
        part = number
        nextBlock = Recording.partHeaderLength
        records = ByteReader([])
    }

    /// The next record of the part; `nil` at its end.
    public mutating func next() throws(RecordingError) -> RecordedItem? {
        while records.isAtEnd {
            guard try openBlock() else { return nil }
        }
        let offset = records.offset
        do throws(DecodeError) {
            return try record()
        } catch {
            throw .malformed(part: part, offset: offset)
        }
    }

    private mutating func openBlock() throws(RecordingError) -> Bool {
        let left = bytes.count - nextBlock
        guard left > 0, tornBytes == 0 else { return false }
        var header = ByteReader(bytes, in: nextBlock..<bytes.count)
        guard let length = try? header.fixed32(), let crc = try? header.fixed32(),
            let number = try? header.fixed64()
        else {
            tornBytes = left
            return false
        }
        guard length <= Recording.maximumPayload else {
            throw .damaged(part: part, offset: nextBlock)
        }
        guard Int(length) <= header.remaining else {
            if endsEarlier(checksum: crc) { throw .damaged(part: part, offset: nextBlock) }
            tornBytes = left
            return false
        }
        let payload = nextBlock + Recording.blockHeaderLength
        let end = payload + Int(length)
        guard number == blockNumber, crc == CRC32C.extend(0, bytes, in: nextBlock + 8..<end) else {
            throw .damaged(part: part, offset: nextBlock)
        }
        blockNumber += 1
        nextBlock = end
        records = ByteReader(bytes, in: payload..<end)
        return true
    }

    /// True if the next block is complete at another length than it states. Its checksum does not
    /// cover the length, so damage there would otherwise look like a torn block.
    private func endsEarlier(checksum: UInt32) -> Bool {
        var crc: UInt32 = 0
        return (nextBlock + 8..<bytes.count).contains { index in
            crc = CRC32C.extend(crc, bytes, in: index..<index + 1)
            return crc == checksum
        }
    }

    private mutating func record() throws(DecodeError) -> RecordedItem {
        switch try Recording.Kind(from: &records) {
        case .configuration:
            guard try records.byte() == NodeEvent.formVersion else { throw .malformed }
            let configuration = try NodeConfiguration(from: &records)
            last = try records.read()
            return .configuration(configuration, now: last)
        case .durable: return try durable()
        case .snapshotChunk: return .snapshotChunk(try records.byteString())
        case .entry: return .entry(try records.read(Entry.init(index:term:stamp:kind:payload:)))
        case .started: return .started(digest: try records.fixed64())
        case .dataBlock: return .dataBlock(try records.read())
        case .event:
            let delta = try records.signed()
            let (time, overflow) = last.nanoseconds.addingReportingOverflow(delta)
            guard delta >= 0, !overflow else { throw .malformed }
            let low = try records.byte()
            let effects = UInt16(low) | UInt16(try records.byte()) << 8
            let event = try NodeEvent(from: &records)
            last = Instant(nanoseconds: time)
            return .event(event, at: last, effects: effects)
        case .check:
            return .check(
                steps: try records.number(), control: try records.fixed64(),
                effects: try records.fixed64())
        case .fullCheck:
            return .fullCheck(steps: try records.number(), digest: try records.fixed64())
        case .end: return .end(try records.read())
        }
    }

    private mutating func durable() throws(DecodeError) -> RecordedItem {
        let term: Term = try records.read()
        let mayLackTail = try records.flag()
        let vote: NodeID? = try records.read()
        let point: SnapshotPoint? = try records.read()
        return .durable(
            HardState(term: term, vote: vote), mayLackTail: mayLackTail, snapshot: point,
            chunks: point == nil ? 0 : try records.count(limit: SnapshotChunk.maximumCount),
            entries: try records.count(limit: 1 << 40))
    }
}
