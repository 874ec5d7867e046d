/// The result of a command or a query.
public enum CacheAnswer: Wire {
    /// The value as of the time `at`.
    case value(CachedValue, at: ClusterTime)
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
    /// The value has its new lifetime, and still this version.
    case touched(version: UInt64)
    /// The value of each key, or nil. It ends early once it has `StateLimits.valueBytesPerAnswer`.
    case values([CachedValue?], at: ClusterTime)
    /// A watched prefix has more keys than one page.
    case tooManyKeys
    /// A watched prefix has more stored keys than one page, but some are about to be freed.
    case sweeping
    /// No value has the prefix now.
    case prefixRemoved
    case evicted(count: Int)

    /// What a client sends back to wait for a change: a value's version, or a digest of a list.
    public var index: UInt64? {
        switch self {
        case .value(let value, _): value.version
        case .absent, .missed: 0
        case .list(let keys, nil, _): keys.watchIndex { ($0.key, $0.version) }
        default: nil
        }
    }

    /// The first bytes of `value` and `sweeping`.
    static let valueKind: UInt8 = 0
    static let sweepingKind: UInt8 = 17

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value(let value, let time): writer.write(kind: Self.valueKind, value, time)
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
        case .touched(let version): writer.write(kind: 12, version)
        case .values(let values, let time): writer.write(kind: 13, values, time)
        case .tooManyKeys: writer.write(byte: 14)
        case .sweeping: writer.write(byte: Self.sweepingKind)
        case .prefixRemoved: writer.write(byte: 15)
        case .evicted(let count): writer.write(kind: 16, count)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case Self.valueKind:
            self = .value(try reader.read(), at: reader.isAtEnd ? .zero : try reader.read())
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
        case 12: self = .touched(version: try reader.read())
        case 13: self = .values(try reader.read(), at: try reader.read())
        case 14: self = .tooManyKeys
        case Self.sweepingKind: self = .sweeping
        case 15: self = .prefixRemoved
        case 16: self = .evicted(count: try reader.read())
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
    /// Only those that are `CacheOptions.stored`.
    public var options: CacheOptions

    /// The nominal size; see `Service.nominalByteCount`.
    public var weight: Int { Self.nominalOverhead + bytes.count }

    static let nominalOverhead = 160

    /// The value if it is a 64-bit integer, whose text has at most 20 bytes.
    var integer: Int? {
        guard bytes.count <= 20, !options.contains(.binary) else { return nil }
        return Int(String(decoding: bytes, as: UTF8.self))
    }

    public init(
        _ bytes: [UInt8], version: UInt64, end: ClusterTime? = nil, options: CacheOptions = []
    ) {
        self.bytes = bytes
        self.version = version
        self.end = end
        self.options = options
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: version, end, bytes, options)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        version = try reader.read()
        end = try reader.read()
        bytes = try reader.read()
        // `parley-bench check` also reads the answers of the previous release, which end here.
        options = reader.isAtEnd ? [] : try reader.read()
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
