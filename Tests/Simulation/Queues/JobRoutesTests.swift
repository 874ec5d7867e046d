import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import SimulationSupport

private let receipt = QueueReceipt(message: 8, delivery: 9)

@Suite("Routes for jobs")
struct JobRoutesTests {
    private func route(_ request: HTTPRequest) throws -> ServiceMessage? {
        try ServiceRoutes.match(request, HTTPTarget(request.target), JSONReader())?.message
    }

    private func command(_ method: HTTPMethod, _ path: String, _ body: String) throws
        -> QueueCommand?
    {
        try route(HTTPRequest(method: method, target: "/queue/a" + path, body: Array(body.utf8)))?
            .command(to: Queues.self)
    }

    @Test("a request leaves nothing to the next one of its thread, even if it is refused")
    func reusedReader() {
        final class Host: HTTPHost {
            let routeRequest = RouteRequest(JSONReader())
            let requiresTokens = false
            let clusterVersion = NodeConfiguration.newestVersion
            let allowedOrigins = AllowedOrigins.all
            func access(cachedFor fields: HTTPFields) -> Access? { nil }
            func access(by token: HTTPToken?) -> Access? { nil }
            func methods(at path: [String]) -> [HTTPMethod] { [] }
            func calls(in body: [UInt8]) -> RPCRequest { preconditionFailure("no call is sent") }
        }
        let requests = [
            (HTTPMethod.post, "/queue/a?priority=3", "{}"),
            (.post, "/queue/b?delay=5&limit=x", "{}"),
            (.post, "/queue/c/ack", #"{"receipt": "8-9", "id": "8"}"#),
            (.get, "/queue/d/stats?wait=x", ""), (.get, "/queues", ""),
        ].map { HTTPRequest(method: $0.0, target: $0.1, body: Array($0.2.utf8)) }
        let host = Host()
        for request in requests.flatMap({ first in requests.flatMap { [first, $0] } }) {
            let fresh = HTTPRouter.action(of: request, at: Host()).0
            #expect(HTTPRouter.action(of: request, at: host).0 == fresh)
        }
    }

    @Test("a command or query that is encoded as a request is routed back to itself")
    func roundTrips() throws {
        var message = NewMessage(Array("{}".utf8))
        message.options.group = "a/é"
        (message.options.keep, message.options.timeLimit) = (.seconds(5), .milliseconds(1_500))
        message.options.backoff = .seconds(2)
        let zone = try #require(TimeZoneRules(posix: "CET-1CEST,M3.5.0,M10.5.0/3"))
        var definition = ScheduleDefinition(message.body, .cron("0 3 * * *", zone))
        (definition.options, definition.missed, definition.priority) = (message.options, .skip, 3)
        (definition.startAt, definition.endAt) = (wall(1_001), wall(2_000))
        (definition.isPaused, definition.skipsOverlap) = (false, true)
        var named = NewMessage(message.body)
        (named.jobKey, named.replaces, named.at) = ("ticket/7", true, wall(1_001))
        var source = SourceDefinition(rooms: "ticket/")
        (source.events, source.limit) = ([.edited, .roomDeleted], 7)
        source.options.backoff = .seconds(2)
        var immediate = NewMessage(message.body)
        immediate.attempts = Queues.unspecifiedAttempts
        immediate.options.ownBackoff = .zero
        let routine = JobRenewal(duration: .seconds(5), mayShorten: false, isBlocked: true)
        let commands: [QueueCommand] = [
            .send(immediate), .renew(receipt, routine),
            .renew(receipt, JobRenewal(progress: [0x31])),
            .send(named), .cancelNamed("ticket/7"), .putSource("a/b", source), .deleteSource("s"),
            .putSource("s", SourceDefinition(rooms: "")),
            .complete(receipt, result: nil), .acknowledgeEach([receipt, receipt]),
            .send(message), .complete(receipt, result: [0x31]), .giveBack(receipt, delay: .zero),
            .fail(receipt, JobFailure(delay: .zero)), .fail(receipt, JobFailure(error: "a\n\"")),
            .fail(receipt, JobFailure(isFinal: true)), .cancelJob(8), .retryJob(8),
            .report(receipt, .seconds(5), progress: [0x31]), .awaitJob(8, wait: .seconds(5)),
            .extendBlocked(receipt, .seconds(5)),
            .configure(QueueSettingsChange(isPaused: false, rate: 0)), .unschedule("a b"),
            .configure(QueueSettingsChange(rate: 3, per: .seconds(60))),
            .schedule("a/b", definition),
            .schedule("s", ScheduleDefinition(message.body, .every(.seconds(60)))),
        ]
        let queries: [QueueQuery] = [
            .job(8), .jobs(.done, after: 7, limit: 3), .settings, .schedule("s"),
            .schedules(after: "r"), .named("ticket/7"), .source("s"), .sources(after: "r"),
        ]
        let messages: [ServiceMessage] =
            commands.map { .queue("a", $0) } + queries.map { .queues($0, "a") }
            + [.cache("a", .increment(by: .min, life: .seconds(5)))]
        for message in messages {
            #expect(try route(#require(HTTPRequest(.service(message, request: nil)))) == message)
        }
    }

    @Test(
        "a result that can never be stored is left out of the command",
        arguments: [
            "\"" + String(repeating: "x", count: 1 << 20 - 1) + "\"", #""\ud800""#,
            String(repeating: "[", count: 99) + #""]\"""# + String(repeating: "]", count: 99),
        ])
    func droppedResults(result: String) throws {
        let body = #"{"result": \#(result), "receipt": "8-9"}"#
        #expect(try command(.post, "/ack", body) == .complete(receipt, result: nil))
    }

    @Test("an interval keeps its last millisecond")
    func fractions() throws {
        var definition = ScheduleDefinition(Array("{}".utf8), .every(.milliseconds(1_001)))
        definition.attempts = Queues.unspecifiedAttempts
        let body = #"{"data": {}, "every": 1.001}"#
        #expect(try command(.put, "/schedules/s", body) == .schedule("s", definition))
    }

    @Test("tz and pause are not ignored")
    func synonyms() throws {
        let zone = try #require(TimeZoneRules(posix: "CET-1CEST,M3.5.0,M10.5.0/3"))
        var definition = ScheduleDefinition(Array("{}".utf8), .cron("@daily", zone))
        definition.attempts = Queues.unspecifiedAttempts
        let body = #"{"data": {}, "cron": "@daily", "tz": "\#(zone.name)"}"#
        #expect(try command(.put, "/schedules/s", body) == .schedule("s", definition))
        let pause = QueueCommand.configure(QueueSettingsChange(isPaused: true))
        #expect(try command(.put, "/settings", #"{"pause": true}"#) == pause)
    }

    @Test("a bulk stops after the batch with its 256th schedule")
    func schedulesInBulks() throws {
        func list(_ operation: String, _ count: Int) -> String {
            #"{"operations": [\#(repeatElement(operation, count: count).joined(separator: ","))]}"#
        }
        let put =
            #"{"method": "PUT", "path": "/queue/a/schedules/s", "body": {"data": {}, "every": 9}}"#
        let body = list(#"{"method": "POST", "path": "/batch", "body": \#(list(put, 64))}"#, 6)
        let message = try route(HTTPRequest(method: .post, target: "/bulk", body: Array(body.utf8)))
        #expect(message?.bulk?.items.count { $0.error == nil } == 4)
    }

    @Test("a long error is cut between two characters")
    func longError() throws {
        let body = #"{"receipt": "8-9", "error": "\#(String(repeating: "漢", count: 700))"}"#
        let failure = JobFailure(error: String(repeating: "漢", count: 682))
        #expect(try command(.post, "/nack", body) == .fail(receipt, failure))
    }

    @Test(
        "an invalid schedule is refused with the field that is wrong",
        arguments: [
            (#""cron": "0 24 * * *""#, "hour"), (#""every": 0.5"#, "every"),
            (#""cron": "@daily", "timezone": "Mars/Base""#, "timezone"),
            (#""every": 5, "timezone": "Europe/Berlin""#, "timezone"),
            (#""every": 5, "cron": "@daily""#, "every"), (#""every": 5, "missed": 1"#, "missed"),
            (#""every": 5, "start_at": "2030-01-01T09:00:00""#, "start_at"),
            (#""every": 5, "start_at": 1900000000"#, "start_at"),
            (#""every": 5, "end_at": "2030-02-30T09:00:00Z""#, "end_at"),
            (#""every": 5, "overlap": false"#, "overlap"),
        ])
    func invalidSchedules(fields: String, wrong: String) {
        let problem = #expect(throws: HTTPProblem.self) {
            try command(.put, "/schedules/s", #"{"data": {}, \#(fields)}"#)
        }
        #expect(problem?.title == "Invalid \(wrong)")
    }
}
