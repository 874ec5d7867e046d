import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

private let everySecond = ScheduleDefinition(Array("{}".utf8), .every(.seconds(1)))

extension NodeNet {
    fileprivate mutating func ask(_ message: ServiceMessage, _ client: ConnectionID) -> QueueAnswer?
    {
        try? result(of: message, client).get().answer(of: Queues.self)
    }

    fileprivate func local(_ query: QueueQuery, at id: UInt32 = 1) -> QueueAnswer? {
        self[id].answer(.queues(query, "a"), at: now)?.answer(of: Queues.self)
    }

    fileprivate func schedule(at id: UInt32 = 1) -> JobSchedule? {
        if case .schedule(let schedule)? = local(.schedule("s"), at: id) { schedule } else { nil }
    }

    fileprivate func jobs(_ state: JobState, at id: UInt32 = 1) -> [JobView] {
        guard case .jobs(let jobs, _, _)? = local(.jobs(state, after: 0, limit: 100), at: id) else {
            return []
        }
        return jobs
    }

    /// Sends a job with these options and receives it.
    fileprivate mutating func takeJob(_ options: JobOptions, _ client: ConnectionID) -> QueueReceipt
    {
        var message = NewMessage(Array("{}".utf8))
        message.options = options
        _ = ask(.queue("a", .send(message)), client)
        guard case .received(let found)? = ask(.queue("a", .receive(ReceiveOptions())), client)
        else {
            preconditionFailure("no job")
        }
        return found[0].receipt
    }
}

@Suite("Schedules")
struct SchedulesTests {
    private func run(
        _ timing: ScheduleTiming, _ missed: MissedRuns, next: Int64, now: Int64
    ) -> [Int64?]? {
        var schedule = JobSchedule(id: "s", definition: ScheduleDefinition([], timing))
        (schedule.definition.missed, schedule.nextRun) = (missed, wall(next * 1_000))
        return schedule.run(at: wall(now * 1_000), grace: .seconds(10)).map { run in
            [run.due, run.next].map { $0.map { $0.milliseconds / 1_000 } } + [Int64(run.skipped)]
        }
    }

    @Test(
        "after downtime, one job stands for all missed due times, or none does",
        arguments: [ScheduleTiming.every(.seconds(60)), .cron("* * * * *", .utc)])
    func missed(timing: ScheduleTiming) {
        #expect(run(timing, .once, next: 60, now: 59) == nil)
        #expect(run(timing, .skip, next: 60, now: 70) == [60, 120, 0])
        #expect(run(timing, .once, next: 60, now: 330) == [300, 360, 4])
        #expect(run(timing, .skip, next: 60, now: 330) == [nil, 360, 5])
        #expect(run(timing, .skip, next: 60, now: 305) == [300, 360, 4])
    }

    @Test("due times within the grace period each get a job, and long downtime takes several runs")
    func catchingUp() {
        #expect(run(.every(.seconds(1)), .once, next: 60, now: 70) == [60, 61, 0])
        #expect(run(.cron("* * * * *", .utc), .once, next: 0, now: 86_400) == [nil, 15_420, 257])
    }

    @Test("a run applies once, and only to the timing that it was computed for")
    func compareAndSet() {
        var table = ServiceLog<Queues>()
        func put(_ definition: ScheduleDefinition, first: Int64) -> JobSchedule? {
            let answer = table.apply(.schedule("s", definition, firstRun: wall(first)))
            return if case .schedule(let schedule)? = answer { schedule } else { nil }
        }
        func run(_ revision: UInt64, _ due: Int64) -> QueueAnswer? {
            let run = ScheduleRun(
                revision: revision, expected: wall(due), due: wall(due), skipped: 0,
                next: wall(due + 1_000))
            return table.apply(.runSchedule("s", run))
        }
        #expect(put(everySecond, first: 1_000)?.revision == 1)
        #expect(put(everySecond, first: 5_000)?.nextRun == wall(1_000))
        #expect(run(1, 1_000) == .ran(job: 2))
        #expect(run(1, 1_000) == .stale)
        // A node whose clock is behind changes the timing.
        #expect(put(ScheduleDefinition([], .cron("* * * * *", .utc)), first: 1_000)?.runs == 1)
        #expect(run(1, 1_000) == .stale)
        #expect(run(3, 1_000) == .ran(job: nil))
        #expect(table.apply(.unschedule("s")) == .unscheduled)
        #expect(run(3, 2_000) == .stale)
        #expect(table.view().ready == 1 && table.view().schedules == 0)
    }

