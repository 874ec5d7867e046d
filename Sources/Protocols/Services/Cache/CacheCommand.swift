/// A command to the cache.
public enum CacheCommand: Wire {
    /// Replaces a value; without `life` it does not expire. With `ifVersion`, only if the
    /// value has that version; 0 means absent.
    case put([UInt8], ifVersion: UInt64?, life: Interval?, options: CacheOptions = [])
    /// Removes a value; with `ifVersion`, only if it has that version.
    case remove(ifVersion: UInt64?)
    /// Adds to an integer. A missing value counts as 0, unless it `mustExist`. `life` applies unless
    /// the value has an end.
    case increment(by: Int, life: Interval?, mustExist: Bool = false)
    /// Stores a value that was computed after `CacheAnswer.missed`, unless the key may have changed
    /// since.
    case fill([UInt8], missVersion: UInt64, life: Interval?, options: CacheOptions = [])
    /// Replaces the lifetime of a value, and keeps its version.
    case touch(life: Interval?)
    /// Removes all values whose keys begin with the command's key.
    case removePrefix
    /// Removes the evictable values that were written first, until the rest takes at most this many
    /// bytes, or `StateLimits.expiriesPerEntry` are gone. Only nodes propose it.
    case evict(keeping: Int)

    /// The value that it writes, unless that depends on the current one.
    public var bytes: [UInt8]? {
        switch self {
        case .put(let bytes, _, _, _), .fill(let bytes, _, _, _): bytes
        case .remove, .increment, .touch, .removePrefix, .evict: nil
        }
    }

    public var life: Interval? {
        switch self {
        case .put(_, _, let life, _), .increment(_, let life, _), .fill(_, _, let life, _),
            .touch(let life):
            life
        case .remove, .removePrefix, .evict: nil
        }
    }

    public var options: CacheOptions {
        switch self {
        case .put(_, _, _, let options), .fill(_, _, _, let options): options
        case .increment(_, _, let mustExist): mustExist ? .mustExist : []
        case .remove, .touch, .removePrefix, .evict: []
        }
    }

    /// The version that the value must have.
    var expected: UInt64? {
        switch self {
        case .put(_, let version, _, _), .remove(let version): version
        case .increment, .touch, .removePrefix, .evict: nil
        case .fill: 0
        }
    }

    /// The first byte of `removePrefix`.
    static let removePrefixKind: UInt8 = 8

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .put(let value, let version, let life, let options) where options.isEmpty:
            writer.write(kind: 0, version, life, value)
        case .remove(let version): writer.write(kind: 1, version)
        case .increment(let amount, let life, let mustExist):
            writer.write(kind: mustExist ? 5 : 2, amount, life)
        case .fill(let value, let version, let life, let options) where options.isEmpty:
            writer.write(kind: 3, version, life, value)
        case .put(let value, let version, let life, let options):
            writer.write(kind: 4, options, version, life, value)
        case .fill(let value, let version, let life, let options):
            writer.write(kind: 6, options, version, life, value)
        case .touch(let life): writer.write(kind: 7, life)
        case .removePrefix: writer.write(byte: Self.removePrefixKind)
        case .evict(let bytes): writer.write(kind: 9, bytes)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let kind = try reader.byte()
        var options: CacheOptions = []
        if kind == 4 || kind == 6 {
            options = try reader.read()
            guard !options.isEmpty else { throw .malformed }
        }
        switch kind {
        case 0, 4:
            let version: UInt64? = try reader.read()
            let life: Interval? = try reader.read()
            self = .put(try reader.read(), ifVersion: version, life: life, options: options)
        case 1: self = .remove(ifVersion: try reader.read())
        case 2, 5:
            self = .increment(by: try reader.read(), life: try reader.read(), mustExist: kind == 5)
        case 3, 6:
            let version: UInt64 = try reader.read()
            let life: Interval? = try reader.read()
            self = .fill(try reader.read(), missVersion: version, life: life, options: options)
        case 7: self = .touch(life: try reader.read())
        case Self.removePrefixKind: self = .removePrefix
        case 9: self = .evict(keeping: try reader.read())
        default: throw .malformed
        }
    }
}

/// The options of a write. The value keeps the `stored` ones until it is replaced.
public struct CacheOptions: OptionSet, Wire {
    public let rawValue: UInt8

    /// The value is only a copy, which the cluster may drop to make room.
    public static let evictable = Self(rawValue: 1)
    /// The value is any bytes, and not JSON.
    public static let binary = Self(rawValue: 2)
    /// The write's lifetime applies only unless the value has one.
    public static let keepsLifetime = Self(rawValue: 4)
    /// The write fails if there is no value.
    public static let mustExist = Self(rawValue: 8)

    public static let stored: Self = [.evictable, .binary]

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public func write(to writer: inout ByteWriter) { writer.write(byte: rawValue) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        rawValue = try reader.byte()
        guard rawValue < 16 else { throw .malformed }
    }
}

/// A query about the cache.
public enum CacheQuery: Wire {
    /// The value of a key.
    case value
    /// For clients of legacy systems, which invalidate copies explicitly. Always answers `current`,
    /// because no node has a stale value.
    case invalidation
    /// The keys that begin with the query's key.
    case list(KeyListing)
    /// The value of a key, for a client that computes it if it is `missed`.
    case load
    /// The values of several keys, of which the first is the query's key.
    case values([String])

    /// The first bytes of `list` and `values`.
    static let listKind: UInt8 = 2
    static let valuesKind: UInt8 = 4

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value: writer.write(byte: 0)
        case .invalidation: writer.write(byte: 1)
        case .list(let listing): writer.write(kind: Self.listKind, listing)
        case .load: writer.write(byte: 3)
        case .values(let keys): writer.write(kind: Self.valuesKind, keys)
        }
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .value
        case 1: self = .invalidation
        case Self.listKind: self = .list(try reader.read())
        case 3: self = .load
        case Self.valuesKind:
            let keys: [String] = try reader.read()
            guard (1...Cache.maxKeysPerRead).contains(keys.count) else { throw .malformed }
            self = .values(keys)
        default: throw .malformed
        }
    }
}

extension ServiceMessage {
    public static func cache(_ key: String, _ command: CacheCommand) -> ServiceMessage {
        ServiceMessage(Cache.self, key, command: command)
    }

    public static func cached(_ key: String) -> ServiceMessage {
        ServiceMessage(Cache.self, key, query: CacheQuery.value)
    }

    public static func cached(keys: [String]) -> ServiceMessage {
        ServiceMessage(Cache.self, keys.first ?? "", query: CacheQuery.values(keys))
    }
}
