/// Controls how fast a queue delivers, across all workers.
public struct QueueSettings: Wire {
    /// A paused queue accepts messages, but delivers none.
    public var isPaused = false
    /// The maximum number of deliveries in any interval of length `per`; nil for no limit.
    public var rate: Int?
    public var per = Interval.seconds(1)

    public static let rates = 1...1_000_000
    public static let periods = Interval.milliseconds(1)...Queues.maxDelay

    public init() {}

    public func write(to writer: inout ByteWriter) { writer.write(fields: isPaused, rate, per) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        isPaused = try reader.read()
        rate = try reader.read()
        per = try reader.read()
        guard Self.rates.contains(rate ?? 1), Self.periods.contains(per) else { throw .malformed }
    }
}

/// A change of a queue's settings. Nil leaves a setting as it is.
public struct QueueSettingsChange: Wire {
    public var isPaused: Bool?
    /// 0 removes the limit, and resets `per` unless that is given too.
    public var rate: Int?
    public var per: Interval?

    public init(isPaused: Bool? = nil, rate: Int? = nil, per: Interval? = nil) {
        self.isPaused = isPaused
        self.rate = rate
        self.per = per
    }

    func validate() throws(FieldError) {
        if let rate, rate != 0 { try ensure("rate", rate, in: QueueSettings.rates) }
        if let per { try ensure("per", per, in: QueueSettings.periods) }
    }

    /// True if it can only bring settings back to their defaults.
    var isReset: Bool { isPaused != true && rate ?? 0 == 0 && per == nil }

    public func write(to writer: inout ByteWriter) { writer.write(fields: isPaused, rate, per) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(isPaused: try reader.read(), rate: try reader.read(), per: try reader.read())
    }
}

/// Enforces a queue's settings, with a sliding window of recent deliveries.
///
/// Time is divided into slots of `per / 64`. The deliveries of one slot count as if they had all
/// happened with the last of them. So memory is bounded, the rate is never exceeded, and a delivery
/// is held back for at most one slot longer than necessary.
///
/// A provisional delivery counts even if it is never confirmed.
struct Throttle: Wire {
    private struct Slot: Wire {
        var last: ClusterTime
        var count: Int

        init(last: ClusterTime, count: Int) {
            self.last = last
            self.count = count
        }

        func write(to writer: inout ByteWriter) { writer.write(fields: last, count) }

        init(from reader: inout ByteReader) throws(DecodeError) {
            self.init(last: try reader.read(), count: try reader.read())
            guard (1...Int(Int32.max)).contains(count) else { throw .malformed }
        }
    }

    private(set) var settings = QueueSettings()
    /// Oldest first. Empty without a rate.
    private var window: [Slot] = []

    private static let slotsPerPeriod: Int64 = 64

    init() {}

    var isDefault: Bool { settings == QueueSettings() }

    /// Estimated memory use, with a full window.
    var byteCount: Int { isDefault ? 0 : 1_200 }

    mutating func apply(_ change: QueueSettingsChange) {
        let per = settings.per
        settings.isPaused = change.isPaused ?? settings.isPaused
        if change.rate == 0 {
            settings.rate = nil
            settings.per = QueueSettings().per
            window = []
        } else {
            settings.rate = change.rate ?? settings.rate
        }
        settings.per = change.per ?? settings.per
        // Slots of different lengths would pile up.
        if settings.per != per, let last = window.last?.last {
            window = [Slot(last: last, count: window.reduce(0) { $0 + $1.count })]
        }
    }

    /// How many messages may be delivered now.
    func allowance(at stamp: ClusterTime) -> Int {
        guard !settings.isPaused else { return 0 }
        guard let rate = settings.rate else { return .max }
        let used = window.reduce(0) { $1.last + settings.per > stamp ? $0 + $1.count : $0 }
        return max(0, rate - used)
    }

    /// The first time from `stamp` on at which a message may be delivered; nil while paused.
    func nextOpening(from stamp: ClusterTime) -> ClusterTime? {
        guard !settings.isPaused else { return nil }
        var used = 0
        for slot in window.reversed() {
            used += slot.count
            if used >= settings.rate ?? .max { return max(stamp, slot.last + settings.per) }
        }
        return stamp
    }

    mutating func recordDeliveries(_ count: Int, at stamp: ClusterTime) {
        guard settings.rate != nil, count > 0 else { return }
        let per = settings.per
        window.removeAll { $0.last + per <= stamp }
        let length = per.nanoseconds / Self.slotsPerPeriod
        if let slot = window.last, slot.last.nanoseconds / length == stamp.nanoseconds / length {
            window[window.count - 1] = Slot(last: stamp, count: slot.count + count)
        } else {
            window.append(Slot(last: stamp, count: count))
        }
    }

    func write(to writer: inout ByteWriter) { writer.write(fields: settings, window) }

    init(from reader: inout ByteReader) throws(DecodeError) {
        settings = try reader.read()
        window = try reader.read()
    }
}
