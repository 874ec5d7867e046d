import Protocols
import SimCodecs
import TestTiers
import Testing

@testable import SimNet
@testable import SimulationSupport

/// A simulated world continues from recorded nodes.
@Suite("Futures of recorded nodes")
struct FlightTests {
    private static let recordings: [[RecordedItem]] = (0..<3).map { index in
        var reader = RecordingReader()
        var items: [RecordedItem] = []
        do {
            try reader.open(part: RecordedNet.played.recording(index))
            while let item = try reader.next() { items.append(item) }
        } catch {
            preconditionFailure("\(error)")
        }
        return items
    }

    /// When the latest recording starts, and when all recordings end.
    private static let span: (began: Instant, last: Instant) = {
        let began = recordings.compactMap { items -> Instant? in
            if case .configuration(_, let time) = items[0] { time } else { nil }
        }
        return (began.max()!, RecordedNet.played.now)
    }()

    private func flight(_ index: Int, until moment: Instant) throws -> FlightNode {
        var flight = FlightNode()
        for item in FlightTests.recordings[index] {
            if case .event(_, let time, _) = item, time > moment { break }
            try flight.take(item)
        }
        return flight
    }

    /// All nodes at the same moment, given in thousandths of the recording.
    private func flights(at thousandths: Int64) throws -> [FlightNode] {
        let length = FlightTests.span.last - FlightTests.span.began
        let moment =
            FlightTests.span.began + Interval(nanoseconds: length.nanoseconds / 1_000 * thousandths)
        return try (0..<3).map { try flight($0, until: moment) }
    }

    @Test(
        "a node's directory contains exactly what was durable at that moment", .long,
        arguments: stride(from: 100, through: 1_000, by: 100).map { Int64($0) })
    func directory(thousandths: Int64) throws {
        for flight in try flights(at: thousandths) {
            let node = try #require(flight.replay.node)
            let (disk, writer) = flight.directory(segmentBytes: 4_096)
            #expect(writer.boot == node.configuration.boot)
            let found = try #require(
                try DataDirectory.recover(
                    names: disk.listing, segmentLimit: 4_096, read: { disk.read($0) }))
            #expect(found.identity.incarnation == node.configuration.incarnation)
            #expect(found.boot == Boot(node.configuration.boot.rawValue + 1))
            let last = found.durable.entries.last?.index ?? found.durable.snapshot?.point.index
            #expect(last == node.raft.durableIndex)
            for entry in found.durable.entries where entry.index > node.raft.log.start.index {
                #expect(node.raft.log.entry(at: entry.index) == entry)
            }
            #expect(found.durable.hardState.term <= node.raft.term)
        }
    }

    @Test(
        "futures from any moment of a recorded cluster pass", .long,
        arguments: stride(from: 100, through: 1_000, by: 150).map { Int64($0) })
    func futures(thousandths: Int64) throws {
        let flights = try flights(at: thousandths)
        var digests: [UInt64] = []
        for seed in 0..<4 as Range<UInt64> {
            var world = try World.continuing(
                flights, seed: seed, mix: .swarm, duration: .seconds(20), codecs: chatCodecs)
            let result = world.run()
            #expect(result.verdict == .held)
            #expect(result.statistics.events > 1_000)
            digests.append(result.digest)
        }
        #expect(Set(digests).count == 4)
        var again = try World.continuing(
            flights, seed: 0, mix: .swarm, duration: .seconds(20), codecs: chatCodecs)
        #expect(again.run().digest == digests[0])
    }

    @Test("node states that cannot have existed at the same time are refused", .long)
    func contradiction() throws {
        // The leader has committed entries that the others have not received yet.
        let late = try flights(at: 1_000)
        let early = try flights(at: 50)
        let leader = try #require(
            late.indices.max {
                late[$0].replay.node!.raft.commitIndex < late[$1].replay.node!.raft.commitIndex
            })
        var mixed = early
        mixed[leader] = late[leader]
        #expect(throws: Violation.self) {
            _ = try World.continuing(mixed, seed: 1, mix: .calm, duration: .seconds(20))
        }
    }
}
