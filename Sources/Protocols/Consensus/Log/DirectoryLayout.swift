/// The kind of a file in a data directory, derived from its name.
public enum DataFile: Equatable, Sendable {
    /// Identifies the directory and the node that owns it.
    case identity
    /// A log segment and its sequence number, starting at 1.
    case log(UInt64)
    /// A snapshot that covers the log through this index.
    case snapshot(LogIndex)
    /// Records how far the log was synced.
    case syncMark
    /// A pack of blocks, or the index of all packs.
    case blocks
    /// A temporary file left by a crash; safe to delete.
    case temporary
    /// Not a storage file; ignored.
    case other

    public init(name: String) {
        switch name {
        case DataFile.identityName: self = .identity
        case DataFile.syncMarkName: self = .syncMark
        case DataFile.temporaryName(DataFile.identityName),
            DataFile.temporaryName(DataFile.syncMarkName),
            DataFile.temporaryName(PackIndex.fileName):
            self = .temporary
        case _ where PackIndex.fileNames.contains(name) || DataFile.packNumber(name) != nil:
            self = .blocks
        case _ where name.hasPrefix("log-"):
            self = DataFile.number(inHex: name.dropFirst(4)).map { .log($0) } ?? .other
        case _ where name.hasPrefix("snapshot-"):
            let isTemporary = name.hasSuffix(".tmp")
            let index = DataFile.number(inHex: name.dropFirst(9).dropLast(isTemporary ? 4 : 0))
            self = index.map { isTemporary ? .temporary : .snapshot(LogIndex($0)) } ?? .other
        default: self = .other
        }
    }

    /// An empty file that the driver keeps locked while it uses the directory.
    public static let lockName = "lock"

    public static let identityName = "identity"
    static let syncMarkName = "synced"
    /// The name that a file has until it is durable.
    static func temporaryName(_ name: String) -> String { name + ".tmp" }

    /// Replaces a small file atomically: a crash leaves either the old or the new content.
    static func replaceOperations(_ name: String, _ content: [UInt8]) -> [FileOperation] {
        let temporary = temporaryName(name)
        return [
            .create(temporary), .append(temporary, content), .sync(temporary),
            .rename(from: temporary, to: name), .syncDirectory,
        ]
    }

    public static func logName(_ sequence: UInt64) -> String { "log-" + hex(sequence) }
    /// The name of the snapshot that covers the log through `index`.
    public static func snapshotName(_ index: LogIndex) -> String {
        "snapshot-" + hex(index.rawValue)
    }

    package static func packName(_ number: UInt32) -> String { "pack-" + hex(UInt64(number)) }
    package static func packNumber(_ name: String) -> UInt32? {
        guard name.hasPrefix("pack-") else { return nil }
        return number(inHex: name.dropFirst(5)).flatMap { $0 < 1 << 31 ? UInt32($0) : nil }
    }

    private static func hex(_ number: UInt64) -> String { String(hex: number, width: 16) }

    /// Accepts exactly 16 lowercase digits, so that each number has only one name.
    private static func number(inHex text: Substring) -> UInt64? {
        UInt64(text, radix: 16).flatMap { hex($0) == text ? $0 : nil }
    }
}

/// The framing of every file header: magic (8 bytes), version (4), total length (4), the fields,
/// and a CRC-32C of all preceding bytes.
///
/// The framing must never change, so that any release can distinguish an unknown version from
/// corruption.
enum FileHeader {
    static let version: UInt32 = 1
    static let overhead = 20
    static let maximumLength = 4096

    enum Failure: Error, Equatable {
        case damaged
        case version(UInt32)
    }

    static func seal(_ magic: StaticString, _ fields: [UInt8]) -> [UInt8] {
        seal(magic, fieldBytes: fields.count) { $0.put(fields) }
    }

