/// A type that can be written as one JSON value.
public protocol JSONValue {
    /// Appends the value's JSON encoding (RFC 8259).
    func appendJSON(to json: inout [UInt8])
}

extension String: JSONValue {
    public func appendJSON(to json: inout [UInt8]) { withBytes { json.appendQuoted($0) } }
}

extension StaticString: JSONValue {
    public func appendJSON(to json: inout [UInt8]) {
        withUTF8Buffer { json.appendQuoted(UnsafeRawBufferPointer($0)) }
    }
}

extension Bool: JSONValue {
    public func appendJSON(to json: inout [UInt8]) { json.append(literal: self ? "true" : "false") }
}

extension Optional: JSONValue where Wrapped: JSONValue {
    public func appendJSON(to json: inout [UInt8]) {
        if let self { self.appendJSON(to: &json) } else { json.append(literal: "null") }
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
        json.appendDecimal(UInt64(magnitude))
    }
}

extension UniqueID: JSONValue {
    @inline(never)
    public func appendJSON(to json: inout [UInt8]) {
        json.appendQuoted(length: 36) { put(into: &$0) }
    }
}

extension WallTime: JSONValue {
    /// Appends the time as a string: `"2026-01-02T03:04:05.678+00:00"`.
    @inline(never)
    public func appendJSON(to json: inout [UInt8]) {
        json.appendQuoted(length: 29) { CivilTime(self).put(into: &$0) }
    }
}

extension [UInt8] {
    /// Appends `"key":`. The key must not need escaping.
    @inlinable @inline(__always)
    package mutating func appendKey(_ key: UnsafeRawBufferPointer, afterComma: Bool) {
        append(atMost: key.count + 4) {
            if afterComma { $0.put(",") }
            $0.put("\"")
            $0.put(key)
            $0.put("\":")
        }
    }

    @inline(never)
    fileprivate mutating func appendDecimal(_ number: UInt64) {
        append(atMost: ByteCursor.decimalLimit) { $0.put(decimal: number) }
    }

    @inline(__always)
    fileprivate mutating func appendQuoted(length: Int, _ body: (inout ByteCursor) -> Void) {
        append(atMost: length + 2) {
            $0.put("\"")
            body(&$0)
            $0.put("\"")
        }
    }

    /// Appends UTF-8 bytes as a quoted, escaped string (RFC 8259, 7).
    package mutating func appendQuoted(_ text: UnsafeRawBufferPointer) {
        var start = 0
        var end = Self.endOfPlainRun(text, from: 0)
        guard end < text.count else { return appendQuoted(length: end) { $0.put(text) } }
        append(0x22)
        while true {
            append(bytes: UnsafeRawBufferPointer(rebasing: text[start..<end]))
            guard end < text.count else { break }
            appendEscaped(text[end])
            start = end + 1
            end = Self.endOfPlainRun(text, from: end + 1)
        }
        append(0x22)
    }

    /// The offset of the first byte that needs escaping. Checks eight bytes at a time.
    @inline(__always)
    static func endOfPlainRun(_ text: UnsafeRawBufferPointer, from start: Int) -> Int {
        // Flipping bit 1 turns a quote into 0x20, just above the control characters.
        @inline(__always) func isPlain(wordAt offset: Int) -> Bool {
            let ones: UInt64 = 0x0101_0101_0101_0101
            let word = text.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let borrows = ((word ^ ones &* 2) &- ones &* 0x21) | ((word ^ ones &* 0x5C) &- ones)
            return borrows & ~word & (ones &* 0x80) == 0
        }
        var position = start
        let lastWord = text.count - 8
        while position < lastWord, isPlain(wordAt: position) { position &+= 8 }
        if lastWord >= 0, position >= lastWord, isPlain(wordAt: lastWord) { return text.count }
        while position < text.count, text[position] ^ 2 > 0x20, text[position] != 0x5C {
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
            append(literal: "u00")
            for digit in [byte >> 4, byte & 15] { append(digit < 10 ? 48 + digit : 87 + digit) }
        }
    }
}
