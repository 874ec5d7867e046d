/// A measurement of the file system that holds a node's data directory, in bytes.
public struct DiskUsage: Equatable, Sendable {
    /// The size of the file system.
    public var capacity: Int
    public var free: Int
    /// The space that the driver has preallocated, and gives to writes when nothing else is free.
    public var ballast = 0
    /// The log, all snapshots and the packs.
    public var files = 0
    /// The part of `files` that is in unfinished snapshots.
    public var unfinished = 0
    /// The images are on the same file system.
    public var holdsImages = false
    /// A write has found no space, and waits for it.
    public var isBlocked = false

    /// Larger sizes must be clamped, so that their sums cannot overflow.
    public static let maxBytes = 1 << 56

    /// The last part of the ballast is only for a restart.
    package static let startBallast = 128 << 10

    public init(capacity: Int, free: Int) {
        self.capacity = capacity
        self.free = free
    }

    /// An upper bound for the size of a snapshot. All decisions about disk space derive from it, and
    /// assume only that it grows with the state.
    public static func snapshotBytes(stateBytes: Int) -> Int {
        stateBytes + stateBytes / 16 + 2_048
    }

    /// The space that images leave free on a file system of this size.
    public static func imageMargin(capacity: Int) -> Int { min(capacity / 20, 1 << 30) }

    /// What the driver should preallocate: room for the entries that delete data, and for the rest
    /// of the snapshot that then frees it.
    public func ballastTarget(snapshotBytes: Int) -> Int {
        logBallast + max(snapshotBytes - unfinished, 0)
    }

    /// The part of the ballast that is for the log.
    public var logBallast: Int { min(DiskBudget.margin(capacity: capacity) / 2, 4 << 20) }

    /// How much of the log's last segment is filled at a time: 256 KiB, and less on a small disk. That
    /// is within what `SpaceKeeper` preallocates. Admission does not count the fill, so a disk that is
    /// short of space gets none.
    public var logFillBytes: Int {
        free >= 4 * DiskBudget.margin(capacity: capacity) ? logBallast / 16 : 0
    }

    /// The driver measures again after it has written this much, and at least four times a second.
    public var measurementBytes: Int { max(available / 64, logBallast / 16) }

    var available: Int { free + ballast }
}

extension DiskUsage: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: capacity, free, ballast, files, unfinished, holdsImages, isBlocked)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        capacity = try reader.diskBytes()
        free = try reader.diskBytes()
        ballast = try reader.diskBytes()
        files = try reader.diskBytes()
        unfinished = try reader.diskBytes()
        holdsImages = try reader.read()
        isBlocked = try reader.read()
    }
}

extension ByteReader {
    mutating func diskBytes() throws(DecodeError) -> Int {
        let bytes: Int = try read()
        guard (0...DiskUsage.maxBytes).contains(bytes) else { throw .malformed }
        return bytes
    }
}
