/// Identifies a command by the session of its client or node and its sequence number.
struct CommandID: Hashable, Sendable {
    let session: SessionID
    let sequence: UInt64
}

/// The entry that the service models are applying, and the deferred answers that it produces.
struct ModelEntry: Sendable {
    var index = LogIndex.zero
    var stamp = ClusterTime.zero
    var downtime = Interval.zero
    var calendarTime: ClusterTime { stamp + downtime }
    var limits = StateLimits()
    /// The cluster version, which decides the rules.
    var version = NodeConfiguration.newestVersion
    /// Answers to commands that were waiting.
    var settled: [(commandID: CommandID, answer: [UInt8])] = []
    var choices = EntryChoices()

    /// A number that exceeds those of all earlier entries. A new cluster starts at 1.
    var fence: UInt64 { index.rawValue }
    func number(after last: UInt64) -> UInt64 { last + 1 }

    mutating func settle<S: Service>(_ commandID: CommandID?, _: S.Type, _ answer: S.Answer) {
        guard let commandID else { return }
        settled.append((commandID, answer.encoded()))
    }
}

/// The expected outcome of a command.
enum ExpectedOutcome<Answer: Sendable>: Sendable {
    case done(Answer)
    /// The answer reports that the command had no effect.
    case refused(Answer)
    /// The command is not executed, and has no answer.
    case rejected(Refusal)
    /// The answer is deferred.
    case waiting
    /// The client would wait for itself. The payload is the wait-for graph, which may have several
    /// cycles; the answer names one of them.
    case deadlock([String: Set<String>])
}

extension ExpectedOutcome where Answer: Wire {
    var encoded: ExpectedOutcome<[UInt8]> {
        switch self {
        case .done(let answer): .done(answer.encoded())
        case .refused(let answer): .refused(answer.encoded())
        case .rejected(let refusal): .rejected(refusal)
        case .waiting: .waiting
        case .deadlock(let waitsFor): .deadlock(waitsFor)
        }
    }
}

extension Command {
    var id: CommandID { CommandID(session: session, sequence: sequence) }
}
