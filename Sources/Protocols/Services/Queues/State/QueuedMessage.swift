/// A message in a queue.
///
/// The counts are narrow, and rarely used fields are stored out of line. `MessageTable` packs most
/// messages of a long queue into blocks.
struct QueuedMessage: Equatable, Sendable {
    var body: Payload
    let sentAt: ClusterTime
    /// Nil for a plain message that has never failed.
    private var boxedDetails: Box<JobDetails>?
    /// When the latest delivery began. Not recorded under `OldRule.plainMessages`.
    var startedAt: ClusterTime?
    let priority: Int16
    let attempts: Int16
    var deliveries: Int16 = 0
    /// It is in flight, and its worker has not confirmed the delivery.
    var isProvisional = false
    /// `leaseDuration`, or zero. In this form it fits into the padding.
    private var leaseMilliseconds: UInt32 = 0
    var state = State.ready {
        didSet {
            isProvisional = false
            leaseMilliseconds = 0
        }
    }

    /// Precedes the duration of the lease in a snapshot.
    private static var leaseMarker: UInt8 { 0x41 }

    /// The size of a packed message without its content. The state and the history without its
    /// errors add nothing to it, so that failures cannot grow a full state.
    private static var overhead: QueueSize { QueueSize(estimated: 56, nominal: 300) }
    /// The additional memory of a loose message.
    static let looseBytes = 104

    enum State: Wire {
        /// Ready since it was sent. Under `OldRule.plainMessages`, every ready message is.
        case ready
        case delayed(until: ClusterTime)
        /// The delivery number and the command that received it; `noCommand` once the worker has
        /// extended the visibility timeout.
        case inFlight(UInt64, Ticket, until: ClusterTime)
        case dead
        /// Ready after a delay or a delivery.
        case requeued(since: ClusterTime)
        case done(until: ClusterTime)

        /// The state of a message that becomes ready with this entry, after the delay.
        @inline(__always)
        static func ready(after delay: Interval = .zero, _ entry: borrowing AppliedEntry) -> State {
            if delay > .zero { return .delayed(until: entry.stamp + delay) }
            return entry.hasJobs ? .requeued(since: entry.stamp) : .ready
        }

        func write(to writer: inout ByteWriter) {
            switch self {
            case .ready: writer.write(byte: 0)
            case .delayed(let end): writer.write(kind: 1, end)
            case .inFlight(let delivery, let ticket, let end):
                writer.write(kind: 2, delivery, ticket, end)
            case .dead: writer.write(byte: 3)
            case .requeued(let start): writer.write(kind: 4, start)
            case .done(let end): writer.write(kind: 5, end)
            }
        }

        init(from reader: inout ByteReader) throws(DecodeError) {
            switch try reader.byte() {
            case 0: self = .ready
            case 1: self = .delayed(until: try reader.read())
            case 2: self = .inFlight(try reader.read(), try reader.read(), until: try reader.read())
            case 3: self = .dead
            case 4: self = .requeued(since: try reader.read())
            case 5: self = .done(until: try reader.read())
            default: throw .malformed
            }
        }
    }
}

extension QueuedMessage {
    /// The message must be valid.
    @inline(__always)
    init(_ new: __shared NewMessage, origin: JobOrigin?, at stamp: ClusterTime) {
        let at = new.delay > .zero ? new.at : nil
        var details: Box<JobDetails>?
        if !new.options.isDefault || origin != nil || !new.jobKey.isEmpty || at != nil
            || new.trace.isSome
        {
            details = Box(
                JobDetails(
                    options: new.options, origin: origin, name: new.jobKey, at: at, trace: new.trace
                ))
        }
        self.init(
            body: .inline(new.body), sentAt: stamp, boxedDetails: details,
            priority: Int16(new.priority), attempts: Int16(Queues.resolved(attempts: new.attempts)),
            state: new.delay > .zero ? .delayed(until: stamp + new.delay) : .ready)
    }

    var hasDetails: Bool { boxedDetails.isSome }

    var details: JobDetails {
        get { boxedDetails?.value ?? JobDetails() }
        _modify {
            var box = boxedDetails.take() ?? Box(JobDetails())
            defer { boxedDetails = box }
            yield &box.value
        }
    }

    /// Nil if the message belongs to no group. A name implies one, unless the sender chose another.
    var group: TextKey? {
        guard let group = boxedDetails?.value.options.group else { return nil }
        if !group.isEmpty { return TextKey(group) }
        return name.isEmpty ? nil : TextKey("\0" + name)
    }

    @inline(__always) var name: String { boxedDetails?.value.name ?? "" }
    @inline(__always) var at: WallTime? { boxedDetails?.value.at }

    /// The size of the body, and of the names and data in the details.
    @inline(__always) private var contentBytes: Int {
        body.count + (boxedDetails?.value.contentBytes ?? 0)
    }

    @inline(__always) var result: Payload? { boxedDetails?.value.result }

    /// The part of `contentBytes` that takes no memory here, because it is sealed.
    @inline(__always) private var savedBytes: Int { body.savedBytes + (result?.savedBytes ?? 0) }

