/// Tracks whether this node's disk takes images, and which other members have said that theirs does not.
///
/// Only a test write ends a failure. A repair in place succeeds even on a full disk, and once uploads
/// fail, there may be no other write at all.
struct ImageDiskHealth: Equatable, Sendable {
    private struct Failure: Equatable, Sendable {
        /// A shorter test could fit where the pieces do not.
        var bytes: Int
        /// Nil while a test is in progress.
        var nextTestAt: Instant?
        /// A write has failed since that test was issued.
        var hasRecurred = false
    }

    private var failure: Failure?
    /// The oldest pending file operation, and since when it has been that.
    private var oldestOperation: UInt64?
    private var oldestSince = Instant.zero
    private var isHung = false
    private var nextReportAt = Instant.zero
    /// When each of the other members last reported its disk.
    private var reports = SortedMap<NodeID, Instant>()

    private static let testPeriod = Interval.seconds(5)
    private static let hangTimeout = Interval.seconds(10)
    private static let reportPeriod = Interval.seconds(1)
    private static let reportLife = Interval.seconds(5)

    var trouble: ImageDiskReport.Trouble? { isHung ? .hung : failure == nil ? nil : .failing }

    func hasReported(_ member: NodeID) -> Bool { reports[member] != nil }

    mutating func recordFailure(of bytes: Int, at now: Instant) {
        var next = failure ?? Failure(bytes: bytes, nextTestAt: now + Self.testPeriod)
        next.bytes = max(next.bytes, bytes)
        next.hasRecurred = next.nextTestAt == nil
        failure = next
    }

    mutating func recordTest(hasSucceeded: Bool, at now: Instant) {
        guard let last = failure else { return }
        let hasRecovered = hasSucceeded && !last.hasRecurred
        failure = hasRecovered ? nil : Failure(bytes: last.bytes, nextTestAt: now + Self.testPeriod)
    }

    mutating func recordReport(of member: NodeID, at now: Instant) { reports[member] = now }

    mutating func update(oldestOperation number: UInt64?, at now: Instant) {
        if exchange(&oldestOperation, with: number) != number { oldestSince = now }
        isHung = number != nil && now - oldestSince >= Self.hangTimeout
        for (member, time) in reports where now - time >= Self.reportLife { reports[member] = nil }
    }

    /// The length of the test write that must be issued now, if any.
    mutating func takeTest(at now: Instant) -> Int? {
        guard let due = failure?.nextTestAt, due <= now else { return nil }
        failure?.nextTestAt = nil
        return failure?.bytes
    }

    /// True if the other members must be told now.
    mutating func takeReport(at now: Instant, isRefused: Bool = false) -> Bool {
        guard trouble != nil || isRefused, nextReportAt <= now else { return false }
        nextReportAt = now + Self.reportPeriod
        return true
    }
}
