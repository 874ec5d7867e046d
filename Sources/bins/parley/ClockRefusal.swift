import Glibc

/// A node has refused a token as expired or not yet valid. If its clock is wrong, other nodes accept
/// the token.
struct ClockRefusal {
    /// How far the node's clock is ahead of this machine's, in milliseconds.
    let offset: Int64

    /// Reads the node's time from the text of a `TokenError`; nil for any other message.
    init?(_ message: String) {
        guard let marker = message.firstRange(of: "; here it is ") else { return nil }
        let numbers = message[marker.upperBound...].split { !$0.isNumber }.compactMap { Int16($0) }
            .map { Int32($0) }
        guard numbers.count >= 6 else { return nil }
        var time = tm()
        (time.tm_year, time.tm_mon, time.tm_mday) = (numbers[0] - 1900, numbers[1] - 1, numbers[2])
        (time.tm_hour, time.tm_min, time.tm_sec) = (numbers[3], numbers[4], numbers[5])
        offset = Int64(timegm(&time)) * 1_000 - WallTime.now.milliseconds
    }

    /// True if the clocks differ by more than tokens allow.
    var isSkewed: Bool { abs(offset) > Access.leeway.milliseconds }
}
