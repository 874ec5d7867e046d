/// The format of the write-ahead log. All integers are fixed-width and little-endian.
///
/// ```
/// segment  = header, batch, batch, ..., and in the last one perhaps `LogFill`
/// header   = FileHeader("PARLEYLG"): incarnation 8, segment 8, boot 8, next batch 8, term 8,
///            voted 4, vote 4, start index 8, start term 8, end index 8, end term 8,
///            previous length 8
/// batch    = batch record, records
/// record   = CRC-32C 4, length of content 4, type 1, content
/// batch    : boot 8, number 8, synced offset 8, length of its records 4, their count 4
/// hardState: term 8, voted 1, vote 4
/// start    : index 8, term 8
/// entry    : index 8, term 8, stamp 8, kind 1, payload
/// ```
///
/// ## Checksums
/// A record's CRC covers the rest of the record. Its seed is derived from the incarnation, the
/// segment number and the file offset and, for records inside a batch, also from the boot and the
/// batch number. So a misdirected write, or a record left by an earlier file or boot, fails
/// verification, and records from two batches never mix.
///
/// ## Batches
/// A batch is the data that one write and one sync make durable. It is atomic: recovery never keeps
/// part of a torn batch. Its number is one more than that of the previous batch, and its boot is
/// not lower. Otherwise the batch is stale, and the log ends before it.
///
/// ## The synced offset
/// Each batch records how far its segment was synced before the batch was written. Damage below
/// such an offset is corruption, because that data may have been acknowledged. Damage above every
/// recorded offset is a torn tail and is truncated. The offset is stored in a later batch than the
/// data that it protects, so recovery also searches for valid batch records after the damage.
///
/// The last synced batch has no successor, so damage to it is indistinguishable from a torn write
/// (Alagappan et al., "Protocol-aware recovery", FAST 2018). `LogWriter.seal` narrows that window.
enum LogFormat {
    static let magic: StaticString = "PARLEYLG"
    static let recordHeaderSize = 9
    static let batchContentSize = 32
    static let batchSize = recordHeaderSize + batchContentSize
    static let hardStateSize = 13
    static let startSize = 16
    static let entryHeaderSize = 25
    /// The maximum size of a batch, in bytes. Lengths are stored in 32 bits.
    static let maximumBatchSize = 1 << 30

    /// The exclusive upper bound on indexes, terms, boots, batch numbers and segment numbers, so
    /// that incrementing a decoded value cannot overflow.
    static let numberLimit: UInt64 = 1 << 62

    enum RecordType: UInt8 {
        case batch = 0xB7
        case hardState = 0xC1
        case start = 0xC2
        case entry = 0xC3
    }

    /// The CRC seed for a segment's batch records.
    static func seed(incarnation: Incarnation, segment: UInt64) -> UInt32 {
        CRC32C.extend(CRC32C.extend(0, incarnation.rawValue), segment)
    }

    /// The CRC seed for the records inside a batch.
    static func seed(_ segmentSeed: UInt32, boot: Boot, batch: UInt64) -> UInt32 {
        CRC32C.extend(CRC32C.extend(segmentSeed, boot.rawValue), batch)
    }

    /// Mixes the offset into a seed. Different offsets in a segment always give different seeds.
    static func seed(_ seed: UInt32, offset: Int) -> UInt32 {
        seed ^ UInt32(truncatingIfNeeded: offset)
    }

    /// Verifies the CRC of the record at `offset`, which has `content` bytes of content and must be
    /// in bounds.
    static func verifies(_ bytes: [UInt8], at offset: Int, content: Int, seed: UInt32) -> Bool {
        let end = offset + recordHeaderSize + content
        return CRC32C.extend(self.seed(seed, offset: offset), bytes, in: offset + 4..<end)
            == bytes.load32(at: offset)
    }
}

/// The state of the log at some position, apart from its entries.
struct LogTail: Equatable, Sendable {
    var hardState = HardState()
    /// The point to which the log was last reset; zero if it never was. No entry at or before it is
    /// ever written.
    var start = SnapshotPoint.zero
    /// The last entry, or `start` if there is none.
    var end = SnapshotPoint.zero
    /// The number of the next batch.
    var nextBatch: UInt64 = 1
}

