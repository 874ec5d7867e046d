import Protocols
import SimNet
import Testing

@testable import Benchmarks

/// The contracts reject impossible behavior. Each test injects one error into a valid trace.
@Suite("Conformance contracts")
struct ContractTests {
    // MARK: Disks

    /// A valid trace, for the tests to corrupt.
    private func diskTrace() throws -> [DiskTraceEvent] {
        let script = try #require(
            DiskScript(
                "append 1 2 3; settle; vote; settle; snapshot 1 10; settle; append 4; append 5; "
                    + "end stop; append 6; settle"))
        var disk = SimulatedDisk(seed: 1, segmentBytes: 1 << 20)
        return try disk.run(script)
    }

    private func expectViolation(_ trace: [DiskTraceEvent], _ fragment: String) {
        #expect {
            try DiskContract.check(trace)
        } throws: { error in
            (error as? Violation)?.message.contains(fragment) == true
        }
    }

    private func completionIndices(_ trace: [DiskTraceEvent]) -> [Int] {
        trace.indices.filter { if case .completed = trace[$0] { true } else { false } }
    }

    private func lastStart(_ trace: [DiskTraceEvent]) throws -> (Int, Boot, DurableState) {
        let index = try #require(
            trace.lastIndex { if case .began = $0 { true } else { false } })
        guard case .began(let boot, let durable) = trace[index] else { throw UnexpectedTrace() }
        return (index, boot, durable)
    }

    private struct UnexpectedTrace: Error {}

    @Test("a valid trace is accepted")
    func accepted() throws {
        try DiskContract.check(try diskTrace())
    }

    @Test("a write that completes before its sync and is lost in a power cut is rejected")
    func completesTooEarly() throws {
        let script = try #require(DiskScript("append 1; settle; append 2"))
        var disk = SimulatedDisk(seed: 1, segmentBytes: 1 << 20)
        var trace = try disk.run(script)
        trace.append(.completed(.persisted(PersistToken(boot: Boot(1), sequence: 2))))
        trace.append(.ended(.power))
        let (_, _, none) = try lastStart(trace)
        var one = none
        if case .requested(.persist(let write, _)) = trace[2] { one.entries = write.entries }
        expectViolation(trace + [.began(Boot(2), one)], "which no 2 to 2 writes")
        // Without this completion, the write may be lost.
        trace.removeAll { $0 == .completed(.persisted(PersistToken(boot: Boot(1), sequence: 2))) }
        try DiskContract.check(trace + [.began(Boot(2), one)])
    }

    @Test("reordered, repeated, unrequested and posthumous completions are rejected")
    func completions() throws {
        let trace = try diskTrace()
        let indices = completionIndices(trace)
        var swapped = trace
        swapped.swapAt(indices[0], indices[1])
        expectViolation(swapped, "never requested")
        var twice = trace
        twice.insert(trace[indices[0]], at: indices[1] + 1)
        expectViolation(twice, "twice or after a later one")
        var early = trace
        early.insert(trace[indices[0]], at: 1)
        expectViolation(early, "never requested")
        var dead = trace
        let end = try #require(trace.firstIndex(of: .ended(.stop)))
        dead.insert(.completed(.persisted(PersistToken(boot: Boot(1), sequence: 6))), at: end + 1)
        expectViolation(dead, "no process is running")
    }

    @Test("a repeated snapshot completion, and compaction before completion, are rejected")
    func snapshots() throws {
        let trace = try diskTrace()
        let saved = try #require(
            trace.firstIndex { if case .completed(.snapshotSaved) = $0 { true } else { false } })
        var twice = trace
        twice.insert(trace[saved], at: saved + 1)
        expectViolation(twice, "out of order")
        let removal = try #require(
            trace.firstIndex { if case .requested(.compactLog) = $0 { true } else { false } })
        var early = trace
        early.swapAt(saved, removal)
        expectViolation(early, "no snapshot has them")
    }

    @Test("a restart that recovers the wrong state or boot number is rejected")
    func starts() throws {
        let trace = try diskTrace()
        let (index, boot, durable) = try lastStart(trace)
        func with(_ change: (inout DurableState) -> Void) -> [DiskTraceEvent] {
            var other = durable
            change(&other)
            var corrupted = trace
            corrupted[index] = .began(boot, other)
            return corrupted
        }
        expectViolation(with { $0.entries.removeLast() }, "a start after stop")
        expectViolation(with { $0.entries.removeFirst() }, "a start after stop")
        expectViolation(with { $0.entries.swapAt(0, 1) }, "a start after stop")
        expectViolation(with { $0.snapshot = nil }, "a start after stop")
        expectViolation(with { $0.hardState.vote = nil }, "a start after stop")
        expectViolation(with { $0.snapshot?.chunks[0][0] ^= 1 }, "a start after stop")
        var again = trace
        again[index] = .began(Boot(1), durable)
        expectViolation(again, "boot 1 begins after 1")
    }

    @Test("a partially recovered write is rejected")
    func torn() throws {
        let script = try #require(DiskScript("append 1 2 3; end kill"))
        var disk = SimulatedDisk(seed: 1, segmentBytes: 1 << 20)
        var trace = try disk.run(script)
        trace.removeAll { if case .completed = $0 { true } else { false } }
        let (index, boot, _) = try lastStart(trace)
        guard case .requested(.persist(let write, _)) = trace[2] else { throw UnexpectedTrace() }
        for count in 0...3 {
            trace[index] = .began(
                boot, DurableState(entries: Array(write.entries.prefix(count))))
            let isAccepted = (try? DiskContract.check(trace)) != nil
            #expect(isAccepted == (count == 0 || count == 3))
        }
    }

    // MARK: Links

    private func expectViolation(
        _ trace: [LinkTraceEvent], isStream: Bool = true, _ fragment: String
    ) {
        #expect {
            try LinkContract.check(trace, isStream: isStream)
        } throws: { error in
            (error as? Violation)?.message.contains(fragment) == true
        }
    }

    private let open: [LinkTraceEvent] = [.up(0), .up(1), .sent(0, 1), .sent(0, 2), .sent(0, 3)]

    @Test("only a stream must deliver messages in order, once and without gaps")
    func streams() throws {
        try LinkContract.check(
            open + [.received(1, 1), .received(1, 2), .received(1, 3)], isStream: true)
        let worse: [[LinkTraceEvent]] = [
            [.received(1, 2)], [.received(1, 1), .received(1, 3)],
            [.received(1, 1), .received(1, 1)],
        ]
        for events in worse {
            expectViolation(open + events, "instead of")
            try LinkContract.check(open + events, isStream: false)
        }
    }

    @Test("nothing is received while the link is down, or by a dead process")
    func bounds() {
        expectViolation(
            [.up(0), .sent(0, 1), .received(1, 1)], isStream: false, "while its link is closed")
        expectViolation(
            open + [.down(1), .received(1, 1)], isStream: false, "while its link is closed")
        expectViolation(open + [.did(.kill(1)), .received(1, 1)], isStream: false, "is dead")
        expectViolation(open + [.did(.kill(1)), .down(1)], isStream: false, "is dead")
        expectViolation([.up(0), .up(0)], isStream: false, "already up")
        expectViolation([.down(0)], isStream: false, "was not open")
    }

    @Test("nothing is received that was not sent, or was sent while the link was down")
    func invented() {
        expectViolation(open + [.received(1, 4)], isStream: false, "never sent")
        expectViolation(
            open + [.down(0), .sent(0, 4), .received(1, 4)], isStream: false, "never sent")
    }

    @Test("messages of one connection are not received on another")
    func connections() throws {
        let again: [LinkTraceEvent] = open + [.down(0), .down(1), .up(0), .up(1), .sent(0, 4)]
        try LinkContract.check(again + [.received(1, 4)], isStream: true)
        expectViolation(
            again + [.received(1, 4), .received(1, 1)], isStream: false, "of another connection")
        let received: [LinkTraceEvent] =
            open + [.received(1, 1), .down(1), .up(1), .received(1, 2)]
        expectViolation(received, isStream: false, "of an earlier connection")
        // A dead process's last messages may arrive until the other end notices its death.
        try LinkContract.check(open + [.did(.kill(0)), .received(1, 1)], isStream: true)
    }
}
