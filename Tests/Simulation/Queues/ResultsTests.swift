import Protocols
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

private typealias Table = ServiceLog<Queues>

private func text(_ bytes: Int) -> [UInt8] {
    [0x22] + repeatElement(0x78, count: bytes - 2) + [0x22]
}

extension ServiceLog<Queues> {
    /// Sends a job without `keep`, finishes it with the result, and returns its ID.
    fileprivate mutating func finish(with result: [UInt8]?, in queue: String = "a") throws -> UInt64
    {
        _ = apply(.send(NewMessage(Array("{}".utf8))), to: queue)
        guard case .received(let jobs)? = apply(.receive(ReceiveOptions()), to: queue) else {
            throw RequestError.messageNotFound
        }
        #expect(apply(.complete(jobs[0].receipt, result: result), to: queue) == .acknowledged)
        return jobs[0].receipt.message
    }

    fileprivate func has(_ id: UInt64, in queue: String) -> Bool {
        service.answer(.job(id), of: queue, at: stamp) != .notFound
    }

    /// The job in a stored answer, as its client gets it.
    fileprivate func finalized(_ answer: QueueAnswer?) -> JobView? {
        let stored = ServiceMessage.queue("a", .purge).answered(answer?.encoded() ?? [])
        let answer = service.finalize(stored, at: stamp).answer(of: Queues.self)
        return if case .job(let job, _)? = answer { job } else { nil }
    }
}

@Suite("The results of jobs")
struct ResultsTests {
    @Test("without keep, a lookup that comes late finds the result for a minute")
    func lateLookup() throws {
        var table = Table()
        let id = try table.finish(with: [0x37])
        table.expire(at: 59)
        let job = try #require(table.job(id))
        #expect(job.state == .done && job.result == [0x37] && job.body == nil)
        #expect(table.apply(.awaitJob(id, wait: .seconds(5))) == .job(job, at: table.stamp))
        #expect(table.apply(.retryJob(id)) == .notDead(.done))
        #expect(!table.has(id, in: "b") && table.view().done == 0)
        #expect(try table.service.restored() == table.service)
        table.expire(at: 60)
        #expect(table.job(id) == nil && table.service.nextExpiry == nil)
        #expect(table.service.snapshotExcess == 0)
    }

    @Test("a command that reads a recent result pays for its size")
    func work() throws {
        var table = Table()
        let id = try table.finish(with: text(1 << 20))
        for command in [QueueCommand.retryJob(id), .awaitJob(id, wait: .seconds(1))] {
            var entry = applied(table.index + 1)
            _ = try table.service.apply(command, to: "a", &entry)
            #expect(entry.work >= Work.copying(1 << 20))
        }
    }

    @Test("a job without keep and without a storable result is forgotten")
    func forgotten() throws {
        var table = Table()
        let id = try table.finish(with: nil)
        table.send("{}")
        let plain = table.take()[0]
        _ = table.apply(.acknowledge([plain]))
        #expect(table.job(id) == nil && table.job(plain.message) == nil)
    }

    @Test("canceling or purging removes a recent result, but only in its own queue")
    func removal() throws {
        var table = Table()
        let ids = try ["a", "a", "b"].map { try table.finish(with: [0x37], in: $0) }
        #expect(table.apply(.cancelJob(ids[2])) == .notFound)
        #expect(table.apply(.cancelJob(ids[0])) == .canceled(.done))
        #expect(table.job(ids[0]) == nil && table.job(ids[1]) != nil)
        _ = table.apply(.purge)
        #expect(table.job(ids[1]) == nil && table.has(ids[2], in: "b"))
    }

    @Test("recent results stay within their share, at the cost of the queue that holds the most")
    func share() throws {
        var table = Table()
        let quiet = try table.finish(with: [0x37], in: "b")
        let busy = try (0..<12).map { _ in try table.finish(with: text(1_000_000)) }
        #expect(busy.filter { table.has($0, in: "a") } == Array(busy.suffix(8)))
        #expect(table.has(quiet, in: "b"))
        #expect((8_000_000...8 << 20).contains(table.service.recentResultBytes))
        #expect(table.service.byteCount < 4_000 && table.service.snapshotExcess > 8_000_000)
    }

    @Test(
        "a result may be as large as a job, and stored answers do not copy it",
        arguments: [0, 60] as [Int64])
    func largeResult(keep: Int64) {
        var table = Table()
        let result = text(1 << 20)
        table.send("{}") { $0.options.keep = .seconds(keep) }
        _ = table.apply(.awaitJob(1, wait: .seconds(5)))
        let receipt = table.take()[0]
        #expect(table.apply(.complete(receipt, result: text(1 << 20 + 1))) == nil)
        #expect(table.apply(.complete(receipt, result: result)) == .acknowledged)
        let late = table.apply(.awaitJob(1, wait: .seconds(5)))
        for answer in [table.lateAnswers[2], late] {
            #expect(answer?.encoded().count ?? .max < 100)
            #expect(table.finalized(answer)?.result == result)
        }
        #expect(table.job(1)?.result == result)
    }

    @Test("a kept job whose result cannot be stored is a dead letter at once, and frees its group")
    func deadLetter() {
        var table = Table()
        for _ in 0..<2 {
            table.send("{}") {
                $0.options.keep = .seconds(60)
                $0.options.group = "g"
            }
        }
        _ = table.apply(.awaitJob(1, wait: .seconds(5)))
        let ack = QueueCommand.complete(table.take()[0], result: nil)
        #expect(!table.service.cannotFail(ack, of: "a", isFirst: true))
        #expect(table.apply(ack) == .resultNotStored)
        #expect(table.job(1)?.state == .dead && table.job(1)?.deliveries == 1)
        #expect(table.finalized(table.lateAnswers[3])?.error == "result is too large or not JSON")
        #expect(table.take().map(\.message) == [2])
        #expect(table.apply(ack) == .stale)
    }

    @Test("a batch whose result cannot be stored writes nothing, and leaves its job leased")
    func batch() throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        var new = NewMessage(Array("{}".utf8))
        new.options.keep = .seconds(60)
        for command in [QueueCommand.send(new), .receive(ReceiveOptions())] {
            _ = net.result(of: .queue("a", command), client)
        }
        let receipt = QueueReceipt(message: 1, delivery: 2)
        let ack = ServiceMessage.queue("a", .complete(receipt, result: nil))
        let batch = ServiceMessage(Batch([.queue("b", .send(new)), ack]))
        #expect(
            try net.result(of: batch, client).get().batchAnswer
                == .stopped(at: 1, ack.answered(QueueAnswer.resultNotStored.encoded())))
        #expect(
            try net.result(of: .queue("b", .receive(ReceiveOptions())), client).get()
                .answer(of: Queues.self) == .empty)
        #expect(try net.result(of: ack, client).get().answer(of: Queues.self) == .resultNotStored)
    }

    @Test("an entry of the previous release drops a result, and keeps none without keep")
    func previousRelease() throws {
        var table = Table()
        table.version = 28
        table.send("{}") { $0.options.keep = .seconds(60) }
        #expect(table.apply(.complete(table.take()[0], result: nil)) == .acknowledged)
        #expect(table.job(1)?.state == .done && table.job(1)?.isResultDropped == true)
        let id = try table.finish(with: [0x37])
        #expect(table.job(id) == nil)
    }
}
