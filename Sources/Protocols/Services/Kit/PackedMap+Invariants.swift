// What is true of a packed map between two changes.

extension PackedMap {
    package func checkInvariants(_ check: inout Invariants) {
        var records = 0
        var timers = 0
        for (bound, block) in blocks {
            var firstExpiry: ClusterTime?
            for index in 0..<block.count {
                let key: Key = block.key(at: index)
                check(
                    "a packed value is found by its key",
                    blocks.keyAtMost(key) == bound
                        && key.withPackedBytes { block.index(of: $0) } == index)
                firstExpiry = earliest(firstExpiry, block.value(at: index).expiry)
            }
            check("a block knows its next expiry", block.nextExpiry == firstExpiry)
            records += block.count
            guard let firstExpiry else { continue }
            check("a packed value expires on time", expiries.contains(Pair(firstExpiry, bound)))
            timers += 1
        }
        check("a removed block leaves no expiry", expiries.count == timers)
        check("the packed values are counted", total == records)
    }
}
