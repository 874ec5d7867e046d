import Protocols
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Snapshots of the state in parts")
struct StreamedSnapshotTests {
    /// A state whose stream has several chunks, and an item that is longer than two of them.
    private func state() -> ReplicatedState {
        var driver = StateDriver()
        driver.setClusterVersion(NodeConfiguration.newestVersion)
        let session = driver.openNode()
        for key in 1...12 as ClosedRange<UInt64> {
            let value = [UInt8](repeating: UInt8(key), count: key == 5 ? 700_000 : 60_000)
            let operation = Operation.service(
                .cache("key \(key)", .put(value, ifVersion: nil, life: nil)))
            _ = driver.run(session, key, operation, below: key)
        }
        _ = driver.run(
            session, 13, .register(key: "shared", .set(value: Array(repeating: 8, count: 60_000))),
            below: 13)
        return driver.state
    }

    @Test("the chunks that are taken early and those at the end make up the snapshot")
    func encoding() {
        let state = state()
        var encoder = state.makeEncoder()
        var chunks: [[UInt8]] = []
        while !encoder.encode(for: 50_000) { chunks += encoder.takeChunks() }
        #expect(chunks.count > 2)
        let rest = encoder.finish()
        #expect([rest[0]] + chunks.dropFirst() + rest.dropFirst() == state.snapshotChunks())
    }

    @Test("a window that is shorter than an item is widened", arguments: 1...3)
    func decoding(window: Int) throws {
        let state = state()
        var chunks = state.snapshotChunks()
        #expect(chunks.count > 5)
        var decoder = try StateDecoder(taking: &chunks, into: ReplicatedState(), window: window)
        #expect(chunks.isEmpty)
        while try !decoder.decode(for: 10_000) {}
        #expect(decoder.state == state)
    }

    @Test("a missing block is reported, however far the window is widened")
    func truncated() throws {
        var chunks = Array(state().snapshotChunks().dropLast())
        var decoder = try StateDecoder(taking: &chunks, into: ReplicatedState(), window: 1)
        #expect(throws: DecodeError.truncated) { _ = try decoder.decode(for: .max) }
    }
}
