import Protocols
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("State snapshots")
struct StateSnapshotTests {
    @Test(
        "a restored state equals the original, also after further entries",
        arguments: 1...Tier.choose(quick: 1, all: 20))
    func midway(seed: UInt64) throws {
        var log = RandomLog(seed: seed)
        let limits = tightLimits()
        var state = ReplicatedState(limits: limits, checkpointEntries: 16)
        var restored: ReplicatedState?
        for round in 0..<1_200 {
            let entry = log.next(for: state)
            var effects: [StateEffect] = []
            var others: [StateEffect] = []
            let report = state.apply(entry, into: &effects)
            if restored != nil {
                #expect(restored?.apply(entry, into: &others) == report)
                #expect(others == effects)
            }
            guard round % 100 == 50 || round == 1_199 else { continue }
            let chunks = state.snapshotChunks()
            if let restored { #expect(restored.snapshotChunks() == chunks) }
            let fresh = try ReplicatedState(
                snapshotChunks: chunks, limits: limits, checkpointEntries: 16)
            #expect(fresh == state)
            #expect(fresh.byteCount == state.byteCount)
            #expect(fresh.nextExpiry == state.nextExpiry)
            #expect(fresh.snapshotChunks() == chunks)
            if round % 200 == 50 { restored = fresh }
        }
    }

    /// A state in which both histories and registers span several chunks, and which shares blocks
    /// with its copies.
    private func large() -> StateDriver {
        var driver = StateDriver()
        let session = driver.openNode()
        let content = String(repeating: "lorem ", count: 300)
        var sequence: UInt64 = 0
        func run(_ operation: Operation) {
            sequence += 1
            _ = driver.run(session, sequence, operation, below: sequence)
        }
        for room: UInt64 in 1...3 {
            run(createOperation(room))
            run(joinOperation(room, "alice"))
            for id: UInt64 in 1...200 {
                run(sendOperation(content, in: room, id: id, key: id % 3 == 0 ? "k\(id)" : nil))
            }
        }
        for key in 0..<600 {
            run(.register(key: "key \(key)", .set(value: Array(repeating: 7, count: 1_000))))
        }
        run(.register(key: "large", .set(value: Array(repeating: 8, count: 60_000))))
        return driver
    }

    @Test("a large state is split into bounded chunks and round-trips")
    func chunks() throws {
        let state = large().state
        let chunks = state.snapshotChunks()
        #expect(chunks.allSatisfy { $0.count <= Snapshot.maximumChunk })
        #expect(chunks.count > 15)
        #expect(try ReplicatedState(snapshotChunks: chunks) == state)
        #expect(state.snapshotChunks() == chunks)
    }

    @Test("a snapshot is not affected by later changes to the state")
    func held() throws {
        var driver = large()
        let before = driver.state
        let chunks = before.snapshotChunks()
        let copy = chunks.map { Array($0.map { $0 &+ 0 }) }
        let session = try #require(driver.state.nodeSession(of: NodeID(1)))
        for sequence: UInt64 in 5_000..<5_400 {
            _ = driver.run(
                session, sequence, sendOperation("more", id: sequence, key: "\(sequence)"))
        }
        #expect(chunks == copy)
        #expect(before.snapshotChunks() == copy)
        #expect(driver.state != before)
    }

    @Test("a room with many message keys is encoded in short steps")
    func busyRoom() throws {
        var driver = StateDriver()
        let session = driver.openNode()
        _ = driver.run(session, 1, createOperation(1))
        _ = driver.run(session, 2, joinOperation(1, "alice"))
        for id: UInt64 in 3...1_000 {
            _ = driver.run(session, id, sendOperation("a", id: id, key: "key \(id)"), below: id)
        }
        var encoder = driver.state.makeEncoder()
        var work = [0]
        while !encoder.encode(for: 1) { work.append(encoder.work) }
        #expect(zip(work, work.dropFirst()).allSatisfy { $1 - $0 < encoder.work / 5 })
        var decoder = try StateDecoder(encoder.finish(), into: ReplicatedState())
        while try !decoder.decode(for: 500) {}
        #expect(decoder.state == driver.state)
    }

    @Test("an incremental snapshot is consistent despite concurrent writes")
    func parts() throws {
        var driver = large()
        let before = driver.state
        let session = try #require(before.nodeSession(of: NodeID(1)))
        var encoder = before.makeEncoder()
        var parts = 0
        var maxWork = 0
        var isDone = false
        while !isDone {
            let work = encoder.work
            isDone = encoder.encode(for: 500)
            maxWork = max(maxWork, encoder.work - work)
            parts += 1
            let number = UInt64(5_000 + parts)
            let key = "key \(parts * 7 % 900)"
            _ = driver.run(session, number, .register(key: key, .set(value: [1])), below: number)
            _ = driver.run(
                session, number + 100_000, sendOperation("more", in: number % 3 + 1, id: number),
                below: number)
        }
        #expect(parts > 20)
        #expect(maxWork < 30_000)
        let chunks = encoder.finish()
        #expect(chunks == before.snapshotChunks())
        #expect(driver.state != before)

        var decoder = try StateDecoder(chunks, into: ReplicatedState())
        parts = 1
        while try !decoder.decode(for: 500) { parts += 1 }
        #expect(parts > 20)
        #expect(decoder.state == before)
        #expect(decoder.state.byteCount == before.byteCount)
    }

    @Test("missing, truncated, padded or extra chunks are rejected")
    func structure() {
        let chunks = large().state.snapshotChunks()
        func expectRefused(_ chunks: [[UInt8]], _ name: Comment) {
            #expect(throws: DecodeError.self, name) {
                try ReplicatedState(snapshotChunks: chunks)
            }
        }
        expectRefused([], "none")
        expectRefused([[]], "an empty one")
        expectRefused(Array(chunks.dropLast()), "the last is missing")
        expectRefused(Array(chunks.dropFirst()), "the first is missing")
        expectRefused(chunks + [chunks[chunks.count - 1]], "one twice")
        expectRefused(chunks + [[]], "an extra empty one")
        for index in chunks.indices {
            var changed = chunks
            changed[index].removeLast()
            expectRefused(changed, "chunk \(index) is cut")
            changed[index] = chunks[index] + [0]
            expectRefused(changed, "chunk \(index) is longer")
        }
    }

