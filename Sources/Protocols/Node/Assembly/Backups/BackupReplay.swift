/// Where a replay keeps the blocks that are not in its state's memory.
package protocol BlockStore {
    /// False if the blocks are discarded after the replay, so only those that it reads are needed.
    var keepsAllBlocks: Bool { get }
    /// Nil if the block is missing or damaged.
    mutating func read(_ name: BlockName) throws -> DataBlock?
    mutating func write(_ block: DataBlock) throws
}

/// A `BlockStore` without a disk.
package struct MemoryBlockStore: BlockStore, Equatable, Sendable {
    package let keepsAllBlocks: Bool
    private var blocks = OrderedMap<BlockName, DataBlock>()

    package init(keepsAllBlocks: Bool = true) { self.keepsAllBlocks = keepsAllBlocks }

    package func read(_ name: BlockName) -> DataBlock? { blocks[name] }
    package mutating func write(_ block: DataBlock) { blocks[block.name] = block }
}

/// Why a backup cannot be restored. Its description follows the name of the backup.
package enum BackupDefect: Error, Equatable, CustomStringConvertible {
    case notABackup
    case damaged
    case truncated
    case lacksBlocks
    case unreadable
    case unsupportedVersion(UInt32)

    package var description: String {
        switch self {
        case .notABackup: "is not a backup"
        case .damaged: "is damaged"
        case .truncated: "is incomplete: unexpected end of file"
        case .lacksBlocks: "is incomplete: a block of chat history or jobs is missing"
        case .unreadable:
            "has a format that this program cannot read: use the same parley as its cluster"
        case .unsupportedVersion(let version):
            "has cluster version \(version), but this program supports \(NodeConfiguration.foundingVersion) "
                + "to \(NodeConfiguration.newestVersion): use the same parley as its cluster"
        }
    }
}

