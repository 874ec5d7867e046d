/// The properties that all simulated clients share.
package protocol ClientMachine {
    var deadline: Instant? { get }
    var isSatisfied: Bool { get }
    var unexpectedAnswer: String? { get }
    var answerCount: Int { get }
    var statusDescription: String { get }
}

extension Instant {
    /// The nearest multiple of `period` that is later than `now`.
    package func rounded(to period: Interval, after now: Instant) -> Instant {
        let step = period.nanoseconds
        return Instant(
            nanoseconds: max((nanoseconds + step / 2) / step, now.nanoseconds / step + 1) * step)
    }
}
