/// How much of a shared pool each caller holds.
package struct OwnerTotals: Equatable, Sendable {
    private var totals = OrderedMap<TextKey, Int>()

    package init() {}

    package subscript(owner: String) -> Int { totals[TextKey(owner)] ?? 0 }

    /// The caller who holds the most. Takes linear time.
    package var largest: String? { totals.max { $0.value < $1.value }?.key.text }

    /// Charges an owner, or credits it if `amount` is negative. Usage without an owner is not
    /// counted.
    package mutating func add(_ amount: Int, to owner: String?) {
        guard let owner else { return }
        let total = self[owner] + amount
        totals[TextKey(owner)] = total == 0 ? nil : total
    }
}
