/// One host's clocks as functions of world time: a monotonic clock with its own rate and offset,
/// and a wall clock that can jump.
package struct HostClock: Sendable {
    /// How much faster than world time the host's clocks run, in parts per million.
    package let drift: Int64
    /// The monotonic clock's reading at the start of the run.
    let offset: Int64
    /// The wall clock's reading at the start of the run, in nanoseconds since 1970. A jump changes
    /// it.
    package var wallOffset: Int64

    package init(drift: Int64, offset: Int64, wallOffset: Int64) {
        precondition(abs(drift) < 500_000, "a clock's drift is under 50%")
        self.drift = drift
        self.offset = offset
        self.wallOffset = wallOffset
    }

    /// The monotonic clock's reading at this world time.
    package func monotonic(at world: Int64) -> Instant {
        Instant(nanoseconds: offset + world + world * drift / 1_000_000)
    }

    /// The earliest world time at which the monotonic clock reads at least `instant`.
    package func world(of instant: Instant) -> Int64 {
        let elapsed = instant.nanoseconds - offset
        let (product, overflow) = elapsed.multipliedReportingOverflow(by: 1_000_000)
        guard !overflow else { return .max }
        var world = product / (1_000_000 + drift)
        while monotonic(at: world) < instant { world += 1 }
        return world
    }

    /// The wall clock's reading at this world time.
    package func wall(at world: Int64) -> WallTime {
        let nanoseconds = monotonic(at: world).nanoseconds - offset + wallOffset
        return WallTime(milliseconds: nanoseconds / 1_000_000)
    }
}
