// What is true of the registers between two entries.

extension Registers {
    package func checkInvariants(_ check: inout Invariants) {
        var bytes = 0
        for (bound, block) in blocks {
            check(
                "a register is in the block for its key",
                block.count > 0 && blocks.keyAtMost(block.firstKey) == bound
                    && blocks.keyAtMost(block.lastKey) == bound)
            bytes += block.byteCount
        }
        check("the sizes of the registers add up", byteCount == bytes)
    }
}
