import Protocols
import Testing

@testable import ParleyChatAgent
@testable import SimFuzzers
@testable import SimulationSupport

@Suite("Owners of signals and sessions")
struct OwnerTests {
    @Test("greedy callers do not use up the signals of a modest one")
    func signals() throws {
        var fuzzer = try OwnerFuzzer(Prng(seed: 1))
        try fuzzer.floodSignals()
    }

    @Test("a caller that signals without pause gets most of the rate, and never the reserve")
    func signalRate() {
        var (budget, sent) = (SignalBudget(), 0)
        for now in (0..<100).map({ Instant.zero + .milliseconds($0 * 10) }) {
            while budget.spend(4_000, of: "eve", now) { sent += 4_000 }
            let isAdmitted = budget.spend(200, of: "ben", now)
            #expect(isAdmitted)
        }
        #expect((9_000_000...10_000_000).contains(sent))
    }

    @Test(
        "other callers can neither evict nor use a session", arguments: 1...3 as ClosedRange<UInt64>
    )
    func sessions(seed: UInt64) throws {
        var fuzzer = try OwnerFuzzer(Prng(seed: seed))
        try fuzzer.floodSessions()
    }

    @Test(
        "sessions have owners from version 14 on, also after a snapshot",
        arguments: [13, 14] as [UInt32])
    func sessionsInSnapshots(version: UInt32) throws {
        var limits = StateLimits()
        limits.clientSessions = 3
        var driver = StateDriver(limits: limits)
        driver.setClusterVersion(version)
        let node = driver.openNode()
        let first = SessionID(driver.state.applied.index.next.rawValue)
        for (number, caller) in zip(UInt64(1)..., ["ben", "eve", "eve", "eve", "eve"]) {
            driver.apply(
                Command(
                    session: node, sequence: number, acknowledgedBelow: 1,
                    operation: .openClientSession, caller: caller))
            driver.state = try ReplicatedState(
                snapshotChunks: driver.state.snapshotChunks(), limits: limits)
        }
        #expect((driver.state.session(first) != nil) == (version == 14))
        #expect(driver.state.sessions.clientCount == 3)
    }
}
