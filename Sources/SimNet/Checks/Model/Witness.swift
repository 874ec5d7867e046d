/// A replica that applies each entry before the model does, and keeps all blocks in memory.
///
/// Parley does not promise where an entry runs out of work, or which jobs share a block. The model
/// takes only those decisions from the witness, and computes all results itself. `RestoreChecker`
/// often replaces its state by one that is restored from a snapshot.
///
/// The model fails the run unless a decision is permitted:
/// - An entry leaves work to a later one only once it has reached `work-per-entry`.
/// - It ends fewer waits of a session than a slice allows only if it has passed a lock or a job to
///   another client.
/// - A `receive` gets fewer jobs than are ready only if they can be in too many blocks.
/// - Jobs are lost only if the entry gives up their block.
/// - A call's slot is unknown only if a slot is old enough to expire, or the calls so far could
///   have filled the table. The model forgets nothing, so it objects to any second execution.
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

extension Outcome {
    var answer: [UInt8]? { if case .answered(let answer) = self { answer } else { nil } }

    /// For the outcome of a bulk, its results so far. The first byte tells whether more follow.
    var bulkResults: [Bulk.Item]? {
        answer.flatMap { try? Bulk(decoding: Array($0.dropFirst())).items }
    }
}
