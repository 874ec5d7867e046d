/// No client stores a computed value if its key was written or deleted while it computed that value.
///
/// A change that began after a miss was answered, and ended before the value was sent, happened while
/// the loader ran. Whether it left a value, removed one or found none makes no difference.
package struct LoadChecker: RequestChecker {
    package static let name = "loads"
    /// How many loads were overtaken by a change.
    package private(set) var exercised = 0

    package struct PendingRequest: Sendable {
        let key: String
        /// Nil for a read.
        let command: CacheCommand?
        /// Its position among all requests.
        let number: Int
        /// A change that has made the value of this `fill` stale.
        var overtakenBy: CacheCommand?
    }

    private struct KeyState: Sendable {
        /// For each version, how many requests had begun when a miss first reported it.
        var misses: [UInt64: Int] = [:]
        /// Of the confirmed changes, the one that began last.
        var lastChange: PendingRequest?
    }

    package var pendingRequests: [OperationID: PendingRequest] = [:]
    private var keys: [String: KeyState] = [:]
    /// The names in `keys`, in the order of their first miss.
    private var missedKeys: [String] = []
    private var requestCount = 0

    package init() {}

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        guard request.service == Cache.number else { return nil }
        requestCount += 1
        var pending = PendingRequest(
            key: request.key, command: request.command(to: Cache.self), number: requestCount)
        if case .fill(_, let version, _, _)? = pending.command, let state = keys[request.key],
            let missedAt = state.misses[version], let change = state.lastChange,
            change.number > missedAt
        {
            pending.overtakenBy = change.command
        }
        return pending
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        guard let answer = answer?.answer(of: Cache.self) else { return }
        if let change = pending.overtakenBy {
            exercised += 1
            if case .written = answer {
                throw Violation(
                    Self.name,
                    "client \(client.rawValue) has stored \(pending.key), although \(change) "
                        + "followed its miss")
            }
        }
        switch answer {
        case .missed(let version) where keys[pending.key]?.misses[version] == nil:
            if keys[pending.key] == nil { missedKeys.append(pending.key) }
            keys[pending.key, default: KeyState()].misses[version] = requestCount
        case .written, .removed, .incremented: record(pending, asChangeOf: pending.key)
        case .absent:
            if case .remove? = pending.command { record(pending, asChangeOf: pending.key) }
        case .prefixRemoved:
            for key in missedKeys where TextKey(key).isUnder(TextKey(pending.key)) {
                record(pending, asChangeOf: key)
            }
        default: break
        }
    }

    private mutating func record(_ change: PendingRequest, asChangeOf key: String) {
        // Before the first miss of a key, nobody can be loading it.
        guard let state = keys[key], change.number > state.lastChange?.number ?? 0 else { return }
        keys[key]?.lastChange = change
    }
}
