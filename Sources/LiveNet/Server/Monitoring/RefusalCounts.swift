import LiveLoop
import LiveRoutes
import Protocols

/// How often each `Limit` has refused a request, for `/metrics`.
struct RefusalCounts {
    private var counts: [Limit: (total: Int, lastAt: Instant)] = [:]
    /// The queue whose worker each limit has refused last.
    var blockedQueues: [Limit: String] = [:]

    mutating func count(_ limit: Limit, at now: Instant) {
        counts[limit] = ((counts[limit]?.total ?? 0) + 1, now)
    }

    /// The limits that have refused anything, each with the time since it last did.
    func all(at now: Instant) -> [(limit: Limit, total: Int, age: Interval, queue: String?)] {
        guard !counts.isEmpty else { return [] }
        return Limit.allCases.compactMap { limit in
            counts[limit].map { (limit, $0.total, now - $0.lastAt, blockedQueues[limit]) }
        }
    }

    func write(to writer: inout JSONWriter, at now: Instant) {
        writer.field("refusals", objects: all(at: now)) { writer, item in
            writer.field("limit", item.limit.rawValue)
            if let queue = item.queue { writer.field("queue", queue) }
            writer.field("total", item.total)
            writer.field("seconds_ago", item.age.milliseconds / 1_000)
        }
    }

    /// The samples of `parley_refusals_total`.
    var samples: String {
        Limit.allCases.map {
            "parley_refusals_total{limit=\"\($0.rawValue)\"} \(counts[$0]?.total ?? 0)\n"
        }.joined()
    }
}

extension LiveNode {
    /// Counts a refusal that the state machine has not seen.
    func refuse(_ limit: Limit) -> HTTPResponse {
        refusals.count(limit, at: loop.now)
        return HTTPProblem(limit: limit).response
    }
}
