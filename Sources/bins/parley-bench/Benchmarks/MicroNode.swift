import Protocols

/// Measures the cost of a node's step while many requests are pending.
enum MicroNode {
    static var factories: [() -> [Micro.Row]] {
        [10, 1_000, 100_000].map { count in { [waiting(count)] } }
    }

    private static func waiting(_ count: Int) -> Micro.Row {
        let fixture = NodeFixture(waiting: count)
        let now = fixture.now
        var node = fixture.node
        var out = Outbox<NodeEffect>()
        return Micro.simple("node: a step while \(count) requests wait") {
            node.step(.wallClock(WallTime(milliseconds: 1)), at: now, into: &out)
            let effects = out.effects.count
            out.removeAll()
            return effects
        }
    }

    /// A single-node cluster whose disk has stalled, so that commands and reads stay pending.
    private struct NodeFixture {
        var node: Node
        var now = Instant.zero
        var out = Outbox<NodeEffect>()

        init(waiting count: Int) {
            var configuration = NodeConfiguration(
                id: NodeID(1), members: [NodeID(1)], incarnation: Incarnation(1), boot: Boot(1),
                seed: 1)
            configuration.limits.pendingRequests = .max
            configuration.limits.pendingBytes = .max
            configuration.state.outcomesPerSession = .max
            configuration.raft.uncommittedBytes = .max
            configuration.raft.diskStall = .seconds(1_000)
            guard let node = try? Node(configuration, durable: DurableState(), now: .zero) else {
                preconditionFailure("a new node must start from an empty directory")
            }
            self.node = node
            let client = ConnectionID(slot: 1, generation: 1)
            step(.tick)
            while !self.node.isReady { tick() }
            step(.connected(client))
            out.removeAll()
            let write = RegisterOperation.set(value: [1])
            for number in 0..<count {
                let request: ClientRequest =
                    number % 2 == 0
                    ? .writeRegister(key: "key", write, request: nil) : .readRegister(key: "key")
                self.node.step(.request(client, request), at: now, into: &out)
                out.removeAll()
            }
            precondition(self.node.pendingCount >= count / 2, "writes wait for the disk")
        }

        private mutating func tick() {
            now = max(now, node.deadline ?? now)
            step(.tick)
        }

        /// Steps the node, and completes its writes immediately.
        private mutating func step(_ event: NodeEvent) {
            var events = [event]
            while !events.isEmpty {
                node.step(events.removeFirst(), at: now, into: &out)
                for effect in out.effects {
                    if case .persist(_, let token) = effect { events.append(.persisted(token)) }
                }
                out.removeAll()
            }
        }
    }
}
