/// A command to one value of the cache.
public enum CacheCommand: Wire {
    /// Replaces a value; without `life` it does not expire. With `ifVersion`, only if the
    /// value has that version; 0 means absent.
    case put([UInt8], ifVersion: UInt64?, life: Interval?)
    /// Removes a value; with `ifVersion`, only if it has that version.
    case remove(ifVersion: UInt64?)

    /// The version that the value must have.
    var expected: UInt64? {
        switch self {
        case .put(_, let version, _), .remove(let version): version
        }
    }

    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .put(let value, let version, let life):
            writer.write(kind: 0, version, life, value)
        case .remove(let version): writer.write(kind: 1, version)
        }
    }

    /// Reads a command.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0:
            let version: UInt64? = try reader.read()
            let life: Interval? = try reader.read()
            self = .put(try reader.read(), ifVersion: version, life: life)
        case 1: self = .remove(ifVersion: try reader.read())
        default: throw .malformed
        }
    }
}

/// A query about the cache.
public enum CacheQuery: UInt8, WireCase {
    /// The value of a key.
    case value = 0
    /// For clients of older systems, which invalidate copies. Always answers `current`,
    /// since no node has a stale value.
    case invalidation = 1
    /// The keys in order, from this key on.
    case list = 2
}

/// The result of a command or a query.
public enum CacheAnswer: Wire {
    /// The value is this.
    case value(CachedValue)
    /// There is no value.
    case absent
    /// The value was written, and this is its version.
    case written(version: UInt64)
    /// The value was removed. This version is greater than those of all earlier writes.
    case removed(version: UInt64)
    /// Nothing was done: the value has this version instead of the expected one; 0 means absent.
    case changed(version: UInt64)
    /// No node has an older value than this one.
    case current
    /// Keys in order, as they were at a time. `next` is the first that did not fit.
    case list([CachedKey], next: String?, at: ClusterTime)

    /// Writes the kind, then the fields.
    public func write(to writer: inout ByteWriter) {
        switch self {
        case .value(let value): writer.write(kind: 0, value)
        case .absent: writer.write(byte: 1)
        case .written(let version): writer.write(kind: 2, version)
        case .removed(let version): writer.write(kind: 3, version)
        case .changed(let version): writer.write(kind: 4, version)
        case .current: writer.write(byte: 5)
        case .list(let keys, let next, let time): writer.write(kind: 6, keys, next, time)
        }
    }

    /// Reads an answer.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0: self = .value(try reader.read())
        case 1: self = .absent
        case 2: self = .written(version: try reader.read())
        case 3: self = .removed(version: try reader.read())
        case 4: self = .changed(version: try reader.read())
        case 5: self = .current
        case 6: self = .list(try reader.read(), next: try reader.read(), at: try reader.read())
        default: throw .malformed
        }
    }
}

/// A value with its version.
public struct CachedValue: EndingValue {
    /// The value.
    public var bytes: [UInt8]
    /// Identifies the write. Every later write in the cache has a greater version, also after a removal.
    public var version: UInt64
    /// When the value expires; nil if it does not.
    public var end: ClusterTime?

    /// An estimate of the memory in use.
    public var weight: Int { 160 + bytes.count }

    /// Makes a value.
    public init(_ bytes: [UInt8], version: UInt64, end: ClusterTime? = nil) {
        self.bytes = bytes
        self.version = version
        self.end = end
    }

    /// Writes all fields.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: version, end, bytes)
    }

    /// Reads a value.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        version = try reader.read()
        end = try reader.read()
        bytes = try reader.read()
    }
}

/// A value in a list, without its content.
public struct CachedKey: Wire {
    /// The key.
    public var key: String
    /// The version of the value.
    public var version: UInt64
    /// The length of the value.
    public var byteCount: Int
    /// When the value expires; nil if it does not.
    public var end: ClusterTime?

    /// Describes the value of a key.
    public init(_ key: String, _ value: CachedValue) {
        self.key = key
        version = value.version
        byteCount = value.bytes.count
        end = value.end
    }

    /// Writes all fields.
    public func write(to writer: inout ByteWriter) {
        writer.write(fields: key, version, byteCount, end)
    }

    /// Reads a key.
    public init(from reader: inout ByteReader) throws(DecodeError) {
        key = try reader.read()
        version = try reader.read()
        byteCount = try reader.read()
        end = try reader.read()
    }
}

extension ServiceMessage {
    /// Makes a command to the value of this key.
    public static func cache(_ key: String, _ command: CacheCommand) -> ServiceMessage {
        ServiceMessage(Cache.self, key, command: command)
    }

    /// Makes a query for the value of this key.
    public static func cached(_ key: String) -> ServiceMessage {
        ServiceMessage(Cache.self, key, query: CacheQuery.value)
    }
}
