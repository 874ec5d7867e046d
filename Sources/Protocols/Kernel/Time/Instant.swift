/// A point on one node's monotonic clock, in nanoseconds since an arbitrary origin.
///
/// Instants from different nodes are never compared. Monotonic time never decreases.
public struct Instant: Hashable, Comparable, Sendable {
    public var nanoseconds: Int64

    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    public static let zero = Instant(nanoseconds: 0)
    /// Later than any instant a clock reaches (292 years).
    public static let distantFuture = Instant(nanoseconds: .max)

    public static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }
    public static func + (a: Instant, interval: Interval) -> Instant {
        Instant(nanoseconds: a.nanoseconds &+ interval.nanoseconds)
    }
    public static func - (a: Instant, interval: Interval) -> Instant {
        Instant(nanoseconds: a.nanoseconds &- interval.nanoseconds)
    }
    public static func - (a: Instant, b: Instant) -> Interval {
        Interval(nanoseconds: a.nanoseconds &- b.nanoseconds)
    }
}

/// A duration in nanoseconds. It takes 64 bits, whereas `Swift.Duration` takes 128.
public struct Interval: Hashable, Comparable, Sendable {
    public var nanoseconds: Int64

    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    public static let zero = Interval(nanoseconds: 0)
    public static func microseconds(_ n: Int64) -> Interval { Interval(nanoseconds: n * 1_000) }
    public static func milliseconds(_ n: Int64) -> Interval { Interval(nanoseconds: n * 1_000_000) }
    public static func seconds(_ n: Int64) -> Interval { Interval(nanoseconds: n * 1_000_000_000) }

    /// Rounded toward zero.
    public var milliseconds: Int64 { nanoseconds / 1_000_000 }

    public static func < (a: Interval, b: Interval) -> Bool { a.nanoseconds < b.nanoseconds }
    public static func + (a: Interval, b: Interval) -> Interval {
        Interval(nanoseconds: a.nanoseconds &+ b.nanoseconds)
    }
    public static func - (a: Interval, b: Interval) -> Interval {
        Interval(nanoseconds: a.nanoseconds &- b.nanoseconds)
    }
    public static func * (a: Interval, factor: Int64) -> Interval {
        Interval(nanoseconds: a.nanoseconds &* factor)
    }
    public static func / (a: Interval, divisor: Int64) -> Interval {
        Interval(nanoseconds: a.nanoseconds / divisor)
    }
}

/// A point on the cluster's replicated clock, in nanoseconds. It is equal on all replicas that have
/// applied the same entry, and unaffected by wall-clock jumps.
///
/// It is the timestamp of the last applied entry plus the time elapsed since on the leader's
/// monotonic clock. Leases use no other clock. A *calendar time* has this type too, and also counts
/// the time without a leader; see `Service.countsDowntime`.
public struct ClusterTime: Hashable, Comparable, Sendable {
    /// Nanoseconds since the cluster was bootstrapped, excluding time without a leader.
    public var nanoseconds: Int64

    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    public static let zero = ClusterTime(nanoseconds: 0)

    public static func < (a: ClusterTime, b: ClusterTime) -> Bool { a.nanoseconds < b.nanoseconds }
    public static func + (a: ClusterTime, interval: Interval) -> ClusterTime {
        ClusterTime(nanoseconds: a.nanoseconds &+ interval.nanoseconds)
    }
    public static func - (a: ClusterTime, b: ClusterTime) -> Interval {
        Interval(nanoseconds: a.nanoseconds &- b.nanoseconds)
    }
}

/// A wall-clock reading, in milliseconds since 1970 UTC. Leases never depend on it.
public struct WallTime: Hashable, Comparable, Sendable {
    public var milliseconds: Int64

    public init(milliseconds: Int64) { self.milliseconds = milliseconds }

    public static func < (a: WallTime, b: WallTime) -> Bool { a.milliseconds < b.milliseconds }
}
