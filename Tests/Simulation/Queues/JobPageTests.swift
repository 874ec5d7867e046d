import LiveRoutes
import Protocols
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

@Suite("Pages of jobs")
struct JobPageTests {
    private func json(_ answer: QueueAnswer) -> String {
        let request = ServiceMessage.queues(.job(1), "a \"queue\"")
        let context = ResponseContext(
            request: request, isLocalRead: false, leader: nil, live: [], index: 0)
        let response = QueueEdge.response(request.answered(answer.encoded()), in: context)
        return String(decoding: response.body, as: UTF8.self)
    }

    @Test("a page has the same JSON for a job as a lookup")
    func sameJSON() {
        let now = ClusterTime(nanoseconds: 1 << 61)
        let changes: [(inout JobView) -> Void] = [
            { _ in }, { $0.body = nil }, { $0.body = [] }, { $0.body = Array("not JSON".utf8) },
            { $0.startedAt = now + .milliseconds(-1_050) }, { $0.dueAt = now + .seconds(3) },
            { $0.group = "g" }, { $0.name = "n" }, { $0.at = WallTime(milliseconds: 5) },
            { $0.origin = JobOrigin(schedule: "s", due: WallTime(milliseconds: 5)) },
            { $0.finishedAt = .zero }, { $0.progress = [0x31] }, { $0.result = [0x32] },
            { $0.isResultDropped = true }, { $0.priority = -1 },
            { $0.history = [FailedDelivery(attempt: 1, at: .zero, reason: .expired)] },
            {
                ($0.id, $0.state, $0.startedAt) = (.max, .delayed, .zero)
                ($0.deliveries, $0.attempts, $0.priority) = (65_535, 65_534, 65_533)
                $0.dueAt = ClusterTime(nanoseconds: 1 << 62)
            },
        ]
        let jobs = changes.map { change in
            var job = JobView(id: 7, state: .ready, sentAt: .zero)
            job.body = Array(#"{"n": 1.10}"#.utf8)
            change(&job)
            return job
        }
        let each = jobs.map { json(.job($0, at: now)) }.joined(separator: ",")
        #expect(
            json(.jobs(jobs, next: 7, at: now))
                == #"{"queue":"a \"queue\"","messages":[\#(each)],"next":"7"}"#)
        #expect(json(.jobs([], next: nil, at: now)).hasSuffix(#""messages":[],"next":null}"#))
    }

    @Test("pages have the jobs of lookups, whether those are loose, packed or sealed")
    func sameJobs() throws {
        var log = ServiceLog<Queues>()
        log.limits.jobBlockBytes = 1_000
        var ids: [UInt64] = []
        for number in 0..<150 {
            let size = number == 40 ? maximumSnapshotChunk + 9 : number % 50 == 49 ? 2_000 : 60
            var message = NewMessage(Array("\(number)".utf8) + repeatElement(32, count: size))
            message.priority = number % 3
            if number % 7 == 0 { message.delay = .seconds(9) }
            if number % 11 == 0 { message.options.group = "g" }
            if case .sent(let id, _)? = log.apply(.send(message)) { ids.append(id) }
        }
        var options = ReceiveOptions()
        options.count = 5
        _ = log.apply(.receive(options))
        try #require(ids.count == 150 && log.service.payloads.blocks.count > 5)

        var listed: [JobView] = []
        for state in JobState.allCases {
            var after: UInt64? = 0
            while let start = after {
                let query = ServiceMessage.queues(.jobs(state, after: start, limit: 30), "a")
                var work = 0
                let bytes = try #require(log.service.answer(encoded: query, at: .zero, work: &work))
                guard case .jobs(let page, let next, _) = try QueueAnswer(decoding: bytes) else {
                    break
                }
                listed += page
                after = next
            }
        }
        #expect(
            listed.sorted { $0.id < $1.id }.map { QueueAnswer.job($0, at: .zero) }
                == ids.map { log.service.answer(.job($0), of: "a", at: .zero) })
    }
}
