/// The rule by which callers share a pool: the last tenth is reserved for those who hold little.
///
/// ```
/// limit 1,000, in use 900   a caller may hold up to (1,000 - 900) / 8 = 12
/// limit 1,000, in use 960   a caller may hold up to (1,000 - 960) / 8 = 5
/// ```
///
/// The share shrinks with what is left, so several greedy callers together do not exhaust the pool either.
public enum Reserve {
    /// The usage at which the reserve begins.
    public static func start(limit: Int) -> Int { limit - limit / 10 }

    /// The state size at which the ledger starts recording.
    package static func meteringStart(limit: Int) -> Int { limit - limit / 5 }

    /// The maximum that one caller may hold once the reserve is in use.
    public static func share(used: Int, limit: Int) -> Int { max(limit - used, 0) / 8 }

    /// True if a caller who holds `held` may add `amount`. `held` is only evaluated within the reserve.
    public static func admits(
        _ amount: Int, held: @autoclosure () -> Int, used: Int, limit: Int
    ) -> Bool {
        used + amount <= start(limit: limit) || held() + amount <= share(used: used, limit: limit)
    }
}
