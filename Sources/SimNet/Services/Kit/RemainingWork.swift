/// Something that must be finished once the faults have stopped, and how much of it is left.
package struct RemainingWork: Equatable, Sendable {
    /// The checker that reports it if it makes no progress.
    package let checker: String
    /// A noun phrase that stays the same while the amount changes: "unapplied entries at node2".
    package let subject: String
    package let amount: Int

    package init(_ subject: String, _ amount: Int, checker: String) {
        self.subject = subject
        self.amount = amount
        self.checker = checker
    }
}
