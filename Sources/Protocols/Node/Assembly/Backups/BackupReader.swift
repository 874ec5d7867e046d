/// Verifies a backup as its bytes arrive, and replays it.
///
/// | Bytes | Verified by |
/// |---|---|
/// | a section's body, length and checksum | the checksum |
/// | its kind | the order of the kinds, and what the body must contain |
/// | an image | the hashes of its pieces, which are in the state |
/// | that no section is missing | the manifest, and the end's checksum of all headers |
///
/// It keeps the snapshot and the entries in memory, but neither blocks nor images.
package struct BackupReader<Store: BlockStore> {
    package private(set) var store: Store
    /// The number of images that have arrived intact.
    package private(set) var imageCount = 0
    package private(set) var damagedImages: [String] = []
    /// The number of bytes that follow the end.
    package private(set) var trailingBytes = 0

    private let emptyState: ReplicatedState
    private let cacheBytes: Int
    private let hash: ([UInt8]) -> [UInt8]
    /// The start of the section or image piece that is arriving.
    private var buffer: [UInt8] = []
    private var lastKind: Backup.Kind?
    private var headersChecksum: UInt32 = 0
    /// Collects the snapshot and the entries, until `replay` takes them over.
    private var backup = Backup()
    private var replay: BackupReplay?
    private var missingBlocks = Set<BlockName>()
    private var neededBlocks = Set<BlockName>()
    /// The image that is arriving, with its remaining pieces.
    private var image: (id: String, pieces: Slice<PieceList>, isIntact: Bool)?

    /// - Parameter hash: The hash function of image pieces.
    package init(
        store: Store, cacheBytes: Int = BackupReplay.defaultCacheBytes,
        limits: StateLimits = StateLimits(), checkpointEntries: UInt64 = 1_024,
        hash: @escaping ([UInt8]) -> [UInt8] = { _ in [] }
    ) {
        self.store = store
        self.cacheBytes = cacheBytes
        self.hash = hash
        emptyState = ReplicatedState(limits: limits, checkpointEntries: checkpointEntries)
    }

    /// True once something has followed the snapshot and the entries.
    package var isPastEntries: Bool { replay != nil }
    /// True once the end has arrived.
    package var isComplete: Bool { lastKind == .end }
    /// The section that completes what has arrived so far.
    package var endSection: [UInt8] { Backup.section(.end, endBody) }

    private var endBody: [UInt8] {
        var writer = ByteWriter()
        writer.write(fixed32: headersChecksum)
        return writer.bytes
    }

    /// Takes the next bytes. Throws a `BackupDefect`, or the error of the store or of `onPiece`.
    ///
    /// - Parameter onPiece: Gets the pieces of each image, up to the first one that is damaged.
    package mutating func add(
        _ bytes: [UInt8],
        onPiece: (_ image: String, _ bytes: [UInt8], _ isLast: Bool) throws -> Void = { _, _, _ in }
    ) throws {
        buffer += bytes
        var offset = 0
        defer { buffer.removeFirst(offset) }
        func peek(_ count: Int, after skipped: Int = 0) -> [UInt8]? {
            let start = offset + skipped
            return start + count <= buffer.count ? Array(buffer[start..<start + count]) : nil
        }
        while !isComplete {
            if case (let id, var pieces, var isIntact)? = image {
                guard let piece = pieces.popFirst() else {
                    if isIntact { imageCount += 1 } else { damagedImages.append(id) }
                    image = nil
                    continue
                }
                guard let bytes = peek(Int(piece.length)) else { return }
                offset += bytes.count
                isIntact = isIntact && hash(bytes) == piece.hash
                if isIntact { try onPiece(id, bytes, pieces.isEmpty) }
                image = (id, pieces, isIntact)
            } else {
                guard let head = peek(Backup.Header.length) else { return }
                guard let header = Backup.Header(head) else {
                    throw lastKind == nil ? BackupDefect.notABackup : .damaged
                }
                guard let body = peek(header.length, after: head.count) else { return }
                offset += head.count + body.count
                do { try add(header, body) } catch is DecodeError { throw BackupDefect.damaged }
                headersChecksum = CRC32C.extend(headersChecksum, head, in: head.indices)
            }
        }
        trailingBytes += buffer.count - offset
        offset = buffer.count
    }

    /// The state after the last entry. All blocks must have arrived.
    package mutating func state() throws -> ReplicatedState {
        guard buffer.isEmpty else { throw BackupDefect.truncated }
        return try finishReplay()
    }

    private mutating func add(_ header: Backup.Header, _ body: [UInt8]) throws {
        let order: [Backup.Kind] = [.chunk, .entries, .block, .image, .end]
        guard order.drop(while: { $0 != lastKind ?? .chunk }).contains(header.kind),
            CRC32C.checksum(body) == header.checksum
        else { throw BackupDefect.damaged }
        switch header.kind {
        case .chunk, .entries: try backup.add(header, body)
        case .block:
            let block = try DataBlock(decoding: body)
            try beginReplay()
            missingBlocks.remove(block.name)
            if store.keepsAllBlocks || neededBlocks.contains(block.name) { try store.write(block) }
        case .image:
            var fields = ByteReader(body)
            let id = try fields.string()
            _ = try fields.string()
            let length = try fields.number()
            guard let found = try finishReplay().images[id], found.isComplete,
                found.length == length
            else { throw BackupDefect.damaged }
            image = (id, found.pieces[...], true)
        case .end:
            // It is empty in the backups of earlier releases.
            guard body.isEmpty || body == endBody else { throw BackupDefect.damaged }
        }
        lastKind = header.kind
    }

    private mutating func beginReplay() throws(BackupDefect) {
        guard replay == nil else { return }
        missingBlocks = Set(backup.blockNames)
        let begun = try BackupReplay(
            exchange(&backup, with: Backup()).durable, from: emptyState, cacheBytes: cacheBytes)
        if !store.keepsAllBlocks, !missingBlocks.isEmpty { neededBlocks = begun.neededBlocks }
        replay = begun
    }

    private mutating func finishReplay() throws -> ReplicatedState {
        try beginReplay()
        guard missingBlocks.isEmpty else { throw BackupDefect.lacksBlocks }
        try replay!.run(with: &store)
        return replay!.state
    }
}
