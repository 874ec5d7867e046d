import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimWorld

@Suite("Pairs of requests and circumstances")
struct PairTests {
    private func run(_ options: String, recordsPairs: Bool = true) throws -> RunResult {
        let scenario = try Scenario.parse("clients all\nfocus queue\nhot-spot yes\n" + options)
        var world = World(seed: 1, options: scenario.options)
        if recordsPairs { world.beginRecordingPairs() }
        let result = world.run()
        #expect(result.verdict == .held)
        return result
    }

    private func rows(_ result: RunResult, _ circumstance: Circumstance) -> [String] {
        result.pairs.pairs.filter { $0.circumstance == circumstance && $0.runs > 0 }.map(\.row)
    }

    @Test("each operation of a request has its kind, its options and its envelopes")
    func operations() {
        let batch = Batch([.cache("a", .increment(by: 0, life: .seconds(1)))], key: "k")
        let bulk = Bulk([
            .message(ServiceMessage(batch)), .message(.cache("a", .remove(ifVersion: nil))),
        ])
        let found = PairOperation.all(in: .service(ServiceMessage(bulk), request: nil))
        #expect(found.map(\.kind) == ["cache.increment", "cache.remove"])
        #expect(found.flatMap(\.fields).filter(\.isSet).map(\.name) == ["life"])
        let expected: [Set<Circumstance>] = [
            [.inBulk, .inBatch, .inBatchInBulk, .withKey, .beforeSibling],
            [.inBulk, .afterSibling],
        ]
        #expect(found.map(\.packaging) == expected)
    }

    @Test("queue clients that combine requests send bulks, and recording changes nothing", .long)
    func packing() throws {
        let result = try run("combined yes")
        #expect(rows(result, .inBulk).contains { $0.hasPrefix("queue.") })
        #expect(rows(result, .inSnapshot) == [])
        #expect(try run("combined yes", recordsPairs: false).digest == result.digest)
    }

    @Test("a lagging node with clients learns of changes from snapshots", .long)
    func lag() throws {
        let result = try run("lag 2s\ntrailing 0\nsnapshot-log 8192")
        #expect(rows(result, .inSnapshot).contains("queue.send"))
    }
}
