import Protocols
import SimNet
import Testing

@Suite("Progress after the faults have stopped")
struct ProgressTests {
    /// The second at which a checker with a period of 160 seconds gives up, if it does.
    private func stall(within seconds: Int, _ amounts: (Int) -> [Int]) -> Int? {
        var checker = ProgressChecker(period: .seconds(160))
        return (0..<seconds).first { second in
            let work = amounts(second).enumerated().filter { $1 > 0 }.map {
                RemainingWork("item \($0)", $1, checker: "liveness")
            }
            return checker.isStalled(work, at: .zero + .seconds(Int64(second)))
        }
    }

    @Test("work that stands still fails one period after its last progress")
    func standstill() {
        #expect(stall(within: 1_000) { [max(5, 50 - $0)] } == 45 + 161)
    }

    @Test("slow work passes, and other work may wait for it")
    func slowWork() {
        #expect(stall(within: 2_000) { [20 - $0 / 150, 1] } == nil)
    }

    @Test("work may grow before it shrinks")
    func growth() {
        #expect(stall(within: 1_000) { [$0 < 20 ? 1 : 1_020 - $0] } == nil)
    }

    @Test("a livelock reaches no new minimum")
    func livelock() {
        #expect(stall(within: 1_000) { [3 + $0 % 20] } == 20 + 161)
    }

    @Test("work that comes and goes does not hide a stall")
    func briefWork() {
        #expect(stall(within: 1_000) { [1, 5 - $0 % 6] } == 161)
    }

    @Test("requests that time out again and again do not hide a stall")
    func repeatedWork() {
        #expect(stall(within: 1_000) { [1, 50 - $0 % 51] } == 152 + 161)
    }

    @Test("work that keeps growing fails in the end")
    func endlessWork() {
        #expect(stall(within: 10_000) { [$0 % 2 == 0 ? $0 + 6 : $0 + 1] } == 30 * 160 + 1)
    }
}
