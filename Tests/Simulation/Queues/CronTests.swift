import Protocols
import Testing

@testable import SimulationSupport

private let berlin = TimeZoneRules(posix: "CET-1CEST,M3.5.0,M10.5.0/3")!

/// The next due times in UTC, to the minute.
private func times(
    _ cron: String, after start: String, in zone: TimeZoneRules = .utc, count: Int = 3
) -> [String] {
    let timing = ScheduleTiming.cron(cron, zone)
    return sequence(first: CivilTime.parse(start + ":00")!, next: timing.next).dropFirst()
        .prefix(count).map { String(CivilTime($0).text.prefix(16)) }
}

/// A TZif file of version 2 whose first block is empty.
private func tzif(offsets: [Int32], changes: [(at: Int64, type: UInt8)], footer: String) -> [UInt8]
{
    func bytes(_ value: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian, Array.init)
    }
    func header(times: Int, types: Int) -> [UInt8] {
        let counts = [0, 0, 0, times, types, 0].flatMap { bytes(UInt32($0)) }
        return Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15) + counts
    }
    var file = header(times: 0, types: 0) + header(times: changes.count, types: offsets.count)
    file += changes.flatMap { bytes($0.at) } + changes.map(\.type)
    file += offsets.flatMap { bytes($0) + [0, 0] }
    return file + Array("\n\(footer)\n".utf8)
}

@Suite("Cron expressions and time zones")
struct CronTests {
    @Test(
        "lists, ranges, steps, names and aliases match as in crontab(5)",
        arguments: [
            ("*/20 9-10 * * MON-fri", ["01-01T09:00", "01-01T09:20", "01-01T09:40"]),
            ("5/30 0 * * *", ["01-01T00:05", "01-01T00:35", "01-02T00:05"]),
            ("0 0 * * sat-sun", ["01-02T00:00", "01-03T00:00", "01-09T00:00"]),
            ("0 0 * * 7", ["01-03T00:00", "01-10T00:00", "01-17T00:00"]),
            ("0 0 31 jan,2-5 *", ["01-31T00:00", "03-31T00:00", "05-31T00:00"]),
            ("@monthly", ["02-01T00:00", "03-01T00:00", "04-01T00:00"]),
            ("0 0 L 2-4 *", ["02-28T00:00", "03-31T00:00", "04-30T00:00"]),
            ("0 0 30,l * *", ["01-30T00:00", "01-31T00:00", "02-28T00:00"]),
            // Either day field suffices, unless one of them starts with a star.
            ("0 0 5 * fri", ["01-05T00:00", "01-08T00:00", "01-15T00:00"]),
            ("0 0 */2 * fri", ["01-15T00:00", "01-29T00:00", "02-05T00:00"]),
        ])
    func matches(cron: String, expected: [String]) {
        #expect(times(cron, after: "2027-01-01T00:00") == expected.map { "2027-" + $0 })
    }

    @Test("a rare date is found, also across a century without a leap day")
    func rareDates() {
        #expect(times("0 0 29 2 *", after: "2096-03-01T00:00", count: 1) == ["2104-02-29T00:00"])
        #expect(times("0 0 29 2 */7", after: "2088-03-01T00:00", count: 1) == ["2128-02-29T00:00"])
    }

    @Test(
        "an invalid expression is refused with the field that is wrong",
        arguments: [
            ("60 * * * *", "minute"), ("*/0 * * * *", "minute"), ("1,,2 * * * *", "minute"),
            ("* 5-2 * * *", "hour"), ("* +1 * * *", "hour"), ("* * 0 * *", "day of month"),
            ("* * 30 2 *", "day of month"), ("* * * june *", "month"), ("* * * * 8", "day of week"),
            ("* * * * 1-", "day of week"), ("* * * *", "cron"), ("@reboot", "cron"), ("", "cron"),
            ("* * L-1 * *", "day of month"), ("* * * * 5L", "day of week"),
        ])
    func refusals(cron: String, field: String) {
        let error = #expect(throws: CronExpression.ParseError.self) { try CronExpression(cron) }
        #expect(error?.field == field)
    }

