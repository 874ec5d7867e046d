/// Writes values under keys of its own, until it has `fillBytes` or the cluster is full. Then it
/// overwrites them seven times, which grows the log but not the state.
///
/// Once faults stop, it reads all of them back for `CacheChecker`, and removes them.
package struct FillWorkload: ServiceWorkload {
    private static let maxKeys = 25
    private static let maxWrites = 8 * maxKeys

    private let options: WorkloadOptions
    private var planned: [ServiceMessage] = []
    /// The keys that may have a value.
    private var keys: [String] = []
    private var readKeys: [String] = []
    private var writes = 0
    private var wasFull = false
    private var isQuiescing = false

    package init(_ options: WorkloadOptions, _ id: ClientID) { self.options = options }

    package var isSatisfied: Bool { isQuiescing && keys.isEmpty }
    package var remainingOperations: Int { keys.count + keys.count { !readKeys.contains($0) } }
    package var plannedCount: Int { planned.count }
    /// True after a write has succeeded.
    package private(set) var hasFollowUp = false

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        self.isQuiescing = isQuiescing
        hasFollowUp = false
        if planned.isEmpty { planned = plan(operation, &prng) }
        return planned.removeFirst()
    }

    private mutating func plan(_ operation: Int, _ prng: inout Prng) -> [ServiceMessage] {
        if keys.isEmpty { keys = [options.keys[0]] }
        if isQuiescing {
            let unread = keys.filter { !readKeys.contains($0) }.map { ServiceMessage.cached($0) }
            return unread.isEmpty ? keys.map { .cache($0, .remove(ifVersion: nil)) } : unread
        }
        guard writes < Self.maxWrites else { return [.cached(prng.pick(keys))] }
        return (operation..<operation + prng.pick([1, 1, 3, 12])).map { number in
            let isNew = keys.count < Self.maxKeys && !wasFull
            if isNew { keys.append("\(keys[0]).\(keys.count)") }
            let key = keys[isNew ? keys.count - 1 : number % keys.count]
            let text = "\(key).\(number)".padded(toAbout: options.fillBytes / Self.maxKeys, &prng)
            return .cache(key, .put(options.value(text), ifVersion: nil, life: nil))
        }
    }

    package mutating func foundClusterFull() { wasFull = true }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        switch (request.command(to: Cache.self), answer.answer(of: Cache.self)) {
        case (.put?, .written?):
            writes = writes + 1
            hasFollowUp = true
        case (.remove?, _?): keys.removeAll { $0 == request.key }
        case (nil, _?): if isQuiescing { readKeys.append(request.key) }
        default: return false
        }
        return true
    }
}
