import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Real links satisfy the link contract, and the simulated link can reproduce everything they
    /// do.
    @Suite("conformance of real links")
    struct LinkConformance {
        private func run(_ script: LinkScript, seed: UInt64) throws -> [LinkTraceEvent] {
            let pair = try LinkPair(seed: seed)
            defer { pair.close() }
            return try pair.run(script)
        }

        @Test("real links behave as streams through cuts, stalls, kills and restarts", .long)
        func holds() throws {
            var received = 0
            for seed in 0..<12 as Range<UInt64> {
                var prng = Prng(seed: seed)
                let script = LinkScript.draw(30, maxLength: 400_000, from: &prng)
                let trace = try run(script, seed: seed)
                try LinkContract.check(trace, isStream: true)
                received += trace.count { if case .received = $0 { true } else { false } }
            }
            #expect(received > 40)
        }

        @Test("a link reconnects although the log has a wrong address for the peer", .long)
        func wrongAddress() throws {
            let pair = try LinkPair(seed: 1)
            defer { pair.close() }
            func run(_ script: String) throws {
                _ = try pair.run(try #require(LinkScript(script)))
            }
            try run("settle")
            pair.giveWrongAddress()
            try run("cut; say 0 1; settle; kill 1")
            // Long enough for the node to try both addresses.
            _ = LoopRunner.run(pair.loop, seconds: 1) { false }
            try run("start 1; settle")
        }

        @Test(
            "the simulated link can reproduce the trace of a real one", .long,
            arguments: [
                "settle; say 0 1 2; say 1 3; settle",
                "settle; say 0 10 20; kill 0; start 0; settle",
                "settle; say 1 10 20; kill 1; start 1; settle",
                "settle; cut; say 0 1; say 1 1; settle; say 0 2; settle",
                "settle; say 0 90000 90000; cut; settle; say 1 4; settle",
                "settle; kill 1; say 0 5; start 1; settle; say 0 6; settle",
                "settle; clog 0 20; say 0 1 2; say 1 3 4; kill 0; start 0; settle",
                "settle; clog 1 30; say 1 1; kill 1; say 0 2; start 1; settle; say 1 3; settle",
                "settle; cut; cut; settle; say 1 1 2; cut; settle",
            ])
        func reproduced(text: String) throws {
            let script = try #require(LinkScript(text))
            for seed in 0..<3 as Range<UInt64> {
                let trace = try run(script, seed: seed)
                try LinkContract.check(trace, isStream: true)
                if let index = SimulatedLink.firstDivergence(in: trace, seed: seed, .calm) {
                    let past = trace[...index].map { "\($0)" }.joined(separator: "\n")
                    Issue.record("the simulated link cannot reproduce this:\n\(past)")
                }
            }
        }
    }
}
