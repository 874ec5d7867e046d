/// The utilization of a resource that all callers share, and its largest consumer.
public struct PoolUsage: Equatable, Sendable {
    /// The name in logs and metrics, such as `state`.
    public let name: String
    /// The amount in use, in bytes or items.
    public let used: Int
    /// The capacity; 0 if the pool is unlimited.
    public let limit: Int
    /// The largest consumer. Nil if it is unknown or the pool is not nearly exhausted.
    public let caller: String?

    /// `caller` may be expensive to compute: it is evaluated only if the pool is nearly exhausted.
    public init(_ name: String, used: Int, limit: Int, caller: @autoclosure () -> String?) {
        self.name = name
        self.used = used
        self.limit = limit
        self.caller = PoolUsage.isNearlyExhausted(used: used, limit: limit) ? caller() : nil
    }

    /// True at 85% utilization or more, which is below the start of the reserve.
    public var isNearlyExhausted: Bool { PoolUsage.isNearlyExhausted(used: used, limit: limit) }

    private static func isNearlyExhausted(used: Int, limit: Int) -> Bool {
        limit > 0 && used >= limit - limit / 20 * 3
    }
}
