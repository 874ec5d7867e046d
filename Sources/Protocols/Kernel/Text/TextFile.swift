/// Decodes settings, scenarios and other text that users supply. It must be UTF-8.
public enum TextFile {
    /// The first line that is not text, counting from 1.
    public enum Fault: Error, Equatable, CustomStringConvertible {
        case notUTF8(line: Int)
        /// UTF-16 without a byte order mark is often valid UTF-8, and only its NUL bytes show it.
        case binary(line: Int)

        public var description: String {
            switch self {
            case .notUTF8(let line): "line \(line) is not UTF-8: save the text as UTF-8"
            case .binary(let line):
                "line \(line) has a NUL byte, as UTF-16 does: save the text as UTF-8"
            }
        }
    }

    /// Decodes a file to a string with LF line endings and no byte order mark.
    public static func read(_ bytes: [UInt8]) throws(Fault) -> String {
        var lines: [String] = []
        for line in bytes.split(separator: 0x0A, omittingEmptySubsequences: false) {
            lines.append(try decode(line, number: lines.count + 1))
        }
        return normalized(lines.joined(separator: "\n"))
    }

    /// Decodes one line. The first may begin with a byte order mark, which is dropped.
    package static func decode(_ line: ArraySlice<UInt8>, number: Int) throws(Fault) -> String {
        guard !line.contains(0) else { throw .binary(line: number) }
        let hasMark = number == 1 && line.starts(with: "\u{FEFF}".utf8)
        guard let text = String(validating: line.dropFirst(hasMark ? 3 : 0), as: UTF8.self) else {
            throw .notUTF8(line: number)
        }
        return text
    }

    /// Converts line endings to LF.
    public static func normalized(_ text: String) -> String {
        guard text.utf8.contains(0x0D) else { return text }
        return text.split(omittingEmptySubsequences: false) { $0 == "\r\n" || $0 == "\r" }
            .joined(separator: "\n")
    }
}
