/// Writes the primitives that all of Parley's binary formats are built from.
///
/// Integers are unsigned LEB128 varints unless a fixed width is specified. Fixed-width integers are
/// little-endian. Byte strings are length-prefixed.
public struct ByteWriter: Equatable, Sendable {
    public var bytes: [UInt8]

    public init(capacity: Int = 64) {
        bytes = []
        if capacity > 0 { bytes.reserveCapacity(capacity) }
    }

    public mutating func write(byte: UInt8) { bytes.append(byte) }

    /// Writes a varint.
    public mutating func write(_ number: UInt64) {
        guard number >= 0x80 else { return bytes.append(UInt8(truncatingIfNeeded: number)) }
        bytes.append(atMost: Self.length(of: number)) { $0.put(varint: number) }
    }

    /// Writes a count, which must not be negative.
    public mutating func write(count: Int) { write(UInt64(count)) }

    /// Writes a zigzag-encoded varint.
    public mutating func write(signed number: Int64) {
        write(UInt64(bitPattern: number << 1 ^ number >> 63))
    }

    /// Writes one byte, 0 or 1.
    public mutating func write(_ flag: Bool) { bytes.append(flag ? 1 : 0) }

    public mutating func write(fixed32 number: UInt32) {
        bytes.append(atMost: 4) { $0.put(fixed: number) }
    }

    public mutating func write(fixed64 number: UInt64) {
        bytes.append(atMost: 8) { $0.put(fixed: number) }
    }

    /// Writes a length-prefixed byte string.
    public mutating func write(_ string: [UInt8]) { string.withUnsafeBytes { write(prefixed: $0) } }

    /// Writes length-prefixed UTF-8.
    public mutating func write(_ string: String) { string.withBytes { write(prefixed: $0) } }

    package mutating func write(prefixed span: Span<UInt8>) {
        span.withUnsafeBytes { write(prefixed: $0) }
    }

    public mutating func write(_ id: UniqueID) { bytes.append(atMost: 16) { $0.put(id) } }

    package mutating func write(prefixed string: UnsafeRawBufferPointer) {
        let length = Self.length(of: UInt64(string.count)) + string.count
        bytes.append(atMost: length) { $0.put(prefixed: string) }
    }

    /// The bytes of a varint. Reserving more could double an array that was sized exactly.
    @inlinable
    package static func length(of number: UInt64) -> Int {
        // One byte per seven bits; 9 / 64 is close enough to 1 / 7.
        ((64 &- number.leadingZeroBitCount) &* 9 &+ 64) >> 6
    }
}

/// The encodings of `ByteWriter`.
extension ByteCursor {
    @inlinable @inline(__always)
    public mutating func put(prefixed string: UnsafeRawBufferPointer) {
        put(varint: UInt64(string.count))
        put(string)
    }

    @inlinable @inline(__always)
    public mutating func put(prefixed bytes: Span<UInt8>) {
        bytes.withUnsafeBytes { put(prefixed: $0) }
    }

    @inlinable
    public mutating func put(prefixed bytes: [UInt8]) {
        bytes.withUnsafeBytes { put(prefixed: $0) }
    }

    @inlinable
    public mutating func put(prefixed text: String) { text.withBytes { put(prefixed: $0) } }

    @inlinable @inline(__always)
    public mutating func put(_ id: UniqueID) {
        put(fixed: id.high)
        put(fixed: id.low)
    }
}

/// The reason that bytes could not be decoded.
public enum DecodeError: Error, Equatable, Sendable {
    /// The input ends in the middle of a value.
    case truncated
    /// A value is out of range or has an unknown tag.
    case malformed
    /// Bytes are left after the last value.
    case trailingBytes
    /// A length or count exceeds its limit.
    case tooLarge
}

/// Reads what `ByteWriter` wrote; never traps on any input.
public struct ByteReader: Sendable {
    public let bytes: [UInt8]
    public private(set) var offset: Int
    /// The end of the readable range, exclusive.
    public let end: Int

    public init(_ bytes: [UInt8]) {
        self.bytes = bytes
        offset = 0
        end = bytes.count
    }

