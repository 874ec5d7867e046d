import Protocols
import SimNet
import Testing

@testable import SimCache
@testable import SimQueues

/// Requests to the queue "a" and their answers, as one checker sees them. Times are in seconds.
private struct History<Checker: ServiceChecker> {
    var checker: Checker
    private var operation = 0

    init(_ checker: Checker) { self.checker = checker }

    mutating func perform(_ request: ServiceMessage, _ answer: some Wire, at time: Int64) throws {
        operation += 1
        let start = Instant.zero + .seconds(time)
        let reply = ServiceMessage(
            service: request.service, key: request.key, isQuery: request.isQuery, isAnswer: true,
            body: answer)
        try checker.observed(ClientID(1), .invoked(operation: operation, request), at: start)
        try checker.observed(
            ClientID(1), .returned(operation: operation, reply), at: start + .milliseconds(10))
    }

    mutating func command(_ command: QueueCommand, _ answer: QueueAnswer, at time: Int64) throws {
        try perform(.queue("a", command), answer, at: time)
    }

    /// Receives a job for 30 seconds.
    mutating func receive(
        _ id: UInt64, delivery: UInt64, _ options: JobOptions = JobOptions(),
        origin: JobOrigin? = nil, at time: Int64
    ) throws {
        var message = Delivery(receipt: receipt(id, delivery), count: 1, body: body)
        message.details = DeliveryDetails(attempts: 5, options: options, origin: origin)
        try command(.receive(ReceiveOptions()), .received([message]), at: time)
    }

    /// Expects a violation from a copy of this history.
    func rejects(
        _ change: (inout Self) throws -> Void, at source: SourceLocation = #_sourceLocation
    ) {
        var copy = self
        #expect(throws: Violation.self, sourceLocation: source) { try change(&copy) }
    }
}

private let body = Array("{}".utf8)

private func receipt(_ id: UInt64, _ delivery: UInt64) -> QueueReceipt {
    QueueReceipt(message: id, delivery: delivery)
}

private func dueTime(_ seconds: Int64) -> WallTime { WallTime(milliseconds: seconds * 1_000) }

@Suite("Checkers of jobs")
struct JobCheckerTests {
    @Test("a job pauses after a failure and after an expired lease")
    func pauses() throws {
        func offer(_ delivery: UInt64, count: Int) -> QueueAnswer {
            var message = Delivery(receipt: receipt(1, delivery), count: count, body: body)
            message.details = DeliveryDetails(attempts: 25)
            return .received([message])
        }
        let receive = QueueCommand.receive(ReceiveOptions())
        var history = History(RetryChecker())
        try history.command(receive, offer(2, count: 5), at: 0)
        history.rejects { try $0.command(receive, offer(3, count: 6), at: 31) }
        var duringUpdate = history
        duringUpdate.checker.serves(atVersion: 28)
        try duringUpdate.command(receive, offer(3, count: 6), at: 31)
        try history.command(receive, offer(3, count: 6), at: 38)
        try history.command(.giveBack(receipt(1, 3), delay: .zero), .givenBack, at: 40)
        history.rejects { try $0.command(receive, offer(4, count: 7), at: 50) }
        try history.command(receive, offer(4, count: 7), at: 56)
    }

    @Test("a provisional delivery costs an attempt exactly if it was confirmed")
    func attempts() throws {
        var options = ReceiveOptions()
        options.isProvisional = true
        func offer(_ delivery: UInt64, count: Int) -> QueueAnswer {
            var message = Delivery(receipt: receipt(1, delivery), count: count, body: body)
            message.isProvisional = true
            return .received([message])
        }
        var history = History(AttemptChecker())
        history.rejects { try $0.command(.receive(ReceiveOptions()), offer(2, count: 1), at: 1) }
        try history.command(.receive(options), offer(2, count: 1), at: 1)
        history.rejects { try $0.command(.receive(options), offer(3, count: 2), at: 3) }
        try history.command(.receive(options), offer(3, count: 1), at: 3)
        try history.command(.extend(receipt(1, 3), .seconds(1)), .extended, at: 3)
        history.rejects { try $0.command(.receive(options), offer(4, count: 1), at: 5) }
    }

    @Test("a group stays blocked until the worker of a canceled job is told")
    func groupExclusion() throws {
        var options = JobOptions()
        options.group = "g"
        var history = History(GroupChecker())
        try history.receive(1, delivery: 3, options, at: 1)
        try history.command(.cancelJob(1), .canceled(.active), at: 2)
        history.rejects { try $0.receive(2, delivery: 4, options, at: 3) }
        try history.command(.extend(receipt(1, 3), .seconds(30)), .stale, at: 3)
        try history.receive(2, delivery: 4, options, at: 4)
    }

    @Test("only a retried dead letter may follow a later job of its group")
    func groupOrder() throws {
        var options = JobOptions()
        options.group = "g"
        var history = History(GroupChecker())
        try history.receive(2, delivery: 3, options, at: 1)
        history.rejects { try $0.receive(1, delivery: 4, options, at: 40) }
        try history.command(.retryJob(1), .retried, at: 2)
        try history.receive(1, delivery: 4, options, at: 40)
    }

