// What is true of the registers between two entries.

extension Registers {
    package func checkInvariants(_ check: inout Invariants) {
        var bytes = 0
        for (bound, block) in blocks {
            check(
                "a register is in the block for its key",
                block.count > 0 && blocks.keyAtMost(block.firstKey) == bound
                    && blocks.keyAtMost(block.lastKey) == bound)
            check(
                "a block has the bound that a snapshot restores",
                bound == (bytes == 0 ? TextKey("") : block.firstKey))
            bytes += block.byteCount
        }
        check("the sizes of the registers add up", byteCount == bytes)
        removals.checkInvariants(&check)
    }
}
