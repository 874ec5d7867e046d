// Names services: this command of chat must precede the proposals of the base, so no agent can submit it.

/// A leader's request to replace the history limits.
struct LimitsProposal: Equatable, Sendable {
    let term: Term
    let number: UInt64
}

// A leader whose settings differ from the history limits in the log replaces those before it appends
// any message. Otherwise limits that nobody has configured, such as the initial ones, could delete
// history.
extension NodeBase {
    /// The limits that this node must set as the leader; nil if the state has them.
    private var unappliedHistoryLimits: HistoryLimits? {
        guard raft.role == .leader, let configured = configuration.limits.history else {
            return nil
        }
        return configured == state.historyLimits ? nil : configured
    }

    /// Must precede the node's other proposals, after an election and once its session is open.
    mutating func proposeHistoryLimits() {
        guard session != nil, let limits = unappliedHistoryLimits else { return }
        if let last = maintenance.limitsProposal, last.term == raft.term,
            requests.commands.contains(last.number)
        {
            return
        }
        let number = submit(.chat(.setHistoryLimits(limits)))
        maintenance.limitsProposal = LimitsProposal(term: raft.term, number: number)
    }

    /// True if a forwarded command would overtake the limits, which wait for the leader's session.
    /// Its node proposes it again. A command without a session, such as one that opens a session,
    /// has no message.
    package func overtakesHistoryLimits(_ payload: [UInt8]) -> Bool {
        guard session == nil, unappliedHistoryLimits != nil else { return false }
        var reader = ByteReader(payload)
        return (try? RequestNumbering(ofCommand: &reader))?.session != SessionID(0)
    }
}
