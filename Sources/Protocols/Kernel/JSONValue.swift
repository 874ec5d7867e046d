/// A type that can be written as one JSON value.
public protocol JSONValue {
    /// Appends the value's JSON encoding (RFC 8259).
    func appendJSON(to json: inout [UInt8])
}

extension String: JSONValue {
    public func appendJSON(to json: inout [UInt8]) {
        var text = self
        text.withUTF8 { json.appendQuoted($0) }
    }
}

extension StaticString: JSONValue {
    public func appendJSON(to json: inout [UInt8]) { withUTF8Buffer { json.appendQuoted($0) } }
}

extension Bool: JSONValue {
    public func appendJSON(to json: inout [UInt8]) { json.appendLiteral(self ? "true" : "false") }
}

extension Optional: JSONValue where Wrapped: JSONValue {
    public func appendJSON(to json: inout [UInt8]) {
        if let self { self.appendJSON(to: &json) } else { json.appendLiteral("null") }
    }
}

extension Array: JSONValue where Element: JSONValue {
    public func appendJSON(to json: inout [UInt8]) {
        json.append(UInt8(ascii: "["))
        for index in indices {
            if index > 0 { json.append(UInt8(ascii: ",")) }
            self[index].appendJSON(to: &json)
        }
        json.append(UInt8(ascii: "]"))
    }
}

extension Int: JSONValue {}
extension Int64: JSONValue {}
extension UInt64: JSONValue {}

extension JSONValue where Self: FixedWidthInteger {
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

extension [UInt8] {
    @inline(__always)
    fileprivate mutating func appendLiteral(_ literal: StaticString) {
        literal.withUTF8Buffer { append(contentsOf: $0) }
    }

    /// Appends UTF-8 bytes as a quoted, escaped string (RFC 8259, 7).
    fileprivate mutating func appendQuoted(_ text: UnsafeBufferPointer<UInt8>) {
        if text.count <= 254, Self.endOfPlainRun(text, from: 0) == text.count {
            // One append instead of three, because the overhead of each exceeds the extra copy.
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
            appendEscaped(text[end])
            start = end + 1
        }
        append(0x22)
    }

    /// The offset of the first byte that needs escaping. Checks eight bytes at a time.
    private static func endOfPlainRun(
        _ text: UnsafeBufferPointer<UInt8>, from start: Int
    ) -> Int {
        let lowBits: UInt64 = 0x0101_0101_0101_0101
        let highBits: UInt64 = 0x8080_8080_8080_8080
        let raw = UnsafeRawBufferPointer(text)
        var position = start
        while position + 8 <= raw.count {
            let word = raw.loadUnaligned(fromByteOffset: position, as: UInt64.self)
            // Each term sets the high bit of a byte that is below 0x20, a quote or a backslash. A
            // borrow may also set it in a later byte, which is harmless.
            let control = (word &- lowBits &* 0x20) & ~word
            let quote = word ^ lowBits &* 0x22
            let slash = word ^ lowBits &* 0x5C
            let found = control | ((quote &- lowBits) & ~quote) | ((slash &- lowBits) & ~slash)
            if found & highBits != 0 { break }
            position += 8
        }
        while position < raw.count {
            let byte = raw[position]
            if byte < 0x20 || byte == 0x22 || byte == 0x5C { break }
            position += 1
        }
        return position
    }

    private mutating func appendEscaped(_ byte: UInt8) {
        append(0x5C)
        switch byte {
        case 0x22, 0x5C: append(byte)
        case 0x08: append(UInt8(ascii: "b"))
        case 0x09: append(UInt8(ascii: "t"))
        case 0x0A: append(UInt8(ascii: "n"))
        case 0x0C: append(UInt8(ascii: "f"))
        case 0x0D: append(UInt8(ascii: "r"))
        default:
            appendLiteral("u00")
            for digit in [byte >> 4, byte & 15] { append(digit < 10 ? 48 + digit : 87 + digit) }
        }
    }
}
