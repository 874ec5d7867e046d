/// The sections of a `Backup` that a node sends: the chunks of a snapshot, and then its blocks.
///
/// The total length and the first chunk are known only once the whole state is encoded. Keeping the
/// chunks until then would double the state's memory, so it is encoded twice: by `init`, and again
/// as the sections are requested.
public struct BackupWriter: Sequence, IteratorProtocol, Sendable {
    struct Block: Sendable {
        /// Its name in the packs.
        let name: BlockName
        var erased: PartlyErasedBlock?
    }

    /// The total size of the sections.
    public private(set) var length = 0
    /// The sequence pauses while it awaits a block, and ends early if it has failed.
    package var source: BackupSource
    private var point = SnapshotPoint.zero
    /// Nil once all chunks are encoded, which frees the state.
    private var encoder: StateEncoder?
    /// Whether the encoder has returned its draft of the first chunk.
    private var isPastFirstChunk = false
    private var chunks: ArraySlice<[UInt8]> = []
    private var blocks: ArraySlice<Block> = []
    private var sentCount = 0

    /// The work of encoding between two looks for a full chunk.
    private static let stepBytes = 64 << 10

    package init(chunks: [[UInt8]] = [], source: BackupSource = BackupSource()) {
        self.source = source
        self.chunks = chunks[...]
        length = Self.length(of: chunks)
    }

    init(_ encoder: StateEncoder, blocks: [Block], source: BackupSource) {
        self.source = source
        self.encoder = encoder
        self.blocks = blocks[...]
        point = encoder.point
        var trial = encoder
        while !trial.encode(for: Self.stepBytes) { length += Self.length(of: trial.takeChunks()) }
        let rest = trial.finish()
        length += Self.length(of: length == 0 ? rest : Array(rest.dropFirst()))
        for block in blocks {
            length += Backup.Header.length + BlockName.encodedSize + block.name.length
        }
        chunks = [rest[0]]
    }

    private static func length(of chunks: [[UInt8]]) -> Int {
        chunks.reduce(0) { $0 + Backup.Header.length + 16 + $1.count }
    }

    public mutating func next() -> [UInt8]? {
        guard !source.isBlocked, let section = nextChunk() ?? nextBlock() else { return nil }
        sentCount += 1
        return section
    }

    private mutating func nextChunk() -> [UInt8]? {
        while chunks.isEmpty, let isDone = encoder?.encode(for: Self.stepBytes) {
            let new = (isDone ? encoder.take()?.finish() : encoder?.takeChunks()) ?? []
            chunks = new.dropFirst(isDone || !isPastFirstChunk ? 1 : 0)
            if !new.isEmpty { isPastFirstChunk = true }
        }
        guard let chunk = chunks.popFirst() else { return nil }
        // A slice would keep the chunks that are sent.
        if chunks.isEmpty { chunks = [] }
        var writer = ByteWriter(capacity: 16)
        writer.write(fixed64: point.index.rawValue)
        writer.write(fixed64: point.term.rawValue)
        return Backup.section(.chunk, writer.bytes + chunk)
    }

    private mutating func nextBlock() -> [UInt8]? {
        guard let next = blocks.first, let block = source.read(next.name) else { return nil }
        blocks.removeFirst()
        return Backup.section(.block, (next.erased?.cleaned(block.bytes) ?? block).encoded())
    }
}

extension BackupWriter: Equatable {
    /// The point determines the state, so comparing point and progress is enough.
    public static func == (a: BackupWriter, b: BackupWriter) -> Bool {
        a.point == b.point && a.length == b.length && a.sentCount == b.sentCount
            && a.source.isBlocked == b.source.isBlocked
    }
}
