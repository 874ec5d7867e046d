/// The entry that the service models are applying, and the deferred answers that it produces.
public struct ModelEntry: Sendable {
    public var index = LogIndex.zero
    public var stamp = ClusterTime.zero
    public var downtime = Interval.zero
    public var calendarTime: ClusterTime { stamp + downtime }
    public var limits = StateLimits()
    /// The cluster version, which decides the rules.
    public var version = NodeConfiguration.newestVersion
    /// Answers to commands that were waiting.
    public var settled: [(commandID: CommandID, answer: [UInt8])] = []
    public var choices = EntryChoices()

    public init() {}

    /// A number that exceeds those of all earlier entries. A new cluster starts at 1.
    public var fence: UInt64 { index.rawValue }
    public func number(after last: UInt64) -> UInt64 { last + 1 }

    public mutating func settle<S: Service>(_ commandID: CommandID?, _: S.Type, _ answer: S.Answer)
    {
        guard let commandID else { return }
        settled.append((commandID, answer.encoded()))
    }
}

/// The expected outcome of a command.
public enum ExpectedOutcome<Answer: Sendable>: Sendable {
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
    public var encoded: ExpectedOutcome<[UInt8]> {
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
    public var id: CommandID { CommandID(session: session, sequence: sequence) }
}

extension ExpectedOutcome<[UInt8]> {
    /// The answer, if only one is possible.
    public var answer: [UInt8]? {
        switch self {
        case .done(let answer), .refused(let answer): answer
        case .rejected, .waiting, .deadlock: nil
        }
    }
}

/// Identifies a command by the session of its client or node and its sequence number.
public struct CommandID: Hashable, Sendable {
    public let session: SessionID
    public let sequence: UInt64

    public init(session: SessionID, sequence: UInt64) {
        self.session = session
        self.sequence = sequence
    }
}
