/// An integer identifier or counter. It is ordered by value and encoded as a varint.
public protocol NumberID: Hashable, Comparable, Wire {
    associatedtype Number: UnsignedInteger, Wire
    var rawValue: Number { get }
    init(_ rawValue: Number)
}

extension NumberID {
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    public func write(to writer: inout ByteWriter) { rawValue.write(to: &writer) }
    public init(from reader: inout ByteReader) throws(DecodeError) { self.init(try reader.read()) }
}

/// Identifies one data directory of a node: `node2`, or `node2.2` after the first directory was
/// lost and replaced.
///
/// An ID is never reused for another directory, so a node with an empty disk is never mistaken for
/// its predecessor.
public struct NodeID: NumberID, CustomStringConvertible {
    /// The node's number in the low 16 bits; the count of its earlier directories in the high 16.
    public let rawValue: UInt32
    /// For a node's first directory, the raw value equals the node's number.
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    /// Parses a name such as `node2` or `node2.2`.
    public init?(name: String) {
        let parts = name.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2, parts[0].hasPrefix("node"),
            let number = UInt16(parts[0].dropFirst(4)), number > 0,
            let directory = parts.count == 1 ? 1 : UInt16(parts[1]), directory > 0
        else { return nil }
        self.init(UInt32(directory - 1) << 16 | UInt32(number))
        guard description == name else { return nil }
    }
    /// The node's number, starting at 1.
    public var number: UInt32 { rawValue & 0xFFFF }
    /// The ID of the directory that would replace this one.
    public var nextDirectory: NodeID { NodeID(rawValue &+ 0x1_0000) }
    /// The ID of the directory that this one replaced, if any.
    public var formerDirectory: NodeID? { rawValue > 0xFFFF ? NodeID(rawValue - 0x1_0000) : nil }
    /// The name that operators see.
    public var description: String {
        let directory = rawValue >> 16
        return directory == 0 ? "node\(number)" : "node\(number).\(directory + 1)"
    }
}

/// Identifies a Raft group, that is, one replicated log. Only `main` is in use.
public struct GroupID: NumberID {
    public let rawValue: UInt32
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    public static let main = GroupID(0)
}

/// A Raft term: a logical clock that numbers elections (Raft section 5.1).
public struct Term: NumberID {
    /// 0 before the first election.
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    public static let zero = Term(0)
    public var next: Term { Term(rawValue + 1) }
}

/// A position in the replicated log. The first entry has index 1.
public struct LogIndex: NumberID {
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// The position before the first entry.
    public static let zero = LogIndex(0)
    public var next: LogIndex { LogIndex(rawValue + 1) }
    /// Saturates at 0.
    public var previous: LogIndex { LogIndex(rawValue == 0 ? 0 : rawValue - 1) }
    public static func + (a: LogIndex, count: Int) -> LogIndex {
        LogIndex(a.rawValue + UInt64(count))
    }
    /// The distance from `b` to `a`; negative if `a` is before `b`.
    public static func - (a: LogIndex, b: LogIndex) -> Int {
        Int(Int64(bitPattern: a.rawValue &- b.rawValue))
    }
}

/// Identifies a cluster by a hash of its initial membership.
public struct ClusterID: NumberID {
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Identifies a data directory; chosen at random when the directory is created.
///
/// A node whose directory was wiped has a new incarnation and counts as a different member.
public struct Incarnation: Hashable, Sendable {
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Counts how often a node was started with one data directory, starting at 1.
public struct Boot: NumberID {
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Matches a `persist` effect with its completion. Valid within one boot.
public struct PersistToken: Hashable, Comparable, Sendable {
    /// The boot that issued the token.
    public let boot: Boot
    /// Increases within the boot, starting at 1.
    public let sequence: UInt64
    public init(boot: Boot, sequence: UInt64) {
        self.boot = boot
        self.sequence = sequence
    }
    public static func < (a: PersistToken, b: PersistToken) -> Bool {
        (a.boot, a.sequence) < (b.boot, b.sequence)
    }
}

/// Identifies a client's connection to a node by a slot and the slot's generation.
public struct ConnectionID: Hashable, Comparable, Sendable {
    public let slot: UInt32
    /// Incremented when the slot is reused, so that a stale ID never matches.
    public let generation: UInt32
    public init(slot: UInt32, generation: UInt32) {
        self.slot = slot
        self.generation = generation
    }
    public static func < (a: ConnectionID, b: ConnectionID) -> Bool {
        // One comparison keeps a binary search free of branches.
        UInt64(a.slot) << 32 | UInt64(a.generation) < UInt64(b.slot) << 32 | UInt64(b.generation)
    }
}

/// An exactly-once session, identified by the log index that opened it (Ongaro's thesis, 6.3).
public struct SessionID: NumberID {
    /// Derived from the log index of the entry that opened the session.
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// A 128-bit identifier, formatted as a UUID (RFC 9562).
public struct UniqueID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The first 64 bits of the formatted UUID.
    public let high: UInt64
    /// The last 64 bits of the formatted UUID.
    public let low: UInt64
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
    public static func < (a: UniqueID, b: UniqueID) -> Bool { (a.high, a.low) < (b.high, b.low) }
}

extension UniqueID {
    /// Generates a random (version 4) UUID.
    public init(drawing prng: inout Prng) {
        high = prng.next() & 0xFFFF_FFFF_FFFF_0FFF | 0x4000
        low = prng.next() & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000
    }

