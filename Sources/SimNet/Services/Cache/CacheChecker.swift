/// No client reads a value that was replaced or removed before the read began.
///
/// Versions order all writes to the cache, so each answer is compared with the highest version that
/// any client had received when the request began.
package struct CacheChecker: RequestChecker {
    package static let name = "freshness"
    /// How many answers were compared.
    package private(set) var exercised = 0

    package struct PendingRequest: Sendable {
        var key: String
        /// Nil for a read.
        var command: CacheCommand?
        /// The highest version that any client had received when the request began.
        var knownVersion: UInt64
    }

    private struct KeyState: Sendable {
        /// The highest version that any client has received, for a write or a removal.
        var knownVersion: UInt64 = 0
        /// The values that clients have received, by version.
        var values: [UInt64: [UInt8]] = [:]
        /// All values that may have been written.
        var contents: Set<[UInt8]> = []
        /// It may also hold a sum.
        var isCounter = false
        /// How many unanswered requests remove the value or write one that expires. They may take
        /// effect at any time.
        var pendingRemovals = 0
        /// The highest version of a removal or of a value that expires.
        var lastRemoval: UInt64 = 0
    }

    package var pendingRequests: [OperationID: PendingRequest] = [:]
    private var keys: [String: KeyState] = [:]

    package init() {}

    package mutating func onRequest(_ request: ServiceMessage, at now: Instant) -> PendingRequest? {
        // `ModelChecker` covers the keys that batches write.
        guard request.service == Cache.number, !BatchKeys.pair.contains(request.key) else {
            return nil
        }
        let command = request.command(to: Cache.self)
        if let value = command?.bytes {
            keys[request.key, default: KeyState()].contents.insert(value)
        }
        if case .increment? = command { keys[request.key, default: KeyState()].isCounter = true }
        if command?.removesValue == true {
            keys[request.key, default: KeyState()].pendingRemovals += 1
        }
        return PendingRequest(
            key: request.key, command: command, knownVersion: keys[request.key]?.knownVersion ?? 0)
    }

    package mutating func onAnswer(
        _ answer: ServiceMessage?, to pending: PendingRequest, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if pending.command?.removesValue == true { keys[pending.key]?.pendingRemovals -= 1 }
        guard let answer = answer?.answer(of: Cache.self) else { return }
        exercised += 1
        var keyState = keys[pending.key] ?? KeyState()
        func check(_ condition: Bool, _ what: String) throws(Violation) {
            try Self.require(
                condition,
                "client \(client.rawValue), \(pending.key): \(what), and version \(pending.knownVersion) was "
                    + "known before")
        }
        switch answer {
        case .value(let value, _):
            try check(value.version >= pending.knownVersion, "read version \(value.version)")
            try check(
                keyState.contents.contains(value.bytes)
                    || keyState.isCounter
                        && Int(String(decoding: value.bytes, as: UTF8.self)) != nil,
                "read \(value), which nobody wrote")
            try check(
                keyState.values[value.version] ?? value.bytes == value.bytes,
                "read \(value), but that version was \(keyState.values[value.version] as Any)")
            keyState.values[value.version] = value.bytes
            keyState.knownVersion = max(keyState.knownVersion, value.version)
        case .absent, .missed, .changed(version: 0):
            try check(
                pending.knownVersion == 0 || keyState.pendingRemovals > 0
                    || keyState.lastRemoval >= pending.knownVersion,
                "found nothing")
        case .changed(let version):
            try check(version >= pending.knownVersion, "conflicted with version \(version)")
            keyState.knownVersion = max(keyState.knownVersion, version)
        case .written(let version):
            try check(version > pending.knownVersion, "wrote version \(version)")
            if case .put(_, let expected?, _, _)? = pending.command, expected > 0 {
                try check(
                    pending.knownVersion <= expected,
                    "wrote version \(version) over expected version \(expected)")
            }
            keyState.values[version] = pending.command?.bytes
            if pending.command?.removesValue == true {
                keyState.lastRemoval = max(keyState.lastRemoval, version)
            }
            keyState.knownVersion = max(keyState.knownVersion, version)
        case .removed(let version):
            try check(version > pending.knownVersion, "removed as version \(version)")
            keyState.lastRemoval = max(keyState.lastRemoval, version)
            keyState.knownVersion = max(keyState.knownVersion, version)
        case .incremented(let sum, let version, let life):
            try check(version > pending.knownVersion, "incremented to version \(version)")
            keyState.values[version] = Array("\(sum)".utf8)
            if life != nil { keyState.lastRemoval = max(keyState.lastRemoval, version) }
            keyState.knownVersion = max(keyState.knownVersion, version)
        case .current, .list, .notInteger, .overflow, .outdated, .touched, .values, .tooManyKeys,
            .prefixRemoved, .evicted:
            break
        }
        keys[pending.key] = keyState
    }
}

extension CacheCommand {
    /// True if the command removes the value, immediately or through expiry.
    fileprivate var removesValue: Bool {
        switch self {
        case .put(_, _, let life, _), .fill(_, _, let life, _), .touch(let life): life != nil
        // A sum expires when the value before it would have.
        case .remove, .increment, .removePrefix, .evict: true
        }
    }
}
