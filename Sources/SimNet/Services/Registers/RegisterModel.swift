/// A simple reference model of registers. Only committed entries change it.
package struct RegisterModel: Sendable {
    package private(set) var values = SortedMap<TextKey, RegisterValue>()
    /// The last version of each deleted register.
    private var removed = SortedMap<TextKey, UInt64>()

    package init() {}

    /// A register's version counts its writes.
    package mutating func apply(
        _ command: RegisterOperation, to key: TextKey, _ entry: ModelEntry
    ) -> ExpectedOutcome<RegisterAnswer> {
        let current = values[key] ?? RegisterValue()
        let next = entry.number(after: max(current.version, removed[key] ?? 0))
        switch command {
        case .set(let value): values[key] = RegisterValue(value: value, version: next)
        case .compareAndSet(let expected, let value):
            guard expected == current.version else { return .refused(.mismatch(current)) }
            values[key] = RegisterValue(value: value, version: next)
        case .remove(let expected):
            guard expected ?? current.version == current.version else {
                return .refused(.mismatch(current))
            }
            guard current.version > 0 else { return .refused(.absent) }
            values[key] = nil
            removed[key] = current.version
            return .done(.removed)
        }
        return .done(.written(version: next))
    }
}
