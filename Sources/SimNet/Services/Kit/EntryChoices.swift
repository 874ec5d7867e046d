/// The decisions of one entry that the model takes from the `Witness`, which sets them.
public struct EntryChoices: Sendable {
    public var reachesWorkLimit = false
    public var hasSealedJobs = false
    public var callBytes = Int.max
    /// The jobs in the block that the entry gives up.
    public var givenUpJobs: PayloadUsers?
    /// The witness's early stops, from the first one that the model has not reached or permitted.
    public var unexplainedStops: ArraySlice<Int> = []
    /// The entry's command was refused, but has changed the members. They have no model.
    public var hasChangedMembersInVain = false
    private var stopPointCount = 0

    /// An answer ends once its jobs are in this many blocks.
    public static let blocksPerAnswer = 17

    public init() {}

    /// Whether the entry stops at this point. Each call matches one of `AppliedEntry.stops(if:)`.
    public mutating func stops(isPermitted: Bool) -> Bool {
        defer { stopPointCount += 1 }
        guard isPermitted, unexplainedStops.first == stopPointCount else { return false }
        unexplainedStops.removeFirst()
        return true
    }

    public mutating func isWorkSpent() -> Bool { stops(isPermitted: reachesWorkLimit) }

    public mutating func isNextJobUnread() -> Bool { stops(isPermitted: hasSealedJobs) }

    /// True if a `receive` gets no more than these jobs, because they are in too many blocks.
    public mutating func endsAnswer(afterJobs count: Int, bytes: Int) -> Bool {
        let blocks = count + bytes / maximumSnapshotChunk
        return stops(isPermitted: hasSealedJobs && blocks >= Self.blocksPerAnswer)
    }
}
