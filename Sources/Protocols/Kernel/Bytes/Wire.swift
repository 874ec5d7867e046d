/// A value with a single binary encoding, which is used to send, log, hash, measure and snapshot
/// it.
public protocol Wire: Writable {
    /// Reads what `write(to:)` wrote; throws on anything else.
    init(from reader: inout ByteReader) throws(DecodeError)
}

/// A value that can be encoded but need not be decodable.
public protocol Writable: Equatable, Sendable {
    func write(to writer: inout ByteWriter)
    /// The capacity that `encoded` reserves, in bytes. The default suits a few short fields.
    var encodedSizeHint: Int { get }
}

extension Writable {
    @inlinable public var encodedSizeHint: Int { 56 }

    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: encodedSizeHint)
        write(to: &writer)
        return writer.bytes
    }

    public func digest(into digest: inout Digest) { digest.combine(encoded()) }
}

extension Wire {
    /// Decodes a value and throws if any bytes are left over.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        self = try Self(from: &reader)
        try reader.finish()
    }
}

// Functions with parameter packs are not specialized and take more than twice as long. So `write`
// has eight parameters that default to `Nothing`, which encodes to no bytes, and `read` has an
// overload for each number of fields.

extension ByteWriter {
    /// Writes a tag byte, then the fields.
    @inline(__always)
    public mutating func write<
        A: Writable, B: Writable, C: Writable, D: Writable, E: Writable, F: Writable, G: Writable,
        H: Writable
    >(
        kind: UInt8, _ a: A = Nothing(), _ b: B = Nothing(), _ c: C = Nothing(), _ d: D = Nothing(),
        _ e: E = Nothing(), _ f: F = Nothing(), _ g: G = Nothing(), _ h: H = Nothing()
    ) {
        write(byte: kind)
        write(fields: a, b, c, d, e, f, g, h)
    }

    @inline(__always)
    public mutating func write<
        A: Writable, B: Writable, C: Writable, D: Writable, E: Writable, F: Writable, G: Writable,
        H: Writable
    >(
        fields a: A, _ b: B = Nothing(), _ c: C = Nothing(), _ d: D = Nothing(), _ e: E = Nothing(),
        _ f: F = Nothing(), _ g: G = Nothing(), _ h: H = Nothing()
    ) {
        a.write(to: &self)
        b.write(to: &self)
        c.write(to: &self)
        d.write(to: &self)
        e.write(to: &self)
        f.write(to: &self)
        g.write(to: &self)
        h.write(to: &self)
    }
}

extension ByteReader {
    @inline(__always)
    public mutating func read<Value: Wire>() throws(DecodeError) -> Value { try Value(from: &self) }

    /// Reads the arguments of `make` in order: the fields of a struct or enum case.
    @inline(__always)
    public mutating func read<A: Wire, Value>(_ make: (A) -> Value) throws(DecodeError) -> Value {
        try make(read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, Value>(_ make: (A, B) -> Value) throws(DecodeError)
        -> Value
    {
        try make(read(), read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, C: Wire, Value>(_ make: (A, B, C) -> Value)
        throws(DecodeError) -> Value
    {
        try make(read(), read(), read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, C: Wire, D: Wire, Value>(
        _ make: (A, B, C, D) -> Value
    )
        throws(DecodeError) -> Value
    {
        try make(read(), read(), read(), read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, C: Wire, D: Wire, E: Wire, Value>(
        _ make: (A, B, C, D, E) -> Value
    ) throws(DecodeError) -> Value {
        try make(read(), read(), read(), read(), read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, C: Wire, D: Wire, E: Wire, F: Wire, Value>(
        _ make: (A, B, C, D, E, F) -> Value
    ) throws(DecodeError) -> Value {
        try make(read(), read(), read(), read(), read(), read())
    }

    @inline(__always)
    public mutating func read<A: Wire, B: Wire, C: Wire, D: Wire, E: Wire, F: Wire, G: Wire, Value>(
        _ make: (A, B, C, D, E, F, G) -> Value
    ) throws(DecodeError) -> Value {
        try make(read(), read(), read(), read(), read(), read(), read())
    }

    @inline(__always)
    public mutating func read<
        A: Wire, B: Wire, C: Wire, D: Wire, E: Wire, F: Wire, G: Wire, H: Wire, Value
    >(_ make: (A, B, C, D, E, F, G, H) -> Value) throws(DecodeError) -> Value {
        try make(read(), read(), read(), read(), read(), read(), read(), read())
    }

    /// Reads a count-prefixed array of at most `limit` values.
    public mutating func values<Value: Wire>(limit: Int) throws(DecodeError) -> [Value] {
        var values: [Value] = []
        for _ in 0..<(try count(limit: limit)) { values.append(try read()) }
        return values
    }

    /// Reads a count-prefixed array of at most `limit` values in strictly ascending order.
    public mutating func ascending<Value: Wire & Comparable>(
        limit: Int
    ) throws(DecodeError) -> [Value] {
        let values: [Value] = try values(limit: limit)
        guard zip(values, values.dropFirst()).allSatisfy(<) else { throw .malformed }
        return values
    }
}

// MARK: - Primitive values

extension Nothing: Wire {
    public func write(to writer: inout ByteWriter) {}
    public init(from reader: inout ByteReader) throws(DecodeError) { self.init() }
}

extension Bool: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.flag() }
}

extension UInt8: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(byte: self) }
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.byte() }
}

extension UInt32: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(UInt64(self)) }
    /// A value that overflows 32 bits is malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let value = UInt32(exactly: try reader.number()) else { throw .malformed }
        self = value
    }
}

extension UInt64: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.number() }
}

