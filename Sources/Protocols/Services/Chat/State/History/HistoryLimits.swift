/// How much history a room keeps.
///
/// Members may be configured differently. The limits in the log apply, and a leader whose
/// configuration differs replaces them.
///
/// So they can change with each leader while the nodes' settings are being changed. Limits in every
/// command would add bytes to each entry. The initial limits, in `StateLimits`, are part of the
/// log's format, and never change.
public struct HistoryLimits: Equatable, Sendable {
    /// The maximum number of messages; at least 1.
    public var count: Int
    /// The maximum total size of the messages; at least 1.
    public var bytes: Int
    /// How long, in cluster time, a room keeps a message; zero for no limit.
    public var age: Interval

    /// The `count` or `bytes` that stands for no limit.
    public static let unlimited = 1 << 61

    package init(count: Int, bytes: Int, age: Interval) {
        self.count = count
        self.bytes = bytes
        self.age = age
    }

    /// The limits that a node's settings state. A setting that is missing, or 0, limits nothing.
    package static func configured(count: Int? = nil, bytes: Int? = nil, age: Interval? = nil)
        -> HistoryLimits
    {
        func limit(_ setting: Int?) -> Int { setting == 0 ? unlimited : setting ?? unlimited }
        return HistoryLimits(count: limit(count), bytes: limit(bytes), age: age ?? .zero)
    }
}

extension HistoryLimits: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(UInt64(count))
        writer.write(UInt64(bytes))
        writer.write(signed: age.nanoseconds)
    }

    /// Throws if a limit is out of range.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        let count = try reader.number()
        let bytes = try reader.number()
        let age = Interval(nanoseconds: try reader.signed())
        let bound = UInt64(1) << 62
        guard count > 0, bytes > 0, count < bound, bytes < bound, age >= .zero else {
            throw .malformed
        }
        self.init(count: Int(count), bytes: Int(bytes), age: age)
    }
}

extension StateLimits {
    public var history: HistoryLimits {
        get { HistoryLimits(count: historyCount, bytes: historyBytes, age: historyAge) }
        set {
            historyCount = newValue.count
            historyBytes = newValue.bytes
            historyAge = newValue.age
        }
    }
}