    /// The lowercase string form, 36 characters long.
    public var description: String {
        String(unsafeUninitializedCapacity: 36) { text in
            write(to: text)
            return 36
        }
    }

    /// Writes the string form into the first 36 bytes of `text`.
    public func write(to text: UnsafeMutableBufferPointer<UInt8>) {
        guard let start = text.baseAddress else { return }
        var cursor = ByteCursor(start: start, limit: text.count)
        put(into: &cursor)
    }

    @inline(__always)
    func put(into cursor: inout ByteCursor) {
        var text = cursor.part(length: 36)
        let second = Self.digits(of: high)
        let third = Self.digits(of: low >> 32)
        @inline(__always) func putGroup(_ digits: UInt64) {
            text.put(byte: UInt8(ascii: "-"))
            text.put(fixed: UInt32(truncatingIfNeeded: digits))
        }
        text.put(fixed: Self.digits(of: high >> 32))
        putGroup(second)
        putGroup(second >> 32)
        putGroup(third)
        putGroup(third >> 32)
        text.put(fixed: Self.digits(of: low))
    }

    /// Parses the string form, in upper or lower case. Returns nil for anything else.
    public init?(_ text: String) {
        var text = text
        guard let id = text.withUTF8(UniqueID.init(reading:)) else { return nil }
        self = id
    }

    package init?(reading text: UnsafeBufferPointer<UInt8>) {
        let text = UnsafeRawBufferPointer(text)
        func group(_ offset: Int) -> UInt64 {
            UInt64(text.loadUnaligned(fromByteOffset: offset, as: UInt32.self).littleEndian)
        }
        guard text.count == 36, (text[8], text[13], text[18], text[23]) == (0x2D, 0x2D, 0x2D, 0x2D),
            let first = Self.bits(of: group(0) | group(4) << 32),
            let second = Self.bits(of: group(9) | group(14) << 32),
            let third = Self.bits(of: group(19) | group(24) << 32),
            let fourth = Self.bits(of: group(28) | group(32) << 32)
        else { return nil }
        self.init(high: first << 32 | second, low: third << 32 | fourth)
    }

    /// Converts the low 32 bits to eight hex digits in parallel. The first digit is the lowest byte.
    @inline(__always)
    private static func digits(of bits: UInt64) -> UInt64 {
        var spread = (bits & 0xFFFF_0000) << 16 | bits & 0xFFFF
        spread = (spread << 8 | spread) & 0x00FF_00FF_00FF_00FF
        spread = (spread << 4 | spread) & 0x0F0F_0F0F_0F0F_0F0F
        let letters = (spread &+ 0x0606_0606_0606_0606) >> 4 & 0x0101_0101_0101_0101
        return (spread &+ 0x3030_3030_3030_3030 &+ letters &* 0x27).byteSwapped
    }

    /// The inverse of `digits(of:)`. The bytes are hex digits if they convert back to their lower case.
    @inline(__always)
    private static func bits(of text: UInt64) -> UInt64? {
        let letters = text >> 6 & 0x0101_0101_0101_0101
        var bits = (text &+ letters &* 9).byteSwapped & 0x0F0F_0F0F_0F0F_0F0F
        bits = (bits >> 4 | bits) & 0x00FF_00FF_00FF_00FF
        bits = (bits >> 8 | bits) & 0x0000_FFFF_0000_FFFF
        bits = (bits >> 16 | bits) & 0xFFFF_FFFF
        return digits(of: bits) == text | letters << 5 ? bits : nil
    }
}

extension UInt8 {
    /// The value of an ASCII hexadecimal digit; nil for any other byte.
    @inline(__always)
    public var hexadecimalValue: UInt8? {
        switch self {
        case 0x30...0x39: self - 0x30
        case 0x41...0x46: self - 0x41 + 10
        case 0x61...0x66: self - 0x61 + 10
        default: nil
        }
    }
}

/// The name of a cluster within a federation, such as `node2`.
///
/// Each node of the predecessor chat system corresponds to a cluster of one or more members.
public struct ClusterName: Comparable, Sendable, CustomStringConvertible {
    private let key: TextKey
    public var text: String { key.text }
    public init(_ text: String) { key = TextKey(text) }
    /// Orders by bytes.
    public static func < (a: ClusterName, b: ClusterName) -> Bool { a.key < b.key }
    public var description: String { text }
}

/// Identifies a call from a node to a remote cluster. Increases within the node's boot.
public struct CallID: NumberID {
    public let rawValue: UInt64
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}
