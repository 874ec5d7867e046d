import Protocols
import SimNet
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import Benchmarks

@Suite("Conformance of the simulated disk")
struct DiskConformanceTests {
    @Test("random scripts satisfy the contract through kills, power cuts and clean stops", .long)
    func holds() throws {
        var kinds = [0, 0, 0]
        var partial = 0
        for seed in 0..<1_500 as Range<UInt64> {
            var prng = Prng(seed: seed)
            let script = DiskScript.draw(prng.int(in: 5..<40), power: true, from: &prng)
            var disk = SimulatedDisk(seed: seed, segmentBytes: 1 << prng.int(in: 8..<14))
            let trace = try disk.run(script)
            try DiskContract.check(trace)
            for case .ended(let ending) in trace {
                kinds[DiskShutdown.allCases.firstIndex(of: ending)!] += 1
            }
            partial += lost(trace)
        }
        #expect(kinds.allSatisfy { $0 > 500 }, "\(kinds)")
        #expect(partial > 200, "\(partial) restarts recovered less than was written")
    }

    /// How many restarts recovered fewer entries than were written.
    private func lost(_ trace: [DiskTraceEvent]) -> Int {
        var lastWritten = LogIndex.zero
        var count = 0
        for traceEvent in trace {
            switch traceEvent {
            case .requested(.persist(let write, _)):
                lastWritten = max(lastWritten, write.entries.last?.index ?? .zero)
            case .began(_, let durable):
                if durable.entries.last?.index ?? durable.snapshot?.point.index ?? .zero
                    < lastWritten
                {
                    count += 1
                }
                lastWritten = .zero
            default: break
            }
        }
        return count
    }

    @Test("scripts round-trip through their text form")
    func scripts() {
        for seed in 0..<100 as Range<UInt64> {
            var prng = Prng(seed: seed)
            let script = DiskScript.draw(20, power: true, from: &prng)
            #expect(DiskScript(script.description) == script)
            let link = LinkScript.draw(20, maxLength: 100_000, from: &prng)
            #expect(LinkScript(link.description) == link)
        }
        #expect(DiskScript("append 1 2; end kill") == DiskScript([.append([1, 2]), .end(.kill)]))
        for text in [
            "apend 1", "append", "append x", "end soon", "end", "vote 1", "append 1000001",
        ] {
            #expect(DiskScript(text) == nil)
        }
        for text in ["say 2 1", "say 0", "cut 1", "kill", "kill 2", "clog 0"] {
            #expect(LinkScript(text) == nil)
        }
    }

    @Test(
        "a simulated disk can reproduce another's trace", .long, arguments: 0..<40 as Range<UInt64>)
    func reproducesItself(seed: UInt64) throws {
        var prng = Prng(seed: seed)
        let script = DiskScript.draw(12, power: false, from: &prng)
        var disk = SimulatedDisk(seed: seed, segmentBytes: 1_024)
        let trace = try disk.run(script)
        let index = SimulatedDisk.firstDivergence(in: trace, seed: seed + 1, segmentBytes: 1_024)
        #expect(index == nil, "\(script): \(trace[index ?? 0])")
    }

    @Test(
        "a killed process may leave snapshots that it never learned of, and no earlier write", .long
    )
    func snapshotsOvertakeLog() throws {
        var player = DiskPlayer()
        player.began(Boot(1), DurableState())
        let script = try #require(DiskScript("append 1 2; vote; snapshot 0 10; install 1 20"))
        let effects = script.actions.flatMap { player.perform($0) }
        guard case .saveSnapshot(let snapshot, _)? = effects.last else {
            throw LiveFailure("the script installs no snapshot")
        }
        player.ended(.kill)
        var durable = DurableState()
        durable.snapshot = snapshot
        player.began(Boot(2), durable)
        for seed in 0..<8 as Range<UInt64> {
            let index = SimulatedDisk.firstDivergence(
                in: player.trace, seed: seed, segmentBytes: 1_024)
            #expect(index == nil)
        }
    }

    @Test("an impossible disk trace is reported at its first divergence", .long)
    func divergence() throws {
        let script = try #require(DiskScript("append 1; settle; append 2; settle"))
        var disk = SimulatedDisk(seed: 1, segmentBytes: 1_024)
        var trace = try disk.run(script)
        let first = try #require(trace.firstIndex(of: .completed(.persisted(token(1)))))
        trace[first] = .completed(.persisted(token(2)))
        #expect(SimulatedDisk.firstDivergence(in: trace, seed: 1, segmentBytes: 1_024) == first)
    }

