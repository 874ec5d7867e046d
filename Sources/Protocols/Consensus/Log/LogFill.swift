/// Keeps the last segment longer than the log, so that most batches overwrite bytes that exist.
///
/// ## Overview
/// The sync of an append must also write the file's length. On a journaling file system, that takes
/// two flushes instead of one. So a small batch that reaches the end of the file is followed by
/// `stepBytes` of *fill*, which the next batches overwrite:
///
/// ```
/// | header | batch | batch | batch | fill                     |
///                                  ^ end of the log           ^ end of the file
/// ```
///
/// ## Function
/// Recovery truncates anything else after the log, wherever it is: the sectors of a write may arrive in
/// any order. The fill is a pattern that damage does not produce, as it does zeros. So a batch that has
/// fill in one of its sectors was never synced, and its loss needs no repair.
///
/// The fill is cut off before the next segment begins, so only the last segment has any.
package struct LogFill: Equatable, Sendable {
    /// How much is filled at a time; 0 for nothing. See `DiskUsage.logFillBytes`.
    var stepBytes = 0
    /// The length of the last segment's file.
    var fileLength: Int

    /// Filled bytes are written twice, which only pays if at least this many batches share a step.
    private static let minBatchesPerStep = 8
    /// A write that is lost or torn leaves the old content of whole sectors.
    private static let sectorBytes = 512
    /// The fill ends this far before the end of a sector, which tells its end from a damaged length.
    private static let endGap = 3
    /// Fewer bytes of a batch could equal the fill by chance.
    private static let minEvidenceBytes = 4

    /// The fill at these offsets of a file.
    package static func bytes(in range: Range<Int>) -> [UInt8] { range.map(byte) }

    private static func byte(at offset: Int) -> UInt8 { UInt8(truncatingIfNeeded: offset) | 0x80 }

    /// How far a segment whose log ends at `end` has been written: to `end` if only fill follows, and
    /// otherwise to the end of the last sector that has anything else.
    package static func writtenLength(of bytes: [UInt8], after end: Int) -> Int {
        guard let last = (end..<bytes.count).last(where: { bytes[$0] != byte(at: $0) }) else {
            return end
        }
        return min((last / sectorBytes + 1) * sectorBytes, bytes.count)
    }

    /// True if the write of a batch to these offsets has not completed: one of its sectors still has the
    /// fill, or the file still ends with the fill.
    static func isUnfinished(_ batch: Range<Int>, in bytes: [UInt8]) -> Bool {
        if batch.upperBound > bytes.count, (bytes.count + endGap) % sectorBytes == 0 { return true }
        let present = batch.clamped(to: bytes.indices)
        let first = present.lowerBound / sectorBytes * sectorBytes
        return stride(from: first, to: present.upperBound, by: sectorBytes).contains { sector in
            let part = present.clamped(to: sector..<sector + sectorBytes)
            return part.count >= minEvidenceBytes && part.allSatisfy { bytes[$0] == byte(at: $0) }
        }
    }

    /// Adds the operations that write a batch at the end of the log. No fill goes beyond `limit`.
    mutating func write(
        _ batch: [UInt8], to name: String, at offset: Int, limit: Int,
        into operations: inout [FileOperation]
    ) {
        // A driver reopens the file between an append and a write, and could miss a failure.
        let isFilled = stepBytes > 0 || offset < fileLength
        operations.append(isFilled ? .write(name, at: offset, batch) : .append(name, batch))
        let end = offset + batch.count
        guard end >= fileLength else { return }
        fileLength = end
        let target = min(end + stepBytes, limit) / Self.sectorBytes * Self.sectorBytes - Self.endGap
        guard batch.count <= stepBytes / Self.minBatchesPerStep, end < target else { return }
        fileLength = target
        operations.append(.write(name, at: end, Self.bytes(in: end..<target)))
    }

    /// The operations that cut off the fill after `end`, if there is any. A sync must follow.
    mutating func remove(from name: String, after end: Int) -> [FileOperation] {
        guard exchange(&fileLength, with: end) > end else { return [] }
        return [.truncate(name, length: end)]
    }
}
