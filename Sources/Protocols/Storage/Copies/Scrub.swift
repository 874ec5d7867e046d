/// Schedules the passes in which a node reads all its blocks, or all its images, to find damage.
///
/// ```
/// background pass ──► rest ──► background pass ...     at a bounded rate
///      └─► verify: rewind ──► one pass ──► rest        at the speed of the disk
/// ```
///
/// The owner keeps the position, performs each step, and calls `onRead` when it is done.
package struct Scrub: Equatable, Sendable {
    package enum Step: Equatable, Sendable {
        /// Return to the first item.
        case rewind
        /// Read about this many bytes.
        case read(bytes: Int)
    }

    /// What a step has read.
    package struct Batch: Equatable, Sendable {
        package var count = 0
        package var bytes = 0
        /// The next step begins with the first item again.
        package var isLast = false
        /// The owner could not record some of the damage.
        package var hasSkippedDamage = false

        package init() {}
    }

    private enum Mode: Equatable, Sendable {
        case background
        case requested
        case rewinding
        case verifying(count: Int)
    }

    private let idleTime: Interval
    private var mode = Mode.background
    private var isReading = false
    /// When the background pass continues.
    private var dueAt = Instant.zero
    private var bytesPerPeriod = Self.minBytesPerPeriod
    private var hasSkippedDamage = false
    /// The last finished pass has recorded all the damage that it found.
    package private(set) var isExhaustive = true

    /// 1 MiB a second.
    private static let minBytesPerPeriod = 256 << 10
    /// More data is read faster, so that a pass takes five days.
    private static let maxPeriodsPerPass = 5 * 86_400 * 4
    private static let verificationBytes = 4 << 20
    /// The rest between two passes, in multiples of `idleTime`. By default, that is a day.
    private static let restFactor: Int64 = 1_440

    package init(idleTime: Interval) { self.idleTime = idleTime }

    /// How many items a verification has read; nil unless one is in progress.
    package var verifiedCount: Int? {
        switch mode {
        case .background: nil
        case .requested, .rewinding: 0
        case .verifying(let count): count
        }
    }

    /// Does nothing while an earlier verification is in progress.
    package mutating func verify() { if mode == .background { mode = .requested } }

    /// Call it once per `NodeStorage.period`, and whenever a verification can continue.
    package mutating func nextStep(storedBytes: Int, at now: Instant) -> Step? {
        guard !isReading, mode != .background || dueAt <= now && storedBytes > 0 else { return nil }
        isReading = true
        switch mode {
        case .background:
            bytesPerPeriod = max(Self.minBytesPerPeriod, storedBytes / Self.maxPeriodsPerPass)
            return .read(bytes: bytesPerPeriod)
        case .requested, .rewinding:
            mode = .rewinding
            return .rewind
        case .verifying: return .read(bytes: Self.verificationBytes)
        }
    }

    package mutating func onRead(_ batch: Batch, at now: Instant) {
        isReading = false
        hasSkippedDamage = hasSkippedDamage || batch.hasSkippedDamage
        switch mode {
        case .background, .requested:
            // An item may be larger than the bytes of a period, which the next ones make up for.
            let percent = Int64(100 * batch.bytes / bytesPerPeriod)
            dueAt = max(dueAt, now - NodeStorage.period) + NodeStorage.period * percent / 100
        case .rewinding:
            mode = .verifying(count: 0)
            hasSkippedDamage = false
        case .verifying(let count):
            mode = batch.isLast ? .background : .verifying(count: count + batch.count)
        }
        guard batch.isLast else { return }
        isExhaustive = !exchange(&hasSkippedDamage, with: false)
        dueAt = now + idleTime * (isExhaustive ? Self.restFactor : 1)
    }
}
