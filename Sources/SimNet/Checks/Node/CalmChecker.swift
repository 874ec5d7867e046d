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
    /// The nodes do not change; they are `inout` so that none is copied.
    package mutating func stepped(_ host: Int, of nodes: inout [Node]) throws(Violation) {
        func view(of host: Int) -> (id: NodeID, term: Term, hasLeader: Bool, isBehind: Bool) {
            lend(&nodes[host]) {
                ($0.configuration.id, $0.raft.term, $0.raft.leader != nil, $0.base.lag.isBehind)
            }
        }
        let count = nodes.count
        let node = view(of: host)
        guard let settledTerm else {
            let isSettled = (0..<count).map { view(of: $0) }.allSatisfy {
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
