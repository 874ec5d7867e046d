/// Every block that a node has written, so that checkers can read the messages that it has evicted.
package struct BlockLibrary: Sendable {
    private var blocks: [BlockName: DataBlock] = [:]
    private var uses = PerNode(OrderedMap<BlockName, ClosedRange<LogIndex>>())
    /// The length of the largest block.
    package private(set) var maxLength = 0

    package init() {}

    package mutating func add(_ block: DataBlock) {
        blocks[block.name] = block
        maxLength = max(maxLength, block.name.length)
    }

    package subscript(name: BlockName) -> DataBlock? { blocks[name] }

    package mutating func record(_ request: BlockRequest, of node: NodeID) {
        func use(_ name: BlockName, at index: LogIndex) {
            uses.update(node) {
                let old = $0[name] ?? index...index
                $0[name] = min(old.lowerBound, index)...max(old.upperBound, index)
            }
        }
        switch request {
        case .write(let written, let index, let damaged):
            for block in written {
                // Any earlier snapshot may name a block that was lost.
                if damaged { use(block.name, at: .zero) }
                add(block)
                use(block.name, at: index)
            }
        case .use(let names, let index, _): for name in names { use(name, at: index) }
        case .read, .scan, .scanFiles, .survey, .free: break
        }
    }

    /// The indexes for which the node has written the block, or named it in a snapshot.
    package func uses(of name: BlockName, by node: NodeID) -> ClosedRange<LogIndex>? {
        uses[node][name]
    }

    package func names(of node: NodeID) -> [BlockName] { uses[node].map(\.key) }

    package func loaded(_ state: ReplicatedState) -> ReplicatedState {
        guard state.services.blockSizes.stored > 0 else { return state }
        var state = state
        let isComplete = state.services.loadAll { blocks[$0] }
        precondition(isComplete, "a state refers to a block that no node has written")
        return state
    }
}
