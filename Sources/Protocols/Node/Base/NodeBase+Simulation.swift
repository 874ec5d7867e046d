/// Lets the simulator shrink the blocks of in-memory collections, so that short runs split and merge
/// them. See `Node.shrinkBlocks(to:)`. Changes `raft`, `state.sessions` and `state.services`.
extension NodeBase {
    package mutating func shrinkBlocks(to length: Int) {
        raft.shrinkBlocks(to: length)
        state.sessions.shrinkBlocks(to: length)
        state.services.shrinkBlocks(to: length)
    }
}
