import ProgramKit

/// A log-linear histogram of durations. The relative error is at most 1.6%, and the cost does not
/// depend on the number of samples.
struct Histogram {
    /// The number of buckets per power of two.
    private static let subBuckets = 64
    private var counts = [UInt64](repeating: 0, count: 60 * subBuckets)
    private(set) var count: UInt64 = 0
    private(set) var maximum: Int64 = 0

    /// Adds a sample. Negative values count as 0.
    mutating func add(_ value: Int64) {
        let value = max(0, value)
        counts[Self.bucket(value)] += 1
        count += 1
        maximum = max(maximum, value)
    }

    /// The median, 99th percentile and maximum, for samples in nanoseconds.
    var summary: String {
        "p50 \(milliseconds(quantile(0.5))) ms, p99 \(milliseconds(quantile(0.99))) ms, "
            + "max \(milliseconds(maximum)) ms"
    }

    /// The same as JSON, in milliseconds. `suffix` is appended to each name.
    func json(suffix: String = "") -> JSONFields {
        [
            "p50" + suffix: JSONLiteral(milliseconds(quantile(0.5))),
            "p99" + suffix: JSONLiteral(milliseconds(quantile(0.99))),
            "max" + suffix: JSONLiteral(milliseconds(maximum)),
        ]
    }

    /// The smallest value that `fraction` of the samples do not exceed, or 0 if there are none.
    func quantile(_ fraction: Double) -> Int64 {
        guard count > 0 else { return 0 }
        let rank = max(1, UInt64((Double(count) * fraction).rounded(.up)))
        var cumulative: UInt64 = 0
        for index in counts.indices {
            cumulative += counts[index]
            if cumulative >= rank { return min(maximum, Self.upperBound(index)) }
        }
        return maximum
    }

    private static func bucket(_ value: Int64) -> Int {
        guard value >= subBuckets else { return Int(value) }
        let shift = 63 - 6 - value.leadingZeroBitCount
        return (shift + 1) * subBuckets + Int(value >> Int64(shift)) - subBuckets
    }

    private static func upperBound(_ bucket: Int) -> Int64 {
        guard bucket >= subBuckets else { return Int64(bucket) }
        let shift = bucket / subBuckets - 1
        return (Int64(bucket % subBuckets + subBuckets + 1) << Int64(shift)) - 1
    }
}
