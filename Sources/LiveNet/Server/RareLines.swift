/// Rate-limits log lines about events that clients or peers can trigger at will: one line every ten
/// seconds for each key. A faulty client may cause thousands of events per second.
struct RareLines {
    private static let pause = Interval.seconds(10)

    private var lines: [String: (at: Instant, count: UInt64, silent: Int)] = [:]

    /// Counts an event. Returns its total count and the number of lines suppressed since the last
    /// one was logged, or `nil` if this line should be suppressed too.
    mutating func admit(_ what: String, _ now: Instant) -> (count: UInt64, silent: Int)? {
        let last = lines[what] ?? (.zero, 0, 0)
        let count = last.count + 1
        // Bound the table, because some keys contain client input.
        if lines.count >= 10_000 { lines.removeAll() }
        if last.count > 0, now < last.at + Self.pause {
            lines[what] = (last.at, count, last.silent + 1)
            return nil
        }
        lines[what] = (now, count, 0)
        return (count, last.silent)
    }
}
