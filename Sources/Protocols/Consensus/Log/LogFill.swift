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
/// The fill is a pattern without zeros, because damage often reads as zeros. Recovery takes anything
/// else after the log for a torn tail, wherever it is: the sectors of a write may arrive in any order.
///
/// The fill is cut off before the next segment begins, so only the last segment has any. A release that
/// does not know it truncates it as a torn tail, and loses nothing.
package struct LogFill: Equatable, Sendable {
    /// How much is filled at a time; 0 for nothing. See `DiskUsage.logFillBytes`.
    var stepBytes = 0
    /// The length of the last segment's file.
    var fileLength: Int

    /// Filled bytes are written twice, which only pays if at least this many batches share a step.
    private static let minBatchesPerStep = 8
    /// A write that is lost or torn leaves the old content of whole sectors.
    private static let sectorBytes = 512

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

    /// Adds the operations that write a batch at the end of the log. No fill goes beyond `limit`.
    mutating func write(
        _ batch: [UInt8], to name: String, at offset: Int, limit: Int,
        into operations: inout [FileOperation]
    ) {
        operations.append(
            offset < fileLength ? .write(name, at: offset, batch) : .append(name, batch))
        let end = offset + batch.count
        guard end >= fileLength else { return }
        fileLength = end
        guard batch.count <= stepBytes / Self.minBatchesPerStep, end < limit else { return }
        fileLength = min(end + stepBytes, limit)
        operations.append(.append(name, Self.bytes(in: end..<fileLength)))
    }

    /// The operations that cut off the fill after `end`, if there is any. A sync must follow.
    mutating func remove(from name: String, after end: Int) -> [FileOperation] {
        guard exchange(&fileLength, with: end) > end else { return [] }
        return [.truncate(name, length: end)]
    }
}
