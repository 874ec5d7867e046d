import SimFuzzers
import TestTiers
import Testing

@Suite struct FuzzerTests {
    @Test("the fuzzers of single components find nothing", arguments: Fuzzer.allCases)
    func fuzzerPasses(_ fuzzer: Fuzzer) {
        for seed: UInt64 in 0..<Tier.choose(quick: 1, all: 100) {
            #expect(throws: Never.self, "parley-sim fuzz \(fuzzer.rawValue) --seeds \(seed)") {
                try fuzzer.run(seed: seed)
            }
        }
    }
}