    @Test("writes of one loop iteration can complete together, even on an idle disk")
    func oneBatch() throws {
        let trace = try isReachable("append 1; append 2; settle") {
            $0 == [.persisted(token(2))]
        }
        #expect(trace)
    }

    @Test("a directory can be closed before any write is reported complete")
    func closes() throws {
        #expect(try isReachable("append 1; turn; append 2; end stop; settle") { $0.isEmpty })
    }

    private func token(_ sequence: UInt64) -> PersistToken {
        PersistToken(boot: Boot(1), sequence: sequence)
    }

    /// Whether any of 100 seeds yields completions that satisfy the predicate.
    private func isReachable(_ text: String, _ predicate: ([NodeEvent]) -> Bool) throws -> Bool {
        let script = try #require(DiskScript(text))
        return try (0..<100 as Range<UInt64>).contains { seed in
            var disk = SimulatedDisk(seed: seed, segmentBytes: 1 << 20)
            return predicate(
                try disk.run(script).compactMap {
                    if case .completed(let event) = $0 { event } else { nil }
                })
        }
    }
}

@Suite("Conformance of the simulated network")
struct LinkConformanceTests {
    @Test(
        "random scripts satisfy the contract, as streams unless the link is lossy", .long,
        arguments: SimulatedLink.Behavior.allCases)
    func holds(behavior: SimulatedLink.Behavior) throws {
        var received = 0
        var late = 0
        for seed in 0..<400 as Range<UInt64> {
            var prng = Prng(seed: seed)
            let script = LinkScript.draw(prng.int(in: 5..<40), maxLength: 2_000, from: &prng)
            var link = SimulatedLink(seed: seed, behavior)
            let trace = try link.run(script)
            try LinkContract.check(trace, isStream: behavior.isStream)
            received += trace.count { if case .received = $0 { true } else { false } }
            late += survivingEffects(trace)
        }
        #expect(received > 1_000, "\(received) messages")
        #expect(late > 20, "\(late) messages from dead processes")
    }

    /// How many messages arrived from a process that was already dead.
    private func survivingEffects(_ trace: [LinkTraceEvent]) -> Int {
        var isDead = [false, false]
        var count = 0
        for traceEvent in trace {
            switch traceEvent {
            case .did(.kill(let end)): isDead[end] = true
            case .did(.start(let end)): isDead[end] = false
            case .received(let end, _): if isDead[1 - end] { count += 1 }
            case .did, .sent, .up, .down: break
            }
        }
        return count
    }

    @Test("a hostile link is not a stream")
    func hostile() {
        let broken = (0..<50 as Range<UInt64>).contains { seed in
            var prng = Prng(seed: seed)
            let script = LinkScript.draw(30, maxLength: 100, from: &prng)
            var link = SimulatedLink(seed: seed, .hostile)
            guard let trace = try? link.run(script) else { return false }
            return (try? LinkContract.check(trace, isStream: true)) == nil
        }
        #expect(broken)
    }

    @Test(
        "a simulated link can reproduce another's trace", .long, arguments: 0..<20 as Range<UInt64>)
    func reproducesItself(seed: UInt64) throws {
        var prng = Prng(seed: seed)
        let script = LinkScript.draw(8, maxLength: 100, from: &prng)
        var link = SimulatedLink(seed: seed, .calm)
        let trace = try link.run(script)
        let index = SimulatedLink.firstDivergence(in: trace, seed: seed + 1, .calm)
        #expect(index == nil, "\(script): \(trace[index ?? 0])")
    }

    @Test("an impossible link trace is reported at its first divergence", .long)
    func divergence() {
        let trace: [LinkTraceEvent] = [
            .did(.settle), .up(0), .up(1), .did(.say(0, [1, 1])), .sent(0, 1), .sent(0, 2),
            .received(1, 2),
        ]
        #expect(SimulatedLink.firstDivergence(in: trace, seed: 1, .calm) == 6)
    }

    @Test("one end can reconnect before the other notices the disconnection")
    func reopens() throws {
        let script = try #require(LinkScript("settle; cut; settle"))
        let isReachable = try (0..<200 as Range<UInt64>).contains { seed in
            var link = SimulatedLink(seed: seed, .calm)
            let trace = try link.run(script)
            guard let up = trace.lastIndex(of: .up(0)), let down = trace.lastIndex(of: .down(1))
            else { return false }
            return up < down
        }
        #expect(isReachable)
    }
}
