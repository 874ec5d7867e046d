/// Where a cluster's fences, versions and message numbers begin.
///
/// A cluster that was never restored counts from zero. A restored one must not repeat what the old
/// cluster issued after the backup, nor what an earlier restore has issued. Neither is in the
/// backup, so it continues from its founders' clocks.
public struct Numbering: Equatable, Sendable {
    /// The part of a chat message's sequence number that changes with each restore.
    public private(set) var epoch: UInt64
    /// Every number that this cluster issues is greater.
    public private(set) var floor: UInt64
    /// The entry whose position is `floor`.
    private var floorIndex = LogIndex.zero
    /// True from a restore until the first founder opens its session.
    public package(set) var isPending = false

    /// The years 2025 to 2099. A clock outside them is wrong.
    package static let plausibleTimes: ClosedRange<Int64> = 1_735_689_600_000...4_102_444_800_000
    /// More than a cluster can issue. The year 2100 still leaves 8 × 10^14 numbers below 2^53, and
    /// 2025 is above 3,000 of the epochs by which releases up to 1.3.0 counted.
    private static let numbersPerMillisecond: UInt64 = 2_000

    /// The numbering of a new cluster, or of one that a release up to 1.3.0 has restored.
    public init(epoch: UInt64 = 0) {
        self.epoch = epoch
        floor = epoch << 40
    }

    public var isRestored: Bool { epoch > 0 || isPending }

    /// The fence of the entry at this index.
    @inline(__always)
    public func position(at index: LogIndex) -> UInt64 {
        floor &+ index.rawValue &- floorIndex.rawValue
    }

    /// The numbering of a cluster that is founded at this time, and whose next entry follows `index`.
    package func continued(after index: LogIndex, at time: WallTime) -> Numbering {
        let range = Self.plausibleTimes
        let milliseconds = UInt64(min(max(time.milliseconds, range.lowerBound), range.upperBound))
        let byClock = milliseconds * Self.numbersPerMillisecond
        let last = position(at: index)
        var next = Numbering(epoch: epoch + epochStep(milliseconds))
        // If the backup is ahead of the clock, skip more than the old cluster can have issued since.
        next.floor = byClock > last ? byClock : last &+ milliseconds
        next.floorIndex = index
        return next
    }

    /// Clients compare epochs only for equality, and federation has 22 bits for them, which is too
    /// few for a time. So the step is a cycle of 14 minutes, beyond the 1,000 rounds of release 1.3.0.
    private func epochStep(_ milliseconds: UInt64) -> UInt64 {
        epoch < 1 << 21 ? 1_001 + milliseconds / 100 % 8_192 : 1
    }
}

extension Numbering: Wire {
    /// Precedes the fields of `ClusterFeature.clockNumbering`. It is no epoch.
    private static let addedFieldsMarker: UInt64 = 1 << 24

    /// True if the epoch alone describes it.
    package var isPlain: Bool { self == Numbering(epoch: epoch) }

    public func write(to writer: inout ByteWriter) {
        guard !isPlain else { return writer.write(epoch) }
        writer.write(fields: Self.addedFieldsMarker, epoch, floor, floorIndex, isPending)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(epoch: try reader.number())
        if epoch == Self.addedFieldsMarker {
            epoch = try reader.number()
            floor = try reader.number()
            floorIndex = try reader.read()
            isPending = try reader.read()
            guard !isPlain, floor < 1 << 63 else { throw .malformed }
        }
        guard epoch < Self.addedFieldsMarker else { throw .malformed }
    }
}
