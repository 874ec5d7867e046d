/// Until the first fault, a cluster keeps its leader, and no load makes a node fall behind. A request
/// to transfer the leadership is carried out only once.
package struct CalmChecker: Checker {
    package static let name = "calm"
    /// How many steps were checked before the first fault.
    package private(set) var exercised = 0

    /// What it needs to know of a node.
    package struct Status {
        let id: NodeID
        let term: Term
        let hasLeader: Bool
        let isBehind: Bool
    }

    /// This is no initializer, because that would take a copy of the node.
    package static func status(of node: Node) -> Status {
        Status(
            id: node.configuration.id, term: node.raft.term, hasLeader: node.raft.leader != nil,
            isBehind: node.base.lag.isBehind)
    }

    /// The term in which all nodes first followed one leader.
    private var settledTerm: Term?
    /// The term in which each leadership transfer request was acted on.
    private var transferTerms: [UInt64: Term] = [:]

    package init() {}

    /// Checks a node that has taken a step, in a run that has had no fault and no transfer yet.
    /// `all` has the status of every node.
    package mutating func stepped(_ node: Status, all: @autoclosure () -> [Status])
        throws(Violation)
    {
        guard let settledTerm else {
            let isSettled = all().allSatisfy {
                $0.hasLeader && $0.term == node.term
            }
            return self.settledTerm = isSettled ? node.term : nil
        }
        exercised += 1
        try Self.require(
            node.term == settledTerm && node.hasLeader,
            "\(node.id) gives up the leader of term \(settledTerm.rawValue), although there was no fault"
        )
        try Self.require(!node.isBehind, "\(node.id) is not ready, although there was no fault")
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