    @Test("a canceled job is neither delivered nor acknowledged")
    func cancellation() throws {
        var history = History(JobChecker())
        try history.receive(1, delivery: 2, at: 1)
        try history.command(.cancelJob(1), .canceled(.active), at: 2)
        history.rejects { try $0.receive(1, delivery: 3, at: 40) }
        history.rejects { try $0.command(.acknowledge([receipt(1, 2)]), .acknowledged, at: 3) }
    }

    @Test("a failed job waits for its backoff, and a finished one is kept")
    func backoffAndKeep() throws {
        var options = JobOptions()
        (options.backoff, options.keep) = (.seconds(10), .seconds(10))
        var history = History(JobChecker())
        try history.receive(1, delivery: 2, options, at: 1)
        try history.command(.fail(receipt(1, 2), JobFailure()), .givenBack, at: 2)
        history.rejects { try $0.receive(1, delivery: 3, options, at: 10) }
        try history.receive(1, delivery: 3, options, at: 12)
        try history.command(.acknowledge([receipt(1, 3)]), .acknowledged, at: 13)
        history.rejects { try $0.perform(.queues(.job(1), "a"), QueueAnswer.notFound, at: 20) }
        try history.perform(.queues(.job(1), "a"), QueueAnswer.notFound, at: 23)
    }

    @Test("a lookup may not show a result that nobody sent, or stop waiting early")
    func lookups() throws {
        var job = JobView(id: 1, state: .active, sentAt: .zero)
        var history = History(JobChecker())
        history.rejects {
            try $0.command(.awaitJob(1, wait: .seconds(5)), .job(job, at: .zero), at: 1)
        }
        (job.state, job.result) = (.done, body)
        let answer = QueueAnswer.job(job, at: .zero)
        history.rejects { try $0.perform(.queues(.job(1), "a"), answer, at: 1) }
        try history.command(.complete(receipt(1, 2), result: body), .stale, at: 1)
        try history.perform(.queues(.job(1), "a"), answer, at: 2)
    }

    @Test("a throttled queue delivers no more than its settings allow")
    func throttle() throws {
        var settings = QueueSettings()
        (settings.rate, settings.per) = (1, .seconds(10))
        var history = History(ThrottleChecker())
        let change = QueueSettingsChange(rate: 1, per: .seconds(10))
        try history.command(.configure(change), .settings(settings), at: 1)
        try history.receive(1, delivery: 3, at: 2)
        history.rejects { try $0.receive(2, delivery: 4, at: 10) }
        try history.receive(2, delivery: 4, at: 12)
        settings.isPaused = true
        try history.command(.configure(.init(isPaused: true)), .settings(settings), at: 13)
        history.rejects { try $0.receive(5, delivery: 6, at: 60) }
    }

    @Test("each due time of a schedule has one job, or counts as skipped")
    func schedules() throws {
        let definition = ScheduleDefinition(body, .every(.seconds(10)))
        var schedule = JobSchedule(id: "s", definition: definition)
        schedule.nextRun = dueTime(10)
        var history = History(ScheduleChecker())
        try history.command(.schedule("s", definition), .schedule(schedule), at: 1)
        try history.receive(
            2, delivery: 3, origin: JobOrigin(schedule: "s", due: dueTime(10)), at: 10)
        for due in [dueTime(10), dueTime(15)] {
            let origin = JobOrigin(schedule: "s", due: due)
            history.rejects { try $0.receive(4, delivery: 5, origin: origin, at: 20) }
        }
        (schedule.nextRun, schedule.runs) = (dueTime(30), 1)
        let query = ServiceMessage.queues(.schedule("s"), "a")
        history.rejects { try $0.perform(query, QueueAnswer.schedule(schedule), at: 21) }
        schedule.skipped = 1
        try history.perform(query, QueueAnswer.schedule(schedule), at: 21)
    }

    @Test("a lost or a doubled increment is a violation")
    func counters() throws {
        let request = ServiceMessage.cache("c.count", .increment(by: 2, life: nil))
        var history = History(CounterChecker())
        try history.perform(request, CacheAnswer.incremented(2, version: 1, life: nil), at: 1)
        for sum in [2, 6] {
            let answer = CacheAnswer.incremented(sum, version: 2, life: nil)
            history.rejects { try $0.perform(request, answer, at: 2) }
        }
        try history.perform(request, CacheAnswer.incremented(4, version: 2, life: nil), at: 2)
    }

    @Test(
        "cron expressions are due when the brute-force search says so, across changes of the clocks",
        arguments: SimTimeZone.all.map(\.name))
    func dueTimes(zone: String) throws {
        let rules = TimeZoneRules(posix: zone) ?? .utc
        for text in ["* * * * *", "7,8 0-22 * * *", "59 23 * * sun", "30 2 25-31 mar,10 *"] {
            let timing = ScheduleTiming.cron(text, rules)
            let dueTimes = try #require(DueTimes(timing))
            var time = dueTime(1_749_999_900)
            for _ in 0..<10 {
                let next = dueTimes.first(after: time)
                #expect(timing.next(after: time) == next, "\(text) after \(time)")
                time = next
            }
        }
    }
}
