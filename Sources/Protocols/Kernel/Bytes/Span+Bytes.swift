/// Reads bytes in place. A span checks its bounds, and cannot outlive the bytes that it refers to.
extension Span<UInt8> {
    /// Loads a little-endian value from any offset.
    @inlinable @inline(__always)
    public func load32(at offset: Int) -> UInt32 {
        UInt32(littleEndian: bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }

    /// Loads a little-endian value from any offset.
    @inlinable @inline(__always)
    public func load64(at offset: Int) -> UInt64 {
        UInt64(littleEndian: bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }

    /// Invalid UTF-8 is replaced with U+FFFD.
    @inlinable public var text: String { withUnsafeBytes { String(decoding: $0, as: UTF8.self) } }

    @inlinable @inline(__always)
    public func firstIndex(of byte: UInt8, in range: Range<Int>) -> Int? {
        withUnsafeBufferPointer {
            precondition(range.lowerBound >= 0 && range.upperBound <= $0.count)
            return $0[range].firstIndex(of: byte)
        }
    }

    /// True if the bytes from `offset` on begin with `prefix`.
    public func starts(with prefix: Span<UInt8>, at offset: Int = 0) -> Bool {
        prefix.count <= count - offset
            && extracting(offset..<offset + prefix.count).compare(to: prefix) == 0
    }

    /// Orders by the first byte that differs, then by length. Negative if these bytes come first, 0
    /// if both are equal, and positive otherwise.
    @inlinable @inline(__always)
    public func compare(to other: Span<UInt8>) -> Int {
        withUnsafeBytes { left in other.withUnsafeBytes { TextKey.compare(left, $0) } }
    }
}

extension [UInt8] {
    /// Lends a range of the bytes.
    @inlinable @inline(__always)
    public func withSpan<Result>(in range: Range<Int>, _ body: (Span<UInt8>) -> Result) -> Result {
        withBytes(in: range) { $0.withSpan(body) }
    }
}

extension String {
    /// Lends the UTF-8.
    @inlinable @inline(__always)
    public func withSpan<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        withBytes { $0.withSpan(body) }
    }
}

extension StaticString {
    /// Lends the UTF-8.
    @inlinable @inline(__always)
    public func withSpan<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        withUTF8Buffer { body($0.span) }
    }
}

extension UInt64 {
    /// Lends the eight bytes, the most significant one first.
    @inlinable @inline(__always)
    public func withBigEndianSpan<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        withUnsafeBytes(of: bigEndian) { $0.withSpan(body) }
    }
}

extension UnsafeRawBufferPointer {
    /// The bytes must stay valid and unchanged during the call.
    @inlinable @inline(__always)
    public func withSpan<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        let bytes = assumingMemoryBound(to: UInt8.self)
        return body(bytes.span)
    }
}
