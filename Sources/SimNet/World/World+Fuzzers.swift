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
        } catch {
            fail(error)
        }
    }
}
