/// Finds the byte ranges of the values in a JSON document (RFC 8259), so that they can be stored as
/// they were sent. For invalid input, it explains the error to the sender.
///
/// `JSONReader` decides what is accepted, and is faster. The scanner preserves what a parser loses:
/// `1.10` stays `1.10`, and a 30-digit number keeps all its digits.
package struct JSONScanner {
    /// A syntax error, worded for the author of the document.
    package struct Fault: Error, Equatable { package let text: String }

    package struct Member {
        package let name: String
        package let value: Range<Int>
    }

    package let text: [UInt8]
    /// The offset of the next byte.
    private(set) var place: Int
    /// The ranges of the numbers that are too large for the parser, in order.
    private(set) var hugeNumbers: [Range<Int>] = []

    /// The reader rejects documents that are nested deeper.
    private static let deepest = 64

    package init(_ text: [UInt8], at place: Int = 0) {
        self.text = text
        self.place = place
    }

    // MARK: Values

    /// Scans the input as a single value and returns its range. Throws if anything follows it.
    package mutating func wholeValue() throws(Fault) -> Range<Int> {
        let value = try nextValue()
        skipSpace()
        guard place == text.count else {
            throw Fault(text: "there is more behind the value: \(word(at: place))")
        }
        return value
    }

    /// Skips the next value and returns its range.
    package mutating func nextValue(depth: Int = 0) throws(Fault) -> Range<Int> {
        skipSpace()
        let start = place
        guard depth < Self.deepest else { throw Fault(text: "it is nested too deeply") }
        switch next {
        case UInt8(ascii: "\""): try skipString()
        case UInt8(ascii: "{"):
            while try nextPart(isFirst: place == start, before: UInt8(ascii: "}")) {
                try skipName()
                _ = try nextValue(depth: depth + 1)
            }
        case UInt8(ascii: "["):
            while try nextElement(isFirst: place == start) {
                _ = try nextValue(depth: depth + 1)
            }
        default: try skipWord()
        }
        return start..<place
    }

    /// Moves to the next element of an array, or from the opening bracket to the first one. Returns false at the end.
    package mutating func nextElement(isFirst: Bool) throws(Fault) -> Bool {
        try nextPart(isFirst: isFirst, before: UInt8(ascii: "]"))
    }

    /// The members of the next value, in order; nil if it is not an object.
    package mutating func members() throws(Fault) -> [Member]? {
        skipSpace()
        guard next == UInt8(ascii: "{") else { return nil }
        let start = place
        var members: [Member] = []
        while try nextPart(isFirst: place == start, before: UInt8(ascii: "}")) {
            let name = try skipName()
            members.append(Member(name: Self.string(text[name]), value: try nextValue(depth: 1)))
        }
        return members
    }

    /// Moves to the value of the first member with this name in the next object. Returns its range,
    /// or nil if there is none.
    mutating func enter(_ key: StaticString) -> Range<Int>? {
        let name = "\(key)"
        let members = (try? members()) ?? nil
        guard let value = members?.first(where: { $0.name == name })?.value else { return nil }
        place = value.lowerBound
        return value
    }

    /// The bytes of a value, without white space between its tokens.
    package func compact(_ value: Range<Int>) -> [UInt8] {
        var result: [UInt8] = []
        result.reserveCapacity(value.count)
        // Copy each run between spaces in one piece.
        var start = value.lowerBound
        var place = start
        var isInString = false
        while place < value.upperBound {
            let byte = text[place]
            if byte == UInt8(ascii: "\"") {
                isInString.toggle()
            } else if isInString {
                if byte == UInt8(ascii: "\\") { place += 1 }
            } else if Self.isSpace(byte) {
                result += text[start..<place]
                start = place + 1
            }
            place += 1
        }
        return result + text[start..<value.upperBound]
    }

    /// True if only white space remains.
    package var isAtEnd: Bool { text[place...].allSatisfy(Self.isSpace) }

    // MARK: Parts

    private var next: UInt8? { place < text.count ? text[place] : nil }

    private static func isSpace(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09
    }

    private mutating func skipSpace() {
        while place < text.count, Self.isSpace(text[place]) { place += 1 }
    }

    /// Moves to the next member or element, or from the opening bracket to the first one. Returns false
    /// after the closing bracket.
    private mutating func nextPart(isFirst: Bool, before bracket: UInt8) throws(Fault) -> Bool {
        if isFirst { place += 1 }
        skipSpace()
        if next == bracket {
            place += 1
            return false
        }
        guard !isFirst else { return true }
        guard next == UInt8(ascii: ",") else {
            throw Fault(
                text: next == nil
                    ? "it ends before its last bracket"
                    : "a comma or a bracket is missing before \(word(at: place))")
        }
        place += 1
        skipSpace()
        guard next != bracket else {
            throw Fault(text: "there is a comma before a closing bracket")
        }
        return true
    }

    /// Skips a name and its colon, and returns the range of the name.
    @discardableResult
    private mutating func skipName() throws(Fault) -> Range<Int> {
        let start = place
        guard next == UInt8(ascii: "\"") else {
            throw Fault(
                text: next == nil
                    ? "it ends before its last bracket"
                    : "a name needs double quotes: \(word(at: place))")
        }
        try skipString()
        let name = start..<place
        skipSpace()
        guard next == UInt8(ascii: ":") else {
            throw Fault(text: "there is no colon behind \(word(at: start))")
        }
        place += 1
        return name
    }

    private mutating func skipString() throws(Fault) {
        let start = place
        place += 1
        while place < text.count, text[place] != UInt8(ascii: "\"") {
            guard text[place] >= 0x20 else {
                throw Fault(
                    text: "a line end or another control character in a string is written \\n "
                        + "or \\u000a: \(word(at: start))")
            }
            if text[place] == UInt8(ascii: "\\") {
                place += 1
                guard let escaped = next, "\"\\/bfnrtu".utf8.contains(escaped) else {
                    throw Fault(
                        text: "a backslash in a string is written twice: \(word(at: start))")
                }
            }
            place += 1
        }
        guard place < text.count else {
            throw Fault(text: "a string does not end: \(word(at: start))")
        }
        place += 1
    }

    /// Skips a number, true, false or null.
    private mutating func skipWord() throws(Fault) {
        let start = place
        while place < text.count, !Self.endsWord(text[place]) { place += 1 }
        let bytes = text[start..<place]
        guard let first = bytes.first else {
            throw Fault(
                text: next == nil ? "it ends where a value should be" : "a value is missing")
        }
        let isNumber = first >= 0x30 && first <= 0x39 || "-+.".utf8.contains(first)
        if isNumber, let why = Self.fault(ofNumber: bytes) {
            throw Fault(text: "\(word(at: start)) is no number in JSON: \(why)")
        }
        if isNumber {
            if Self.isHuge(bytes) { hugeNumbers.append(start..<place) }
        } else if first == UInt8(ascii: "'") {
            throw Fault(text: "a string needs double quotes: \(word(at: start))")
        } else if !["true", "false", "null"].contains(where: { bytes.elementsEqual($0.utf8) }) {
            throw Fault(
                text: "\(word(at: start)) is no value in JSON; a text needs double quotes")
        }
    }

    private static func endsWord(_ byte: UInt8) -> Bool {
        isSpace(byte) || ",:{}[]\"".utf8.contains(byte)
    }

    /// Why this is not a number (RFC 8259, 6); nil if it is one.
    private static func fault(ofNumber bytes: ArraySlice<UInt8>) -> String? {
        var rest = bytes
        func digits() -> Int {
            let count = rest.prefix { $0 >= 0x30 && $0 <= 0x39 }.count
            rest = rest.dropFirst(count)
            return count
        }
        if rest.first == UInt8(ascii: "+") { return "it has a plus sign" }
        if rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
        let startsWithZero = rest.first == 0x30
        let whole = digits()
        if whole == 0 { return "a digit must come first" }
        if startsWithZero, whole > 1 {
            return "it begins with 0; if the 0 matters, put it in double quotes"
        }
        if rest.first == UInt8(ascii: ".") {
            rest = rest.dropFirst()
            if digits() == 0 { return "there is no digit behind the point" }
        }
        if let sign = rest.first, sign | 0x20 == UInt8(ascii: "e") {
            rest = rest.dropFirst()
            if rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") {
                rest = rest.dropFirst()
            }
            if digits() == 0 { return "there is no digit in the exponent" }
        }
        return rest.isEmpty ? nil : "if it is a text, put it in double quotes"
    }

    /// True for an integer that does not fit in 64 bits, or any other number that overflows a
    /// `Double`.
    private static func isHuge(_ bytes: ArraySlice<UInt8>) -> Bool {
        // 18 digits always fit, and the shortest overflowing number has five characters: 1e309.
        guard bytes.count > 4 else { return false }
        let isWhole = bytes.allSatisfy { $0 == UInt8(ascii: "-") || $0 >= 0x30 && $0 <= 0x39 }
        if isWhole, bytes.count <= 18 { return false }
        let text = String(decoding: bytes, as: UTF8.self)
        if isWhole { return Int64(text) == nil && UInt64(text) == nil }
        return Double(text)?.isFinite != true
    }

    /// The token at an offset, truncated, for an error message.
    private func word(at place: Int) -> String {
        var end = place + 1
        let isString = place < text.count && text[place] == UInt8(ascii: "\"")
        while end < text.count, end - place < 40, text[end] >= 0x20,
            isString
                ? text[end - 1] != UInt8(ascii: "\"") || end == place + 1
                : !Self.endsWord(text[end])
        { end += 1 }
        return String(decoding: text[place..<min(end, text.count)], as: UTF8.self)
    }

    // MARK: Names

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
