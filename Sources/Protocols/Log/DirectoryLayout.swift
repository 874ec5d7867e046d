/// One step on the files of a data directory; every decision about files is made in `Protocols`,
/// and LiveNet's storage thread and SimNet's disk perform the same list.
///
/// A list is performed in its order, one step after the other, and lists in the order in which they
/// were made. A step that fails ends the node: nothing after it is done and nothing is retried.
public enum FileOperation: Equatable, Sendable {
    /// Creates an empty file, or empties an existing one.
    case create(String)
    /// Appends the bytes to the file.
    case append(String, [UInt8])
    /// Writes the bytes over the beginning of the file, all of them or none. A crash of the machine
    /// may undo it until the file is synced.
    case overwrite(String, [UInt8])
    /// Cuts the file to `length` bytes.
    case truncate(String, length: Int)
    /// Returns once the content and length of the file are durable (`fdatasync`).
    case sync(String)
    /// Renames a file. A file that has the new name is replaced atomically.
    case rename(from: String, to: String)
    /// Removes the file.
    case delete(String)
    /// Returns once all files created, renamed and removed so far are durable under their
    /// names (`fsync` of the directory).
    case syncDirectory
}

/// What a file of a data directory is, by its name.
public enum DataFile: Equatable, Sendable {
    /// Whose directory this is.
    case identity
    /// A segment of the log and its sequence number, from 1.
    case log(UInt64)
    /// A snapshot that stands for everything up to an index.
    case snapshot(LogIndex)
    /// How far the log was synced.
    case syncMark
    /// A temporary file that a crash has left; safe to delete.
    case temporary
    /// Not a file of the storage; left alone.
    case other

    /// Recognises a name.
    public init(name: String) {
        switch name {
        case DataFile.identityName: self = .identity
        case DataFile.syncMarkName: self = .syncMark
        case DataFile.temporaryName(DataFile.identityName),
            DataFile.temporaryName(DataFile.syncMarkName):
            self = .temporary
        case _ where name.hasPrefix("log-"):
            self = DataFile.number(inHex: name.dropFirst(4)).map { .log($0) } ?? .other
        case _ where name.hasPrefix("snapshot-"):
            let isTemporary = name.hasSuffix(".tmp")
            let index = DataFile.number(inHex: name.dropFirst(9).dropLast(isTemporary ? 4 : 0))
            self = index.map { isTemporary ? .temporary : .snapshot(LogIndex($0)) } ?? .other
        default: self = .other
        }
    }

    /// The file that the driver holds locked while it uses the directory; has no content.
    public static let lockName = "lock"

    /// Whose directory it is.
    public static let identityName = "identity"
    static let syncMarkName = "synced"
    /// The name of a file until it is durable.
    static func temporaryName(_ name: String) -> String { name + ".tmp" }

    /// The steps that replace a small file: after a crash it is the old one or the new one, whole.
    static func replaceOperations(_ name: String, _ content: [UInt8]) -> [FileOperation] {
        let temporary = temporaryName(name)
        return [
            .create(temporary), .append(temporary, content), .sync(temporary),
            .rename(from: temporary, to: name), .syncDirectory,
        ]
    }

    /// The name of the log segment with this sequence number.
    public static func logName(_ sequence: UInt64) -> String { "log-" + hex(sequence) }
    /// The name of the snapshot that stands for everything up to `index`.
    public static func snapshotName(_ index: LogIndex) -> String {
        "snapshot-" + hex(index.rawValue)
    }

    private static func hex(_ number: UInt64) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// Exactly 16 lower-case digits: one number has one name.
    private static func number(inHex text: Substring) -> UInt64? {
        UInt64(text, radix: 16).flatMap { hex($0) == text ? $0 : nil }
    }
}

/// The frame of every file's header, which must never change: eight bytes of magic, version
/// and whole length (four bytes each), fields, CRC-32C of all before.
///
/// So a program can tell an unknown version from damage.
enum FileHeader {
    static let version: UInt32 = 1
    static let overhead = 20
    private static let maximumLength = 4096

    enum Failure: Error, Equatable {
        case damaged
        case version(UInt32)
    }

    static func seal(_ magic: StaticString, _ fields: [UInt8]) -> [UInt8] {
        precondition(magic.utf8CodeUnitCount == 8, "a magic has eight bytes")
        var writer = ByteWriter(capacity: overhead + fields.count)
        magic.withUTF8Buffer { writer.bytes.append(contentsOf: $0) }
        writer.write(fixed32: version)
        writer.write(fixed32: UInt32(overhead + fields.count))
        writer.bytes.append(contentsOf: fields)
        writer.write(fixed32: CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    /// A reader over the fields, which must be `fieldBytes` long, at the start of `bytes`.
    static func open(
        _ magic: StaticString, _ bytes: [UInt8], fieldBytes: Int
    ) throws(Failure) -> ByteReader {
        guard bytes.count >= overhead,
            magic.withUTF8Buffer({ $0.elementsEqual(bytes[..<8]) })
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

/// Whose data directory this is, and how often it was started.
public struct DirectoryIdentity: Equatable, Sendable {
    /// Drawn at random when the directory was made.
    public let incarnation: Incarnation
    /// The member that owns it.
    public let node: NodeID
    /// The number of starts; 0 before the first.
    public var boot: Boot

    /// Makes an identity.
    public init(incarnation: Incarnation, node: NodeID, boot: Boot) {
        self.incarnation = incarnation
        self.node = node
        self.boot = boot
    }

    /// The content of the identity file.
    public func encoded() -> [UInt8] {
        var fields = ByteWriter(capacity: DirectoryIdentity.fieldBytes)
        fields.write(fixed64: incarnation.rawValue)
        fields.write(fixed32: node.rawValue)
        fields.write(fixed64: boot.rawValue)
        return FileHeader.seal("PARLEYID", fields.bytes)
    }

    /// Reads the content of an identity file; anything but exactly that is an error.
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

    /// Replaces the identity file: after a crash it is the old one or the new one, whole.
    public func saveOperations() -> [FileOperation] {
        DataFile.replaceOperations(DataFile.identityName, encoded())
    }

    private static let fieldBytes = 20
}

/// A node's data directory as a whole: how one is made; `recover` says how one is opened.
public enum DataDirectory {
    /// The steps that make an empty directory the data directory of `node`.
    ///
    /// The log is made by the first start; until then the boot counter is 0, so that a crash
    /// between the two is not taken for a lost log.
    public static func format(incarnation: Incarnation, node: NodeID) -> [FileOperation] {
        DirectoryIdentity(incarnation: incarnation, node: node, boot: Boot(0)).saveOperations()
    }
}
