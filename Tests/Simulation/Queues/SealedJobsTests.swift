import Protocols
import SimNet
import TestTiers
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

/// A queue whose node evicts every block at once, and loads only those that an answer names.
private struct Backlog {
    var log = ServiceLog<Queues>()
    private var packs: [BlockName: DataBlock] = [:]
    /// How many blocks the last answer needed.
    private(set) var loads = 0

    static func body(_ id: UInt64, size: Int = 1_000) -> [UInt8] {
        Array("{\"id\":\(id)}".utf8) + [UInt8](repeating: 32, count: size)
    }

    var blockCount: Int { log.service.payloads.blocks.count }

    /// Returns the IDs. Each body contains its own.
    @discardableResult
    mutating func send(_ count: Int, size: Int = 1_000, keep: Interval = .zero) -> [UInt64] {
        var ids: [UInt64] = []
        for _ in 0..<count {
            var message = NewMessage(Self.body(log.service.lastNumber + 1, size: size))
            message.options.keep = keep
            if case .sent(let id, _)? = log.apply(.send(message)) { ids.append(id) }
        }
        return ids
    }

    mutating func evict() {
        var (sweep, found) = (BlockSweep(), BlockSweep.Found())
        log.service.payloads.sweep(&sweep, into: &found, maxBytes: .max) { _ in true }
        for (_, block) in found.written { packs[block.name] = block }
        for reference in log.service.payloads.storedBlocks { log.service.payloads.evict(reference) }
    }

    private mutating func load(_ blocks: [UInt64]) {
        evict()
        loads = blocks.count
        for number in blocks {
            let name = log.service.payloads.reference(to: number)?.name
            if let block = name.flatMap({ packs[$0] }) { log.service.payloads.load(block) }
        }
    }

    mutating func finalize(_ stored: QueueAnswer?) -> QueueAnswer? {
        let answer = ServiceMessage.queue("a", .purge).answered(stored?.encoded() ?? [])
        load(log.service.payloadBlocks(readByAnswer: answer))
        return log.service.finalize(answer, at: .zero).answer(of: Queues.self)
    }

    mutating func ask(_ query: QueueQuery) -> QueueAnswer {
        load(log.service.payloadBlocks(readByQuery: .queues(query, "a")))
        return log.service.answer(query, of: "a", at: .zero)
    }

    /// The answer that the session stores.
    mutating func request(_ count: Int, isFinal: Bool = false) -> QueueAnswer? {
        var options = ReceiveOptions()
        (options.count, options.isFinal) = (count, isFinal)
        return log.apply(.receive(options))
    }

    mutating func deliveries(in stored: QueueAnswer?) -> [Delivery] {
        if case .received(let found)? = finalize(stored) { found } else { [] }
    }

    mutating func receive(_ count: Int) -> [Delivery] { deliveries(in: request(count)) }
}

@Suite("Bodies and results in blocks")
struct SealedJobsTests {
    @Test("a queue whose workers keep up has no blocks")
    func shortQueue() {
        var backlog = Backlog()
        for _ in 0..<10 {
            backlog.send(100)
            let receipts = backlog.receive(100).map(\.receipt)
            #expect(backlog.log.apply(.acknowledge(receipts)) == .acknowledged)
        }
        #expect(backlog.log.service.payloads.nextBlock == 0)
    }

