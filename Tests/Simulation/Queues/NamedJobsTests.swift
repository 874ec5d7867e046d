import Protocols
import Testing

@testable import SimulationSupport

private func job(
    _ name: String = "k", replaces: Bool = false, _ change: (inout NewMessage) -> Void = { _ in }
) -> QueueCommand {
    var message = NewMessage(Array("{}".utf8))
    (message.jobKey, message.replaces) = (name, replaces)
    change(&message)
    return .send(message)
}

extension ServiceLog<Queues> {
    fileprivate mutating func takeOne() -> QueueReceipt? {
        guard case .received(let found)? = apply(.receive(ReceiveOptions())) else { return nil }
        return found[0].receipt
    }

    fileprivate func named(_ name: String = "k") -> JobView? {
        guard case .job(let job, _) = service.answer(.named(name), of: "a", at: .zero) else {
            return nil
        }
        return job
    }
}

@Suite("Jobs with names")
struct NamedJobsTests {
    @Test("a name is in use until its job has ended")
    func duplicates() throws {
        var log = ServiceLog<Queues>()
        #expect(log.apply(job { $0.options.keep = .seconds(9) }) == .sent(1, isRepeated: false))
        #expect(log.apply(job()) == .sent(1, isRepeated: true))
        let receipt = log.takeOne()
        #expect(log.apply(job()) == .sent(1, isRepeated: true))
        _ = log.apply(.acknowledge([try #require(receipt)]))
        #expect(log.named() == nil && log.apply(.cancelNamed("k")) == .notFound)
        #expect(log.apply(job()) == .sent(3, isRepeated: false))
    }

    @Test("a waiting job is replaced even in a full queue, and stays if the send fails")
    func replacing() {
        var log = ServiceLog<Queues>()
        _ = log.apply(job { $0.delay = .seconds(5) })
        #expect(log.apply(job(replaces: true) { $0.limit = 1 }) == .replaced(2, previous: 1))
        _ = log.apply(job("other"))
        #expect(log.apply(job(replaces: true) { $0.limit = 1 }) == .full(2))
        #expect(log.named()?.id == 2)
    }

    @Test("a running job has one successor, which waits for it", arguments: ["", "g"])
    func successor(group: String) throws {
        var log = ServiceLog<Queues>()
        _ = log.apply(job())
        let receipt = log.takeOne()
        let next = job(replaces: true) { $0.options.group = group }
        #expect(log.apply(next) == .sent(3, isRepeated: false))
        #expect(log.apply(next) == .replaced(4, previous: 3))
        #expect(log.takeOne() == nil && log.named()?.id == 4)
        #expect(try log.service.restored().named("k") == 4)
        _ = log.apply(.acknowledge([try #require(receipt)]))
        #expect(log.takeOne()?.message == 4)
    }

    @Test(
        "a successor waits for its predecessor and its own group", arguments: [false, true],
        [false, true])
    func successorInGroup(groupEndsFirst: Bool, isCanceled: Bool) throws {
        var log = ServiceLog<Queues>()
        _ = log.apply(job { $0.options.group = "a" })
        _ = log.apply(job("") { $0.options.group = "b" })
        let receipts = [log.takeOne(), log.takeOne()]
        #expect(
            log.apply(job(replaces: true) { $0.options.group = "b" }) == .sent(5, isRepeated: false)
        )
        if isCanceled { _ = log.apply(.cancelJob(1)) }
        #expect(
            log.apply(job(replaces: true) { $0.options.group = "b" }) == .replaced(6, previous: 5))
        log.service = try log.service.restored()
        for receipt in groupEndsFirst ? receipts.reversed() : receipts {
            #expect(log.takeOne() == nil)
            _ = log.apply(.acknowledge([try #require(receipt)]))
        }
        #expect(log.takeOne()?.message == 6 && log.named()?.group == "b")
    }

    @Test(
        "a job is replaced until its delivery is confirmed", arguments: [false, true],
        [false, true])
    func provisional(isConfirmed: Bool, isOlder: Bool) {
        var (log, options) = (ServiceLog<Queues>(), ReceiveOptions())
        if isOlder { log.version = 19 }
        (options.wait, options.isProvisional) = (.seconds(5), true)
        _ = log.apply(.receive(options))
        _ = log.apply(job())
        let confirm = QueueCommand.extend(QueueReceipt(message: 2, delivery: 3), .seconds(5))
        if isConfirmed { #expect(log.apply(confirm) == .extended) }
        let stays = isConfirmed || isOlder
        #expect(
            log.apply(job(replaces: true))
                == (stays ? .sent(4, isRepeated: false) : .replaced(4, previous: 2)))
        #expect(log.apply(confirm) == (stays ? .extended : .stale))
    }

    @Test("canceling removes both jobs, and the next one waits until the worker has stopped")
    func canceling() throws {
        var log = ServiceLog<Queues>()
        _ = log.apply(job())
        let receipt = log.takeOne()
        _ = log.apply(job(replaces: true))
        #expect(log.apply(.cancelNamed("k")) == .canceled(.active) && log.named() == nil)
        _ = log.apply(job())
        #expect(log.takeOne() == nil)
        #expect(log.apply(.acknowledge([try #require(receipt)])) == .stale)
        #expect(log.takeOne() != nil)
    }

    @Test(
        "a retried dead letter gets its name back only if that is free", arguments: [false, true])
    func deadLetter(isTaken: Bool) throws {
        var log = ServiceLog<Queues>()
        _ = log.apply(job())
        let receipt = log.takeOne()
        _ = log.apply(.fail(try #require(receipt), JobFailure(isFinal: true)))
        #expect(log.named() == nil)
        if isTaken { _ = log.apply(job()) }
        #expect(log.apply(.retryJob(1)) == .retried)
        #expect(log.apply(.cancelNamed("k")) == .canceled(.ready))
        #expect(log.service.contains(1, in: "a") == isTaken)
    }

    @Test("an absolute time follows the wall clock, and can be sent again with an idempotency key")
    func absoluteTime() throws {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        let at = wall(net.wall.milliseconds + 3_600_000)
        let batch = ServiceMessage(Batch([.queue("a", job { $0.at = at })], key: "once"))
        func state() -> JobState? {
            let answer = net[1].answer(.queues(.named("k"), "a"), at: net.now)
            guard case .job(let job, _)? = answer?.answer(of: Queues.self) else { return nil }
            return job.state
        }
        let first = try net.result(of: batch, client).get()
        net.run(1_000)
        #expect(try net.result(of: batch, client).get() == first && state() == .delayed)
        net.step(net.leader, .wallClock(at))
        net.run(500)
        #expect(state() == .ready && !net.hasSpun)
        let far = job("far") { $0.at = ScheduleTiming.times.upperBound }
        #expect(net.error(of: .queue("a", far), client) == .invalidRequest)
    }
}

extension Queues {
    fileprivate func named(_ name: String) -> UInt64? {
        if case .job(let job, _) = answer(.named(name), of: "a", at: .zero) { job.id } else { nil }
    }
}
