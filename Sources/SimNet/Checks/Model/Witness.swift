/// A replica that applies each entry before the model does, and keeps all blocks in memory.
///
/// Parley does not promise where an entry runs out of work, or which jobs share a block. The model
/// takes only those decisions from the witness, and computes all results itself. `RestoreChecker`
/// often replaces its state by one that is restored from a snapshot.
struct Witness: Sendable {
    var state: ReplicatedState
    /// Whether any job was ever sealed into a block.
    private(set) var hasSealedJobs = false
    /// The least that a recorded disk has ever allowed the table of calls.
    private var callBytes = Int.max
    private var effects = EntryEffects()

    init(limits: StateLimits) { state = ReplicatedState(limits: limits) }

    mutating func apply(_ entry: Entry, _ commands: [Command]) -> EntryChoices {
        var choices = EntryChoices()
        if case .giveUp(.payloads(let block))? = commands.first?.operation {
            choices.givenUpJobs = state.services.jobs(inBlock: block)
        }
        let members = commands.count == 1 && commands[0].changesMembers ? memberRows : nil
        let report = state.apply(entry, into: &effects)
        if let members, members != memberRows, let answer = memberAnswer(to: commands[0]) {
            choices.hasChangedMembersInVain = answer != .accepted
        }
        hasSealedJobs = hasSealedJobs || report.marks.contains(.payloadsSealed)
        choices.hasSealedJobs = hasSealedJobs
        if report.marks.contains(.diskRecorded) {
            for row in memberRows ?? [] { callBytes = min(callBytes, row.disk?.callBytes ?? .max) }
        }
        choices.callBytes = callBytes
        choices.reachesWorkLimit = report.work >= state.limits.workPerEntry
        choices.unexplainedStops = report.earlyStops[...]
        return choices
    }

    private var memberRows: [MemberRow]? { state.services.state(of: Members.self)?.rows }

    private func memberAnswer(to command: Command) -> MemberAnswer? {
        let outcome = state.sessions.table.read(command.session) { $0.outcomes[command.sequence] }
        return (outcome ?? nil)?.answer.flatMap { try? MemberAnswer(decoding: $0) }
    }
}

extension Command {
    fileprivate var changesMembers: Bool {
        if case .service(let message) = operation {
            message.service == Members.number
        } else {
            false
        }
    }
}

/// The decisions of one entry that the model takes from the witness.
struct EntryChoices: Sendable {
    fileprivate var reachesWorkLimit = false
    fileprivate var hasSealedJobs = false
    fileprivate(set) var callBytes = Int.max
    /// The jobs in the block that the entry gives up.
    fileprivate(set) var givenUpJobs: PayloadUsers?
    /// The witness's early stops, from the first one that the model has not reached or permitted.
    fileprivate(set) var unexplainedStops: ArraySlice<Int> = []
    /// The entry's command was refused, but has changed the members. They have no model.
    fileprivate(set) var hasChangedMembersInVain = false
    private var stopPointCount = 0

    /// An answer ends once its jobs are in this many blocks (decision 0040).
    static let blocksPerAnswer = 17

    /// Whether the entry stops at this point. Each call matches one of `AppliedEntry.stops(if:)`.
    mutating func stops(isPermitted: Bool) -> Bool {
        defer { stopPointCount += 1 }
        guard isPermitted, unexplainedStops.first == stopPointCount else { return false }
        unexplainedStops.removeFirst()
        return true
    }

    mutating func isWorkSpent() -> Bool { stops(isPermitted: reachesWorkLimit) }

    mutating func isNextJobUnread() -> Bool { stops(isPermitted: hasSealedJobs) }

    /// True if a `receive` gets no more than these jobs, because they are in too many blocks.
    mutating func endsAnswer(afterJobs count: Int, bytes: Int) -> Bool {
        let blocks = count + bytes / maximumSnapshotChunk
        return stops(isPermitted: hasSealedJobs && blocks >= Self.blocksPerAnswer)
    }
}

extension Outcome {
    var answer: [UInt8]? { if case .answered(let answer) = self { answer } else { nil } }

    /// For the outcome of a bulk, its results so far. The first byte tells whether more follow.
    var bulkResults: [Bulk.Item]? {
        answer.flatMap { try? Bulk(decoding: Array($0.dropFirst())).items }
    }
}
