/// A job without a group, a name, a time, a schedule, progress, a result or failures, like most jobs
/// of a backlog. It has the encoding of its `JobView`, but no references to allocate and count.
public struct PlainJob: Sendable {
    public let id: UInt64
    public let state: JobState
    public let deliveries, attempts, priority: UInt16
    public let sentAt: ClusterTime
    public let startedAt, dueAt: ClusterTime?
    /// A range of the bytes that accompany the job.
    public let body: Range<Int>
}

extension PlainJob {
    func write(to writer: inout ByteWriter, bodyIn bytes: [UInt8]) {
        writer.bytes.append(atMost: body.count + 80) {
            $0.put(varint: id)
            $0.put(byte: state.rawValue)
            $0.put(byte: 1)
            $0.put(varint: UInt64(body.count))
            $0.put(bytes, in: body)
            $0.put(signed: Int64(deliveries))
            $0.put(signed: Int64(attempts))
            $0.put(signed: Int64(priority))
            $0.put(fixed: 0 as UInt16)  // group, origin
            $0.put(signed: sentAt.nanoseconds)
            $0.put(time: startedAt)
            $0.put(byte: 0)  // finishedAt
            $0.put(time: dueAt)
            $0.put(fixed: 0 as UInt32)  // progress, result, isResultDropped, history
        }
    }

    /// Nil if the encoded `JobView` is not plain. The reader is then somewhere within it.
    @inline(__always)
    fileprivate static func read(from reader: inout ByteReader) throws(DecodeError) -> PlainJob? {
        let id = try reader.number()
        guard let state = JobState(rawValue: try reader.byte()), try reader.byte() == 1 else {
            return nil
        }
        let body = try reader.range()
        guard let deliveries = UInt16(exactly: try reader.signed()),
            let attempts = UInt16(exactly: try reader.signed()),
            let priority = UInt16(exactly: try reader.signed()),
            try reader.byte() == 0, try reader.byte() == 0
        else { return nil }
        let sentAt: ClusterTime = try reader.read()
        let startedAt: ClusterTime? = try reader.read()
        guard try reader.byte() == 0 else { return nil }
        let dueAt: ClusterTime? = try reader.read()
        guard try reader.fixed32() == 0 else { return nil }
        return PlainJob(
            id: id, state: state, deliveries: deliveries, attempts: attempts, priority: priority,
            sentAt: sentAt, startedAt: startedAt, dueAt: dueAt, body: body)
    }

    public func view(body: [UInt8]) -> JobView {
        var view = JobView(id: id, state: state, sentAt: sentAt)
        view.body = body
        view.deliveries = Int(deliveries)
        view.attempts = Int(attempts)
        view.priority = Int(priority)
        view.startedAt = startedAt
        view.dueAt = dueAt
        return view
    }
}

/// An encoded `QueueAnswer.jobs`, read without copying the bodies of plain jobs.
public struct JobPage: Sendable {
    /// One job of the page.
    public enum Item: Sendable {
        case plain(PlainJob)
        indirect case other(JobView)
    }

    public let bytes: [UInt8]
    public let items: [Item]
    public let next: UInt64?
    public let time: ClusterTime

    /// Nil for any other message.
    public init?(_ answer: ServiceMessage) {
        guard answer.body.first == QueueAnswer.jobsKind, answer.service == Queues.number,
            answer.isAnswer, let page = try? JobPage(decoding: answer.body)
        else { return nil }
        self = page
    }

    private init(decoding bytes: [UInt8]) throws(DecodeError) {
        var reader = ByteReader(bytes, in: 1..<bytes.count)
        let count = try reader.count(limit: reader.remaining)
        var items: [Item] = []
        items.reserveCapacity(count)
        for _ in 0..<count {
            let start = reader.offset
            if let job = try PlainJob.read(from: &reader) {
                items.append(.plain(job))
            } else {
                reader = ByteReader(bytes, in: start..<bytes.count)
                items.append(.other(try JobView(from: &reader)))
            }
        }
        self.bytes = bytes
        self.items = items
        next = try reader.read()
        time = try reader.read()
        try reader.finish()
    }
}

extension ByteCursor {
    @inline(__always)
    fileprivate mutating func put(signed number: Int64) {
        put(varint: UInt64(bitPattern: number << 1 ^ number >> 63))
    }

    @inline(__always)
    fileprivate mutating func put(time: ClusterTime?) {
        put(byte: time == nil ? 0 : 1)
        if let time { put(signed: time.nanoseconds) }
    }
}