/// The header of a segment. It has enough state to start replay once all older segments are
/// deleted.
struct SegmentHeader: Equatable, Sendable {
    var incarnation: Incarnation
    var segment: UInt64
    var boot: Boot
    /// The state at the end of the previous segment.
    var tail: LogTail
    /// The length of the previous segment, to detect truncation; 0 for the first segment.
    var previousLength: Int

    static let fieldBytes = 88
    static let size = FileHeader.overhead + fieldBytes

    func encoded() -> [UInt8] {
        var fields = ByteWriter(capacity: SegmentHeader.fieldBytes)
        fields.write(fixed64: incarnation.rawValue)
        fields.write(fixed64: segment)
        fields.write(fixed64: boot.rawValue)
        fields.write(fixed64: tail.nextBatch)
        fields.write(fixed64: tail.hardState.term.rawValue)
        fields.write(fixed32: tail.hardState.vote == nil ? 0 : 1)
        fields.write(fixed32: tail.hardState.vote?.rawValue ?? 0)
        for point in [tail.start, tail.end] {
            fields.write(fixed64: point.index.rawValue)
            fields.write(fixed64: point.term.rawValue)
        }
        fields.write(fixed64: UInt64(previousLength))
        return FileHeader.seal(LogFormat.magic, fields.bytes)
    }
}

extension SegmentHeader {
    init(decoding bytes: [UInt8]) throws(FileHeader.Failure) {
        var fields = try FileHeader.open(
            LogFormat.magic, bytes, fieldBytes: SegmentHeader.fieldBytes)
        do {
            incarnation = Incarnation(try fields.fixed64())
            segment = try fields.fixed64()
            boot = Boot(try fields.fixed64())
            tail = LogTail()
            tail.nextBatch = try fields.fixed64()
            let term = Term(try fields.fixed64())
            let voted = try fields.fixed32()
            let vote = NodeID(try fields.fixed32())
            tail.hardState = HardState(term: term, vote: voted == 0 ? nil : vote)
            tail.start = SnapshotPoint(
                index: LogIndex(try fields.fixed64()), term: Term(try fields.fixed64()))
            tail.end = SnapshotPoint(
                index: LogIndex(try fields.fixed64()), term: Term(try fields.fixed64()))
            guard let length = Int(exactly: try fields.fixed64()) else {
                throw DecodeError.tooLarge
            }
            previousLength = length
        } catch {
            throw .damaged
        }
        let numbers = [
            segment, boot.rawValue, tail.nextBatch, tail.hardState.term.rawValue,
            tail.start.index.rawValue, tail.start.term.rawValue, tail.end.index.rawValue,
            tail.end.term.rawValue,
        ]
        guard numbers.allSatisfy({ $0 < LogFormat.numberLimit }) else { throw .damaged }
    }
}

/// The first record of a batch.
struct BatchHeader: Equatable, Sendable {
    var boot: Boot
    var number: UInt64
    /// How far this segment was synced before this batch was written.
    var synced: Int
    /// The total size of the records that follow.
    var length: Int
    var count: Int
}

extension BatchHeader {
    /// Decodes the batch record at `offset`; nil if there is no valid one.
    init?(_ bytes: [UInt8], at offset: Int, segmentSeed: UInt32) {
        guard offset + LogFormat.batchSize <= bytes.count,
            bytes[offset + 8] == LogFormat.RecordType.batch.rawValue,
            bytes.load32(at: offset + 4) == UInt32(LogFormat.batchContentSize),
            LogFormat.verifies(
                bytes, at: offset, content: LogFormat.batchContentSize, seed: segmentSeed)
        else { return nil }
        let content = offset + LogFormat.recordHeaderSize
        boot = Boot(bytes.load64(at: content))
        number = bytes.load64(at: content + 8)
        synced = Int(truncatingIfNeeded: bytes.load64(at: content + 16))
        length = Int(bytes.load32(at: content + 24))
        count = Int(bytes.load32(at: content + 28))
    }
}
