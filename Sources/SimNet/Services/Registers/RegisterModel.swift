/// A simple reference model of registers. Only committed entries change it.
package struct RegisterModel: Sendable {
    package private(set) var values = SortedMap<TextKey, RegisterValue>()

    package init() {}

    /// A register's version counts its writes.
    package mutating func apply(
        _ command: RegisterOperation, to key: TextKey, _ entry: ModelEntry
    ) -> ExpectedOutcome<RegisterAnswer> {
        let current = values[key] ?? RegisterValue()
        let next = entry.number(after: current.version)
        switch command {
        case .set(let value): values[key] = RegisterValue(value: value, version: next)
        case .compareAndSet(let expected, let value):
            guard expected == current.version else { return .refused(.mismatch(current)) }
            values[key] = RegisterValue(value: value, version: next)
        }
        return .done(.written(version: next))
    }
}
