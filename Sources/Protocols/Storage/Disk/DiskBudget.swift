/// How much a member's disk can hold. Members tell each other, because all store what any admits.
///
/// ```
/// | other programs | margin | images | blocks | snapshot | log | next snapshot |
///                  |<------------------------ bytes -------------------------->|
///                                             |<------------ room ------------>|
/// ```
///
/// A member does not pass on the budget of one that is absent, because that would be lost when all
/// the others restart. The log has it instead; see `DiskRecords.swift`.
public struct DiskBudget: Equatable, Sendable {
    /// The size of the file system.
    var capacity: Int
    /// The space that other programs leave. The node's own writes do not change it.
    var bytes: Int
    /// How much the log can still grow before the next snapshot no longer fits.
    var logRoom = 0
    var holdsImages: Bool
    /// The disk is well short of what the data needs, which admission control does not cause:
    /// another program has taken the space, or the data grew while the node was away. Or the log
    /// stays short of room, and the others can go on without this node.
    var isOverrun = false

    /// Space for the log's ballast, for requests in flight and for the file system's overhead.
    static func margin(capacity: Int) -> Int { min(capacity / 8, 64 << 20) }

    /// The room that a state needs: two snapshots, and as much as one of them for the log.
    static func footprint(stateBytes: Int) -> Int {
        3 * DiskUsage.snapshotBytes(stateBytes: stateBytes)
    }

    var margin: Int { Self.margin(capacity: capacity) }

    /// The part of `stateLimit` that is `Headroom`, while there are jobs.
    var headroom: Int { margin / 8 }

    /// The limit of the table of calls, which admission cannot hold back. Its `footprint` is then a
    /// tenth of the disk, which does not make a full cluster's disk overrun.
    package var callBytes: Int { capacity / 32 }

    /// The log has room for deletions at most.
    var isLogShort: Bool { logRoom < margin / 2 }

    /// What is left for everything else if the packs hold this much.
    func without(blockBytes: Int) -> DiskBudget {
        var budget = self
        budget.bytes -= blockBytes
        return budget
    }

    /// May be negative.
    func room(imageBytes: Int) -> Int { bytes - margin - (holdsImages ? imageBytes : 0) }

    /// The size of the largest state that fits beside the images.
    func stateLimit(imageBytes: Int) -> Int {
        let room = isOverrun ? 0 : room(imageBytes: imageBytes)
        var fits = 0
        var exceeds = DiskUsage.maxBytes
        while exceeds - fits > 1 {
            let size = (fits + exceeds) / 2
            if Self.footprint(stateBytes: size) <= room { fits = size } else { exceeds = size }
        }
        return fits
    }
}

extension DiskBudget: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: capacity, bytes, logRoom, holdsImages, isOverrun)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        capacity = try reader.diskBytes()
        bytes = try reader.diskBytes()
        logRoom = try reader.diskBytes()
        holdsImages = try reader.read()
        isOverrun = try reader.read()
    }
}

/// How close the data is to what the tightest of the members' disks allows.
package enum DiskPressure: Sendable {
    case none
    /// Four fifths of it are used.
    case high
    /// Some writes are refused, or are about to be.
    case full
}

/// What the tightest of the members' disks allows, in bytes.
package struct DiskLimits: Equatable, Sendable {
    package var state = Int.max
    /// The same including the `Headroom`, and the size of that.
    package var stateForJobs = Int.max
    package var headroom = 0
    /// For the images and the state's footprint together; nil if images are on other disks.
    package var images: Int?
    /// For commands in flight.
    package var log = Int.max
    /// For commands in flight that grow the state.
    package var logForGrowth = Int.max
    /// What each caller may have in flight regardless; nil until the disk is measured.
    package var allowance: Int?
    /// The members whose disks are not overrun could go on alone.
    package var hasHealthyMajority = true

    /// Enough for two small commands.
    static let minAllowance = 800

    package static let unlimited = DiskLimits()
}
