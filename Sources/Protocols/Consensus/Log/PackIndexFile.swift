/// The operations that save a `PackIndex`, encoded as they are requested.
///
/// Packs have no headers, so nothing else tells where their blocks are. The index is therefore
/// stored twice, in `blocks` and in `blocks.copy`, which are replaced one after the other:
///
/// ```
/// file  = FileHeader("PARLEYBL"): index of the newest snapshot 8, entries 8, their CRC-32C 4;
///         entry, entry, ...
/// entry = BlockName 16, pack 4, offset 4, index of the last use 8, is replaced 1
/// ```
///
/// If both are lost, recovery refuses the directory, because it would free what may be the last
/// copies. Searching the packs for checksums would not do: among a million blocks, 32 bits give
/// false matches.
package struct PackIndexFile: Sequence, IteratorProtocol, Sendable {
    /// What a file lists, which must be verified unless the file is intact.
    struct Content {
        /// Nil if the header is damaged, or the file is truncated.
        var snapshot: LogIndex?
        var entries: [(pack: UInt32, entry: Pack.Entry)] = []
        var isIntact = false
    }

    static let entryBytes = 33
    private static let magic: StaticString = "PARLEYBL"
    private static let fieldBytes = 20
    /// A log write may have to wait for one operation, so keep them short.
    private static let appendBytes = 256 << 10

    private let packs: OrderedMap<UInt32, Pack>
    private let snapshot: LogIndex
    private var files = PackIndex.fileNames[...]
    private var written = (nextPack: UInt32(0), entries: 0, checksum: UInt32(0))
    private var ready: ArraySlice<FileOperation> = []

    init(_ packs: OrderedMap<UInt32, Pack>, snapshot: LogIndex) {
        self.packs = packs
        self.snapshot = snapshot
    }

    package mutating func next() -> FileOperation? {
        if ready.isEmpty, let file = files.first { ready = nextPart(of: file)[...] }
        return ready.popFirst()
    }

    private mutating func nextPart(of file: String) -> [FileOperation] {
        // Both files share the temporary name, which every release deletes after a crash.
        let temporary = DataFile.temporaryName(PackIndex.fileName)
        let isFirst = written.entries == 0
        var part = ByteWriter()
        for (number, pack) in packs.elements(from: written.nextPack) {
            guard part.bytes.count < Self.appendBytes else { break }
            for entry in pack.entries { Self.write(entry, in: number, to: &part) }
            written.nextPack = number + 1
            written.entries = written.entries + pack.entries.count
        }
        written.checksum = CRC32C.extend(written.checksum, part.bytes, in: part.bytes.indices)
        var operations: [FileOperation] = isFirst ? [.create(temporary)] : []
        operations.append(.append(temporary, isFirst ? header + part.bytes : part.bytes))
        if let last = packs.lastKey, written.nextPack <= last { return operations }
        if !isFirst { operations += [.sync(temporary), .overwrite(temporary, header)] }
        files = files.dropFirst()
        written = (0, 0, 0)
        return operations + [.sync(temporary), .rename(from: temporary, to: file), .syncDirectory]
    }

    private var header: [UInt8] {
        var fields = ByteWriter(capacity: Self.fieldBytes)
        fields.write(fixed64: snapshot.rawValue)
        fields.write(fixed64: UInt64(written.entries))
        fields.write(fixed32: written.checksum)
        return FileHeader.seal(Self.magic, fields.bytes)
    }

    private static func write(_ entry: Pack.Entry, in pack: UInt32, to writer: inout ByteWriter) {
        // Names are unique in the file, so a replaced copy gets a made-up key.
        let key = entry.isReplaced ? ~(UInt64(pack) << 32 | UInt64(entry.offset)) : entry.name.key
        BlockName(key: key, like: entry.name).write(to: &writer)
        writer.write(fixed64: UInt64(entry.offset) << 32 | UInt64(pack))
        writer.write(fixed64: entry.lastUse.rawValue)
        writer.write(entry.isReplaced)
    }

    /// Entries have a fixed size, so damage to one does not affect the others.
    static func decode(_ bytes: [UInt8], of file: String) throws(RecoveryError) -> Content {
        var content = Content()
        let body = Swift.min(FileHeader.overhead + fieldBytes, bytes.count)..<bytes.count
        for start in stride(
            from: body.lowerBound, through: bytes.count - entryBytes, by: entryBytes)
        {
            var reader = ByteReader(bytes, in: start..<start + entryBytes)
            let pack = bytes.load32(at: start + 16)
            guard let name = try? BlockName(from: &reader), pack < 1 << 31 else { continue }
            let lastUse = LogIndex(bytes.load64(at: start + 24))
            let entry = Pack.Entry(
                name: name, firstUse: lastUse, lastUse: lastUse,
                offset: bytes.load32(at: start + 20), isReplaced: bytes[start + 32] != 0)
            content.entries.append((pack, entry))
        }
        do {
            var fields = try FileHeader.open(magic, bytes, fieldBytes: fieldBytes)
            let snapshot = LogIndex(try fields.fixed64())
            let count = try fields.fixed64()
            let checksum = try fields.fixed32()
            if count <= body.count / entryBytes { content.snapshot = snapshot }
            content.isIntact =
                count == content.entries.count && checksum == CRC32C.extend(0, bytes, in: body)
        } catch FileHeader.Failure.version(let version) {
            throw .unsupportedVersion(file: file, version: version)
        } catch {}
        return content
    }
}

extension PackIndex {
    package static let fileName = "blocks"
    package static let fileNames = [fileName, "blocks.copy"]
}
