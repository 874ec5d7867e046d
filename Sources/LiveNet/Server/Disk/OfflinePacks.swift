import LiveLoop
import Protocols

/// The packs of a data directory that no node is using, for a restore.
public final class OfflinePacks: BlockStore {
    package let keepsAllBlocks = true
    private let executor: FileExecutor
    private let readMode: ReadMode
    private var index = PackIndex()
    private var unwritten: [DataBlock] = []
    private var unwrittenBytes = 0

    /// Creates the directory if necessary, and locks it until `close`.
    public init(path: String, isReadOnly: Bool = false) throws(StorageError) {
        let executor = try FileExecutor(path: path, isReadOnly: isReadOnly)
        self.executor = executor
        readMode = isReadOnly ? .medium : .cached
        let names = try executor.names()
        guard isReadOnly || names.allSatisfy({ DataFile(name: $0) == .other }) else {
            throw .notEmpty(path: path)
        }
        do {
            _ = try index.recover(names: names, snapshot: .zero) { executor.content(of: $0) }
        } catch {
            throw .refused(path: path, error)
        }
    }

    /// Nil if the block is missing or damaged.
    public func read(_ name: BlockName) -> DataBlock? {
        if let block = unwritten.first(where: { $0.name == name }) { return block }
        var read = index.read([name])
        read.mode = readMode
        return read.perform(on: DirectoryReader(path: executor.path)).blocks.first
    }

    /// The next start frees the block, unless a snapshot has used it by then.
    public func write(_ block: DataBlock) throws(StorageError) {
        unwritten.append(block)
        unwrittenBytes += block.bytes.count
        if unwrittenBytes >= 8 << 20 { try flush() }
    }

    /// Makes the blocks that were added durable, and releases the lock.
    public func close() throws(StorageError) {
        defer { executor.close() }
        try flush()
        guard let file = index.willSave(snapshot: .zero) else { return }
        do { try executor.perform(Array(file)) } catch { throw .failed(error) }
    }

    private func flush() throws(StorageError) {
        let operations = index.write(exchange(&unwritten, with: []), usedAt: .zero)
        unwrittenBytes = 0
        do { try executor.perform(operations) } catch { throw .failed(error) }
    }
}
