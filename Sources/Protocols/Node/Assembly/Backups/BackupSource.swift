/// Reads the blocks of a backup from a node's packs, and pauses at a damaged one.
package struct BackupSource: Sendable {
    /// How long a backup waits for the repair of a block.
    package static let repairTimeout = Interval.seconds(5)

    private let readFromPack: @Sendable (BlockName) -> DataBlock?
    private let onFailure: @Sendable (RecoveryError) -> Void
    /// A damaged block, at which the backup pauses until `resume`.
    package private(set) var awaitedBlock: BlockName?
    /// True if a damaged block was not repaired.
    package private(set) var hasFailed = false
    private var repaired: DataBlock?

    /// - Parameter read: Returns nil for a block that is missing or damaged.
    package init(
        read: @escaping @Sendable (BlockName) -> DataBlock? = { _ in nil },
        onFailure: @escaping @Sendable (RecoveryError) -> Void = { _ in }
    ) {
        readFromPack = read
        self.onFailure = onFailure
    }

    package init(
        _ index: FileIndex, in files: any FileSource,
        onFailure: @escaping @Sendable (RecoveryError) -> Void = { _ in }
    ) {
        self.init(
            read: { index.packs.read([$0]).perform(on: files).blocks.first }, onFailure: onFailure)
    }

    var isBlocked: Bool { hasFailed || awaitedBlock != nil }

    mutating func read(_ name: BlockName) -> DataBlock? {
        guard !isBlocked else { return nil }
        let block = repaired.take() ?? readFromPack(name)
        if block == nil { awaitedBlock = name }
        return block
    }

    /// Continues with a good copy of `awaitedBlock`, or fails without one.
    package mutating func resume(with copy: DataBlock?) {
        guard let name = awaitedBlock.take() else { return }
        repaired = copy
        hasFailed = copy?.name != name
        if hasFailed { onFailure(.unreadable(file: "block \(name)")) }
    }
}
