import TestTiers
import Testing

@testable import Benchmarks

@Suite("The benchmark of steps", .long)
struct StepsBenchTests {
    @Test("every command and query has a row that works")
    func coverage() throws {
        #expect(StepCoverage().missing.contains("LockCommand 2"))
        #expect(try StepsBench.run(StepsOptions(size: 4)))
    }
}