    @Test("repacking frees the room of finished jobs, and skips those that finish meanwhile")
    func repack() throws {
        var backlog = Backlog()
        let ids = backlog.send(400)
        for id in ids[..<60] where id % 4 != 0 { _ = backlog.log.apply(.cancelJob(id)) }
        var position: Pair<TextKey, UInt64>?
        let sparse = backlog.log.service.sparseBlocks(from: &position, limit: 9, at: .zero)
        let block = try #require(sparse.first)
        #expect(sparse.count == 1 && block.deadBytes > 45_000)
        let command = backlog.log.service.command(repacking: block)
        backlog.evict()
        let before = backlog.log.service.payloadSizes.stored
        _ = backlog.log.apply(.cancelJob(4))
        for _ in 0..<2 { #expect(backlog.log.apply(command) == .ran(job: nil)) }
        backlog.evict()
        let freed = before - backlog.log.service.payloadSizes.stored
        #expect(freed == block.deadBytes + Backlog.body(4).count)
        let jobs = backlog.receive(30)
        #expect(jobs.count == 30 && jobs.allSatisfy { $0.body == Backlog.body($0.receipt.message) })
    }

    @Test(
        "a backlog is delivered intact, and its blocks are freed", .long,
        arguments: [1_000, 600_000])
    func drain(size: Int) throws {
        var backlog = Backlog()
        let ids = backlog.send(3_000_000 / size, size: size)
        backlog.evict()
        #expect(backlog.log.service.byteCount < 300_000 + 120 * ids.count)
        backlog.log.service = try backlog.log.service.restored(damagingFirst: 100)
        var received: [UInt64] = []
        while case let found = backlog.receive(100), !found.isEmpty {
            #expect(found.allSatisfy { $0.body == Backlog.body($0.receipt.message, size: size) })
            received += found.map(\.receipt.message)
            _ = backlog.log.apply(.acknowledge(found.map(\.receipt)))
        }
        #expect(received == ids)
        #expect(backlog.blockCount == 0)
    }

    @Test("a delivery without acknowledgment can be repeated until its idempotency key expires")
    func finalDelivery() {
        var backlog = Backlog()
        let ids = backlog.send(1_000).prefix(100)
        backlog.evict()
        let stored = backlog.request(100, isFinal: true)
        _ = backlog.log.apply(.purge)
        backlog.log.expire(at: 599)
        #expect(backlog.deliveries(in: stored).map(\.body) == ids.map { Backlog.body($0) })
        backlog.log.expire(at: 600)
        #expect(backlog.blockCount == 0)
    }

    @Test("lookups, lists and waits show sealed results, until the job is gone")
    func results() throws {
        var backlog = Backlog()
        let ids = backlog.send(40, size: 0, keep: .seconds(60))
        for delivery in backlog.receive(40) {
            let result = Backlog.body(delivery.receipt.message, size: 30_000)
            _ = backlog.log.apply(.complete(delivery.receipt, result: result))
        }
        backlog.evict()
        #expect(backlog.log.service.byteCount < 300_000)
        let expected = Backlog.body(ids[0], size: 30_000)
        let stored = backlog.log.apply(.awaitJob(ids[0], wait: .seconds(1)))
        guard case .job(let awaited, _)? = backlog.finalize(stored),
            case .job(let found, _) = backlog.ask(.job(ids[0])),
            case .jobs(let page, _, _) = backlog.ask(.jobs(.done, after: 0, limit: 1))
        else { return #expect(Bool(false), "the job is missing") }
        #expect([awaited, found, page[0]].allSatisfy { $0.result == expected && $0.body != nil })
        backlog.log.expire(at: 60)
        #expect(backlog.finalize(stored) == .notFound)
        #expect(backlog.blockCount == 0)
    }

    @Test("small jobs in many blocks do not make one answer load all of those")
    func scatteredJobs() {
        var backlog = Backlog()
        for _ in 0..<100 {
            var filler = NewMessage(Backlog.body(0, size: 65_000))
            filler.delay = .seconds(60)
            _ = backlog.log.apply(.send(filler))
            backlog.send(1, size: 0)
        }
        _ = backlog.ask(.jobs(.ready, after: 0, limit: 100))
        #expect(backlog.loads == 17)
        #expect(backlog.receive(100).count == 17)
        #expect(backlog.loads == 17)
    }

    @Test("before cluster version 16 nothing is sealed")
    func olderVersion() {
        var backlog = Backlog()
        backlog.log.version = 15
        backlog.send(1_000)
        #expect(backlog.blockCount == 0)
        backlog.log.version = 16
        let message = NewMessage(Backlog.body(0))
        #expect(backlog.log.apply(.send(message)) == .sent(1_001, isRepeated: false))
        #expect(backlog.blockCount == 2)
    }

    @Test("seeded runs pass, and answers wait for evicted jobs", .long)
    func seededRuns() throws {
        var scenario = try Scenario.parse(
            """
            clients all
            focus queue
            snapshot-log 1024
            trailing 0
            log-tail 1024
            block-cache 64
            block-idle 1ms
            job-block 16
            6.000 crash node1 for 3s
            11.000 crash node2 for 3s
            """)
        var statistics = Statistics()
        for seed in 0..<8 as Range<UInt64> {
            scenario.seed = seed
            var world = scenario.world()
            let result = world.run()
            #expect(result.verdict == .held, "seed \(seed)")
            statistics.add(result.statistics)
        }
        for mark in [Mark.payloadsSealed, .answerAwaitedBlocks, .blockFetched] {
            #expect(statistics.marks[Int(mark.rawValue)] > 0, "\(mark) was never hit")
        }
    }
}