    @Test("times that daylight saving skips are due once, right after the gap")
    func gap() {
        #expect(
            times("15,45 2 * * *", after: "2027-03-27T01:30", in: berlin)
                == ["2027-03-27T01:45", "2027-03-28T01:00", "2027-03-29T00:15"])
        #expect(
            times("0 2,3 * * *", after: "2027-03-28T00:00", in: berlin, count: 2)
                == ["2027-03-28T01:00", "2027-03-29T00:00"])
    }

    @Test("a time that daylight saving repeats is due only the first time")
    func overlap() {
        #expect(
            times("30 2 * * *", after: "2027-10-30T12:00", in: berlin, count: 2)
                == ["2027-10-31T00:30", "2027-11-01T01:30"])
        #expect(
            times("30 2 * * *", after: "2027-10-31T01:10", in: berlin, count: 1)
                == ["2027-11-01T01:30"])
    }

    @Test("an hourly expression keeps its rhythm", arguments: ["2027-03-28", "2027-10-31"])
    func hourly(day: String) {
        #expect(
            times("30 * * * *", after: day + "T00:00", in: berlin)
                == ["00", "01", "02"].map { "\(day)T\($0):30" })
    }

    @Test(
        "POSIX rules cover the southern hemisphere and the extensions of RFC 8536, 3.3.1",
        arguments: [
            ("<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", ["2027-07-01T01:30", "2028-01-01T01:00"]),
            ("IST-1GMT0,M10.5.0,M3.5.0/1", ["2027-07-01T11:00", "2028-01-01T12:00"]),
            ("<-02>2<-01>,M3.5.0/-1,M10.5.0/0", ["2027-07-01T13:00", "2028-01-01T14:00"]),
            ("EST5EDT,0/0,J365/25", ["2027-07-01T16:00", "2028-01-01T16:00"]),
        ])
    func posixRules(text: String, expected: [String]) throws {
        let zone = try #require(TimeZoneRules(posix: text))
        #expect(times("0 12 1 1,7 *", after: "2027-02-01T00:00", in: zone, count: 2) == expected)
    }

    @Test("a TZif file's transitions apply first, then its footer; a cut file is refused")
    func file() throws {
        // +01:00 since 2001, +05:00 in February 2027, and Berlin's rules from March on.
        let file = tzif(
            offsets: [0, 3_600, 18_000],
            changes: [(1_000_000_000, 1), (1_801_440_000, 2), (1_803_859_200, 1)],
            footer: berlin.name)
        let zone = try #require(TimeZoneRules(name: "Test/Zone", tzif: file))
        #expect(
            times("0 12 15 * *", after: "2027-01-01T00:00", in: zone, count: 4)
                == ["01-15T11", "02-15T07", "03-15T11", "04-15T10"].map { "2027-\($0):00" })
        #expect(try TimeZoneRules(decoding: zone.encoded()) == zone)
        for length in file.indices {
            #expect(TimeZoneRules(name: "a", tzif: Array(file[..<length])) == nil)
        }
    }

    private func zone(hours: Int32) throws -> TimeZoneRules {
        let file = tzif(offsets: [hours * 3_600], changes: [], footer: "")
        return try #require(TimeZoneRules(name: "Test/Zone", tzif: file))
    }

    @Test(
        "each local time gets one job, whichever rules the leaders have",
        arguments: [
            // 03:00 at +02:00, 04:00 at +01:00, and 03:00 on the next day.
            ([1, 1, 1], ["01T01:00", "01T03:00", "02T02:00"]),
            ([1, 2, 1, 1], ["01T01:00", "01T03:00", "02T01:00", "02T03:00"]),
            // It is 05:00 by the new rules, so 04:00 is made up.
            ([4, 4, 2, 2], ["01T01:00", "01T01:00", "01T23:00", "02T02:00"]),
        ] as [(offsets: [Int32], times: [String])], [false, true])
    func differingRules(runs: (offsets: [Int32], times: [String]), isRedefined: Bool) throws {
        var table = ServiceLog<Queues>()
        let start = try #require(CivilTime.parse("2027-05-01T00:00:00"))
        try table.define(.cron("0 3,4 * * *", zone(hours: 2)), at: start)
        for (hours, expected) in zip(runs.offsets, runs.times) {
            let rules = try zone(hours: hours)
            if isRedefined { table.define(.cron("0 3,4 * * *", rules), at: start) }
            let due = try #require(table.schedule?.nextRun)
            #expect(CivilTime(due).text.hasPrefix("2027-05-" + expected))
            table.runSchedule(at: due, zone: rules)
            table.service = try table.service.restored()
        }
        #expect(table.view().ready == runs.times.count)
    }

    @Test("files with the same rules have the same fingerprint, however many changes they list")
    func fingerprints() throws {
        let file = tzif(
            offsets: [3_600, 7_200], changes: [(1_743_296_400, 1)], footer: berlin.name)
        #expect(TimeZoneRules(name: "a", tzif: file)?.fingerprint == berlin.fingerprint)
        #expect(try zone(hours: 1).fingerprint != berlin.fingerprint)
    }

    @Test("a zone's name cannot leave the directory of zones")
    func names() {
        #expect(["Etc/GMT+1", "America/Port-au-Prince"].allSatisfy(TimeZoneRules.isName))
        for name in ["", "/UTC", "../UTC", "Europe//Berlin", "a\0", "localtime"] {
            #expect(!TimeZoneRules.isName(name))
        }
    }

    @Test("a due time that is years away still follows the change of the clocks on its day")
    func distantDates() throws {
        let zone = try #require(TimeZoneRules(posix: "CET-1CEST,M3.5.0,M10.5.0/3"))
        func firstRun(_ text: String) -> Int64? {
            let start = WallTime(milliseconds: 1_961_712_000_000)  // 2032-03-01
            return ScheduleTiming.cron(text, zone).next(after: start).map {
                $0.milliseconds / 1_000
            }
        }
        // Each date must be a Sunday.
        #expect(firstRun("30 0 29 2 */7") == 2_845_236_600)  // 2060-02-28 23:30 UTC
        #expect(firstRun("30 2 31 3 */7") == 2_248_304_400)  // 2041-03-31 01:00 UTC
        #expect(firstRun("30 2 25 10 */7") == 2_140_043_400)  // 2037-10-25 00:30 UTC
    }
}
