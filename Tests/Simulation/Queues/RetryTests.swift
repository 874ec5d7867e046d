import Protocols
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

private typealias Table = ServiceLog<Queues>

extension ServiceLog<Queues> {
    /// What remains of a job's pause or lease.
    fileprivate func remaining(_ id: UInt64 = 1) -> Interval? {
        job(id)?.dueAt.map { $0 - stamp }
    }

    fileprivate mutating func failNext() { _ = apply(.giveBack(take(1)[0], delay: .zero)) }
}

@Suite("Retries and renewals of jobs")
struct RetryTests {
    private static let body = Array("{}".utf8)

    @Test(
        "by default a job has 25 attempts, and pauses that double from a second to an hour",
        arguments: [false, true])
    func defaults(leaseExpires: Bool) throws {
        var table = Table()
        table.send("{}") { $0.attempts = Queues.unspecifiedAttempts }
        func failNext() {
            guard leaseExpires else { return table.failNext() }
            _ = table.take()
            table.expire(at: table.now + 10)
        }
        for attempt in 1...24 {
            failNext()
            let longest = min(Int64(1) << (attempt - 1), 3_600)
            let pause = try #require(table.remaining())
            #expect((Interval.seconds(longest) / 2...Interval.seconds(longest)).contains(pause))
            #expect(table.take() == [])
            table.expire(at: table.now + longest)
        }
        failNext()
        #expect(table.job(1)?.state == .dead && table.job(1)?.deliveries == 25)
    }

    @Test(
        "jobs whose leases expire together return at different times",
        arguments: [nil, Interval.seconds(1)])
    func neighbors(backoff: Interval?) {
        var table = Table()
        for _ in 1...100 { table.send("{}") { $0.options.ownBackoff = backoff } }
        _ = table.take()
        table.expire(at: 10)
        let pauses = (1...100).compactMap { table.remaining($0)?.milliseconds }
        let allowed: ClosedRange<Int64> = backoff == nil ? 500...1_000 : 1_000...1_500
        #expect(pauses.count == 100 && pauses.allSatisfy(allowed.contains))
        #expect(Set(pauses).count > 80)
    }

    @Test("a refund and a backoff of zero cause no pause, and a group waits during one")
    func noPause() {
        var table = Table()
        table.send("{}") { $0.options.ownBackoff = .zero }
        for _ in 1...20 { table.failNext() }
        _ = table.take()
        table.expire(at: 10)
        #expect(table.job(1)?.state == .ready)

        table = Table()
        for _ in 1...2 { table.send("{}") { $0.options.group = "g" } }
        _ = table.apply(.refund(table.take()[0], delay: .zero))
        table.failNext()
        #expect(table.take() == [])
        table.expire(at: 1)
        #expect(table.take().map(\.message) == [1])
    }

    @Test("a job of cluster version 28 keeps its attempts, and pauses once the version is raised")
    func storedEarlier() throws {
        var table = Table()
        table.version = 28
        table.send("{}") { $0.attempts = 5 }
        table.failNext()
        #expect(table.job(1)?.state == .ready)
        let receipt = table.take(visible: 3_600)[0]
        table.service = try table.service.restored()
        table.version = 29
        // Its duration is unknown.
        _ = table.apply(.renew(receipt, JobRenewal()))
        #expect(table.remaining() == .seconds(3_600))
        _ = table.apply(.giveBack(receipt, delay: .zero))
        #expect(table.job(1)?.state == .delayed && table.job(1)?.attempts == 5)
    }

    @Test("a schedule and a source store the default number of attempts")
    func definitions() {
        var table = Table()
        var schedule = ScheduleDefinition(Self.body, .every(.seconds(60)))
        var source = SourceDefinition(rooms: "")
        schedule.attempts = Queues.unspecifiedAttempts
        source.attempts = Queues.unspecifiedAttempts
        _ = table.apply(.schedule("s", schedule, firstRun: wall(5)))
        _ = table.apply(.putSource("s", source))
        #expect(table.service.schedules.all.first?.value.definition.attempts == 25)
        #expect(table.service.sources.all.first?.value.definition.attempts == 25)
    }

    @Test("a restarted node takes no job while it knows only a state of cluster version 28")
    func outdatedSnapshot() {
        var net = NodeNet.ready(3) { $0.versions = NodeConfiguration.oldestVersion...28 }
        let id = net.followers[0]
        net.storeSnapshot(of: id)
        net.isolate(id)
        net.restart(id)
        let client = net.connectClient(id)
        let send = ClientRequest.service(.queue("a", .send(NewMessage(Self.body))), request: nil)
        #expect(net.send(id, client, send) == [.reply(send.failure(.unavailable))])
    }

    @Test("an idempotency key matches a send as a node of either cluster version proposes it")
    func identity() {
        func send(attempts: Int, backoff: Interval?) -> ServiceMessage {
            var message = NewMessage(Self.body)
            message.attempts = attempts
            message.options.ownBackoff = backoff
            return .queue("a", .send(message))
        }
        let former = send(attempts: 5, backoff: nil)
        let unspecified = send(attempts: Queues.unspecifiedAttempts, backoff: .zero)
        let explicit = send(attempts: 25, backoff: .seconds(1))
        #expect(unspecified.withFormerJobDefaults == former)
        #expect(Queues.keyIdentity(of: unspecified) == Queues.identity(of: former))
        #expect(Queues.keyIdentity(of: explicit) == explicit)
    }

    @Test("a renewal without a duration repeats the last one, also after a snapshot")
    func repeatedDuration() throws {
        var table = Table()
        table.send("{}")
        let receipt = table.take(visible: 3_600)[0]
        table.service = try table.service.restored()
        table.now = 100
        _ = table.apply(.renew(receipt, JobRenewal(progress: [0x31])))
        #expect(table.remaining() == .seconds(3_600) && table.job(1)?.progress == [0x31])
        _ = table.apply(.extend(receipt, .seconds(5)))
        table.now = 102
        _ = table.apply(.renew(receipt, JobRenewal()))
        #expect(table.remaining() == .seconds(5))
    }

    @Test("a routine renewal never shortens a lease, and does not outlast the time limit")
    func routineRenewal() {
        var table = Table()
        table.send("{}") { $0.options.timeLimit = .seconds(1_000) }
        let receipt = table.take()[0]
        let routine = QueueCommand.renew(
            receipt, JobRenewal(duration: .seconds(30), mayShorten: false))
        #expect(table.apply(routine) == .extended && table.remaining() == .seconds(30))
        _ = table.apply(.extend(receipt, .seconds(600)))
        #expect(table.apply(routine) == .extended && table.remaining() == .seconds(600))
        table.now = 390
        _ = table.apply(.renew(receipt, JobRenewal()))
        #expect(table.remaining() == .seconds(600))
        table.now = 980
        #expect(table.apply(routine) == .extended && table.remaining() == .seconds(20))
    }
}
