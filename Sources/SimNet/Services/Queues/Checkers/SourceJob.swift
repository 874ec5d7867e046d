/// The data of a job that a source has sent.
struct SourceJob: Sendable, CustomStringConvertible {
    let description: String

    init(_ body: [UInt8]?) { description = String(decoding: body ?? [], as: UTF8.self) }

    /// The value of a field, without quotes; empty if there is none. Simulated names have no commas.
    subscript(name: Substring) -> String {
        let members = description.split(separator: ",").lazy.map {
            $0.split { "{}\":".contains($0) }
        }
        return String(members.first { $0.first == name }?.last ?? "")
    }
}

extension ReplicatedState {
    func source(_ id: String, of queue: String) -> JobSource? {
        if case .source(let source)? = answer(.source(id), of: queue) { source } else { nil }
    }

    /// The jobs in all states.
    func jobs(in queue: String) -> [JobView] {
        var jobs: [JobView] = []
        for kind in JobState.allCases {
            var after: UInt64? = 0
            while let last = after,
                case .jobs(let page, let next, _)? = answer(
                    .jobs(kind, after: last, limit: 100), of: queue)
            {
                jobs += page
                after = next
            }
        }
        return jobs
    }

    private func answer(_ query: QueueQuery, of queue: String) -> QueueAnswer? {
        services.state(of: Queues.self)?.answer(query, of: queue, at: .zero)
    }
}