    @Test("the last tenth of the schedules is reserved for callers who have few")
    func limit() {
        var table = ServiceLog<Queues>()
        func create(_ id: Int, as user: String) -> Bool {
            let creator = ScheduleCreator(issuer: "web", user: user, issued: nil)
            return table.apply(.schedule("\(id)", everySecond, creator: creator)) != .tooMany
        }
        #expect((0..<9_010).count { create($0, as: "greedy") } == 9_000)
        #expect(create(0, as: "greedy") && create(9_000, as: "modest"))
    }

    @Test("each due time gets one job, across a failover and a clock that is set back")
    func failover() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        _ = net.ask(.queue("a", .schedule("s", everySecond)), client)
        net.run(2_500)
        let old = net.leader
        net.isolate(old)
        net.run(4_000)
        #expect(net.leader != old)
        net.step(net.leader, .wallClock(wall(net.wall.milliseconds - 3_000)))
        net.heal()
        net.run(6_000)
        let times = net.jobs(.ready, at: old).compactMap(\.origin?.due.milliseconds)
        #expect(times.count >= 9 && net.schedule(at: old)?.skipped == 0)
        #expect(zip(times, times.dropFirst()).allSatisfy { $1 - $0 == 1_000 })
        #expect(!net.hasSpun)
    }

    @Test("a client can neither run a schedule nor choose its first run or its creator")
    func internalFields() {
        var net = NodeNet.closed()
        let ann = net.connectUser("ann", write: ["queue:a"])
        let creator = ScheduleCreator(issuer: "web", user: "bob", issued: nil)
        _ = net.ask(
            .queue("a", .schedule("s", everySecond, firstRun: wall(0), creator: creator)), ann)
        #expect(net.schedule()?.creator?.caller == "web/ann" && net.schedule()?.skipped == 0)
        let run = ScheduleRun(revision: 1, expected: wall(0), due: nil, skipped: 1, next: nil)
        #expect(net.error(of: .queue("a", .runSchedule("s", run)), ann) == .invalidRequest)
    }

    @Test("a schedule is suspended while its creator is revoked, and makes nothing up")
    func revokedCreator() {
        var net = NodeNet.closed()
        let (ann, root) = (
            net.connectUser("ann", write: ["*"]), net.connectUser("root", write: ["*"])
        )
        _ = net.ask(.queue("a", .schedule("s", everySecond)), ann)
        _ = net.ask(ServiceMessage(Revocations.self, "web/ann", command: .revoke), root)
        let before = net.jobs(.ready).count
        net.run(3_000)
        #expect(net.jobs(.ready).count == before && net.schedule()?.skipped == 1)
        #expect(net.schedule()?.isSuspended == true)
        _ = net.ask(ServiceMessage(Revocations.self, "web/ann", command: .allow), root)
        let lifted = net.wall
        net.run(3_000)
        let times = net.jobs(.ready).dropFirst(before).compactMap(\.origin?.due.milliseconds)
        #expect(times.count >= 2 && times.allSatisfy { $0 > lifted.milliseconds - 1_000 })
    }

    @Test("schedules may take half of their caller's rate, and leave the rest to its requests")
    func callerRate() {
        var net = NodeNet.closed { $0.limits.callerRate = 6 }
        let (ann, bob) = (
            net.connectUser("ann", write: ["*"]), net.connectUser("bob", write: ["*"])
        )
        let refusals = ["1", "2", "3", "4", "1"].map {
            net.ask(.queue("a", .schedule($0, everySecond)), ann)
                == .tooFrequent(callerLimit: 10_800)
        }
        #expect(refusals == [false, false, false, true, false])
        net.run(3_000)
        let served = [ann, bob].map { client in
            (0..<20).count { _ in net.error(of: .queues(.settings, "a"), client) == nil }
        }
        #expect(served[0] >= 6 && served[0] + 6 <= served[1])
    }

    @Test("reading a queue does not show its jobs or schedules")
    func permissions() {
        var net = NodeNet.closed()
        let reader = net.connectUser("ann", read: ["queue:a"])
        let writer = net.connectUser("bob", write: ["queue:a"])
        for query: QueueQuery in [
            .job(1), .jobs(.done, after: 0, limit: 1), .schedule("s"), .schedules(after: ""),
        ] {
            #expect(net.error(of: .queues(query, "a"), reader) == .forbidden)
            #expect(net.error(of: .queues(query, "a"), writer) == nil)
        }
        #expect(net.error(of: .queue("a", .awaitJob(1, wait: .seconds(1))), reader) == .forbidden)
        #expect(net.error(of: .queues(.settings, "a"), reader) == nil)
    }

    @Test("a full state holds due runs, and drops results and errors without failing the worker")
    func fullState() {
        var net = NodeNet.ready { $0.limits.stateBytes = 20_000 }
        let client = net.connectClient(1)
        var options = JobOptions()
        options.keep = .seconds(60)
        let (first, second) = (net.takeJob(options, client), net.takeJob(options, client))
        _ = net.ask(.queue("a", .schedule("s", everySecond)), client)
        let filler = [UInt8](repeating: 0x31, count: 20_000)
        _ = net.ask(.cache("filler", .put(filler, ifVersion: nil, life: nil)), client)
        #expect(
            net.ask(.queue("a", .report(first, .seconds(9), progress: [0x31])), client) == .extended
        )
        #expect(net.ask(.queue("a", .complete(first, result: [0x31])), client) == .acknowledged)
        let failure = JobFailure(error: "no", isFinal: true)
        #expect(net.ask(.queue("a", .fail(second, failure)), client) == .givenBack)
        #expect(net.jobs(.done).map { $0.result == [0x31] && $0.progress == nil } == [true])
        #expect(net.jobs(.dead).map(\.error) == [nil])
        let before = net.jobs(.ready).count
        net.run(2_000)
        #expect(net.jobs(.ready).count == before && net.schedule()?.skipped == 0)
    }

    @Test(
        "a due run waits for room without proposals, and then `missed` decides",
        arguments: [(MissedRuns.once, 30_000, 1), (.skip, 7_000, 1), (.skip, 30_000, 0)],
        [false, true])
    func held(expected: (missed: MissedRuns, fullFor: Int64, runs: Int), isQueueFull: Bool) {
        var net = NodeNet.ready {
            $0.limits.stateBytes = 20_000
            $0.state.scheduledJobLimit = 1
            // No renewal of a session gets into the log.
            $0.state.nodeSessionLife = .seconds(600)
        }
        let client = net.connectClient(1)
        var definition = everySecond
        definition.missed = expected.missed
        definition.startAt = wall((net.wall.milliseconds / 1_000 + 2) * 1_000)
        definition.endAt = definition.startAt
        _ = net.ask(.queue("a", .schedule("s", definition)), client)
        let filler = [UInt8](repeating: 0x31, count: 20_000)
        let (fill, empty): (ServiceMessage, ServiceMessage) =
            isQueueFull
            ? (.queue("a", .send(NewMessage(everySecond.body))), .queue("a", .purge))
            : (
                .cache("filler", .put(filler, ifVersion: nil, life: nil)),
                .cache("filler", .remove(ifVersion: nil))
            )
        #expect(net.error(of: fill, client) == nil)
        net.run(500)
        let index = net[1].state.applied.index
        net.run(expected.fullFor)
        #expect(net[1].state.applied.index == index && !net.hasSpun)
        #expect(net.error(of: empty, client) == nil)
        net.run(500)
        #expect(net.jobs(.ready).count == expected.runs)
        #expect(net.schedule()?.skipped == 1 - expected.runs)
    }

    @Test("more held schedules than one step looks at delay no other, and all run in the end")
    func manyHeld() {
        var net = NodeNet.ready(1) { $0.state.scheduledJobLimit = 600 }
        let client = net.connectClient(1)
        var definition = everySecond
        definition.startAt = wall((net.wall.milliseconds / 1_000 + 10) * 1_000)
        definition.endAt = definition.startAt
        let job = NewMessage(everySecond.body)
        for id in 0..<600 {
            for command in [QueueCommand.send(job), .schedule("\(id)", definition)] {
                _ = net.send(1, client, .service(.queue("b", command), request: nil), for: 2)
            }
        }
        net.run(10_000)
        _ = net.ask(.queue("a", .schedule("s", everySecond)), client)
        net.run(3_100)
        #expect(net.schedule()?.runs ?? 0 >= 3)
        _ = net.ask(.queue("b", .purge), client)
        net.run(2_000)
        let schedules = net[1].state.services.state(of: Queues.self)?.schedules.all
        #expect(schedules?.count { $0.value.runs > 0 } == 601 && !net.hasSpun)
    }

    @Test(
        "a run that finds its queue full stays due, and is skipped at version 28",
        arguments: [28, 29])
    func filledMeanwhile(version: UInt32) {
        var table = ServiceLog<Queues>()
        table.version = version
        table.limits.scheduledJobLimit = 1
        _ = table.apply(.schedule("s", everySecond, firstRun: wall(1_000)))
        _ = table.apply(.send(NewMessage([0x31])))
        let run = ScheduleRun(
            revision: 1, expected: wall(1_000), due: wall(1_000), skipped: 0, next: wall(2_000))
        #expect(table.apply(.runSchedule("s", run)) == (version == 28 ? .ran(job: nil) : .full(1)))
        _ = table.apply(.purge)
        #expect(table.apply(.runSchedule("s", run)) == (version == 28 ? .stale : .ran(job: 3)))
    }

    @Test("large jobs that are due together do not overrun the state")
    func runsInFlight() {
        var net = NodeNet.ready { $0.limits.stateBytes = 700_000 }
        let client = net.connectClient(1)
        var definition = everySecond
        definition.body = Array(#"{"a":"\#(String(repeating: "x", count: 60_000))"}"#.utf8)
        definition.startAt = wall(net.wall.milliseconds + 5_000)
        for id in 0..<10 { _ = net.ask(.queue("a", .schedule("\(id)", definition)), client) }
        net.run(7_000)
        #expect((1...3).contains(net.jobs(.ready).count))
    }

    @Test("with an idempotency key, a schedule can be sent again and a stale receipt frees a group")
    func idempotencyKeys() {
        var net = NodeNet.ready()
        let client = net.connectClient(1)
        func keyed(_ command: QueueCommand, _ key: String, to queue: String) -> BatchAnswer? {
            let batch = ServiceMessage(Batch([.queue(queue, command)], key: key))
            return try? net.result(of: batch, client).get().batchAnswer
        }
        let first = keyed(.schedule("s", everySecond), "1", to: "b")
        net.run(2_000)
        #expect(first != nil && keyed(.schedule("s", everySecond), "1", to: "b") == first)
        var options = JobOptions()
        options.group = "g"
        let receipt = net.takeJob(options, client)
        _ = net.ask(.queue("a", .cancelJob(receipt.message)), client)
        _ = keyed(.acknowledge([receipt]), "2", to: "a")
        #expect(net.takeJob(options, client).message > receipt.message)
    }
}
