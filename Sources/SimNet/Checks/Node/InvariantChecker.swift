/// The invariants that the machines state in their `checkInvariants` methods hold between steps.
///
/// A broken invariant usually stays broken for a while, so samples suffice. The pause after a check
/// of a node's data grows with that data, which bounds the average cost per step.
package struct InvariantChecker: Checker {
    package static let name = "invariant"
    package var exercised: Int { result.count }

    private var result = Invariants()
    private var steps = 0
    private var nextDataCheck = 0

    package init() {}

    /// Counts a step. The period is prime, so that it does not follow the turns of the nodes.
    package mutating func isDue() -> Bool {
        steps += 1
        return steps % 7 == 0 && result.failure == nil
    }

    package mutating func check(_ node: Node, _ writer: @autoclosure () -> LogWriter?) -> Violation?
    {
        guard node.halted == nil else { return nil }
        node.checkInvariants(&result)
        if steps >= nextDataCheck {
            let before = result.count
            node.checkDataInvariants(&result)
            writer()?.checkInvariants(&result)
            nextDataCheck = steps + 64 + (result.count - before) / 2
        }
        guard let failure = result.failure else { return nil }
        return Violation(Self.name, "\(node.configuration.id) violates \(failure)")
    }
}
