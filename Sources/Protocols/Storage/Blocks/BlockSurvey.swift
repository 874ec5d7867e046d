/// The periodic comparison of the pack files with their index; see `BlockRequest.survey`.
struct BlockSurvey: Equatable, Sendable {
    /// When the survey continues; nil while the driver is at it.
    private var dueAt: Instant? = .zero
    /// The space in the packs that belongs to no block, and that no snapshot would free.
    private var deadBytes = 0

    private static let interval = Interval.seconds(1)

    /// True if the driver must be asked now.
    mutating func begin(at now: Instant) -> Bool {
        guard let time = dueAt, time <= now else { return false }
        dueAt = nil
        return true
    }

    mutating func finish(deadBytes: Int, at now: Instant) {
        dueAt = now + Self.interval
        self.deadBytes = min(max(deadBytes, 0), DiskUsage.maxBytes)
    }

    /// The measurement, with dead space counted as if another program had taken it.
    func excludingDeadSpace(_ measured: DiskUsage) -> DiskUsage {
        var usage = measured
        usage.files = max(usage.files - deadBytes, 0)
        return usage
    }
}