    /// A large message is never packed.
    var isLarge: Bool { contentBytes - savedBytes > PackedValue.maxContentBytes }

    @inline(__always) var size: QueueSize {
        let content = contentBytes
        let inline = content - savedBytes
        var size = Self.overhead + QueueSize(estimated: inline, nominal: content)
        if inline > PackedValue.maxContentBytes { size.estimated += Self.looseBytes }
        if let overhead = boxedDetails?.value.overhead { size += overhead }
        return size
    }

    /// When the latest delivery reaches the job's time limit; nil if there is none.
    var deadline: ClusterTime? {
        guard let limit = boxedDetails?.value.options.timeLimit, limit > .zero else { return nil }
        return startedAt.map { max($0, boxedDetails?.value.blockedAt ?? $0) + limit }
    }

    /// What a renewal without a duration repeats. Nil unless the message is in flight, and for a
    /// lease from before `ClusterFeature.repeatedLeases`.
    @inline(__always) var leaseDuration: Interval? {
        get { leaseMilliseconds == 0 ? nil : .milliseconds(Int64(leaseMilliseconds)) }
        set { leaseMilliseconds = UInt32(clamping: newValue?.milliseconds ?? 0) }
    }

    /// Hides the message until `end`, or until its time limit if that comes first.
    mutating func lease(_ delivery: UInt64, to ticket: Ticket, until end: ClusterTime) {
        state = .inFlight(delivery, ticket, until: min(end, deadline ?? end))
    }

    var deliveryDetails: DeliveryDetails {
        DeliveryDetails(
            attempts: Int(attempts), options: boxedDetails?.value.options ?? JobOptions(),
            origin: boxedDetails?.value.origin, name: name, trace: boxedDetails?.value.trace)
    }

    var jobState: JobState {
        switch state {
        case .ready, .requeued: .ready
        case .delayed: .delayed
        case .inFlight: .active
        case .dead: .dead
        case .done: .done
        }
    }

    @inline(__always) private var dueAt: ClusterTime? {
        switch state {
        case .delayed(let end), .inFlight(_, _, let end), .done(let end): end
        case .ready, .requeued, .dead: nil
        }
    }

    /// The message must have no details.
    @inline(__always)
    func plainJob(_ number: UInt64, body: Range<Int>) -> PlainJob {
        PlainJob(
            id: number, state: jobState, deliveries: UInt16(deliveries), attempts: UInt16(attempts),
            priority: UInt16(priority), sentAt: sentAt, startedAt: startedAt, dueAt: dueAt,
            body: body)
    }

    /// The job without its body. A sealed or large result is empty, which no JSON value is.
    func view(_ number: UInt64) -> JobView {
        var view = JobView(id: number, state: jobState, sentAt: sentAt)
        view.deliveries = Int(deliveries)
        view.attempts = Int(attempts)
        view.priority = Int(priority)
        view.startedAt = startedAt
        view.dueAt = dueAt
        guard let details = boxedDetails?.value else { return view }
        view.group = details.options.group
        view.origin = details.origin
        view.name = details.name
        view.at = details.at
        view.finishedAt = details.finishedAt
        view.progress = details.progress
        view.result = details.result.map {
            $0.count > Queues.maxQuotedResultBytes ? [] : $0.bytes ?? []
        }
        view.isResultDropped = details.isResultDropped
        view.history = details.history
        return view
    }

    // MARK: Snapshots

    /// True if the encoding of older cluster versions would lose something.
    var isExtended: Bool { startedAt != nil || hasDetails || leaseMilliseconds > 0 }

    func write(to writer: inout ByteWriter) {
        writer.write(fields: body, Int(priority), Int(attempts), sentAt, Int(deliveries), state)
        if isProvisional { writer.write(byte: addedFieldsMarker) }
        if let leaseDuration { writer.write(kind: Self.leaseMarker, leaseDuration) }
        if isExtended { writer.write(fields: startedAt, boxedDetails?.value) }
    }

    init(from reader: inout ByteReader, isExtended: Bool) throws(DecodeError) {
        func count(_ value: Int, in range: ClosedRange<Int>) throws(DecodeError) -> Int16 {
            guard range.contains(value) else { throw .malformed }
            return Int16(value)
        }
        body = try reader.read()
        priority = try count(reader.read(), in: Queues.priorities)
        attempts = try count(reader.read(), in: Queues.attempts)
        sentAt = try reader.read()
        deliveries = try count(reader.read(), in: 0...Queues.attempts.upperBound)
        state = try reader.read()
        guard isExtended else { return }
        isProvisional = reader.hasAddedFields()
        if reader.hasAddedFields(Self.leaseMarker) {
            let duration = try Interval(from: &reader)
            guard jobState == .active, duration <= Queues.maxDelay else { throw .malformed }
            leaseDuration = duration
        }
        startedAt = try reader.read()
        if let details = try JobDetails?(from: &reader) { boxedDetails = Box(details) }
        guard self.isExtended, !isProvisional || jobState == .active else { throw .malformed }
    }
}

