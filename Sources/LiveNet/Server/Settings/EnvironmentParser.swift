/// Splits a file into assignments as systemd's `EnvironmentFile=` does (systemd.exec(5)).
///
/// It works on bytes, like systemd: only space, tab, CR and LF are white space, and both CR and LF
/// end a line.
struct EnvironmentParser {
    /// A comment, an assignment, or a line that is neither.
    struct Statement {
        enum Kind {
            case comment
            case assignment
            case other
        }

        var kind = Kind.other
        /// Its bytes in the file, without the line break at the end.
        var range: Range<Int>
        var name: [UInt8] = []
        var value: [UInt8] = []
        /// The value's unquoted bytes, with an underscore in place of each quoted string or escaped
        /// byte.
        var unquoted: [UInt8] = []
        /// The value has a `$` or a backquote where a shell would expand it.
        var hasExpansion = false
        /// A backslash was dropped that does not continue the line.
        var dropsBackslash = false
        /// A quote is still open at the end of the file.
        var hasOpenQuote = false
    }

    private let bytes: [UInt8]
    private let continuesComments: Bool
    private var offset = 0

    private static let backslash = UInt8(ascii: "\\")

    /// Before version 254, a backslash at the end of a comment continues it on the next line.
    init(_ bytes: [UInt8], systemdVersion: Int) {
        self.bytes = bytes
        continuesComments = systemdVersion < 254
    }

    static func isLineBreak(_ byte: UInt8) -> Bool { byte == 0x0A || byte == 0x0D }
    static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    /// The next statement; nil at the end of the file.
    mutating func next() -> Statement? {
        while let byte = peek, Self.isBlank(byte) || Self.isLineBreak(byte) { offset += 1 }
        let start = offset
        guard let first = take() else { return nil }
        var statement = Statement(range: start..<start)
        if first == UInt8(ascii: "#") || first == UInt8(ascii: ";") {
            statement.kind = .comment
            while let byte = takeInLine() {
                if byte == Self.backslash { _ = continuesComments ? take() : takeInLine() }
            }
        } else {
            // The first byte belongs to the name even if it is an equals sign.
            statement.name = [first]
            while statement.kind == .other, let byte = takeInLine() {
                if byte == UInt8(ascii: "=") {
                    statement.kind = .assignment
                } else {
                    statement.name.append(byte)
                }
            }
            while statement.name.last.map(Self.isBlank) == true { statement.name.removeLast() }
            if statement.kind == .assignment { readValue(into: &statement) }
        }
        statement.range = start..<offset
        return statement
    }

    /// Quotes are special only at the start of a value and directly after a quoted string.
    private mutating func readValue(into statement: inout Statement) {
        while let byte = peek, !Self.isLineBreak(byte) {
            if Self.isBlank(byte) {
                offset += 1
                statement.unquoted.append(byte)
            } else if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") {
                offset += 1
                readQuoted(until: byte, into: &statement)
            } else {
                return readUnquoted(into: &statement)
            }
        }
    }

    private mutating func readQuoted(until quote: UInt8, into statement: inout Statement) {
        let isDouble = quote == UInt8(ascii: "\"")
        statement.unquoted.append(UInt8(ascii: "_"))
        while let byte = take() {
            if byte == quote { return }
            guard isDouble, byte == Self.backslash else {
                if isDouble, beginsExpansion(byte) { statement.hasExpansion = true }
                statement.value.append(byte)
                continue
            }
            guard let escaped = take(), escaped != 0x0A else { continue }
            statement.value += "\"\\`$".utf8.contains(escaped) ? [escaped] : [byte, escaped]
        }
        statement.hasOpenQuote = true
    }

    private mutating func readUnquoted(into statement: inout Statement) {
        // Trailing blanks are removed, unless a backslash follows them.
        var length = statement.value.count
        while let byte = takeInLine() {
            if byte == Self.backslash {
                if let escaped = take(), !Self.isLineBreak(escaped) {
                    statement.value.append(escaped)
                    statement.unquoted.append(UInt8(ascii: "_"))
                    if !"\"'\\`$#".utf8.contains(escaped) { statement.dropsBackslash = true }
                } else if bytes[offset - 1] == 0x0D, peek == 0x0A {
                    // Only the CR is escaped: the LF ends the value.
                    statement.dropsBackslash = true
                }
            } else {
                if beginsExpansion(byte) { statement.hasExpansion = true }
                statement.value.append(byte)
                statement.unquoted.append(byte)
            }
            if !Self.isBlank(byte) { length = statement.value.count }
        }
        statement.value.removeLast(statement.value.count - length)
    }

    /// Call it right after taking the byte.
    private func beginsExpansion(_ byte: UInt8) -> Bool {
        guard byte == UInt8(ascii: "$"), let next = peek else { return byte == UInt8(ascii: "`") }
        return "{(_".utf8.contains(next) || (0x61...0x7A).contains(next | 0x20)
    }

    private var peek: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func take() -> UInt8? {
        guard let byte = peek else { return nil }
        offset += 1
        return byte
    }

    /// Like `take`, but returns nil at a line break without consuming it.
    private mutating func takeInLine() -> UInt8? {
        peek.map(Self.isLineBreak) == true ? nil : take()
    }
}
