/// Limits a node's signals to 8 MB per second, and a quarter of that at once. They share its links
/// and its thread with Raft.
///
/// The last tenth is a `Reserve` for the owners who have sent little in the current period.
struct SignalBudget: Equatable, Sendable {
    /// When the signals so far will be within the rate.
    private var drainedAt = Instant.zero
    private var periodEnd = Instant.zero
    private var bytesInPeriod = OwnerTotals()

    /// What delivering a signal to one client counts for.
    static let bytesPerReceiver = 8
    private static let nanosecondsPerByte: Int64 = 125
    private static let period = Interval.milliseconds(250)
    private static let limit = Int(period.nanoseconds / nanosecondsPerByte)

    /// Returns false if the signal does not fit. Without an owner, it may use the reserve.
    mutating func spend(_ bytes: Int, of owner: String?, _ now: Instant) -> Bool {
        if now >= periodEnd {
            periodEnd = now + Self.period
            bytesInPeriod = OwnerTotals()
        }
        let start = max(drainedAt, now)
        let used = Int((start - now).nanoseconds / Self.nanosecondsPerByte)
        guard used < Self.limit else { return false }
        if let owner, used > 0,
            !Reserve.admits(bytes, held: bytesInPeriod[owner], used: used, limit: Self.limit)
        {
            return false
        }
        drainedAt = start + Interval(nanoseconds: Self.nanosecondsPerByte * Int64(bytes))
        bytesInPeriod.add(bytes, to: owner)
        return true
    }
}
