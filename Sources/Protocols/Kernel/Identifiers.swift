/// A number that names or counts something. It orders by that, and is written in as few bytes as it
/// needs.
public protocol NumberID: Hashable, Comparable, Wire {
    /// How wide it is.
    associatedtype Number: UnsignedInteger, Wire
    /// The number.
    var rawValue: Number { get }
    /// Makes an id from its number.
    init(_ rawValue: Number)
}

extension NumberID {
    /// Orders by number.
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// Writes the number.
    public func write(to writer: inout ByteWriter) { rawValue.write(to: &writer) }
    /// Reads a number.
    public init(from reader: inout ByteReader) throws(DecodeError) { self.init(try reader.read()) }
}

/// Names one data directory of a node: `node2`, and `node2.2` after that was lost and replaced.
///
/// An id is never given to another directory, so that a node with an empty disk never counts as what it
/// was before.
public struct NodeID: NumberID, CustomStringConvertible {
    /// The node's number in the lower 16 bits, and how many directories it had before in the upper.
    public let rawValue: UInt32
    /// Makes an id from its bits; those of a node's first directory are its number.
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    /// Reads a name: `node2`, `node2.2`.
    public init?(name: String) {
        let parts = name.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count <= 2, parts[0].hasPrefix("node"),
            let number = UInt16(parts[0].dropFirst(4)), number > 0,
            let directory = parts.count == 1 ? 1 : UInt16(parts[1]), directory > 0
        else { return nil }
        self.init(UInt32(directory - 1) << 16 | UInt32(number))
        guard description == name else { return nil }
    }
    /// The node's number, from 1.
    public var number: UInt32 { rawValue & 0xFFFF }
    /// The id of the node's next directory.
    public var nextDirectory: NodeID { NodeID(rawValue &+ 0x1_0000) }
    /// The id of the node's directory before this one, if there was one.
    public var formerDirectory: NodeID? { rawValue > 0xFFFF ? NodeID(rawValue - 0x1_0000) : nil }
    /// The name people use.
    public var description: String {
        let directory = rawValue >> 16
        return directory == 0 ? "node\(number)" : "node\(number).\(directory + 1)"
    }
}

/// One replicated log among several; there is one so far.
public struct GroupID: NumberID {
    /// The number.
    public let rawValue: UInt32
    /// Makes an id from its number.
    public init(_ rawValue: UInt32) { self.rawValue = rawValue }
    /// The group that carries everything today.
    public static let main = GroupID(0)
}

/// A Raft term: a logical clock that numbers elections (Raft section 5.1).
public struct Term: NumberID {
    /// The number; 0 before any election.
    public let rawValue: UInt64
    /// Makes a term from its number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// Before any election.
    public static let zero = Term(0)
    /// The next term.
    public var next: Term { Term(rawValue + 1) }
}

/// A position in a replicated log, from 1; 0 stands before the first entry.
public struct LogIndex: NumberID {
    /// The number.
    public let rawValue: UInt64
    /// Makes an index from its number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
    /// Before the first entry.
    public static let zero = LogIndex(0)
    /// The following position.
    public var next: LogIndex { LogIndex(rawValue + 1) }
    /// The position before; 0 has none and stays 0.
    public var previous: LogIndex { LogIndex(rawValue == 0 ? 0 : rawValue - 1) }
    /// The position `count` further on.
    public static func + (a: LogIndex, count: Int) -> LogIndex {
        LogIndex(a.rawValue + UInt64(count))
    }
    /// How many positions `a` is past `b`; negative when it is before.
    public static func - (a: LogIndex, b: LogIndex) -> Int {
        Int(Int64(bitPattern: a.rawValue &- b.rawValue))
    }
}

