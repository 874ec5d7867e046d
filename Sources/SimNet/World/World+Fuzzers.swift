extension World {
    /// Runs the fuzzers for the parts that this world uses, once, when the faults stop. They have
    /// their own connections and nodes, so they affect the world only by failing it.
    mutating func runFuzzers() {
        var prng = Stream.fuzzers.prng(environment.streamSeed)
        do throws(Violation) {
            if options.bytes, !checkers.isMuted(EdgeFuzzer.name) {
                try EdgeFuzzer.run(rounds: 3, &prng)
            }
            if options.load.tokens { try AccessFuzzer.run(steps: 250, &prng) }
            if options.load.hasChatUpdates, !checkers.isMuted(RejoinFuzzer.name),
                let host = nodes.indices.first(where: { environment.hosts[$0].status == .up })
            {
                try RejoinFuzzer.run(restoring: loadedNode(host).state, &prng)
            }
        } catch {
            fail(error)
        }
    }
}
