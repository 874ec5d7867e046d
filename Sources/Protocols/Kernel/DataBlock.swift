/// Identifies the bytes of a `DataBlock` on every member, and verifies them.
public struct BlockName: Hashable, Comparable, Sendable {
    /// Chosen by the block's service, so that no two contents of the same length share it.
    package let key: UInt64
    private let size: UInt32
    private let checksum: UInt32

    /// The size of its encoding.
    package static let encodedSize = 16

    public var length: Int { Int(size) }

    package init(key: UInt64, of bytes: [UInt8]) {
        self.key = key
        size = UInt32(bytes.count)
        checksum = CRC32C.checksum(bytes)
    }

    /// The name of the same bytes under another key.
    package init(key: UInt64, like other: BlockName) {
        self.key = key
        size = other.size
        checksum = other.checksum
    }

    public static func < (a: BlockName, b: BlockName) -> Bool {
        (a.key, a.size, a.checksum) < (b.key, b.size, b.checksum)
    }
}

extension BlockName: Wire, CustomStringConvertible {
    public func write(to writer: inout ByteWriter) {
        writer.write(fixed64: key)
        writer.write(fixed32: size)
        writer.write(fixed32: checksum)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        key = try reader.fixed64()
        size = try reader.fixed32()
        checksum = try reader.fixed32()
        guard (1...maximumSnapshotChunk).contains(length) else { throw .malformed }
    }

    public var description: String { "\(String(key, radix: 16))-\(size)" }
}

/// Immutable bytes of the replicated state that a node keeps in a pack file, instead of in memory
/// and in each snapshot. They always match their name.
public struct DataBlock: Wire {
    public let name: BlockName
    public let bytes: [UInt8]

    package init(key: UInt64, bytes: [UInt8]) {
        name = BlockName(key: key, of: bytes)
        self.bytes = bytes
    }

    /// Nil if the bytes are damaged.
    package init?(_ name: BlockName, verifying bytes: [UInt8]) {
        self.init(key: name.key, bytes: bytes)
        guard self.name == name else { return nil }
    }

    public func write(to writer: inout ByteWriter) {
        name.write(to: &writer)
        writer.bytes += bytes
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        let name = try BlockName(from: &reader)
        guard let block = DataBlock(name, verifying: try reader.take(name.length)) else {
            throw .malformed
        }
        self = block
    }
}

extension Sequence<BlockName> {
    /// The total length of the blocks.
    @inlinable package var totalLength: Int { reduce(0) { $0 + $1.length } }

    /// The first name, and as many of the next ones as fit into `bytes` together with it.
    package func prefix(bytes: Int) -> [BlockName] {
        var names = [BlockName]()
        var total = 0
        for name in self {
            total += name.length
            guard names.isEmpty || total <= bytes else { break }
            names.append(name)
        }
        return names
    }
}
