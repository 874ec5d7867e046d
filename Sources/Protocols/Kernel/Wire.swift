/// A value that is described once, by its bytes: what is sent, logged, hashed, measured and kept in
/// snapshots follows from them.
public protocol Wire: Writable {
    /// Reads what `write(to:)` wrote; throws on anything else.
    init(from reader: inout ByteReader) throws(DecodeError)
}

/// A value that has bytes, and that nobody needs to read back.
public protocol Writable: Equatable, Sendable {
    /// Appends the value's bytes.
    func write(to writer: inout ByteWriter)
}

extension Writable {
    /// The value's bytes.
    public func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 56)
        write(to: &writer)
        return writer.bytes
    }

    /// Feeds the value.
    public func digest(into digest: inout Digest) { digest.combine(encoded()) }
}

extension Wire {
    /// Reads a value that takes all of the bytes.
    public init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes)
        self = try Self(from: &reader)
        try reader.finish()
    }
}

// Functions with parameter packs are not specialised and take more than twice the time. So `write` has eight
// parameters, and those left out are `Nothing`, which has no bytes; `read` has a form for each number of fields.

extension ByteWriter {
    /// Writes which kind of a value follows, then its fields.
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

    /// Writes one field after the other.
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
    /// Reads a value of the type that is wanted.
    @inline(__always)
    public mutating func read<Value: Wire>() throws(DecodeError) -> Value { try Value(from: &self) }

    /// Reads what `make` takes, one after the other: the fields of a struct or of a case.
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

    /// Reads at most `limit` values.
    public mutating func values<Value: Wire>(limit: Int) throws(DecodeError) -> [Value] {
        var values: [Value] = []
        for _ in 0..<(try count(limit: limit)) { values.append(try read()) }
        return values
    }

    /// Reads at most `limit` values, which must ascend strictly.
    public mutating func ascending<Value: Wire & Comparable>(
        limit: Int
    ) throws(DecodeError) -> [Value] {
        let values: [Value] = try values(limit: limit)
        guard zip(values, values.dropFirst()).allSatisfy(<) else { throw .malformed }
        return values
    }
}

// MARK: - Plain values

extension Nothing: Wire {
    /// Writes no bytes.
    public func write(to writer: inout ByteWriter) {}
    /// Reads no bytes.
    public init(from reader: inout ByteReader) throws(DecodeError) { self.init() }
}

extension Bool: Wire {
    /// Writes 0 or 1.
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    /// Reads 0 or 1.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.flag() }
}

extension UInt8: Wire {
    /// Writes the byte.
    public func write(to writer: inout ByteWriter) { writer.write(byte: self) }
    /// Reads a byte.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.byte() }
}

extension UInt32: Wire {
    /// Writes as few bytes as the number needs.
    public func write(to writer: inout ByteWriter) { writer.write(UInt64(self)) }
    /// Reads a number of at most 32 bits.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let value = UInt32(exactly: try reader.number()) else { throw .malformed }
        self = value
    }
}

extension UInt64: Wire {
    /// Writes as few bytes as the number needs.
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    /// Reads a number.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.number() }
}

extension Int: Wire {
    /// Writes as few bytes as the number needs.
    public func write(to writer: inout ByteWriter) { writer.write(signed: Int64(self)) }
    /// Reads a number.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = Int(try reader.signed())
    }
}

extension String: Wire {
    /// Writes the length and the UTF-8.
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    /// Reads a string; broken UTF-8 is malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.string() }
}

extension Optional: Writable where Wrapped: Writable {
    /// Writes whether there is a value, then the value.
    public func write(to writer: inout ByteWriter) {
        writer.write(self != nil)
        if let self { self.write(to: &writer) }
    }
}

extension Optional: Wire where Wrapped: Wire {
    /// Reads a value that may be missing.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self = try reader.flag() ? try Wrapped(from: &reader) : nil
    }
}

extension Array: Writable where Element: Writable {
    /// Writes how many there are, then each.
    public func write(to writer: inout ByteWriter) {
        writer.write(count: count)
        if Element.self == UInt8.self {
            // All bytes at once.
            writer.bytes.append(contentsOf: unsafeBitCast(self, to: [UInt8].self))
        } else {
            for element in self { element.write(to: &writer) }
        }
    }
}

extension Array: Wire where Element: Wire {
    /// Reads values that take a byte each at the least.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        if Element.self == UInt8.self {
            self = unsafeBitCast(try reader.byteString(), to: [Element].self)
        } else {
            self = try reader.values(limit: reader.remaining)
        }
    }
}

// MARK: - Identities and times

extension UniqueID: Wire {
    /// Writes 16 bytes.
    public func write(to writer: inout ByteWriter) { writer.write(self) }
    /// Reads 16 bytes.
    public init(from reader: inout ByteReader) throws(DecodeError) { self = try reader.uniqueID() }
}

/// A time, or a span of it, that is written in as few bytes as it needs.
public protocol WireTime: Wire {
    /// How long it is, or how long after the start of its clock.
    var nanoseconds: Int64 { get }
    /// Makes a time from nanoseconds.
    init(nanoseconds: Int64)
}

extension WireTime {
    /// Writes a signed number.
    public func write(to writer: inout ByteWriter) { writer.write(signed: nanoseconds) }
    /// Reads a time.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(nanoseconds: try reader.signed())
    }
}

extension Instant: WireTime {}
extension ClusterTime: WireTime {}
extension Interval: WireTime {}

extension WallTime: Wire {
    /// Writes 8 bytes.
    public func write(to writer: inout ByteWriter) {
        writer.write(fixed64: UInt64(bitPattern: milliseconds))
    }
    /// Reads 8 bytes.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(milliseconds: Int64(bitPattern: try reader.fixed64()))
    }
}

extension LogIndex {
    /// Reads an index; one so large that counting on from it would overflow is malformed.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.number())
        guard rawValue < 1 << 62 else { throw .malformed }
    }
}

extension Term {
    /// Reads a term, bounded as an index is.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.number())
        guard rawValue < 1 << 62 else { throw .malformed }
    }
}

extension ConnectionID: Wire {
    /// Writes slot and generation.
    public func write(to writer: inout ByteWriter) {
        writer.write(fixed32: slot)
        writer.write(fixed32: generation)
    }
    /// Reads slot and generation.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(slot: try reader.fixed32(), generation: try reader.fixed32())
    }
}

extension Incarnation: Wire {
    /// Writes 8 bytes.
    public func write(to writer: inout ByteWriter) { writer.write(fixed64: rawValue) }
    /// Reads 8 bytes.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.fixed64())
    }
}

extension PersistToken: Wire {
    /// Writes boot and number.
    public func write(to writer: inout ByteWriter) { writer.write(fields: boot, sequence) }
    /// Reads boot and number.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(boot: try reader.read(), sequence: try reader.read())
    }
}

extension ClusterName: Wire {
    /// Writes the name as it is spelt.
    public func write(to writer: inout ByteWriter) { writer.write(text) }
    /// Reads a name.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(try reader.string())
    }
}

/// A value that is one of a few and is written as its number, a byte.
public protocol WireCase: Wire, RawRepresentable where RawValue == UInt8 {}

extension WireCase {
    /// Writes the number.
    public func write(to writer: inout ByteWriter) { writer.write(byte: rawValue) }
    /// Reads a number that stands for a value.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        guard let value = Self(rawValue: try reader.byte()) else { throw .malformed }
        self = value
    }
}
