/// A replica that applies each entry before the model does, and keeps all blocks in memory.
///
/// Parley does not promise where an entry runs out of work, or which jobs share a block. The model
/// takes only those decisions from the witness, and computes all results itself.
struct Witness: Sendable {
    private(set) var state: ReplicatedState
    /// Whether any job was ever sealed into a block.
    private(set) var hasSealedJobs = false
    private var effects: [StateEffect] = []

    init(limits: StateLimits) { state = ReplicatedState(limits: limits) }

    mutating func apply(_ entry: Entry, _ commands: [Command]) -> EntryChoices {
        var choices = EntryChoices()
        if case .giveUp(.payloads(let block))? = commands.first?.operation {
            choices.givenUpJobs = state.services.jobs(inBlock: block)
        }
        effects.removeAll(keepingCapacity: true)
        let report = state.apply(entry, into: &effects)
        hasSealedJobs = hasSealedJobs || report.marks.contains(.payloadsSealed)
        choices.hasSealedJobs = hasSealedJobs
        choices.reachesWorkLimit =
            report.work >= state.limits.workPerEntry && state.effectiveVersion.supports(.slices)
        guard choices.reachesWorkLimit || hasSealedJobs || state.limits.hasShortSlices else {
            return choices
        }
        for case .outcome(let session, let sequence, let outcome) in effects {
            choices.outcomes.append((CommandID(session: session, sequence: sequence), outcome))
        }
        return choices
    }
}

/// The points at which one entry may stop early, and whether it does.
///
/// The outcomes reveal most of these decisions. For the others the model guesses, and
/// `StateModel.apply` tries again with some guesses reversed until it agrees with the witness.
struct EntryChoices: Sendable {
    /// The entry may leave work to later ones.
    fileprivate(set) var reachesWorkLimit = false
    fileprivate(set) var hasSealedJobs = false
    /// The jobs in the block that the entry gives up.
    fileprivate(set) var givenUpJobs: PayloadUsers?
    /// Empty if the entry has no choices.
    fileprivate var outcomes: [(commandID: CommandID, outcome: Outcome)] = []
    /// The numbers of the guesses to reverse, ascending.
    var reversed: [Int] = []
    private(set) var guessCount = 0
    private var hasSpentWork = false

    /// An answer ends once its jobs are in this many blocks (decision 0040).
    static let blocksPerAnswer = 17

    /// The last outcome that the entry has for a command.
    func outcome(of commandID: CommandID) -> Outcome? {
        outcomes.last { $0.commandID == commandID }?.outcome
    }

    mutating func guess(_ likely: Bool) -> Bool {
        defer { guessCount += 1 }
        return likely != reversed.contains(guessCount)
    }

    /// Once this is true, it stays true for the rest of the entry.
    mutating func isWorkSpent() -> Bool {
        if reachesWorkLimit, !hasSpentWork { hasSpentWork = guess(false) }
        return hasSpentWork
    }

    /// True if a batch is left to a later entry.
    func postpones(_ commandID: CommandID) -> Bool {
        reachesWorkLimit && outcome(of: commandID) == nil
    }

    /// How many operations of a bulk have a result after this entry.
    func resultCount(of bulk: Bulk, _ commandID: CommandID) -> Int {
        guard reachesWorkLimit else { return bulk.items.count }
        return outcome(of: commandID)?.bulkResults?.count ?? bulk.items.count
    }

    /// True if a `receive` gets no more than these jobs, because they are in too many blocks.
    mutating func endsAnswer(after found: [Delivery], bytes: Int) -> Bool {
        guard hasSealedJobs, found.count + bytes / maximumSnapshotChunk >= Self.blocksPerAnswer
        else { return false }
        // The answer may be nested in a batch or a bulk. It begins with its length and first receipt.
        let head = QueueAnswer.received(found).encoded().prefix(2) + found[0].receipt.encoded()
        let answers = outcomes.lazy.compactMap(\.outcome.answer)
        return guess(answers.contains { $0.contains(subsequence: Array(head)) })
    }
}

extension StateLimits {
    /// True if a simulated node can have more waits than one entry ends.
    var hasShortSlices: Bool { itemsPerSlice < StateLimits().itemsPerSlice }
}

extension Outcome {
    var answer: [UInt8]? { if case .answered(let answer) = self { answer } else { nil } }

    /// For the outcome of a bulk, its results so far. The first byte tells whether more follow.
    var bulkResults: [Bulk.Item]? {
        answer.flatMap { try? Bulk(decoding: Array($0.dropFirst())).items }
    }
}
