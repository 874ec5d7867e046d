import Protocols

/// Splits streamed input, such as standard input, into lines of UTF-8.
///
/// A line is returned as soon as it is terminated by LF, CR LF or CR, so a program can follow a
/// log. An invalid line is rejected with its number, and other lines are unaffected.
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

    private let limit: Int
    /// The number of the next line.
    public private(set) var number = 1
    /// The unterminated line, up to one byte beyond the limit.
    private var bytes: [UInt8] = []
    private var endedWithCR = false
    /// True if the first part had a NUL byte, which rejects all lines. A line of UTF-16 need not
    /// have one of its own: 你好 would be read as `` `O}Y ``.
    private var isBinary: Bool?

    /// `limit` is the maximum length of a line in bytes.
    public init(limit: Int) { self.limit = limit }

    /// Adds input, and returns the lines that it completes.
    public mutating func append(_ part: [UInt8]) -> [Line] {
        isBinary = isBinary ?? part.contains(0)
        var lines: [Line] = []
        for byte in part {
            let followsCR = exchange(&endedWithCR, with: byte == 0x0D)
            if byte == 0x0D || byte == 0x0A && !followsCR {
                lines.append(endLine())
            } else if byte != 0x0A, bytes.count <= limit {
                bytes.append(byte)
            }
        }
        return lines
    }

    /// Ends the input, and returns the last line if it was unterminated.
    public mutating func end() -> [Line] { bytes.isEmpty ? [] : [endLine()] }

    private mutating func endLine() -> Line {
        defer {
            number += 1
            bytes = []
        }
        guard isBinary != true else {
            return rejected("the input has NUL bytes, as UTF-16 does: save the text as UTF-8")
        }
        guard bytes.count <= limit else {
            return rejected("line \(number) is longer than \(limit) bytes")
        }
        do {
            let text = try TextFile.decode(bytes[...], number: number)
            return Line(number: number, text: text, error: nil)
        } catch { return rejected("\(error)") }
    }

    private func rejected(_ reason: String) -> Line {
        Line(number: number, text: nil, error: reason)
    }
}