/// Applies a backup's entries to its snapshot.
///
/// A short log can change every block of a long history. So, like a node, the replay loads blocks
/// for one entry at a time, and evicts them again.
package struct BackupReplay: Sendable {
    package private(set) var state: ReplicatedState
    /// The entries that are not applied yet, the next one last.
    private var entries: [Entry]
    private let cacheBytes: Int
    /// The size of the blocks that were loaded since the last eviction.
    private var loadedBytes = 0

    /// What `salvage` has given up; nil during any other replay.
    private var losses: [String]?

    package static let defaultCacheBytes = 16 << 20

    /// - Parameter empty: The state before the first entry, with the cluster's limits.
    package init(
        _ durable: DurableState, from empty: ReplicatedState = ReplicatedState(),
        cacheBytes: Int = defaultCacheBytes
    ) throws(BackupDefect) {
        state = empty
        entries = durable.entries.reversed()
        self.cacheBytes = cacheBytes
        do {
            if let snapshot = try FirstVersion.open(durable).snapshot {
                state = try ReplicatedState(
                    snapshotChunks: snapshot.chunks, limits: empty.limits,
                    checkpointEntries: empty.checkpointEntries)
            }
        } catch {
            throw .unreadable
        }
        guard state.applied == durable.snapshot?.point ?? .zero else { throw .unreadable }
    }

    /// The blocks of the snapshot that `run` may read.
    var neededBlocks: Set<BlockName> {
        var names = Set<BlockName>()
        var messageIDs = Set<String>()
        for entry in entries where entry.kind == .command {
            names.formUnion(state.blocks(readBy: entry).flatMap(\.blocks).map(\.name))
            for command in Command.all(in: entry.payload) {
                guard case .service(let message) = command.operation else { continue }
                // A message that is newer than the snapshot may be in its room's last block.
                for part in message.operations.flatMap({ $0.batch?.commands ?? [$0] }) {
                    guard let room = Self.room(rereadBy: part, &messageIDs),
                        let last = state.rooms.table.read(room, { $0.history.lastSequence })
                    else { continue }
                    names.formUnion(state.rooms.blocks(of: room, holding: [last]).map(\.name))
                }
            }
        }
        return names
    }

    /// The room in which a command changes a message, or repeats one of `messageIDs`.
    private static func room(rereadBy message: ServiceMessage, _ messageIDs: inout Set<String>)
        -> UniqueID?
    {
        func isRepeated(_ draft: MessageDraft) -> Bool {
            draft.clientMessageID.map { !messageIDs.insert($0).inserted } == true
        }
        switch message.command(to: Chat.self) {
        case .send(let new)?, .federation(.send(_, let new))?:
            return isRepeated(new.draft) ? new.room : nil
        case .room(let command)?:
            switch command.action {
            case .publish(let draft): return isRepeated(draft) ? UniqueID(message.key) : nil
            case .edit, .deleteMessage: return UniqueID(message.key)
            default: return nil
            }
        default: return nil
        }
    }

    /// Applies all entries. The store has the snapshot's blocks, and gets those that change.
    package mutating func run(with store: inout some BlockStore) throws {
        var effects = EntryEffects()
        while let entry = entries.popLast() {
            guard entry.index == state.applied.index.next, !entry.isEvicted else {
                throw BackupDefect.damaged
            }
            ApplyProbe.observer?(entry.index)
            defer { ApplyProbe.observer?(.zero) }
            if state.services.blockSizes.evicted > 0 { try loadBlocks(for: entry, from: &store) }
            state.apply(entry, into: &effects)
            if loadedBytes > cacheBytes { try evictBlocks(to: &store) }
        }
        guard !state.founders.isEmpty else { throw BackupDefect.unreadable }
        if state.clusterVersion == FirstVersion.number { FirstVersion.end(&state) }
        // The entries of a newer version would have been skipped silently.
        let supported = NodeConfiguration.foundingVersion...NodeConfiguration.newestVersion
        guard supported.contains(state.clusterVersion) else {
            throw BackupDefect.unsupportedVersion(state.clusterVersion)
        }
    }

    /// Like `run`, for a data directory. Also verifies every block that is left, and writes it to a
    /// store that keeps all. Gives up the damaged ones, and returns a description of each.
    ///
    /// A block is given up as late as possible, so that the entries keep their original results.
    package mutating func salvage(with store: inout some BlockStore) throws -> [String] {
        losses = []
        try run(with: &store)
        // The result of such a change depended on the lost message, and a batch is atomic.
        if losses?.isEmpty == false {
            losses?.append("each batch since the last snapshot that changes one of those messages")
        }
        for reference in state.storedBlocks {
            guard let block = try store.read(reference.name) else {
                try giveUp(reference)
                continue
            }
            if store.keepsAllBlocks { try store.write(block) }
        }
        return losses.take() ?? []
    }

    private mutating func giveUp(_ reference: BlockReference) throws(BackupDefect) {
        guard losses != nil, let loss = state.loss(of: reference) else { throw .lacksBlocks }
        losses?.append(state.contents(of: loss).description)
        state.giveUp(loss)
    }

    private mutating func loadBlocks(for entry: Entry, from store: inout some BlockStore) throws {
        for reference in state.blocks(readBy: entry).flatMap(\.blocks)
        where state.isEvicted(reference) {
            if let block = try store.read(reference.name) {
                state.services.load(block, into: reference)
                loadedBytes += block.bytes.count
            }
            if state.isEvicted(reference) { try giveUp(reference) }
        }
    }

    private mutating func evictBlocks(to store: inout some BlockStore) throws {
        loadedBytes = 0
        var sweep = BlockSweep()
        while true {
            let found = state.sweep(&sweep, maxBytes: 2 << 20) { _, _ in true }
            for (_, block) in found.written { try store.write(block) }
            for reference in found.evictable + found.written.map(\.reference) {
                state.evict(reference)
            }
            if found.isLast { return }
        }
    }
}
