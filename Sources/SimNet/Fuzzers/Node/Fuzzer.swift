/// The fuzzers of single components. Each has its own node, connections or clock, and input that no
/// simulated client sends.
package enum Fuzzer: String, CaseIterable, Sendable {
    /// HTTP, WebSocket, transfers and XML-RPC.
    case edge
    /// Tokens, the shares of callers, attachments and work budgets.
    case access
    /// Stale and conflicting messages, and mistakes of operators.
    case node
    /// Clients that return after a restore.
    case rejoin
    /// The copy of the queues in Redis.
    case redisCopy = "redis-copy"

    /// The same seed gives the same input.
    package func run(seed: UInt64) throws(Violation) {
        var prng = Stream.fuzzers.prng(seed)
        switch self {
        case .edge: try EdgeFuzzer.run(rounds: 10, &prng)
        case .access: try AccessFuzzer.run(steps: 250, &prng)
        case .node:
            let options = Options.draw(mix: .swarm, seed: seed, duration: .seconds(8), pace: 1)
            var world = World(seed: seed, options: options)
            var fuzzer = NodeFuzzer(prng)
            while world.phase == .chaos, world.advance() { try fuzzer.visit(&world) }
        case .rejoin:
            let settings = "focus chat\nchat-updates yes\nhistory \(prng.pick([8, 64, 1_000]))"
            for state in Self.states(of: settings, seed: seed, every: 128) {
                try RejoinFuzzer.run(restoring: state, &prng)
            }
        case .redisCopy:
            let settings = """
                focus queue
                combined yes
                sources \(prng.pick(["yes", "no"]))
                backlog-jobs \(prng.pick([0, 4_096]))
                job-block \(1 << prng.int(in: 1..<8))
                """
            var fuzzer = QueueCopyFuzzer(prng)
            for state in Self.states(of: settings, seed: seed, every: 16) {
                try fuzzer.runRound(state.services.state(of: Queues.self) ?? Queues())
            }
        }
    }

    /// The successive states of a single node that simulated clients use.
    private static func states(of settings: String, seed: UInt64, every entries: Int)
        -> [ReplicatedState]
    {
        let text = "nodes 1\nseed \(seed)\nfor 20s\nclients all\n" + settings
        guard var world = try? Scenario.parse(text).world() else {
            preconditionFailure("invalid settings: \(settings)")
        }
        var states: [ReplicatedState] = []
        var due = LogIndex.zero + entries
        while world.phase == .chaos, world.advance() {
            guard world.nodes[0].state.applied.index >= due else { continue }
            states.append(world.nodes[0].state)
            due = due + entries
        }
        return states + [world.nodes[0].state]
    }
}
