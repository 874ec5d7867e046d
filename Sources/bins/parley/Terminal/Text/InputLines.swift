/// Splits streamed input, such as standard input, into lines. `TextFile` does the same for a whole
/// file.
///
/// ## Overview
/// A line is returned as soon as it is terminated, so a program can follow a log. A byte order mark
/// is stripped, and selects UTF-16 if it says so. Lines end with LF, CR LF or CR.
///
/// ## Function
/// Invalid input is not repaired: the line is rejected with its number, and other lines are
/// unaffected.
public struct InputLines: Sendable {
    /// A decoded or rejected line.
    public struct Line: Equatable, Sendable {
        /// Starts at 1.
        public let number: Int
        /// The content without the line terminator; nil if the line is rejected.
        public let text: String?
        /// Why the line is rejected; nil if it is valid.
        public let error: String?

        public var isBlank: Bool { text?.allSatisfy(\.isWhitespace) == true }
    }

    private enum Encoding {
        case utf8
        case littleEndian
        case bigEndian
    }

    private let limit: Int
    private var encoding: Encoding?
    /// The number of the next line.
    public private(set) var number = 1
    /// The code units of the unterminated line.
    private var units: [UInt16] = []
    /// The length of that line, including units dropped beyond the limit.
    private var length = 0
    /// Undecoded bytes: a possible prefix of a byte order mark, or half of a UTF-16 code unit.
    private var rest: [UInt8] = []
    private var endedWithCR = false

    /// `limit` is the maximum length of a line in code units, which are bytes for UTF-8.
    public init(limit: Int) { self.limit = limit }

    /// Adds input, and returns the lines that it completes.
    public mutating func append(_ part: [UInt8]) -> [Line] {
        rest += part
        // Wait while the bytes could still be the start of a byte order mark.
        if encoding == nil, rest.count < 3,
            Self.byteOrderMarks.contains(where: { $0.bytes.starts(with: rest) && $0.bytes != rest })
        {
            return []
        }
        return read()
    }

    /// Ends the input, and returns the last line if it was unterminated.
    public mutating func end() -> [Line] {
        var lines = read()
        if !rest.isEmpty {
            lines.append(
                rejected("ends in the middle of a character of UTF-16: save the text as UTF-8"))
        } else if length > 0 {
            lines.append(endLine())
        }
        return lines
    }

    private static let byteOrderMarks: [(bytes: [UInt8], encoding: Encoding)] = [
        ([0xEF, 0xBB, 0xBF], .utf8), ([0xFF, 0xFE], .littleEndian), ([0xFE, 0xFF], .bigEndian),
    ]

    private mutating func read() -> [Line] {
        if encoding == nil, !rest.isEmpty {
            let mark = Self.byteOrderMarks.first { rest.starts(with: $0.bytes) }
            encoding = mark?.encoding ?? .utf8
            rest.removeFirst(mark?.bytes.count ?? 0)
        }
        var lines: [Line] = []
        let bytes = exchange(&rest, with: [])
        guard let encoding, encoding != .utf8 else {
            for byte in bytes { append(UInt16(byte), &lines) }
            return lines
        }
        for index in stride(from: 0, to: bytes.count - 1, by: 2) {
            let first = UInt16(bytes[index])
            let second = UInt16(bytes[index + 1])
            append(encoding == .littleEndian ? first | second << 8 : first << 8 | second, &lines)
        }
        if !bytes.count.isMultiple(of: 2) { rest = [bytes[bytes.count - 1]] }
        return lines
    }

    private mutating func append(_ unit: UInt16, _ lines: inout [Line]) {
        let isSecondHalf = endedWithCR && unit == 0x0A
        endedWithCR = unit == 0x0D
        if isSecondHalf { return }
        guard unit != 0x0A, unit != 0x0D else { return lines.append(endLine()) }
        length += 1
        if length <= limit { units.append(unit) }
    }

    private mutating func endLine() -> Line {
        let units = exchange(&units, with: [])
        let isWithinLimit = exchange(&length, with: 0) <= limit
        guard isWithinLimit else { return rejected("is longer than \(limit) bytes") }
        guard !units.contains(0) else {
            return rejected(
                "has a NUL byte: this is binary data, or UTF-16 without a byte order mark")
        }
        let text =
            encoding == .utf8
            ? String(validating: units.map { UInt8($0) }, as: UTF8.self)
            : String(validating: units, as: UTF16.self)
        guard let text else { return rejected("is not UTF-8: save the text as UTF-8") }
        defer { number += 1 }
        return Line(number: number, text: text, error: nil)
    }

    private mutating func rejected(_ reason: String) -> Line {
        defer { number += 1 }
        return Line(number: number, text: nil, error: "line \(number) \(reason)")
    }
}
