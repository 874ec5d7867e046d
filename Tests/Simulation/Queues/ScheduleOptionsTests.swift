import Protocols
import Testing

@testable import SimulationSupport

extension ServiceLog<Queues> {
    var schedule: JobSchedule? { service.schedules.all.first?.value }

    /// Defines a schedule as a node does whose clock shows `now`. Returns false if it is refused.
    @discardableResult
    mutating func define(
        _ timing: ScheduleTiming = .every(.seconds(1)), at now: WallTime, id: String = "s",
        user: String? = nil, _ change: (inout ScheduleDefinition) -> Void = { _ in }
    ) -> Bool {
        var definition = ScheduleDefinition(Array("{}".utf8), timing)
        change(&definition)
        let creator = user.map { ScheduleCreator(issuer: "web", user: $0, issued: nil) }
        let first = definition.firstRun(after: now)
        return apply(.schedule(id, definition, firstRun: first, creator: creator)).map(
            Queues.isSuccess) == true
    }

    mutating func runSchedule(at now: WallTime, zone: TimeZoneRules? = nil) {
        guard let run = schedule?.run(at: now, grace: .seconds(10), zone: zone) else { return }
        _ = apply(.runSchedule("s", run))
    }
}

@Suite("Bounds, pauses and rates of schedules")
struct ScheduleOptionsTests {
    @Test("both bounds are inclusive, also after downtime, and can be moved")
    func bounds() throws {
        var table = ServiceLog<Queues>()
        table.define(at: wall(0)) { $0.startAt = wall(50_000) }
        table.define(at: wall(0)) { ($0.startAt, $0.endAt) = (wall(5_000), wall(8_000)) }
        #expect(table.schedule?.upcomingRun == wall(5_000))
        table.runSchedule(at: wall(60_000))
        #expect(table.schedule?.lastRun == wall(8_000) && table.schedule?.skipped == 3)
        #expect(try table.service.restored().schedules.byNextRun.isEmpty)
        table.define(at: wall(70_000))
        #expect(table.schedule?.upcomingRun == wall(71_000))
        // An application passes the time of its own start, while a run is overdue.
        table.define(at: wall(72_000)) { $0.startAt = wall(70_500) }
        #expect(table.schedule?.upcomingRun == wall(71_000))
    }

    @Test("a pause stops a run in flight, outlasts a definition without it, and is not made up")
    func pause() throws {
        var table = ServiceLog<Queues>()
        table.define(at: wall(0))
        let run = try #require(table.schedule?.run(at: wall(1_000), grace: .zero))
        table.define(at: wall(1_000)) { $0.isPaused = true }
        #expect(table.apply(.runSchedule("s", run)) == .stale)
        table.define(at: wall(2_000))
        #expect(table.schedule?.upcomingRun == nil)
        table.define(at: wall(7_500)) { $0.isPaused = false }
        #expect(table.schedule?.upcomingRun == wall(8_000))
    }

    @Test("a run is skipped while the previous job is ready or active, but not once it is dead")
    func overlap() {
        var table = ServiceLog<Queues>()
        table.define(at: wall(0)) { $0.skipsOverlap = true }
        table.runSchedule(at: wall(1_000))
        table.runSchedule(at: wall(2_000))
        let receipt = table.take()[0]
        table.runSchedule(at: wall(3_000))
        _ = table.apply(.fail(receipt, JobFailure(isFinal: true)))
        table.runSchedule(at: wall(4_000))
        #expect(table.schedule?.runs == 2 && table.schedule?.skipped == 2)
    }

    @Test(
        "a cluster's runs are shared, and an old log may exceed them",
        arguments: [13, 14] as [UInt32])
    func clusterRate(version: UInt32) {
        var table = ServiceLog<Queues>(version: version)
        let count = (0..<1_810).count { table.define(at: wall(0), id: "\($0)", user: "greedy") }
        #expect(count == (version == 13 ? 1_810 : 1_800))
        table.version = 14
        let accepted = [("0", "greedy"), ("new", "greedy"), ("new", "modest")].map {
            table.define(at: wall(0), id: $0, user: $1)
        }
        #expect(accepted == [true, false, true])
    }
}
