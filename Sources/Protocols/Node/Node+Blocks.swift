// What a node needs because it keeps cold blocks only in packs.
extension Node {
    /// How many stored blocks one bulk may read. All nodes wait for them, and hold them in memory.
    private static let maxBulkBlocks = 2 * Bulk.maximumCount

    mutating func onBlocks(_ result: BlockResult) {
        for case (.delivery(let room, let connection), let isLoaded) in core.onBlocks(result) {
            agents.first.resumeDelivery(of: room, to: connection, isLoaded: isLoaded, &core)
        }
    }

    /// The stored blocks that the operations of a bulk read.
    struct BulkBlocks {
        private var names = Set<BlockName>()

        /// Adds an operation, and returns false if the bulk has become too large.
        mutating func add(_ operation: ServiceMessage, _ core: inout NodeCore) -> Bool {
            guard core.state.rooms.blockSizes.stored > 0 else { return true }
            let needed = core.state.blocks(readBy: operation)
            names.formUnion(needed.map(\.name))
            return needed.isEmpty || names.count <= Node.maxBulkBlocks
        }
    }
}
