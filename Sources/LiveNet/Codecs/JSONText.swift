// Appends pieces of JSON text to a byte array. If a message has a fixed layout, its literal parts are
// appended as they are, without a writer that keeps track of commas.
extension [UInt8] {
    /// Appends literal text.
    @inline(__always)
    public mutating func text(_ literal: StaticString) {
        literal.withUTF8Buffer { append(contentsOf: $0) }
    }

    /// Appends literal text and the value behind it.
    @inline(__always)
    public mutating func text(_ literal: StaticString, _ value: some JSONValue) {
        text(literal)
        value.appendJSON(to: &self)
    }

    /// Appends literal text and the value behind it, or nothing if there is no value.
    @inline(__always)
    public mutating func text(_ literal: StaticString, ifAny value: (some JSONValue)?) {
        if let value { text(literal, value) }
    }

    /// Appends a list in brackets.
    public mutating func list<Member>(_ members: [Member], _ body: (inout [UInt8], Member) -> Void)
    {
        append(0x5B)
        for position in members.indices {
            if position > 0 { append(0x2C) }
            body(&self, members[position])
        }
        append(0x5D)
    }

    /// Appends a string with its quotes (RFC 8259, 7); the text is UTF-8.
    fileprivate mutating func quoted(_ text: UnsafeBufferPointer<UInt8>) {
        if text.count <= 254, Self.endOfPlainRun(text, from: 0) == text.count {
            // One append instead of three, each of which costs more than the copy.
            return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 256) { out in
                (out[0], out[text.count + 1]) = (0x22, 0x22)
                _ = out[1...].initialize(fromContentsOf: text)
                append(contentsOf: UnsafeBufferPointer(rebasing: out[..<(text.count + 2)]))
            }
        }
        append(0x22)
        var start = 0
        while true {
            let end = Self.endOfPlainRun(text, from: start)
            append(contentsOf: UnsafeBufferPointer(rebasing: text[start..<end]))
            guard end < text.count else { break }
            escaped(text[end])
            start = end + 1
        }
        append(0x22)
    }

    /// The position of the first byte that needs an escape. Checks eight bytes at a time.
    private static func endOfPlainRun(
        _ text: UnsafeBufferPointer<UInt8>, from start: Int
    ) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let tops: UInt64 = 0x8080_8080_8080_8080
        let raw = UnsafeRawBufferPointer(text)
        var position = start
        while position + 8 <= raw.count {
            let word = raw.loadUnaligned(fromByteOffset: position, as: UInt64.self)
            // In each term the highest bit of a byte is set when that byte is below 0x20, a quote
            // or a backslash; a borrow may set it for a byte after such a one, which does no harm.
            let control = (word &- ones &* 0x20) & ~word
            let quote = word ^ ones &* 0x22
            let slash = word ^ ones &* 0x5C
            let found = control | ((quote &- ones) & ~quote) | ((slash &- ones) & ~slash)
            if found & tops != 0 { break }
            position += 8
        }
        while position < raw.count {
            let byte = raw[position]
            if byte < 0x20 || byte == 0x22 || byte == 0x5C { break }
            position += 1
        }
        return position
    }

    private mutating func escaped(_ byte: UInt8) {
        append(0x5C)
        switch byte {
        case 0x22, 0x5C: append(byte)
        case 0x08: append(UInt8(ascii: "b"))
        case 0x09: append(UInt8(ascii: "t"))
        case 0x0A: append(UInt8(ascii: "n"))
        case 0x0C: append(UInt8(ascii: "f"))
        case 0x0D: append(UInt8(ascii: "r"))
        default:
            text("u00")
            append(hexDigit(byte >> 4))
            append(hexDigit(byte & 15))
        }
    }
}

extension String: JSONValue {
    /// Appends the string with its quotes.
    public func appendJSON(to json: inout [UInt8]) {
        var text = self
        text.withUTF8 { json.quoted($0) }
    }

    /// Itself; nil if it is empty.
    package var unlessEmpty: String? { isEmpty ? nil : self }
}

extension StaticString: JSONValue {
    /// Appends the string with its quotes.
    public func appendJSON(to json: inout [UInt8]) { withUTF8Buffer { json.quoted($0) } }
}

extension Bool: JSONValue {
    /// Appends `true` or `false`.
    public func appendJSON(to json: inout [UInt8]) { json.text(self ? "true" : "false") }
}

extension Optional: JSONValue where Wrapped: JSONValue {
    /// Appends the value, or `null`.
    public func appendJSON(to json: inout [UInt8]) {
        if let self { self.appendJSON(to: &json) } else { json.text("null") }
    }
}

extension Array: JSONValue where Element: JSONValue {
    /// Appends the values in brackets.
    public func appendJSON(to json: inout [UInt8]) {
        json.list(self) { $1.appendJSON(to: &$0) }
    }
}

extension Int: JSONValue {}
extension Int64: JSONValue {}
extension UInt64: JSONValue {}

extension JSONValue where Self: FixedWidthInteger {
    /// Appends the digits.
    public func appendJSON(to json: inout [UInt8]) {
        if self < 0 { json.append(UInt8(ascii: "-")) }
        // 20 digits hold every 64-bit number.
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 20) { digits in
            var rest = UInt64(magnitude)
            var position = 20
            repeat {
                position -= 1
                digits[position] = 48 + UInt8(truncatingIfNeeded: rest % 10)
                rest /= 10
            } while rest > 0
            json.append(contentsOf: UnsafeBufferPointer(rebasing: digits[position...]))
        }
    }
}

extension UniqueID: JSONValue {
    /// Appends the UUID with its quotes.
    public func appendJSON(to json: inout [UInt8]) {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 38) { out in
            out[0] = 0x22
            write(to: UnsafeMutableBufferPointer(rebasing: out[1..<37]))
            out[37] = 0x22
            json.append(contentsOf: UnsafeBufferPointer(out))
        }
    }
}

extension WallTime: JSONValue {
    /// Appends the time with its quotes: `"2026-01-02T03:04:05.678+00:00"`.
    public func appendJSON(to json: inout [UInt8]) {
        json.append(0x22)
        CivilTime(self).append(to: &json)
        json.append(0x22)
    }
}
