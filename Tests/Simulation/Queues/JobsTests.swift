import Protocols
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

private typealias Table = ServiceLog<Queues>

extension ServiceLog<Queues> {
    var stamp: ClusterTime { .zero + .seconds(now) }

    /// Receives up to `count` jobs.
    mutating func take(_ count: Int = 100, visible: Int64 = 10) -> [QueueReceipt] {
        guard case .received(let found)? = receive(count, visible: visible) else { return [] }
        return found.map(\.receipt)
    }

    func job(_ id: UInt64) -> JobView? {
        if case .job(let job, _) = service.answer(.job(id), of: "a", at: stamp) { job } else { nil }
    }

    fileprivate mutating func send(group: String, count: Int = 1) {
        for _ in 0..<count { send("{}") { $0.options.group = group } }
    }

    /// Receives and acknowledges jobs one at a time until none is ready, and returns their IDs.
    fileprivate mutating func drain() -> [UInt64] {
        var ids: [UInt64] = []
        while let receipt = take(1).first {
            ids.append(receipt.message)
            _ = apply(.acknowledge([receipt]))
        }
        return ids
    }

    fileprivate func awaited(_ sequence: UInt64) -> JobView? {
        if case .job(let job, _)? = lateAnswers[sequence] { job } else { nil }
    }
}

@Suite("Jobs")
struct JobsTests {
    @Test("a group runs one job at a time, and goes to the back of the line after each")
    func groups() {
        var table = Table()
        table.send(group: "a", count: 3)
        table.send(group: "b", count: 2)
        table.send("{}")
        var copy = table
        #expect(copy.take().map(\.message) == [1, 4, 6])
        #expect(copy.view().ready == 3)
        #expect(table.drain() == [1, 4, 6, 2, 5, 3])
    }

    @Test("each receipt of a list has its own outcome, and releases its own group")
    func receiptList() {
        var table = Table()
        for group in ["a", "b", "c"] { table.send(group: group, count: 2) }
        let held = table.take()
        _ = table.apply(.cancelJob(held[1].message))
        let answer = table.apply(.acknowledgeEach(held + [held[0]]))
        #expect(answer == .acknowledgedEach([true, false, true, false]))
        #expect(table.view().totals.completed == 2)
        #expect(table.drain() == [2, 4, 6])
    }

    @Test("priority orders the first jobs of groups, but not the jobs within a group")
    func groupPriority() {
        var table = Table()
        table.send(group: "a")
        table.send("{}")
        table.send("{}") { ($0.options.group, $0.priority) = ("a", 9) }
        #expect(table.drain() == [1, 3, 2])
    }

    @Test("a group waits for a retry, passes a dead letter, and takes it back at its end")
    func groupFailures() {
        var table = Table()
        table.send(group: "a", count: 3)
        _ = table.apply(.giveBack(table.take()[0], delay: .seconds(5)))
        #expect(table.take() == [])
        table.expire(at: 5)
        _ = table.apply(.fail(table.take()[0], JobFailure(error: "no", isFinal: true)))
        #expect(table.apply(.retryJob(2)) == .notDead(.ready))
        #expect(table.apply(.retryJob(1)) == .retried)
        #expect(table.job(1)?.error == "no" && table.job(1)?.deliveries == 0)
        #expect(table.drain() == [2, 3, 1])
    }

    @Test(
        "the group of a removed active job stays blocked until its worker is told or its lease ends",
        arguments: [QueueCommand.cancelJob(1), .purge], [false, true])
    func holds(removal: QueueCommand, isTold: Bool) {
        var table = Table()
        table.send(group: "a")
        let receipt = table.take()[0]
        _ = table.apply(removal)
        table.send(group: "a")
        #expect(table.apply(.acknowledge([QueueReceipt(message: 1, delivery: 99)])) == .stale)
        #expect(table.job(1) == nil)
        #expect(table.take() == [])
        if isTold {
            #expect(table.apply(.extend(receipt, .seconds(9))) == .stale)
        } else {
            table.expire(at: 10)
        }
        #expect(table.drain() == [3])
    }

    @Test("a backoff doubles up to an hour, and the history keeps the last five failures")
    func backoff() {
        var table = Table()
        table.send("{}") { ($0.options.backoff, $0.attempts) = (.seconds(500), 9) }
        for delay: Int64 in [500, 1_000, 2_000, 3_600, 3_600] {
            _ = table.apply(.giveBack(table.take()[0], delay: .zero))
            #expect(table.job(1)?.dueAt == table.stamp + .seconds(delay))
            table.expire(at: table.now + delay)
        }
        _ = table.apply(.refund(table.take()[0], delay: .zero))
        _ = table.apply(.fail(table.take()[0], JobFailure(delay: .zero, error: "now")))
        #expect(table.job(1)?.state == .ready)
        #expect(table.job(1)?.history.map(\.attempt) == [2, 3, 4, 5, 6])
    }

