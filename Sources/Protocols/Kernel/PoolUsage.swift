/// How full a resource is that all callers share, and who holds the most of it.
public struct PoolUsage: Equatable, Sendable {
    /// The name in logs and metrics, such as `state`.
    public let name: String
    /// How much is in use, in bytes or items.
    public let used: Int
    /// How much there is; 0 if the pool has no limit.
    public let limit: Int
    /// The caller who holds the most. Nil if that is not known, or if the pool is not nearly exhausted.
    public let caller: String?

    /// Describes a pool. `caller` may be expensive: it is only evaluated if the pool is nearly exhausted.
    public init(_ name: String, used: Int, limit: Int, caller: @autoclosure () -> String?) {
        self.name = name
        self.used = used
        self.limit = limit
        self.caller = PoolUsage.isNearlyExhausted(used: used, limit: limit) ? caller() : nil
    }

    /// True from 85 % on, which is before the reserve begins.
    public var isNearlyExhausted: Bool { PoolUsage.isNearlyExhausted(used: used, limit: limit) }

    private static func isNearlyExhausted(used: Int, limit: Int) -> Bool {
        limit > 0 && used >= limit - limit / 20 * 3
    }
}
