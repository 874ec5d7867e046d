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
}

extension String {
    /// Itself; nil if it is empty.
    package var unlessEmpty: String? { isEmpty ? nil : self }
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