extension Int: Wire {
    /// Writes a zigzag-encoded varint.
    public func write(to writer: inout ByteWriter) { writer.write(signed: Int64(self)) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = Int(try reader.signed())
    }
}

extension String: Wire {
    /// Writes length-prefixed UTF-8.
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    /// Invalid UTF-8 is malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.string() }
}

extension Optional: Writable where Wrapped: Writable {
    /// Writes a presence flag, then the value.
    public func write(to writer: inout ByteWriter) {
        guard let self else { return writer.write(false) }
        writer.write(true)
        self.write(to: &writer)
    }
}

extension Optional: Wire where Wrapped: Wire {
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.flag() ? try Wrapped(from: &reader) : nil
    }
}

extension Array: Writable where Element: Writable {
    /// Writes the count, then the elements.
    public func write(to writer: inout ByteWriter) {
        if Element.self == UInt8.self {
            // Fast path: append all bytes at once.
            writer.write(unsafeBitCast(self, to: [UInt8].self))
        } else {
            writer.write(count: count)
            for element in self { element.write(to: &writer) }
        }
    }
}

extension Array: Wire where Element: Wire {
    /// Every element must encode to at least one byte, because the remaining input bounds the
    /// count.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        if Element.self == UInt8.self {
            self = unsafeBitCast(try reader.byteString(), to: [Element].self)
        } else {
            self = try reader.values(limit: reader.remaining)
        }
    }
}

// MARK: - Identifiers and times

extension UniqueID: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.uniqueID() }
}

/// An instant or duration that is encoded as a zigzag varint of nanoseconds.
public protocol WireTime: Wire {
    var nanoseconds: Int64 { get }
    init(nanoseconds: Int64)
}

extension WireTime {
    public func write(to writer: inout ByteWriter) { writer.write(signed: nanoseconds) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(nanoseconds: try reader.signed())
    }
}

extension Instant: WireTime {}
extension ClusterTime: WireTime {}
extension Interval: WireTime {}

extension WallTime: Wire {
    /// Fixed width: 8 bytes.
    public func write(to writer: inout ByteWriter) {
        writer.write(fixed64: UInt64(bitPattern: milliseconds))
    }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(milliseconds: Int64(bitPattern: try reader.fixed64()))
    }
}

extension LogIndex {
    /// An index of 2^62 or more is malformed, so that incrementing it cannot overflow.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.number())
        guard rawValue < 1 << 62 else { throw .malformed }
    }
}

extension Term {
    /// A term has the same upper bound as an index.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.number())
        guard rawValue < 1 << 62 else { throw .malformed }
    }
}

extension ConnectionID: Wire {
    public func write(to writer: inout ByteWriter) {
        writer.write(fixed32: slot)
        writer.write(fixed32: generation)
    }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(slot: try reader.fixed32(), generation: try reader.fixed32())
    }
}

extension Incarnation: Wire {
    /// Fixed width: 8 bytes.
    public func write(to writer: inout ByteWriter) { writer.write(fixed64: rawValue) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.fixed64())
    }
}

extension PersistToken: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(fields: boot, sequence) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(boot: try reader.read(), sequence: try reader.read())
    }
}

extension ClusterName: Wire {
    public func write(to writer: inout ByteWriter) { writer.write(text) }
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.string())
    }
}

/// An enum that is encoded as its one-byte raw value.
public protocol WireCase: Wire, RawRepresentable where RawValue == UInt8 {}

extension WireCase {
    public func write(to writer: inout ByteWriter) { writer.write(byte: rawValue) }
    /// An unknown raw value is malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let value = Self(rawValue: try reader.byte()) else { throw .malformed }
        self = value
    }
}
