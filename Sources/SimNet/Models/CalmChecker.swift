/// Until the first fault, a cluster keeps its leader, and no load makes a node fall behind. A request
/// to transfer the leadership is carried out only once.
package struct CalmChecker: Checker {
    package static let name = "calm"
    /// How many steps were checked before the first fault.
    package private(set) var exercised = 0

    /// The term in which all nodes first followed one leader.
    private var settledTerm: Term?
    /// The term in which each leadership transfer request was acted on.
    private var transferTerms: [UInt64: Term] = [:]

    package init() {}

    /// Checks a node that has taken a step, in a run that has had no fault and no transfer yet.
    package mutating func stepped(_ host: Int, of nodes: [Node]) throws(Violation) {
        let term = nodes[host].raft.term
        guard let settledTerm else {
            let isSettled = nodes.allSatisfy { $0.raft.leader != nil && $0.raft.term == term }
            return self.settledTerm = isSettled ? term : nil
        }
        exercised += 1
        try Self.require(
            term == settledTerm && nodes[host].raft.leader != nil,
            "\(nodes[host].configuration.id) gives up the leader of term \(settledTerm.rawValue), "
                + "although there was no fault")
        try Self.require(
            !nodes[host].core.lag.isBehind,
            "\(nodes[host].configuration.id) is not ready, although there was no fault")
    }

    /// A leader acts on an operator's transfer request. Only one term may act on each request.
    package mutating func transferStarted(_ request: UInt64, in term: Term) throws(Violation) {
        guard let first = transferTerms.updateValue(term, forKey: request), first != term else {
            return
        }
        throw Violation(
            Self.name,
            "the leader of term \(term.rawValue) starts a transfer, but that of \(first.rawValue) had done so"
        )
    }
}
