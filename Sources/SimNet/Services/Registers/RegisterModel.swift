/// A simple reference model of registers. Only committed entries change it.
package struct RegisterModel: Sendable {
    package private(set) var values = SortedMap<TextKey, RegisterValue>()
    /// The version that each register had at its last removal. The model forgets none.
    private var removals = SortedMap<TextKey, UInt64>()

    package init() {}

    package mutating func apply(
        _ command: RegisterOperation, to key: TextKey, _ entry: ModelEntry
    ) -> ExpectedOutcome<RegisterAnswer> {
        let current = values[key] ?? RegisterValue()
        switch command {
        case .compareAndSet(let expected, _) where expected != current.version,
            .remove(let expected?) where expected != current.version:
            return .refused(.mismatch(current))
        case .set(let value), .compareAndSet(_, let value):
            let last = values[key]?.version ?? formerVersion(of: key, entry.limits)
            let next = entry.number(after: last)
            values[key] = RegisterValue(value: value, version: next)
            return .done(.written(version: next))
        case .remove:
            guard current.version > 0 else { return .refused(.absent) }
            values[key] = nil
            removals[key] = current.version
            return .done(.removed)
        }
    }

    /// A cluster remembers the removals with the highest versions. Any absent register may have had
    /// the highest of the others.
    private func formerVersion(of key: TextKey, _ limits: StateLimits) -> UInt64 {
        let forgotten = removals.values.sorted(by: >).dropFirst(limits.cacheRemovals).first
        return max(removals[key] ?? 0, forgotten ?? 0)
    }

    package func answer(_ query: RegisterQuery, of key: String, _ limits: StateLimits)
        -> RegisterAnswer
    {
        guard case .list(let listing) = query else {
            return .value(values[TextKey(key)] ?? RegisterValue())
        }
        let isShort = key.isEmpty && !listing.isWatched || listing.isStale
        let limit = isShort ? limits.cacheKeysPerPage : limits.keysPerPrefixPage
        var page: [NamedRegister] = []
        var bytes = 0
        for (name, content) in values
        where name.text.utf8.starts(with: key.utf8) && name >= TextKey(listing.after) {
            if page.count == limit || bytes >= limits.valueBytesPerAnswer {
                return listing.isWatched ? .tooManyKeys : .list(page, next: name.text)
            }
            page.append(NamedRegister(name.text, content))
            bytes += content.value.count
        }
        return .list(page, next: nil)
    }
}
