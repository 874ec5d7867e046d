import Protocols
import SimEngine

/// A data directory in memory, after its recovery.
struct StoredDirectory {
    struct NoIdentity: Error {}

    private struct Files: FileSource {
        let disk: Disk

        func length(of name: String) -> Int? { disk.read(name)?.count }
        func allocatedBytes(of name: String) -> Int? { disk.allocatedBytes(of: name) }

        func read(_ name: String, _ range: Range<Int>) -> [UInt8]? {
            disk.read(name).flatMap { range.upperBound <= $0.count ? Array($0[range]) : nil }
        }
    }

    private struct Blocks: BlockStore {
        let directory: StoredDirectory
        var written = MemoryBlockStore()
        let keepsAllBlocks = true

        func read(_ name: BlockName) -> DataBlock? { written.read(name) ?? directory.block(name) }
        mutating func write(_ block: DataBlock) { written.write(block) }
    }

    let recovered: RecoveryResult
    var writer: LogWriter
    private var disk = Disk()

    var files: some FileSource { Files(disk: disk) }

    init(_ files: [String: [UInt8]]) throws {
        let names = files.keys.sorted()
        guard let recovered = try DataDirectory.recover(names: names, read: { files[$0] }) else {
            throw NoIdentity()
        }
        self.recovered = recovered
        writer = recovered.writer
        for name in names { perform([.create(name), .append(name, files[name] ?? [])]) }
        perform(recovered.operations)
    }

    mutating func perform(_ operations: some Sequence<FileOperation>) {
        for operation in operations { disk.perform(operation) }
    }

    func block(_ name: BlockName) -> DataBlock? {
        writer.files.packs.read([name]).perform(on: files).blocks.first
    }

    /// Applies the whole log, as `parley restore` does, and loads all blocks.
    func replay(from empty: ReplicatedState) throws -> ReplicatedState {
        var replay = try BackupReplay(recovered.durable, from: empty)
        var blocks = Blocks(directory: self)
        try replay.run(with: &blocks)
        var state = replay.state
        guard state.services.loadAll(blocks.read) else { throw BackupDefect.lacksBlocks }
        return state
    }
}
