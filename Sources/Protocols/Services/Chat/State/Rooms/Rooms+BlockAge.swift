// Tells since when each stored block of history has been closed. Only reads.

extension Rooms {
    /// The stored blocks that get no more messages, each with the time at which the next one began.
    /// Takes time linear in the state.
    package var closedBlocks: [(name: BlockName, closedAt: ClusterTime)] {
        table.flatMap { _, room in
            zip(room.history.blocks, room.history.blocks.dropFirst()).compactMap { block, next in
                block.stored.map { (name: $0, closedAt: next.firstStamp) }
            }
        }
    }
}
