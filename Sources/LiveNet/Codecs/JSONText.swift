import ParleyKernel

// Appends JSON fragments to a byte array. A message with a fixed layout appends its literal parts
// directly, which is faster than a writer that tracks commas.
extension [UInt8] {
    @inlinable @inline(__always)
    public mutating func text(_ literal: StaticString) {
        literal.withUTF8Buffer { append(bytes: UnsafeRawBufferPointer($0)) }
    }

    /// Appends a literal followed by a JSON value.
    @inlinable @inline(__always)
    public mutating func text(_ literal: StaticString, _ value: some JSONValue) {
        text(literal)
        value.appendJSON(to: &self)
    }

    /// Appends a literal followed by a JSON value, or nothing if the value is nil.
    @inlinable @inline(__always)
    public mutating func text(_ literal: StaticString, ifAny value: (some JSONValue)?) {
        if let value { text(literal, value) }
    }

    /// Appends a JSON array; `body` writes each element.
    @inlinable
    public mutating func list<Item>(
        _ items: some Sequence<Item>, _ body: (inout Self, Item) -> Void
    ) {
        append(0x5B)
        for (position, item) in items.enumerated() {
            if position > 0 { append(0x2C) }
            body(&self, item)
        }
        append(0x5D)
    }
}

extension String {
    package var unlessEmpty: String? { isEmpty ? nil : self }

    package init(nulTerminated buffer: [CChar]) {
        self.init(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    package func zeroPadded(to width: Int) -> String {
        String(repeating: "0", count: Swift.max(0, width - utf8.count)) + self
    }
}
