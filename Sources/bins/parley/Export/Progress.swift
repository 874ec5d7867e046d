import ProgramKit
import Protocols

/// Reports progress on standard error: at once, after a second, and then less and less often, so
/// that a run of hours does not flood a log.
struct Progress {
    private var pause = Interval.seconds(1)
    private var last: Instant?

    mutating func report(_ text: @autoclosure () -> String) {
        let now = NodeClient.now
        if let last {
            guard now - last >= pause else { return }
            pause = min(pause + pause, .seconds(30))
        }
        last = now
        Output.error(text())
    }

    /// `1 room`, `2 rooms`.
    static func count(_ number: Int, _ noun: String) -> String {
        "\(number) \(noun)\(number == 1 ? "" : "s")"
    }
}