    /// `range` must be within the bounds of `bytes`.
    public init(_ bytes: [UInt8], in range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= bytes.count)
        self.bytes = bytes
        offset = range.lowerBound
        end = range.upperBound
    }

    public var remaining: Int { end - offset }
    public var isAtEnd: Bool { offset == end }

    public mutating func byte() throws(DecodeError) -> UInt8 {
        guard offset < end else { throw .truncated }
        defer { offset += 1 }
        return bytes[offset]
    }

    /// Reads a varint. An encoding that overflows 64 bits or is not minimal is malformed.
    public mutating func number() throws(DecodeError) -> UInt64 {
        let first = try byte()
        guard first >= 0x80 else { return UInt64(first) }
        var value = UInt64(first & 0x7F)
        var shift = 7 as UInt64
        while true {
            let next = try byte()
            let bits = UInt64(next & 0x7F)
            guard shift < 63 || (shift == 63 && bits <= 1) else { throw .malformed }
            value |= bits &<< shift
            if next < 0x80 {
                guard next != 0 else { throw .malformed }
                return value
            }
            shift &+= 7
        }
    }

    /// Reads a count of at most `limit`.
    public mutating func count(limit: Int) throws(DecodeError) -> Int {
        let value = try number()
        guard value <= UInt64(limit) else { throw .tooLarge }
        return Int(value)
    }

    /// Reads a zigzag-encoded varint.
    public mutating func signed() throws(DecodeError) -> Int64 {
        let value = try number()
        return Int64(bitPattern: value >> 1) ^ -Int64(bitPattern: value & 1)
    }

    /// Reads a Boolean; any byte other than 0 and 1 is malformed.
    public mutating func flag() throws(DecodeError) -> Bool {
        switch try byte() {
        case 0: return false
        case 1: return true
        default: throw .malformed
        }
    }

    public mutating func fixed32() throws(DecodeError) -> UInt32 {
        guard remaining >= 4 else { throw .truncated }
        defer { offset += 4 }
        return bytes.load32(at: offset)
    }

    public mutating func fixed64() throws(DecodeError) -> UInt64 {
        guard remaining >= 8 else { throw .truncated }
        defer { offset += 8 }
        return bytes.load64(at: offset)
    }

    /// Reads a length-prefixed byte string of at most `limit` bytes.
    public mutating func byteString(limit: Int = .max) throws(DecodeError) -> [UInt8] {
        try take(try count(limit: limit))
    }

    public mutating func take(_ length: Int) throws(DecodeError) -> [UInt8] {
        guard length <= remaining else { throw .truncated }
        defer { offset += length }
        return bytes.copy(offset..<offset + length)
    }

    /// Reads a length-prefixed string of at most `limit` bytes. Invalid UTF-8 is malformed.
    public mutating func string(limit: Int = .max) throws(DecodeError) -> String {
        try string(length: try count(limit: limit))
    }

    /// Reads a string of exactly `length` bytes. Invalid UTF-8 is malformed.
    public mutating func string(length: Int) throws(DecodeError) -> String {
        guard length <= remaining else { throw .truncated }
        guard length != 0 else { return "" }
        defer { offset += length }
        // `String(validating:)` is not specialized, and takes 700 instructions more.
        let text = bytes.withBytes(in: offset..<offset + length) {
            UTF8Validator.isValid($0) ? String(decoding: $0, as: UTF8.self) : nil
        }
        guard let text else { throw .malformed }
        return text
    }

    /// Skips a length-prefixed byte string of at most `limit` bytes, and returns its range in
    /// `bytes`.
    @inlinable
    package mutating func range(limit: Int = .max) throws(DecodeError) -> Range<Int> {
        let length = try count(limit: limit)
        try skip(length)
        return offset - length..<offset
    }

    /// Like `range(limit:)`, for a string. Invalid UTF-8 is malformed.
    package mutating func textRange(limit: Int = .max) throws(DecodeError) -> Range<Int> {
        let range = try range(limit: limit)
        guard bytes.withBytes(in: range, UTF8Validator.isValid) else { throw .malformed }
        return range
    }

    public mutating func uniqueID() throws(DecodeError) -> UniqueID {
        UniqueID(high: try fixed64(), low: try fixed64())
    }

    public mutating func skip(_ count: Int) throws(DecodeError) {
        guard count >= 0, count <= remaining else { throw .truncated }
        offset += count
    }

    /// Throws if unread bytes remain.
    public func finish() throws(DecodeError) {
        guard isAtEnd else { throw .trailingBytes }
    }
}

extension [UInt8] {
    /// Unlike `Array(self[range])`, this never shares the storage, which may be much larger.
    package func copy(_ range: Range<Int>) -> [UInt8] {
        withBytes(in: range) { Array($0.assumingMemoryBound(to: UInt8.self)) }
    }
}
