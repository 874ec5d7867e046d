/// A command to one value of the cache.
public enum CacheCommand: Wire {
    /// Replaces a value; without `life` it does not expire. With `ifVersion`, only if the
    /// value has that version; 0 means absent.
    case put([UInt8], ifVersion: UInt64?, life: Interval?)
    /// Removes a value; with `ifVersion`, only if it has that version.
    case remove(ifVersion: UInt64?)
    /// Adds to an integer. A missing value counts as 0. `life` applies unless the value has an end.
    case increment(by: Int, life: Interval?)
    /// Stores a value that was computed after `CacheAnswer.missed`, unless the key may have changed
    /// since.
    case fill([UInt8], missVersion: UInt64, life: Interval?)

    /// The value that it writes, unless that depends on the current one.
    public var bytes: [UInt8]? {
        switch self {
        case .put(let bytes, _, _), .fill(let bytes, _, _): bytes
        case .remove, .increment: nil
        }
    }

    var life: Interval? {
        switch self {
        case .put(_, _, let life), .increment(_, let life), .fill(_, _, let life): life
        case .remove: nil
        }
    }

    /// The version that the value must have.
    var expected: UInt64? {
        switch self {
        case .put(_, let version, _), .remove(let version): version
        case .increment: nil
        case .fill: 0
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .put(let value, let version, let life): writer.write(kind: 0, version, life, value)
        case .remove(let version): writer.write(kind: 1, version)
        case .increment(let amount, let life): writer.write(kind: 2, amount, life)
        case .fill(let value, let version, let life): writer.write(kind: 3, version, life, value)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0:
            let version: UInt64? = try reader.read()
            let life: Interval? = try reader.read()
            self = .put(try reader.read(), ifVersion: version, life: life)
        case 1: self = .remove(ifVersion: try reader.read())
        case 2: self = .increment(by: try reader.read(), life: try reader.read())
        case 3:
            let version: UInt64 = try reader.read()
            let life: Interval? = try reader.read()
            self = .fill(try reader.read(), missVersion: version, life: life)
        default: throw .malformed
        }
    }
}

/// A query about the cache.
public enum CacheQuery: UInt8, WireCase {
    /// The value of a key.
    case value = 0
    /// For clients of legacy systems, which invalidate copies explicitly. Always answers `current`,
    /// because no node has a stale value.
    case invalidation = 1
    /// The keys in order, starting at this key.
    case list = 2
    /// The value of a key, for a client that computes it if it is `missed`.
    case load = 3
}

/// The result of a command or a query.
public enum CacheAnswer: Wire {
    case value(CachedValue)
    case absent
    /// The value was written with this version.
    case written(version: UInt64)
    /// The value was removed. This version is greater than those of all earlier writes.
    case removed(version: UInt64)
    /// Nothing was done, because the value has this version instead of the expected one; 0 means
    /// absent.
    case changed(version: UInt64)
    /// No node has a stale value.
    case current
    /// Keys in order, as of the time `at`. `next` is the first that did not fit.
    case list([CachedKey], next: String?, at: ClusterTime)
    /// The value is now this integer, and expires after `life`.
    case incremented(Int, version: UInt64, life: Interval?)
    /// Nothing was added, because the value is not a 64-bit integer.
    case notInteger
    /// Nothing was added, because the sum would not be a 64-bit integer.
    case overflow
    /// There is no value, and every later change of the cache has a greater version.
    case missed(version: UInt64)
    /// Nothing was stored, because the key may have been removed since the miss.
    case outdated

    /// The first byte of `value`.
    static let valueKind: UInt8 = 0

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value(let value): writer.write(kind: Self.valueKind, value)
        case .absent: writer.write(byte: 1)
        case .written(let version): writer.write(kind: 2, version)
        case .removed(let version): writer.write(kind: 3, version)
        case .changed(let version): writer.write(kind: 4, version)
        case .current: writer.write(byte: 5)
        case .list(let keys, let next, let time): writer.write(kind: 6, keys, next, time)
        case .incremented(let sum, let version, let life): writer.write(kind: 7, sum, version, life)
        case .notInteger: writer.write(byte: 8)
        case .overflow: writer.write(byte: 9)
        case .missed(let version): writer.write(kind: 10, version)
        case .outdated: writer.write(byte: 11)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case Self.valueKind: self = .value(try reader.read())
        case 1: self = .absent
        case 2: self = .written(version: try reader.read())
        case 3: self = .removed(version: try reader.read())
        case 4: self = .changed(version: try reader.read())
        case 5: self = .current
        case 6: self = .list(try reader.read(), next: try reader.read(), at: try reader.read())
        case 7: self = try reader.read(Self.incremented)
        case 8: self = .notInteger
        case 9: self = .overflow
        case 10: self = .missed(version: try reader.read())
        case 11: self = .outdated
        default: throw .malformed
        }
    }
}

/// A value with its version.
public struct CachedValue: ExpiringValue {
    public var bytes: [UInt8]
    /// Identifies the write. Every later write to the cache has a greater version, even after a
    /// removal.
    public var version: UInt64
    /// When the value expires; nil if it does not.
    public var end: ClusterTime?

    /// The nominal size; see `Service.nominalByteCount`.
    public var weight: Int { Self.nominalOverhead + bytes.count }

    static let nominalOverhead = 160

    /// The value if it is a 64-bit integer, whose text has at most 20 bytes.
    var integer: Int? { bytes.count <= 20 ? Int(String(decoding: bytes, as: UTF8.self)) : nil }

    public init(_ bytes: [UInt8], version: UInt64, end: ClusterTime? = nil) {
        self.bytes = bytes
        self.version = version
        self.end = end
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: version, end, bytes)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        version = try reader.read()
        end = try reader.read()
        bytes = try reader.read()
    }
}

/// An entry in a list of keys, without the value's bytes.
public struct CachedKey: Wire {
    public var key: String
    public var version: UInt64
    /// The length of the value.
    public var byteCount: Int
    /// When the value expires; nil if it does not.
    public var end: ClusterTime?

    public init(_ key: String, _ value: CachedValue) {
        self.key = key
        version = value.version
        byteCount = value.bytes.count
        end = value.end
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: key, version, byteCount, end)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        key = try reader.read()
        version = try reader.read()
        byteCount = try reader.read()
        end = try reader.read()
    }
}

extension ServiceMessage {
    public static func cache(_ key: String, _ command: CacheCommand) -> ServiceMessage {
        ServiceMessage(Cache.self, key, command: command)
    }

    public static func cached(_ key: String) -> ServiceMessage {
        ServiceMessage(Cache.self, key, query: CacheQuery.value)
    }
}