/// The identity of one cluster: a fingerprint of its first membership.
public struct ClusterID: NumberID {
    /// The fingerprint.
    public let rawValue: UInt64
    /// Makes an id from its fingerprint.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The identity of one data directory, drawn at random when it is made.
///
/// A node whose directory was wiped has another incarnation and is not the member it was.
public struct Incarnation: Hashable, Sendable {
    /// 64 random bits.
    public let rawValue: UInt64
    /// Makes an incarnation from its bits.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Counts the starts of one data directory, from 1.
public struct Boot: NumberID {
    /// The number.
    public let rawValue: UInt64
    /// Makes a boot from its number.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Names one persist, so that its completion can be told from others'; belongs to one boot.
public struct PersistToken: Hashable, Comparable, Sendable {
    /// The start of the node that issued the token.
    public let boot: Boot
    /// Counts up within the boot, from 1.
    public let sequence: UInt64
    /// Makes a token.
    public init(boot: Boot, sequence: UInt64) {
        self.boot = boot
        self.sequence = sequence
    }
    /// Orders by boot, then by sequence.
    public static func < (a: PersistToken, b: PersistToken) -> Bool {
        (a.boot, a.sequence) < (b.boot, b.sequence)
    }
}

/// A client's connection to one node: a slot and how often that slot was used before.
public struct ConnectionID: Hashable, Comparable, Sendable {
    /// The slot.
    public let slot: UInt32
    /// How often the slot was used before; stale ids never match a reused slot.
    public let generation: UInt32
    /// Makes an id.
    public init(slot: UInt32, generation: UInt32) {
        self.slot = slot
        self.generation = generation
    }
    /// Orders by slot, then by generation.
    public static func < (a: ConnectionID, b: ConnectionID) -> Bool {
        (a.slot, a.generation) < (b.slot, b.generation)
    }
}

/// An exactly-once session, named by the log index that opened it (Ongaro's thesis, 6.3).
public struct SessionID: NumberID {
    /// Follows from the log index of the opening entry.
    public let rawValue: UInt64
    /// Makes an id.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// A 128-bit identifier, shown in the form of a UUID (RFC 9562).
public struct UniqueID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The first 64 bits as shown.
    public let high: UInt64
    /// The last 64 bits as shown.
    public let low: UInt64
    /// Makes an id from its two halves.
    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
    /// Orders by value.
    public static func < (a: UniqueID, b: UniqueID) -> Bool { (a.high, a.low) < (b.high, b.low) }
}

extension UniqueID {
    /// Draws a version 4 UUID.
    public init(drawing prng: inout Prng) {
        high = prng.next() & 0xFFFF_FFFF_FFFF_0FFF | 0x4000
        low = prng.next() & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000
    }

    /// The lower-case text form, 36 characters.
    public var description: String {
        String(unsafeUninitializedCapacity: 36) { text in
            write(to: text)
            return 36
        }
    }

    /// Writes the text form into the first 36 bytes.
    public func write(to text: UnsafeMutableBufferPointer<UInt8>) {
        /// The eight digits of 32 bits, all at once; the first is the lowest byte.
        func digits(_ bits: UInt64) -> UInt64 {
            var spread = (bits & 0xFFFF_0000) << 16 | bits & 0xFFFF
            spread = (spread << 8 | spread) & 0x00FF_00FF_00FF_00FF
            spread = (spread << 4 | spread) & 0x0F0F_0F0F_0F0F_0F0F
            let letters = (spread &+ 0x0606_0606_0606_0606) >> 4 & 0x0101_0101_0101_0101
            return (spread &+ 0x3030_3030_3030_3030 &+ letters &* 0x27).byteSwapped
        }
        func put(_ digits: UInt64, _ first: Int, _ second: Int) {
            let raw = UnsafeMutableRawBufferPointer(text)
            let (front, back) = (UInt32(truncatingIfNeeded: digits), UInt32(digits >> 32))
            raw.storeBytes(of: front.littleEndian, toByteOffset: first, as: UInt32.self)
            raw.storeBytes(of: back.littleEndian, toByteOffset: second, as: UInt32.self)
        }
        put(digits(high >> 32), 0, 4)
        put(digits(high), 9, 14)
        put(digits(low >> 32), 19, 24)
        put(digits(low), 28, 32)
        for place in stride(from: 8, through: 23, by: 5) { text[place] = UInt8(ascii: "-") }
    }

    /// Reads the text form, upper or lower case; `nil` for anything else.
    public init?(_ text: String) {
        var text = text
        guard let id = text.withUTF8(UniqueID.init(reading:)) else { return nil }
        self = id
    }

    private init?(reading text: UnsafeBufferPointer<UInt8>) {
        guard text.count == 36 else { return nil }
        var halves: (UInt64, UInt64) = (0, 0)
        for position in 0..<36 {
            if position == 8 || position == 13 || position == 18 || position == 23 {
                guard text[position] == UInt8(ascii: "-") else { return nil }
                continue
            }
            guard let digit = text[position].hexadecimalValue else { return nil }
            halves.0 = halves.0 << 4 | halves.1 >> 60
            halves.1 = halves.1 << 4 | UInt64(digit)
        }
        self.init(high: halves.0, low: halves.1)
    }
}

extension UInt8 {
    /// The value of an ASCII character as a hexadecimal digit.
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

/// The name of a cluster among the clusters it is federated with: `node2`.
///
/// What the guides' system calls a node is here a cluster of one member or several.
public struct ClusterName: Comparable, Sendable, CustomStringConvertible {
    private let key: TextKey
    /// The name.
    public var text: String { key.text }
    /// Makes a name.
    public init(_ text: String) { key = TextKey(text) }
    /// Orders by bytes.
    public static func < (a: ClusterName, b: ClusterName) -> Bool { a.key < b.key }
    /// The name.
    public var description: String { text }
}

/// One call that a node makes to a foreign cluster; counts up within the node's boot.
public struct CallID: NumberID {
    /// The number.
    public let rawValue: UInt64
    /// Makes an id.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}
