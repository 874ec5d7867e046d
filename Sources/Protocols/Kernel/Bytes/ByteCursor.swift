/// Writes into space that was reserved at the end of a byte array.
///
/// `Array.append(contentsOf:)` takes about 100 instructions, however few the bytes are. With
/// `append(atMost:_:)`, a whole record pays once for the checks of uniqueness and capacity. Writing
/// more than was reserved traps. A cursor cannot be copied, so it cannot outlive its space.
public struct ByteCursor: ~Copyable {
    /// The most bytes that `put(varint:)` writes.
    @inlinable public static var varintLimit: Int { 10 }
    /// The most bytes that `put(decimal:)` writes.
    @inlinable public static var decimalLimit: Int { 20 }

    @usableFromInline let start: UnsafeMutableRawPointer
    @usableFromInline let limit: Int
    /// How many bytes have been written.
    @inlinable public var position: Int { count }
    @usableFromInline var count = 0

    @inlinable @inline(__always)
    init(start: UnsafeMutableRawPointer, limit: Int) {
        self.start = start
        self.limit = limit
    }

    /// Returns the address of the next `length` bytes, which the caller must initialize.
    @inlinable @inline(__always)
    mutating func advance(by length: Int) -> UnsafeMutableRawPointer {
        precondition(length <= limit &- count, "a record exceeds its reserved size")
        defer { count &+= length }
        return start + count
    }

    /// A cursor for the next bytes, all of which the caller must write at once. With a constant
    /// length, the compiler removes its checks.
    @inline(__always)
    mutating func part(length: Int) -> Self { Self(start: advance(by: length), limit: length) }

    @inlinable @inline(__always)
    public mutating func put(byte: UInt8) { advance(by: 1).storeBytes(of: byte, as: UInt8.self) }

    /// Writes all bytes of the number, little-endian.
    @inlinable @inline(__always)
    public mutating func put<Number: FixedWidthInteger & BitwiseCopyable>(fixed number: Number) {
        advance(by: MemoryLayout<Number>.size).storeBytes(of: number.littleEndian, as: Number.self)
    }