    @Test(
        "mutated chunks are rejected or decode canonically, and never trap", .long, arguments: 1...4
    )
    func fuzz(seed: UInt64) {
        var log = RandomLog(seed: seed)
        let limits = tightLimits()
        var state = ReplicatedState(limits: limits, checkpointEntries: 16)
        for _ in 0..<400 {
            var effects: [StateEffect] = []
            state.apply(log.next(for: state), into: &effects)
        }
        let chunks = state.snapshotChunks()
        var prng = Prng(seed: seed)
        var refused = 0
        for _ in 0..<1_500 {
            var changed = chunks
            let chunk = prng.int(in: 0..<chunks.count)
            // The stream ends with the numbers of seven empty services, which a snapshot may omit.
            let end = changed[chunk].count - (chunk == 0 ? 15 : 0)
            for _ in 0...prng.below(2) {
                changed[chunk][prng.int(in: 0..<end)] = UInt8(prng.below(256))
            }
            guard
                var other = try? ReplicatedState(
                    snapshotChunks: changed, limits: limits, checkpointEntries: 16)
            else {
                refused += 1
                continue
            }
            #expect(other.snapshotChunks() == changed)
            // The restored state must also be usable.
            var rest = RandomLog(seed: seed)
            rest.index = other.applied.index.rawValue
            var effects: [StateEffect] = []
            for _ in 0..<5 { other.apply(rest.next(for: other), into: &effects) }
            _ = other.lastMessages(in: roomID(1), limit: 10)
        }
        #expect(refused > 50)
    }
}
