import ParleyKernel

/// Rate-limits log lines about events that clients or peers can trigger at will: one line every ten
/// seconds for each key. A faulty client may cause thousands of events per second.
package struct LogRateLimiter {
    private static let interval = Interval.seconds(10)

    private var lines: [String: (at: Instant, count: UInt64, suppressed: Int)] = [:]

    package init() {}

    /// Counts an event. Returns its total count and the number of lines suppressed since the last
    /// one was logged, or `nil` if this line should be suppressed too.
    package mutating func admit(_ key: String, _ now: Instant) -> (count: UInt64, suppressed: Int)?
    {
        let last = lines[key] ?? (.zero, 0, 0)
        let count = last.count + 1
        // Bound the table, because some keys contain client input.
        if lines.count >= 10_000 { lines.removeAll() }
        if last.count > 0, now < last.at + Self.interval {
            lines[key] = (last.at, count, last.suppressed + 1)
            return nil
        }
        lines[key] = (now, count, 0)
        return (count, last.suppressed)
    }
}
