/// Measures the time in which the node's thread did not listen, because it was busy or not running.
///
/// The start of each loop iteration is not counted, so that even a node that is always busy notices
/// a hung disk or a dead leader.
package struct PauseDetector: Sendable {
    private static let tolerance = Interval.milliseconds(100)
    private static let resolution = Interval.milliseconds(20)

    /// The time after this counts as a pause.
    private var dueAt = Instant.distantFuture
    private var pause = Interval.zero

    package init() {}

    /// The loop may now sleep until `deadline`.
    package mutating func endIteration(at now: Instant, deadline: Instant?) {
        advance(to: now)
        dueAt = max(now, deadline ?? now) + Self.tolerance
    }

    /// The pause since the last one that was taken, if any.
    package mutating func takePause(at now: Instant) -> Interval? {
        advance(to: now)
        return pause >= Self.resolution ? exchange(&pause, with: .zero) : nil
    }

    private mutating func advance(to now: Instant) {
        if now > dueAt { pause = pause + (now - exchange(&dueAt, with: now)) }
    }
}
