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
/// Recovery truncates anything after the log that is not the `FillPattern`.
/// The fill is cut off before the next segment begins, so only the last segment has any.
///
/// Filling whole segments in the background would write large batches twice, and each purge would
/// discard the rest of a segment. Old segments are not reused, because they hold erased data.
///
/// With fill, a disk that drops its last write after the sync leaves no trace in the segment. Only
/// the file `synced` shows that, so it is synced once the log is idle.
///
/// A copy of a running node's files can have fill before later batches, and is then refused.
struct LogFill: Equatable, Sendable {
    /// How much is filled at a time; 0 for nothing. See `DiskUsage.logFillBytes`.
    var stepBytes = 0
    /// The length of the last segment's file.
    var fileLength: Int

    /// Filled bytes are written twice, which only pays if at least this many batches share a step.
    private static let minBatchesPerStep = 8

    /// Adds the operations that write a batch at the end of the log. No fill goes beyond `limit`.
    mutating func write(
        _ batch: [UInt8], to name: String, at offset: Int, limit: Int, pattern: FillPattern,
        into operations: inout [FileOperation]
    ) {
        // A driver reopens the file between an append and a write, and could miss a failure.
        let isFilled = stepBytes > 0 || offset < fileLength
        operations.append(isFilled ? .write(name, at: offset, batch) : .append(name, batch))
        let end = offset + batch.count
        guard end >= fileLength else { return }
        fileLength = end
        let target = FillPattern.end(before: min(end + stepBytes, limit))
        guard batch.count <= stepBytes / Self.minBatchesPerStep, end < target else { return }
        fileLength = target
        operations.append(.write(name, at: end, pattern.bytes(in: end..<target)))
    }

    /// The operations that cut off the fill after `end`, if there is any. A sync must follow.
    mutating func remove(from name: String, after end: Int) -> [FileOperation] {
        guard exchange(&fileLength, with: end) > end else { return [] }
        return [.truncate(name, length: end)]
    }
}
