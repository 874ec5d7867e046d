/// Decodes and normalizes text files as editors, spreadsheets and Windows save them.
///
/// Settings, scenarios, JSON and JSON Lines are all read through this type, so a file means the
/// same however it was saved. A leading byte order mark is dropped, lines may end in LF, CRLF or
/// CR, and UTF-16 is accepted if it has a byte order mark. Any other input must be UTF-8; the error
/// names the first invalid line.
public enum TextFile {
    /// The reason that bytes are not valid text.
    public enum Fault: Error, Equatable, CustomStringConvertible {
        /// The first line that is not valid UTF-8, counting from 1.
        case notUTF8(line: Int)
        /// The file is UTF-16 and has an odd length or an unpaired surrogate.
        case brokenUTF16
        /// The line contains a NUL byte.
        case binary(line: Int)

        public var description: String {
            switch self {
            case .notUTF8(let line): "line \(line) is not UTF-8: save the file as UTF-8"
            case .brokenUTF16: "the file is not valid UTF-16: save the file as UTF-8"
            case .binary(let line):
                "line \(line) has a NUL byte: this is binary data, or UTF-16 without a byte order mark"
            }
        }
    }

    /// Decodes a file to a string with LF line endings and no byte order mark.
    public static func read(_ bytes: [UInt8]) throws(Fault) -> String {
        if bytes.starts(with: [0xFF, 0xFE]) { return try utf16(bytes) { $0 | $1 << 8 } }
        if bytes.starts(with: [0xFE, 0xFF]) { return try utf16(bytes) { $0 << 8 | $1 } }
        let text =
            bytes.starts(with: byteOrderMark) ? Array(bytes.dropFirst(byteOrderMark.count)) : bytes
        guard UTF8Validator.isValid(text) else {
            let valid = lines(of: text).prefix { UTF8Validator.isValid(Array($0)) }
            throw .notUTF8(line: valid.count + 1)
        }
        if let index = text.firstIndex(of: 0) {
            throw .binary(line: lines(of: Array(text[..<index])).count)
        }
        return normalized(String(decoding: text, as: UTF8.self))
    }

    /// Converts line endings to LF and drops a leading byte order mark.
    public static func normalized(_ text: String) -> String {
        var text = text
        if text.unicodeScalars.first == "\u{FEFF}" { text.unicodeScalars.removeFirst() }
        guard text.utf8.contains(UInt8(ascii: "\r")) else { return text }
        return lines(of: Array(text.utf8)).map { String(decoding: $0, as: UTF8.self) }
            .joined(separator: "\n")
    }

    /// Splits at line endings and drops them. The bytes after the last line ending are also a line,
    /// even if there are none.
    public static func lines(of bytes: [UInt8]) -> [ArraySlice<UInt8>] {
        var lines: [ArraySlice<UInt8>] = []
        var start = 0
        var index = 0
        while index < bytes.count {
            defer { index += 1 }
            guard bytes[index] == 0x0A || bytes[index] == 0x0D else { continue }
            lines.append(bytes[start..<index])
            if bytes[index] == 0x0D, index + 1 < bytes.count, bytes[index + 1] == 0x0A {
                index += 1
            }
            start = index + 1
        }
        return lines + [bytes[start...]]
    }

    /// U+FEFF in UTF-8.
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    private static func utf16(
        _ bytes: [UInt8], _ unit: (UInt16, UInt16) -> UInt16
    ) throws(Fault) -> String {
        guard bytes.count.isMultiple(of: 2) else { throw .brokenUTF16 }
        let units = stride(from: 2, to: bytes.count, by: 2).map {
            unit(UInt16(bytes[$0]), UInt16(bytes[$0 + 1]))
        }
        guard let text = String(validating: units, as: UTF16.self) else { throw .brokenUTF16 }
        return normalized(text)
    }
}
