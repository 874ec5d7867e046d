// What a node needs because it keeps cold blocks only in packs.
// Passes disk results to the storage, then resumes the agents that waited, or abandons the requests
// whose blocks are unreadable.
extension Node {
    /// How many stored blocks one bulk may read. All nodes wait for them, and hold them in memory.
    private static let maxBulkBlocks = 2 * Bulk.maximumCount

    private static let maxBulkBytes = 48 << 20

    /// Nil unless a stale read of this query needs jobs that are evicted.
    package func deferredAnswer(to query: ServiceMessage, at now: Instant) -> DeferredAnswer? {
        let missing = base.state.evictedPayloads(readBy: query)
        guard !missing.isEmpty else { return nil }
        return DeferredAnswer(
            missing: missing, query: query, services: base.state.services,
            time: base.clusterTime(at: now))
    }

    mutating func onStorage(_ result: StorageResult) {
        func reportDamage(to client: ConnectionID?) {
            if let client, base.clients.isOpen(client) {
                _ = base.reject(.limit(.damagedData), client)
            }
        }
        for (waiter, isLoaded) in base.stepStorage(.disk(result)) {
            switch waiter {
            case .delivery(let room, let connection):
                base.withContext {
                    agents.chat.resumeDelivery(of: room, to: connection, isLoaded: isLoaded, &$0)
                }
            case .inbox(let room, let user):
                base.withContext {
                    agents.chat.resumeNotice(of: room, to: user, isLoaded: isLoaded, &$0)
                }
            case .read(let number):
                guard !isLoaded else { continue }
                reportDamage(to: base.requests.reads[number]?.client)
                abandonRead(number)
            case .command(let number):
                guard !isLoaded else { continue }
                reportDamage(to: base.requests.commands[number]?.client)
                abandon(number)
            case .repack: base.withContext { agents.queues.onBlockRead(isLoaded: isLoaded, &$0) }
            // These look again by themselves.
            case .entry, .outbox, .call, .sweep: break
            }
        }
    }

    /// The stored blocks that the operations of a bulk read.
    struct BulkBlocks {
        private var names = Set<BlockName>()
        private var bytes = 0

        /// Adds an operation, and returns false if the bulk has become too large.
        mutating func add(_ operation: ServiceMessage, _ base: inout NodeBase) -> Bool {
            guard base.state.services.blockSizes.stored > 0 else { return true }
            let needed = base.state.blocks(readBy: operation)
            for block in needed where names.insert(block.name).inserted {
                bytes += block.name.length
            }
            return needed.isEmpty || names.count <= Node.maxBulkBlocks && bytes <= Node.maxBulkBytes
        }
    }
}

/// A stale read that the driver completes. It has a copy of the state, so the node is not involved.
package struct DeferredAnswer: Sendable {
    package let missing: [BlockReference]
    fileprivate let query: ServiceMessage
    fileprivate let services: ServiceTable
    fileprivate let time: ClusterTime

    /// Nil unless all missing blocks were read.
    package func answer(with blocks: [DataBlock]) -> ServiceMessage? {
        var services = services
        for reference in missing {
            guard let block = blocks.first(where: { $0.name == reference.name }) else { return nil }
            services.load(block, into: reference)
        }
        return services.answer(query, at: time).map(query.answered)
    }
}