    @Test("extensions end at the time limit, and the history tells that from an expired lease")
    func timeLimit() {
        var table = Table()
        table.send("{}") { $0.options.timeLimit = .seconds(15) }
        _ = table.apply(.report(table.take()[0], .seconds(60), progress: [0x31]))
        table.expire(at: 15)
        table.expire(at: 16)
        _ = table.take()
        table.expire(at: 26)
        #expect(table.job(1)?.history.map(\.error) == ["time limit exceeded", "lease expired"])
        #expect(table.job(1)?.progress == [0x31])
    }

    @Test("a wait for room does not count toward the time limit")
    func blocked() {
        var table = Table()
        table.send("{}") { $0.options.timeLimit = .seconds(5) }
        let receipt = table.take()[0]
        _ = table.apply(.extendBlocked(receipt, .seconds(60)))
        table.expire(at: 50)
        #expect(table.apply(.extendBlocked(receipt, .seconds(60))) == .extended)
        _ = table.apply(.extend(receipt, .seconds(60)))
        #expect(table.job(1)?.dueAt == .zero + .seconds(55) && table.job(1)?.startedAt == .zero)
    }

    @Test("a kept job has its result until it expires, and then the state is empty again")
    func keep() {
        var table = Table()
        table.send("{}") { $0.options.keep = .seconds(30) }
        let before = table.service.byteCount
        _ = table.apply(.complete(table.take()[0], result: [0x34, 0x32]))
        #expect(table.job(1)?.state == .done && table.job(1)?.result == [0x34, 0x32])
        #expect(table.service.byteCount == before + 2 && !table.service.contains(1, in: "a"))
        table.expire(at: 30)
        #expect(table.job(1) == nil && table.view().totals.completed == 1)
        table.expire(at: 90)
        #expect(table.service.byteCount == 0 && table.service.nextExpiry == nil)
    }

    @Test("a waiting lookup learns how its job ended, even if the job is not kept")
    func awaiting() {
        var table = Table()
        for _ in 1...4 { table.send("{}") { $0.attempts = 1 } }
        for id: UInt64 in 1...4 { #expect(table.apply(.awaitJob(id, wait: .seconds(5))) == nil) }
        _ = table.apply(.awaitJob(1, wait: .seconds(5)))
        table.cancel(9)
        let receipts = table.take()
        _ = table.apply(.complete(receipts[0], result: [0x31]))
        _ = table.apply(.giveBack(receipts[1], delay: .zero))
        #expect(table.apply(.cancelJob(3)) == .canceled(.active))
        table.expire(at: 5)
        #expect(
            (5...9).map { table.awaited($0)?.state } == [.done, .dead, .canceled, .active, nil])
        #expect(table.awaited(5)?.result == [0x31])
        #expect(table.apply(.awaitJob(3, wait: .seconds(5))) == .notFound)
        for _ in 0..<Queues.maxWatchersPerJob { _ = table.apply(.awaitJob(4, wait: .seconds(5))) }
        #expect(table.apply(.awaitJob(4, wait: .seconds(5))) == .tooMany)
    }

    @Test("ready jobs are listed by ID across priorities, groups and retries")
    func pages() {
        var table = Table()
        for number in 0..<9 {
            table.send("{}") {
                ($0.priority, $0.options.group) = (number % 4, number < 3 ? "g" : "")
            }
        }
        _ = table.apply(.refund(table.take(1)[0], delay: .zero))
        var pages: [[UInt64]] = []
        var next: UInt64? = 0
        while let after = next,
            case .jobs(let page, let rest, _) = table.service.answer(
                .jobs(.ready, after: after, limit: 4), of: "a", at: .zero)
        {
            pages.append(page.map(\.id))
            next = rest
        }
        #expect(pages == [[1, 2, 3, 4], [5, 6, 7, 8], [9]])
    }

