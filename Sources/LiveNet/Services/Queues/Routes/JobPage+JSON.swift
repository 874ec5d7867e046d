import LiveCodecs
import Protocols

extension JobPage {
    /// An upper bound for the JSON of a plain job, without its body and the name of its queue.
    private static let plainJobBytes = 400

    /// Appends the jobs as an array. A `Shape` reserves space twice for each of a job's 18 members,
    /// so a plain job is written in one piece instead.
    func appendJobs(of queue: String, to json: inout [UInt8]) {
        var name: [UInt8] = []
        queue.appendJSON(to: &name)
        json.reserveCapacity(
            json.count + bytes.count + (items.count + 1) * (Self.plainJobBytes + name.count))
        var body: [UInt8] = []
        json.list(items) { json, item in
            switch item {
            case .plain(let job):
                body.removeAll(keepingCapacity: true)
                body.append(bytes: bytes, in: job.body)
                // See `RawJSON.init(stored:)`.
                guard JSONSyntax.isValue(body) else {
                    return append(job.view(body: body), queue: queue, to: &json)
                }
                json.append(atMost: Self.plainJobBytes + name.count + body.count) {
                    $0.put(job, queue: name, body: body, at: time)
                }
            case .other(let job): append(job, queue: queue, to: &json)
            }
        }
    }

    private func append(_ job: JobView, queue: String, to json: inout [UInt8]) {
        QueueShapes.job.append(.init(queue: queue, job: job, now: time), to: &json)
    }
}

extension ByteCursor {
    /// Writes what `QueueShapes.job` would. `queue` and `body` are JSON.
    @inline(__always)
    fileprivate mutating func put(
        _ job: PlainJob, queue: [UInt8], body: [UInt8], at now: ClusterTime
    ) {
        put(#"{"id":""#)
        put(decimal: job.id)
        put(#"","queue":"#)
        put(queue)
        put(#","state":""#)
        put(utf8: job.state.name)
        put(#"","message":"#)
        put(body)
        put(#","deliveries":"#)
        put(decimal: UInt64(job.deliveries))
        put(#","attempts":"#)
        put(decimal: UInt64(job.attempts))
        put(#","priority":"#)
        put(decimal: UInt64(job.priority))
        put(#","group":null,"schedule":null,"scheduled_at":null,"age":"#)
        put(seconds: job.sentAt.until(now))
        put(#","started_ago":"#)
        if let start = job.startedAt { put(seconds: start.until(now)) } else { put("null") }
        put(#","finished_ago":null,"due_in":"#)
        if let end = job.dueAt { put(seconds: now.until(end)) } else { put("null") }
        put(#","error":null,"progress":null,"result":null,"history":[]}"#)
    }
}
