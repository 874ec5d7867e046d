/// A view of one global state in the rows of a level. Its numbers refer to a `NodeTable`.
struct RowView {
    var nodes: UnsafeBufferPointer<UInt32>
    var used: UInt32
    var inFlight: UnsafeBufferPointer<UInt32>

    /// How often a budget was used.
    @inline(__always)
    func count(_ budget: ExploreBudget) -> Int { Int(used >> (4 * budget.rawValue) & 15) }

    @inline(__always)
    func hasRemaining(_ budget: ExploreBudget, _ bound: Int) -> Bool {
        count(budget) < min(bound, ExploreBudget.maxCount)
    }
}