    /// `fields` must write exactly `fieldBytes`.
    static func seal(
        _ magic: StaticString, fieldBytes: Int, _ fields: (inout ByteCursor) -> Void
    ) -> [UInt8] {
        precondition(magic.utf8CodeUnitCount == 8, "the magic must be eight bytes")
        var writer = ByteWriter(capacity: overhead + fieldBytes)
        writer.bytes.append(atMost: overhead + fieldBytes) {
            $0.put(magic)
            $0.put(fixed: version)
            $0.put(fixed: UInt32(overhead + fieldBytes))
            fields(&$0)
        }
        writer.write(fixed32: CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    /// Validates the header at the start of `bytes` and returns a reader over its fields, which
    /// must be `fieldBytes` long.
    static func open(
        _ magic: StaticString, _ bytes: [UInt8], fieldBytes: Int
    ) throws(Failure) -> ByteReader {
        guard bytes.count >= overhead,
            magic.withSpan({ magic in bytes.withSpan(in: 0..<8) { $0.compare(to: magic) } }) == 0
        else { throw .damaged }
        let length = Int(bytes.load32(at: 12))
        guard length >= overhead, length <= min(bytes.count, maximumLength),
            CRC32C.extend(0, bytes, in: 0..<length - 4) == bytes.load32(at: length - 4)
        else { throw .damaged }
        let found = bytes.load32(at: 8)
        guard found == version else { throw .version(found) }
        guard length == overhead + fieldBytes else { throw .damaged }
        return ByteReader(bytes, in: 16..<length - 4)
    }
}

/// The owner of a data directory, and its boot count.
public struct DirectoryIdentity: Equatable, Sendable {
    /// Chosen at random when the directory was created.
    public let incarnation: Incarnation
    /// The node that owns the directory.
    public let node: NodeID
    /// The number of boots; 0 before the first.
    public var boot: Boot

    public init(incarnation: Incarnation, node: NodeID, boot: Boot) {
        self.incarnation = incarnation
        self.node = node
        self.boot = boot
    }

    public func encoded() -> [UInt8] {
        var fields = ByteWriter(capacity: DirectoryIdentity.fieldBytes)
        fields.write(fixed64: incarnation.rawValue)
        fields.write(fixed32: node.rawValue)
        fields.write(fixed64: boot.rawValue)
        return FileHeader.seal("PARLEYID", fields.bytes)
    }

    /// Decodes an identity file. Trailing bytes are an error.
    public init(decoding bytes: [UInt8]) throws(RecoveryError) {
        let file = DataFile.identityName
        do {
            var fields = try FileHeader.open(
                "PARLEYID", bytes, fieldBytes: DirectoryIdentity.fieldBytes)
            incarnation = Incarnation(try fields.fixed64())
            node = NodeID(try fields.fixed32())
            boot = Boot(try fields.fixed64())
        } catch FileHeader.Failure.version(let version) {
            throw .unsupportedVersion(file: file, version: version)
        } catch {
            throw .corrupt(file: file, offset: 0, reason: .header)
        }
        guard boot.rawValue < LogFormat.numberLimit else {
            throw .corrupt(file: file, offset: 0, reason: .malformed)
        }
        guard bytes.count == FileHeader.overhead + DirectoryIdentity.fieldBytes else {
            throw .corrupt(file: file, offset: bytes.count, reason: .length)
        }
    }

    /// Replaces the identity file atomically.
    public func saveOperations() -> [FileOperation] {
        DataFile.replaceOperations(DataFile.identityName, encoded())
    }

    private static let fieldBytes = 20
}

/// Creates (`format`) and opens (`recover`) a node's data directory.
public enum DataDirectory {
    /// The operations that initialize an empty directory for `node`.
    ///
    /// The first boot creates the log. Until then the boot counter is 0, so that a crash between
    /// the two is not mistaken for a lost log.
    public static func format(incarnation: Incarnation, node: NodeID) -> [FileOperation] {
        DirectoryIdentity(incarnation: incarnation, node: node, boot: Boot(0)).saveOperations()
    }
}
