import ParleyKernel

/// Finds the byte ranges of the values in a JSON document (RFC 8259), so that they can be stored as
/// they were sent. For invalid input, it explains the error to the sender.
///
/// `JSONReader` decides what is accepted, and is faster. The scanner preserves what a parser loses:
/// `1.10` stays `1.10`, and a 30-digit number keeps all its digits.
package struct JSONScanner {
    /// A syntax error, worded for the author of the document.
    package struct SyntaxError: Error, Equatable { package let text: String }

    package struct Member: Equatable, Sendable {
        package let name: String
        package let value: Range<Int>
    }

    package let text: [UInt8]
    /// The offset of the next byte.
    package private(set) var offset: Int
    /// If true, errors give a column instead of quoting the text.
    private let isSecret: Bool
    /// The ranges of the numbers that are too large for the parser, in order.
    private(set) var hugeNumbers: [Range<Int>] = []

    /// The reader rejects documents that are nested deeper, also apart from the bulk around them.
    private static let maxDepth = 66

    package init(_ text: [UInt8], at offset: Int = 0, isSecret: Bool = false) {
        self.text = text
        self.isSecret = isSecret
        self.offset = offset
    }

    // MARK: Values

    /// Scans the input as a single value and returns its range. Throws if anything follows it.
    package mutating func document() throws(SyntaxError) -> Range<Int> {
        let value = try nextValue()
        skipSpace()
        guard offset == text.count else {
            throw SyntaxError(text: "unexpected data after the value: \(excerpt(at: offset))")
        }
        return value
    }

    /// Skips the next value and returns its range.
    package mutating func nextValue(depth: Int = 0) throws(SyntaxError) -> Range<Int> {
        skipSpace()
        let start = offset
        guard depth < Self.maxDepth else { throw SyntaxError(text: "it is nested too deeply") }
        switch next {
        case UInt8(ascii: "\""): try skipString()
        case UInt8(ascii: "{"):
            while try nextItem(isFirst: offset == start, before: UInt8(ascii: "}")) {
                try skipName()
                _ = try nextValue(depth: depth + 1)
            }
        case UInt8(ascii: "["):
            while try nextElement(isFirst: offset == start) {
                _ = try nextValue(depth: depth + 1)
            }
        default: if !skipSimpleLiteral() { try skipNumber() }
        }
        return start..<offset
    }

    /// Moves to the next element of an array, or from the opening bracket to the first one. Returns false at the end.
    package mutating func nextElement(isFirst: Bool) throws(SyntaxError) -> Bool {
        try nextItem(isFirst: isFirst, before: UInt8(ascii: "]"))
    }

    /// The members of the next value, in order; nil if it is not an object.
    package mutating func members() throws(SyntaxError) -> [Member]? {
        skipSpace()
        guard next == UInt8(ascii: "{") else { return nil }
        let start = offset
        var members: [Member] = []
        members.reserveCapacity(4)
        while try nextItem(isFirst: offset == start, before: UInt8(ascii: "}")) {
            let name = try skipName()
            members.append(Member(name: self.name(at: name), value: try nextValue(depth: 1)))
        }
        return members
    }

    /// The members of the first `limit` objects in the next array, and the number of its elements.
    /// Nil if the next value is not an array of objects.
    package mutating func objects(limit: Int) throws(SyntaxError) -> ([[Member]], count: Int)? {
        skipSpace()
        guard next == UInt8(ascii: "[") else { return nil }
        var objects = [[Member]]()
        var count = 0
        while try nextElement(isFirst: count == 0) {
            guard let members = try members() else { return nil }
            if count < limit { objects.append(members) }
            count += 1
        }
        return (objects, count)
    }

    /// Moves to the value of the first member with this name in the next object. Returns its range,
    /// or nil if there is none.
    mutating func enter(_ name: String) -> Range<Int>? {
        let members = (try? members()) ?? nil
        guard let value = members?.first(where: { $0.name == name })?.value else { return nil }
        offset = value.lowerBound
        return value
    }

    /// The bytes of a value, without white space between its tokens.
    package func compact(_ value: Range<Int>) -> [UInt8] {
        compact(value, breaksLines: false).text
    }

    /// With `breaksLines`, the range has several values, and the commas between them end lines.
    func compact(_ values: Range<Int>, breaksLines: Bool) -> JSONLines {
        var lines = JSONLines()
        lines.text.reserveCapacity(values.count)
        // Copy each run between spaces in one piece.
        var start = values.lowerBound
        var offset = start
        var depth = 0
        while offset < values.upperBound {
            let byte = text[offset]
            if byte == UInt8(ascii: "\"") {
                offset = closingQuote(after: offset)
            } else if byte | 0x20 == UInt8(ascii: "{") {  // or [
                depth += 1
            } else if byte | 0x20 == UInt8(ascii: "}") {  // or ]
                depth -= 1
            } else if Self.isSpace(byte) || breaksLines && depth == 0 && byte == UInt8(ascii: ",") {
                lines.text.append(bytes: text, in: start..<offset)
                if !Self.isSpace(byte) { lines.beginLine() }
                start = offset + 1
            }
            offset += 1
        }
        lines.text.append(bytes: text, in: start..<values.upperBound)
        return lines
    }

    @inline(__always)
    private func closingQuote(after opening: Int) -> Int {
        var end = endOfPlainBytes(from: opening + 1)
        while end < text.count, text[end] != UInt8(ascii: "\"") {
            end = endOfPlainBytes(from: end + (text[end] == UInt8(ascii: "\\") ? 2 : 1))
        }
        return end
    }

    /// True if only white space remains.
    package var isAtEnd: Bool { text[offset...].allSatisfy(Self.isSpace) }

    // MARK: Parts

    private var next: UInt8? { offset < text.count ? text[offset] : nil }

    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09
    }

    @inline(__always)
    private mutating func skipSpace() {
        while offset < text.count, Self.isSpace(text[offset]) { offset += 1 }
    }

    /// Moves to the next member or element, or from the opening bracket to the first one. Returns false
    /// after the closing bracket.
    private mutating func nextItem(isFirst: Bool, before bracket: UInt8) throws(SyntaxError) -> Bool
    {
        if isFirst { offset += 1 }
        skipSpace()
        if next == bracket {
            offset += 1
            return false
        }
        guard !isFirst else { return true }
        guard next == UInt8(ascii: ",") else {
            throw SyntaxError(
                text: next == nil
                    ? "it ends before its last bracket"
                    : "a comma or a bracket is missing before \(excerpt(at: offset))")
        }
        offset += 1
        skipSpace()
        guard next != bracket else {
            throw SyntaxError(text: "there is a comma before a closing bracket")
        }
        return true
    }

    /// Skips a name and its colon, and returns the range of the name.
    @discardableResult
    private mutating func skipName() throws(SyntaxError) -> Range<Int> {
        let start = offset
        guard next == UInt8(ascii: "\"") else {
            throw SyntaxError(
                text: next == nil
                    ? "it ends before its last bracket"
                    : "a name needs double quotes: \(excerpt(at: offset))")
        }
        try skipString()
        let name = start..<offset
        skipSpace()
        guard next == UInt8(ascii: ":") else {
            throw SyntaxError(text: "there is no colon after \(excerpt(at: start))")
        }
        offset += 1
        return name
    }

    private mutating func skipString() throws(SyntaxError) {
        let start = offset
        offset = endOfPlainBytes(from: start + 1)
        while offset < text.count, text[offset] != UInt8(ascii: "\"") {
            guard text[offset] >= 0x20 else {
                throw SyntaxError(
                    text: "a line end or another control character in a string is written \\n "
                        + "or \\u000a: \(excerpt(at: start))")
            }
            if text[offset] == UInt8(ascii: "\\") {
                offset += 1
                guard let escaped = next, "\"\\/bfnrtu".utf8.contains(escaped) else {
                    throw SyntaxError(
                        text: "a backslash in a string must be doubled: \(excerpt(at: start))")
                }
            }
            offset = endOfPlainBytes(from: offset + 1)
        }
        guard offset < text.count else {
            throw SyntaxError(text: "a string does not end: \(excerpt(at: start))")
        }
        offset += 1
    }

    /// Skips to the next quote, backslash or control character, eight bytes at a time. It may stop
    /// earlier near the end of the text.
    private func endOfPlainBytes(from start: Int) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        // The subtraction borrows at the first byte below the limit, and sets its high bit.
        func below(_ limit: UInt64, _ word: UInt64) -> UInt64 {
            (word &- ones * limit) & ~word & (ones * 0x80)
        }
        return text.withUnsafeBytes { bytes in
            var end = start
            while end + 8 <= bytes.count {
                let word = bytes.loadUnaligned(fromByteOffset: end, as: UInt64.self).littleEndian
                let found =
                    below(0x20, word) | below(1, word ^ (ones * 0x22))
                    | below(1, word ^ (ones * 0x5C))
                guard found == 0 else { return end + found.trailingZeroBitCount / 8 }
                end += 8
            }
            return end
        }
    }

    /// Skips true, false, null or a natural number of at most 18 digits. Returns false for the rest.
    private mutating func skipSimpleLiteral() -> Bool {
        var end = offset
        while end < text.count, text[end] &- 0x30 < 10 { end += 1 }
        if end > offset {
            guard end - offset <= 18, text[offset] != 0x30 || end - offset == 1 else {
                return false
            }
        } else if isNext("null") || isNext("true") {
            end += 4
        } else if isNext("false") {
            end += 5
        } else {
            return false
        }
        guard end == text.count || Self.isDelimiter(text[end]) else { return false }
        offset = end
        return true
    }

    @inline(__always)
    private func isNext(_ word: StaticString) -> Bool {
        let count = word.utf8CodeUnitCount
        guard count <= text.count - offset else { return false }
        for index in 0..<count where text[offset + index] != word.utf8Start[index] { return false }
        return true
    }

    /// Skips a number, or explains why the token is not a value.
    private mutating func skipNumber() throws(SyntaxError) {
        let start = offset
        while offset < text.count, !Self.isDelimiter(text[offset]) { offset += 1 }
        let bytes = text[start..<offset]
        guard let first = bytes.first else {
            throw SyntaxError(
                text: next == nil ? "it ends where a value should be" : "a value is missing")
        }
        let isNumber = first >= 0x30 && first <= 0x39 || "-+.".utf8.contains(first)
        if isNumber, let reason = Self.problem(ofNumber: bytes) {
            throw SyntaxError(text: "\(excerpt(at: start)) is not a JSON number: \(reason)")
        }
        if isNumber {
            if Self.isHuge(bytes) { hugeNumbers.append(start..<offset) }
        } else if first == UInt8(ascii: "'") {
            throw SyntaxError(text: "a string needs double quotes: \(excerpt(at: start))")
        } else {
            throw SyntaxError(
                text: "\(excerpt(at: start)) is not a JSON value; a string needs double quotes")
        }
    }

    private static func isDelimiter(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case ",", ":", "{", "}", "[", "]", "\"": true
        default: isSpace(byte)
        }
    }

    /// Why this is not a number (RFC 8259, 6); nil if it is one.
    private static func problem(ofNumber bytes: ArraySlice<UInt8>) -> String? {
        var rest = bytes
        func digits() -> Int {
            let count = rest.prefix { $0 >= 0x30 && $0 <= 0x39 }.count
            rest = rest.dropFirst(count)
            return count
        }
        if rest.first == UInt8(ascii: "+") { return "it has a plus sign" }
        if rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
        let startsWithZero = rest.first == 0x30
        let integerDigits = digits()
        if integerDigits == 0 { return "a digit must come first" }
        if startsWithZero, integerDigits > 1 {
            return "it begins with 0; if the 0 matters, put it in double quotes"
        }
        if rest.first == UInt8(ascii: ".") {
            rest = rest.dropFirst()
            if digits() == 0 { return "there is no digit after the decimal point" }
        }
        if let sign = rest.first, sign | 0x20 == UInt8(ascii: "e") {
            rest = rest.dropFirst()
            if rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") {
                rest = rest.dropFirst()
            }
            if digits() == 0 { return "there is no digit in the exponent" }
        }
        return rest.isEmpty ? nil : "if it is a string, put it in double quotes"
    }

    /// True for an integer that does not fit in 64 bits, or any other number that overflows a
    /// `Double`.
    private static func isHuge(_ bytes: ArraySlice<UInt8>) -> Bool {
        // 18 digits always fit, unless they have an exponent.
        guard bytes.count > 18 || bytes.contains(where: { $0 | 0x20 == UInt8(ascii: "e") }) else {
            return false
        }
        let isInteger = bytes.allSatisfy { $0 == UInt8(ascii: "-") || $0 >= 0x30 && $0 <= 0x39 }
        let text = String(decoding: bytes, as: UTF8.self)
        if isInteger { return Int64(text) == nil && UInt64(text) == nil }
        return Double(text)?.isFinite != true
    }

    /// The token at an offset, truncated, for an error message.
    private func excerpt(at offset: Int) -> String {
        if isSecret {
            let lineBreak = text.prefix(offset).lastIndex(of: 0x0A) ?? -1
            return "the text in column \(offset - lineBreak)"
        }
        var end = offset + 1
        let isString = offset < text.count && text[offset] == UInt8(ascii: "\"")
        while end < text.count, end - offset < 40, text[end] >= 0x20,
            isString
                ? text[end - 1] != UInt8(ascii: "\"") || end == offset + 1
                : !Self.isDelimiter(text[end])
        { end += 1 }
        return String(decoding: text[offset..<min(end, text.count)], as: UTF8.self)
    }

    // MARK: Names

    private func name(at quoted: Range<Int>) -> String {
        let plain = text.withUnsafeBufferPointer {
            String(plainJSON: UnsafeBufferPointer(rebasing: $0[quoted]))
        }
        return (plain ?? Self.string(text[quoted])).asName
    }

    /// Unescapes a JSON string, given with its quotes.
    package static func string(_ quoted: ArraySlice<UInt8>) -> String {
        guard quoted.contains(UInt8(ascii: "\\")) else {
            return String(decoding: quoted.dropFirst().dropLast(), as: UTF8.self)
        }
        let reader = JSONReader()
        do throws(JSONError) { try reader.parse(Array(quoted)) } catch { return "" }
        return reader.rootString ?? ""
    }
}

extension String {
    /// The content of a JSON string in ASCII without escapes; nil for any other JSON value.
    package init?(plainJSON bytes: UnsafeBufferPointer<UInt8>) {
        guard bytes.count >= 2, bytes[0] == 0x22 else { return nil }
        for byte in bytes where byte >= 0x80 || byte == 0x5C { return nil }
        self.init(
            decoding: UnsafeBufferPointer(rebasing: bytes[1..<bytes.count - 1]), as: UTF8.self)
    }
}