    /// Writes unsigned LEB128.
    @inlinable @inline(__always)
    public mutating func put(varint number: UInt64) {
        var rest = number
        while rest >= 0x80 {
            put(byte: UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        put(byte: UInt8(truncatingIfNeeded: rest))
    }

    @inlinable
    public mutating func put(decimal number: UInt64) {
        var width = 1
        var rest = number
        while rest >= 10 {
            width = width &+ 1
            rest = rest / 10
        }
        put(decimal: number, width: width)
    }

    /// Writes the last `width` digits, with leading zeros.
    @inlinable @inline(__always)
    public mutating func put(decimal number: UInt64, width: Int) {
        let digits = advance(by: width)
        var rest = number
        for position in 0..<width {
            let digit = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10)
            digits.storeBytes(of: digit, toByteOffset: width &- 1 &- position, as: UInt8.self)
            rest /= 10
        }
    }

    @inlinable @inline(__always)
    public mutating func put(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress else { return }
        advance(by: bytes.count).copyMemory(from: source, byteCount: bytes.count)
    }

    @inlinable @inline(__always)
    public mutating func put(_ bytes: Span<UInt8>) { bytes.withUnsafeBytes { put($0) } }

    @inlinable @inline(__always)
    public mutating func put(_ bytes: [UInt8]) { bytes.withUnsafeBytes { put($0) } }

    @inlinable @inline(__always)
    public mutating func put(_ bytes: [UInt8], in range: Range<Int>) {
        bytes.withBytes(in: range) { put($0) }
    }

    @inlinable @inline(__always)
    public mutating func put(_ literal: StaticString) {
        put(UnsafeRawBufferPointer(start: literal.utf8Start, count: literal.utf8CodeUnitCount))
    }

    @inlinable
    public mutating func put(utf8 text: String) { text.withBytes { put($0) } }

    @inlinable @inline(__always)
    public mutating func put(slice bytes: ArraySlice<UInt8>) { bytes.withUnsafeBytes { put($0) } }

    /// Writes the exclusive or of the bytes with the little-endian bytes of `mask`, which repeat.
    public mutating func put(_ bytes: Span<UInt8>, xor mask: UInt64) {
        let target = advance(by: bytes.count)
        bytes.withUnsafeBytes { source in
            // Without overflow checks, the compiler vectorizes this loop.
            for index in 0..<source.count / 8 {
                let word = source.loadUnaligned(fromByteOffset: index &* 8, as: UInt64.self)
                target.storeBytes(
                    of: word ^ mask.littleEndian, toByteOffset: index &* 8, as: UInt64.self)
            }
            var rest = mask
            for index in source.count & ~7..<source.count {
                let byte = source[index] ^ UInt8(truncatingIfNeeded: rest)
                target.storeBytes(of: byte, toByteOffset: index, as: UInt8.self)
                rest >>= 8
            }
        }
    }

    /// Writes four bytes with the CRC-32C of what `body` writes after them.
    @inlinable @inline(__always)
    public mutating func putWithChecksum(seed: UInt32, _ body: (inout ByteCursor) -> Void) {
        let checksum = advance(by: 4)
        var rest = ByteCursor(start: start + count, limit: limit &- count)
        body(&rest)
        let covered = UnsafeRawBufferPointer(start: advance(by: rest.count), count: rest.count)
        checksum.storeBytes(of: CRC32C.extend(seed, covered).littleEndian, as: UInt32.self)
    }
}

extension [UInt8] {
    /// Appends what `body` writes, which must not exceed `limit` bytes.
    @inlinable @inline(__always)
    public mutating func append(atMost limit: Int, _ body: (inout ByteCursor) -> Void) {
        guard limit > 0 else { return }
        #if compiler(>=6.3)
            append(addingCapacity: limit) { span in
                span.withUnsafeMutableBufferPointer { space, count in
                    var cursor = ByteCursor(
                        start: space.baseAddress.unsafelyUnwrapped, limit: limit)
                    body(&cursor)
                    count = cursor.count
                }
            }
        #else
            withUnsafeTemporaryAllocation(byteCount: limit, alignment: 1) { space in
                var cursor = ByteCursor(start: space.baseAddress.unsafelyUnwrapped, limit: limit)
                body(&cursor)
                append(contentsOf: UnsafeRawBufferPointer(rebasing: space[..<cursor.count]))
            }
        #endif
    }

    /// Like `append(contentsOf:)`, in half the instructions.
    public mutating func append(bytes: UnsafeRawBufferPointer) {
        append(atMost: bytes.count) { $0.put(bytes) }
    }

    @inlinable
    public mutating func append(bytes: Span<UInt8>) { bytes.withUnsafeBytes { append(bytes: $0) } }

    @inlinable
    public mutating func append(bytes: [UInt8]) { bytes.withUnsafeBytes { append(bytes: $0) } }

    @inlinable
    public mutating func append(bytes: [UInt8], in range: Range<Int>) {
        bytes.withBytes(in: range) { append(bytes: $0) }
    }

    @inlinable @inline(__always)
    public mutating func append(literal: StaticString) {
        append(atMost: literal.utf8CodeUnitCount) { $0.put(literal) }
    }

    /// Lends a range of the bytes. A range that is out of bounds traps, also in optimized builds.
    @inlinable @inline(__always)
    public func withBytes<Result>(
        in range: Range<Int>, _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        precondition(range.lowerBound >= 0 && range.upperBound <= count)
        return withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[range])) }
    }
}

extension String {
    /// Lends the UTF-8. Unlike `withUTF8`, this needs no mutable copy of the string.
    @inlinable @inline(__always)
    public func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        utf8.withContiguousStorageIfAvailable { body(UnsafeRawBufferPointer($0)) }
            ?? Array(utf8).withUnsafeBytes(body)
    }
}
