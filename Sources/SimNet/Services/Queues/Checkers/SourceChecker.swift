/// Each event of a room gets exactly one job from a source, in order, or else is covered by a gap
/// that comes before the room's later jobs.
///
/// At the end, the jobs that workers have seen and those still in the queue must add up to the rooms.
/// `GroupChecker` checks that they were delivered in the order of their IDs.
package struct SourceChecker: QueueHistoryChecker {
    package static let name = "sources"
    /// How many jobs and rooms were checked.
    package private(set) var exercised = 0

    private struct Job: Sendable {
        let kind: String
        let room: UniqueID
        let sequence: UInt64
        let revision: UInt64
        /// The number of events in a gap.
        let skipped: UInt64
        let endsRoom: Bool
    }

    /// What the jobs so far say about a room. A gap leaves open which kinds of events it had.
    private struct Position: Sendable {
        var sequence: ClosedRange<UInt64> = 0...0
        var revision: ClosedRange<UInt64> = 0...0
        var isDeleted = false
        var jobs: [Job] = []
    }

    package var pendingRequests: [OperationID: [QueueRequest]] = [:]
    private var lostJobs: Set<UInt64> = []
    private var hasUnreadableJob = false
    /// Those of `SourceWorkload.source`, by ID.
    private var jobs = OrderedMap<UInt64, Job>()
    /// The rooms when a node first had the source. Their jobs start there at the latest.
    private var start: OrderedMap<UniqueID, Position>?

    package init() {}

    package static func covers(_ queue: String) -> Bool { queue == SourceWorkload.queue }

    package mutating func stepped(_ id: NodeID, _ node: Node) {
        guard start == nil, node.base.state.services.followsRooms,
            Self.source(in: node.state) != nil
        else { return }
        var rooms = OrderedMap<UniqueID, Position>()
        for (id, room) in node.state.rooms.table {
            rooms[id] = Position(
                sequence: 0...room.history.lastSequence, revision: 0...room.history.revision)
        }
        start = rooms
    }

    package mutating func lost(jobs: [UInt64]) { lostJobs.formUnion(jobs) }

    package mutating func began(_ request: QueueRequest) {}

    package mutating func ended(
        _ request: QueueRequest, _ answer: QueueAnswer?, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard case .received(let deliveries)? = answer else { return }
        for delivery in deliveries {
            try add(delivery.receipt.message, delivery.body, group: delivery.details?.options.group)
        }
    }

    private mutating func add(_ id: UInt64, _ body: [UInt8]?, group: String?) throws(Violation) {
        if lostJobs.contains(id), body == Queues.lostBody { return hasUnreadableJob = true }
        let job = SourceJob(body)
        guard let room = UniqueID(job["room_id"]), group == room.description,
            let sequence = UInt64(job["sequence_number"]),
            let revision = UInt64(job["revision"])
        else { throw Violation(Self.name, "job \(id) is \(job), in group \(group ?? "")") }
        guard job["source"] == SourceWorkload.source else { return }
        jobs[id] = Job(
            kind: job["kind"], room: room, sequence: sequence, revision: revision,
            skipped: UInt64(job["skipped"]) ?? 0,
            endsRoom: job["kind"] == "room_deleted" || job["room_deleted"] == "true")
    }

    // MARK: The end of a run

    package mutating func finished(_ state: ReplicatedState) throws(Violation) {
        guard let source = Self.source(in: state), var rooms = start else { return }
        for job in state.jobs(in: SourceWorkload.queue) {
            try add(job.id, job.body, group: job.group)
        }
        // Nothing tells which event a lost job was about. `ModelChecker` knows.
        guard !hasUnreadableJob else { return }
        for (id, job) in jobs {
            exercised += 1
            // A room that is not in `start` is new, or was deleted just before.
            let isUnknown = job.kind != "room_created" && state.room(job.room) == nil
            var position =
                rooms[job.room]
                ?? (isUnknown ? Position(sequence: 0...1 << 30, revision: 0...1 << 30) : Position())
            try Self.require(
                Self.advance(&position, by: job),
                "job \(id) is \(job), and the room's previous one \(position.jobs.last as Any)")
            position.jobs.append(job)
            rooms[job.room] = position
        }
        let skipped = jobs.reduce(0) { $0 + Int($1.value.skipped) }
        try Self.require(
            source.jobs == jobs.count && (source.gaps > 0 || source.skipped == skipped),
            "\(source) has sent \(jobs.count) jobs, with gaps for \(skipped) events")
        for (id, _) in state.rooms.table where rooms[id] == nil { rooms[id] = Position() }
        // Each gap job that the source still owes excuses one room.
        var owed = source.gaps
        for (id, position) in rooms {
            do throws(Violation) {
                try Self.require(
                    position.isDeleted == (state.room(id) == nil),
                    "room \(id) is \(position.isDeleted ? "not " : "")deleted, although its last job is "
                        + "\(position.jobs.last as Any)")
                if let room = state.room(id) { try check(room.history, of: id, position) }
            } catch {
                guard owed > 0 else { throw error }
                owed -= 1
            }
        }
    }

    /// Returns false if the job cannot be the room's next one.
    private static func advance(_ position: inout Position, by job: Job) -> Bool {
        let before = position
        let isRevised = job.kind == "edited" || job.kind == "deleted"
        guard !before.isDeleted, before.revision.contains(job.revision &- (isRevised ? 1 : 0))
        else { return false }
        position.revision = job.revision...job.revision + job.skipped
        position.isDeleted = job.endsRoom
        if isRevised { return job.sequence <= before.sequence.upperBound }
        if job.kind == "gap" {
            position.sequence =
                before.sequence.lowerBound...before.sequence.upperBound + job.skipped
            return job.skipped > 0 && job.sequence <= before.sequence.upperBound + 1
        }
        position.sequence = job.sequence...job.sequence
        return before.sequence.contains(job.sequence &- (job.kind == "message" ? 1 : 0))
            && (job.kind != "room_created" || before.jobs.isEmpty)
    }

    /// A handler that reads what its jobs name ends up with the room's history.
    private mutating func check(_ history: History, of room: UniqueID, _ position: Position)
        throws(Violation)
    {
        exercised += 1
        try Self.require(
            position.sequence.contains(history.lastSequence)
                && position.revision.contains(history.revision),
            "room \(room) is at message \(history.lastSequence) and revision \(history.revision), "
                + "and its last job is \(position.jobs.last as Any)")
        let first = start?[room]?.revision.upperBound ?? 0
        for message in history.messages(changedAfter: first, limit: 1_000) {
            let isCovered = position.jobs.contains { job in
                guard job.kind == "gap" else {
                    return job.kind == (message.isDeleted ? "deleted" : "edited")
                        && job.sequence == message.sequence && job.revision == message.revision
                }
                return job.sequence <= message.sequence && job.revision < message.revision
                    && message.revision <= job.revision + job.skipped
            }
            try Self.require(isCovered, "no job covers the change of \(message) in room \(room)")
        }
    }

    private static func source(in state: ReplicatedState) -> JobSource? {
        state.source(SourceWorkload.source, of: SourceWorkload.queue)
    }
}
