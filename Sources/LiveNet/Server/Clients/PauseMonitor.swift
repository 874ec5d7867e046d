import LiveLoop
import Protocols
import Synchronization

/// Tells the client loops when the node's thread last came back from a long pause.
///
/// After a pause of the whole process, a client loop may read its sockets before the node's thread
/// has run. So that thread publishes when it is overdue, and each loop looks at its own clock.
final class PauseMonitor: Sendable {
    /// Clients do not give up sooner than this.
    private static let minPause = Interval.milliseconds(500)

    private let overdueAt = Atomic(Int64.max)
    private let resumedAt = Atomic(Int64.min)

    /// Called on the node's thread, which may now sleep until `deadline`.
    func endIteration(at now: Instant, deadline: Instant?) {
        if now.nanoseconds > overdueAt.load(ordering: .relaxed) {
            resumedAt.store(now.nanoseconds, ordering: .relaxed)
        }
        let overdue = deadline.map { (max(now, $0) + Self.minPause).nanoseconds } ?? .max
        overdueAt.store(overdue, ordering: .releasing)
    }

    /// `now` itself while the pause lasts; nil if there has been none.
    func lastPauseEnd(at now: Instant) -> Instant? {
        guard now.nanoseconds <= overdueAt.load(ordering: .acquiring) else { return now }
        let end = resumedAt.load(ordering: .relaxed)
        return end == .min ? nil : Instant(nanoseconds: end)
    }
}

extension ClientConnection {
    var lastPauseEnd: Instant? { server.pauses.lastPauseEnd(at: server.loop.now) }
    var hasClientHungUp: Bool { stream.hasPeerClosed }
}