/// The form of a message in a `PackedMap`. It exists only in memory, so it may change.
extension QueuedMessage: Unpackable {
    func pack(into writer: inout ByteWriter) {
        writer.write(fields: state, sentAt, Int(priority), Int(attempts), Int(deliveries))
        writer.write(fields: startedAt, hasDetails)
        if case .inFlight = state { writer.write(fields: isProvisional, UInt64(leaseMilliseconds)) }
        boxedDetails?.value.write(to: &writer)
        body.write(to: &writer)
    }

    init(_ packed: PackedValue) { self = packed.decode { try QueuedMessage(unpacking: &$0) } }

    /// The message with an empty body, and the place of its actual body.
    @inline(__always)
    static func split(_ packed: PackedValue) -> (head: QueuedMessage, body: PayloadSlice) {
        packed.decode { reader in
            let head = try QueuedMessage(unpacking: &reader, readsBody: false)
            return (head, try PayloadSlice(from: &reader))
        }
    }

    private init(unpacking reader: inout ByteReader, readsBody: Bool = true) throws(DecodeError) {
        state = try reader.read()
        sentAt = try reader.read()
        priority = Int16(try reader.signed())
        attempts = Int16(try reader.signed())
        deliveries = Int16(try reader.signed())
        startedAt = try reader.read()
        let hasDetails = try reader.flag()
        if case .inFlight = state {
            isProvisional = try reader.flag()
            leaseMilliseconds = UInt32(truncatingIfNeeded: try reader.number())
        }
        if hasDetails { boxedDetails = Box(try JobDetails(from: &reader)) }
        body = readsBody ? try Payload(from: &reader) : .inline([])
    }

    static func state(of packed: PackedValue) -> State { packed.decode { try State(from: &$0) } }
}

/// The fields of a message that most messages do not need.
struct JobDetails {
    var options = JobOptions()
    var origin: JobOrigin?
    /// See `NewMessage.name`.
    var name = ""
    /// See `NewMessage.at`. Nil once the delay has ended.
    var at: WallTime?
    var trace: TraceContext?
    /// Sorts the jobs of a group: the job's own number, or a later one if it was a dead letter.
    var order: UInt64 = 0
    /// The place of a group's first job in the line for workers; nil for the jobs behind it.
    var turn: UInt64?
    /// The job with the same name, or its hold, that must end before this one gets a turn.
    var predecessor: UInt64?
    /// When a worker last reported that it waits for room. Only for a job with a time limit.
    var blockedAt: ClusterTime?
    var finishedAt: ClusterTime?
    var progress: [UInt8]?
    var result: Payload?
    var isResultDropped = false
    var history: [FailedDelivery] = []

    /// Charged for a job with options, an origin, a name, a time or a trace, when it is sent.
    var overhead: QueueSize {
        if !name.isEmpty || at != nil { return QueueSize(200) }
        guard !options.isDefault || origin != nil || trace.isSome else { return QueueSize() }
        return QueueSize(estimated: options.group.isEmpty ? 24 : 112, nominal: 200)
    }

    /// The names of a group and of the job count more than once, because the index has copies.
    var contentBytes: Int {
        let names = 2 * options.group.utf8.count + (origin?.schedule.utf8.count ?? 0)
        let errors = history.reduce(0) { $0 + $1.textBytes }
        let data = (progress?.count ?? 0) + (result?.count ?? 0) + (trace?.byteCount ?? 0)
        return names + 3 * name.utf8.count + errors + data
    }

    mutating func record(_ failure: FailedDelivery) {
        for index in history.indices where failure.trace != nil { history[index].trace = nil }
        history.append(failure)
        if history.count > Queues.maxHistory { history.removeFirst() }
    }
}

extension JobDetails: Wire {
    func write(to writer: inout ByteWriter) {
        options.write(to: &writer)
        if let trace { writer.write(kind: traceMarker, trace) }
        if !name.isEmpty || at != nil { writer.write(kind: addedFieldsMarker, name, at) }
        if let predecessor { writer.write(kind: addedFieldsMarker, predecessor) }
        writer.write(fields: origin, order, turn)
        if let blockedAt { writer.write(kind: addedFieldsMarker, blockedAt) }
        writer.write(fields: finishedAt, progress, result, isResultDropped, history)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        options = try reader.read()
        if reader.hasAddedFields(traceMarker) { trace = try TraceContext(from: &reader) }
        if reader.hasAddedFields() {
            name = try reader.read()
            at = try reader.read()
            if !name.isEmpty, reader.hasAddedFields() { predecessor = try UInt64(from: &reader) }
        }
        origin = try reader.read()
        order = try reader.read()
        turn = try reader.read()
        if reader.hasAddedFields() { blockedAt = try ClusterTime(from: &reader) }
        finishedAt = try reader.read()
        progress = try reader.read()
        result = try reader.read()
        isResultDropped = try reader.read()
        history = try reader.values(limit: Queues.maxHistory)
        guard (try? options.validate()) != nil else { throw .malformed }
    }
}
