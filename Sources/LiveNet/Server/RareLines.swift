/// Limits log lines about events that clients or peers can cause at will: one line in ten seconds for
/// each kind of event. A faulty client may cause thousands of events a second.
struct RareLines {
    private static let pause = Interval.seconds(10)

    private var lines: [String: (at: Instant, count: UInt64, silent: Int)] = [:]

    /// How often `what` has happened, and how many lines about it were left out since the last one; `nil`
    /// if this line must be left out, too.
    mutating func admit(_ what: String, _ now: Instant) -> (count: UInt64, silent: Int)? {
        let last = lines[what] ?? (.zero, 0, 0)
        let count = last.count + 1
        // Some lines name what clients ask for.
        if lines.count >= 10_000 { lines.removeAll() }
        if last.count > 0, now < last.at + Self.pause {
            lines[what] = (last.at, count, last.silent + 1)
            return nil
        }
        lines[what] = (now, count, 0)
        return (count, last.silent)
    }
}
