/// The offsets from UTC of one time zone, from 2025 on.
///
/// Times count seconds since 1970 UTC, and offsets seconds east of UTC.
public struct TimeZoneRules: Wire {
    private struct Transition: Wire {
        let at: Int
        /// The offset from then on.
        let offset: Int

        init(at: Int, offset: Int) {
            self.at = at
            self.offset = offset
        }

        func write(to writer: inout ByteWriter) { writer.write(fields: at, offset) }

        init(from reader: inout ByteReader) throws(DecodeError) {
            self.init(at: try reader.read(), offset: try reader.read())
        }
    }

    /// An interval with one offset. Nil stands for no start or no end.
    struct Period {
        let start: Int?
        let end: Int?
        let offset: Int
    }

    /// Such as `Europe/Berlin`.
    public let name: String
    /// The offset before the first transition.
    private var initialOffset: Int
    /// Ascending.
    private var transitions: [Transition] = []
    /// The POSIX TZ string for the times after the last transition; may be empty.
    private var footer = ""

    public static let utc = TimeZoneRules(name: "UTC", offset: 0)
    /// A zone that every time zone database has.
    public static let probeName = "Etc/UTC"

    /// January 1, 2025. Earlier transitions are left out, because schedules store their zone.
    private static let firstTime = 1_735_689_600
    private static let maxTransitions = 512
    /// RFC 8536, 3.2.
    static let offsets = -89_999...93_599

    /// A zone whose offset never changes.
    init(name: String, offset: Int) {
        self.name = name
        initialOffset = offset
    }

    /// A zone given by a POSIX TZ string with rules, such as `CET-1CEST,M3.5.0,M10.5.0/3`, which is
    /// also its name. Nil for any other text.
    public init?(posix text: String) {
        guard let rule = PosixTimeZone(text), rule.daylight != nil else { return nil }
        self.init(name: text, offset: rule.standardOffset)
        footer = text
        guard isValid else { return nil }
    }

    /// Parses a TZif file of version 2 or later (RFC 8536). Nil if it is malformed, or counts leap
    /// seconds.
    public init?(name: String, tzif: [UInt8]) {
        self.init(name: name, offset: 0)
        var reader = ByteReader(tzif)
        guard (try? read(tzif: &reader)) != nil, isValid else { return nil }
    }

    /// True if the text can be the name of a zone. Such a name is a relative path that stays within
    /// its directory.
    public static func isName(_ text: String) -> Bool {
        let parts = text.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        // `localtime` is whatever zone the machine is set to.
        return TextRules.hasValidNameLength(text) && text != "localtime"
            && parts.allSatisfy { part in
                !part.isEmpty
                    && part.allSatisfy {
                        (0x61...0x7A).contains($0 | 0x20) || "0123456789_+-".utf8.contains($0)
                    }
            }
    }

    private var isValid: Bool {
        TextRules.hasValidNameLength(name) && footer.utf8.count <= TextRules.maximumName
            && Self.offsets.contains(initialOffset) && transitions.count <= Self.maxTransitions
            && transitions.allSatisfy {
                Self.offsets.contains($0.offset) && (0..<1 << 40).contains($0.at)
            } && zip(transitions, transitions.dropFirst()).allSatisfy { $0.at < $1.at }
    }

    /// True for a POSIX TZ string without rules, such as `JST-9`.
    public static func isFixedOffset(_ text: String) -> Bool {
        PosixTimeZone(text).map { $0.daylight == nil } ?? false
    }

    /// A digest of the offsets until 2065. It does not depend on which changes a file lists, and
    /// which it leaves to its footer.
    public var fingerprint: UInt64 {
        var digest = Digest()
        var current = period(containing: Self.firstTime)
        digest.combine(current.offset)
        while let change = current.end, change < 3_000_000_000 {
            let previous = exchange(&current, with: period(containing: change))
            guard previous.offset != current.offset else { continue }
            digest.combine(change)
            digest.combine(current.offset)
        }
        return digest.value
    }

    func period(at time: WallTime) -> Period { period(containing: Int(time.milliseconds / 1_000)) }

    func period(containing time: Int) -> Period {
        var near = transitions
        if time >= (transitions.last?.at ?? .min), let rule = PosixTimeZone(footer) {
            // A rule's time of day may be a week away from its date, and so in another year.
            let year = CivilTime(WallTime(milliseconds: Int64(time) * 1_000)).year
            let ruled = (year - 2...year + 2).flatMap(rule.transitions)
                .filter { $0.at > (transitions.last?.at ?? .min) }.sorted { $0.at < $1.at }
            near = transitions.suffix(1) + ruled.map { Transition(at: $0.at, offset: $0.offset) }
        }
        let last = near.last { $0.at <= time }
        return Period(
            start: last?.at, end: near.first { $0.at > time }?.at,
            offset: last?.offset ?? initialOffset)
    }

    // MARK: TZif

    /// The counts in a TZif header (RFC 8536, 3.1).
    private struct Header {
        let leapSeconds: Int
        let times: Int
        let types: Int
        /// The size of the designations and indicators.
        let otherBytes: Int

        init(_ reader: inout ByteReader) throws(DecodeError) {
            guard try reader.take(4) == Array("TZif".utf8), try reader.byte() >= UInt8(ascii: "2")
            else { throw .malformed }
            try reader.skip(15)
            let indicators =
                try Int(reader.fixed32().byteSwapped) + Int(reader.fixed32().byteSwapped)
            leapSeconds = Int(try reader.fixed32().byteSwapped)
            times = Int(try reader.fixed32().byteSwapped)
            types = Int(try reader.fixed32().byteSwapped)
            otherBytes = indicators + Int(try reader.fixed32().byteSwapped)
        }
    }

    private mutating func read(tzif reader: inout ByteReader) throws(DecodeError) {
        // The first block has the same data with 32-bit times.
        let first = try Header(&reader)
        try reader.skip(
            5 * first.times + 6 * first.types + 8 * first.leapSeconds + first.otherBytes)
        let header = try Header(&reader)
        guard header.leapSeconds == 0, header.types > 0 else { throw .malformed }
        var times: [Int] = []
        for _ in 0..<header.times {
            times.append(Int(Int64(bitPattern: try reader.fixed64().byteSwapped)))
        }
        let types = try reader.take(header.times)
        var offsets: [Int] = []
        for _ in 0..<header.types {
            offsets.append(Int(Int32(bitPattern: try reader.fixed32().byteSwapped)))
            try reader.skip(2)
        }
        try reader.skip(header.otherBytes)
        guard try reader.byte() == 0x0A else { throw .malformed }
        footer = try reader.string(length: max(0, reader.remaining - 1))
        guard try reader.byte() == 0x0A, footer.isEmpty || PosixTimeZone(footer) != nil else {
            throw .malformed
        }
        initialOffset =
            times.isEmpty ? PosixTimeZone(footer)?.standardOffset ?? offsets[0] : offsets[0]
        for (time, type) in zip(times, types) {
            guard Int(type) < offsets.count else { throw .malformed }
            if time < Self.firstTime {
                initialOffset = offsets[Int(type)]
            } else {
                transitions.append(Transition(at: time, offset: offsets[Int(type)]))
            }
        }
    }

    // MARK: Encoding

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: name, initialOffset, transitions, footer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        name = try reader.read()
        initialOffset = try reader.read()
        transitions = try reader.values(limit: Self.maxTransitions)
        footer = try reader.read()
        guard isValid else { throw .malformed }
    }
}
