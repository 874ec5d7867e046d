/// How often each `Limit` has refused a request, for `/metrics`.
struct RefusalCounts {
    private var counts: [Limit: (total: Int, lastAt: Instant)] = [:]
    /// The queue whose worker each limit has refused last.
    var blockedQueues: [Limit: String] = [:]

    mutating func count(_ limit: Limit, at now: Instant) {
        counts[limit] = ((counts[limit]?.total ?? 0) + 1, now)
    }

    func write(to writer: inout JSONWriter, at now: Instant) {
        let reached = Limit.allCases.compactMap { limit in counts[limit].map { (limit, $0) } }
        writer.field("refusals", objects: reached) { writer, item in
            writer.field("limit", item.0.rawValue)
            if let queue = blockedQueues[item.0] { writer.field("queue", queue) }
            writer.field("total", item.1.total)
            writer.field("seconds_ago", (now - item.1.lastAt).milliseconds / 1_000)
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
        explainer.refusals.count(limit, at: loop.now)
        return HTTPProblem(limit: limit).response
    }
}