    @Test("the age of the oldest ready job counts from when it became ready")
    func readyAge() {
        var table = Table()
        table.send("{}") { $0.delay = .seconds(50) }
        table.now = 40
        #expect(table.view().oldestReady == .zero)
        table.send("{}")
        table.now = 45
        table.send("{}") { $0.priority = 5 }
        table.expire(at: 50)
        #expect(table.view().oldestReady == .seconds(10))
        _ = table.apply(.cancelJob(2))
        _ = table.apply(.cancelJob(3))
        table.now = 52
        #expect(table.view().oldestReady == .seconds(2) && table.view().oldest == .seconds(52))
    }

    @Test("a rate limit holds in every window, and waiting consumers are served first")
    func rateLimit() {
        var table = Table()
        for _ in 0..<9 { table.send("{}") }
        _ = table.apply(.configure(QueueSettingsChange(rate: 3, per: .seconds(10))))
        #expect(table.take(2, visible: 99).count == 2)
        table.now = 6
        #expect(table.take(visible: 99).count == 1)
        #expect(table.receive(100, wait: 60, visible: 99) == nil)
        let waiter = table.index
        #expect(table.service.nextExpiry == .zero + .seconds(10))
        table.now = 10
        #expect(table.take() == [])
        table.expire(at: 10)
        #expect(table.texts(table.lateAnswers[waiter]).count == 2)
        _ = table.apply(.configure(QueueSettingsChange(rate: 0)))
        #expect(table.view().settings == QueueSettings())
        #expect(table.take().count == 4)
    }

    @Test("a paused queue delivers nothing, and resumes in entries of bounded work")
    func pause() {
        var table = Table()
        _ = table.apply(.configure(QueueSettingsChange(isPaused: true)))
        for _ in 0..<1_100 { table.send("{}") }
        for _ in 0..<11 { #expect(table.receive(100, wait: 60) == nil) }
        _ = table.apply(.configure(QueueSettingsChange(isPaused: false)))
        #expect(table.view().taken == 1_000 && table.service.nextExpiry == table.stamp)
        table.expire(at: 0)
        #expect(table.view().taken == 1_100)
    }

    @Test("a snapshot restores jobs, groups, holds, lookups, settings and schedules")
    func snapshot() throws {
        var table = Table()
        _ = table.apply(.configure(QueueSettingsChange(rate: 100)))
        for group in ["a", "b", "c", "d", "a", "b", "c", "d"] {
            table.send("{}") { ($0.options.group, $0.options.keep) = (group, .seconds(99)) }
        }
        let receipts = table.take()
        _ = table.apply(.complete(receipts[0], result: [0x31]))
        _ = table.apply(.fail(receipts[1], JobFailure(error: "no", isFinal: true)))
        _ = table.apply(.cancelJob(3))
        _ = table.apply(.report(receipts[3], .seconds(20), progress: [0x32]))
        _ = table.apply(.awaitJob(7, wait: .seconds(60)))
        let definition = ScheduleDefinition(Array("{}".utf8), .cron("@daily", .utc))
        _ = table.apply(.schedule("s", definition, firstRun: wall(5)), to: "0")
        var restored = table
        restored.service = try table.service.restored()
        #expect(restored.service == table.service)
        #expect(restored.view() == table.view())
        restored.expire(at: 20)
        restored.expire(at: 21)
        #expect(restored.drain() == [4, 5, 6, 7, 8])
    }

    @Test("below cluster version 12, the state and the answers are those of older releases")
    func olderVersion() throws {
        var table = Table()
        table.version = 11
        var message = NewMessage([7])
        message.attempts = 5
        #expect(QueueCommand.send(message).encoded() == [0, 1, 7, 0, 0, 10, 128, 137, 122, 0])
        table.send("x") { $0.attempts = 5 }
        #expect(table.receive()?.encoded() == [2, 1, 1, 2, 2, 0])
        table.expire(at: 10)
        var parts = table.service.makeParts()
        var writer = SnapshotWriter()
        writer.item { $0.bytes += [UInt8](repeating: 0, count: 9) }
        while parts.writeNext(to: &writer) {}
        #expect(writer.finish()[0].dropFirst(9) == [1, 2, 2, 1, 0x61, 1, 1, 0x78, 0, 10, 0, 2, 0])
        #expect(table.service.nominalByteCount == 701)
        var upgraded = table
        #expect(table.drain() == [1])
        #expect(table.service.byteCount == 0 && table.service.nextExpiry == nil)

        upgraded.service = try upgraded.service.restored()
        upgraded.version = 12
        _ = upgraded.apply(.fail(upgraded.take()[0], JobFailure(error: "no")))
        #expect(upgraded.job(1)?.history.map(\.attempt) == [2])
    }
}
