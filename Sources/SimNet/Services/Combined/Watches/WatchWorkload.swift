/// Follows a value, a register or a prefix until the end of the run, as the libraries' iterators do.
///
/// It polls with the last `index`. A list of the cache has no values, so it then reads those that
/// have changed. The end of the faults does not interrupt a poll, and most polls would outlast the
/// run: only a node that wakes the watcher brings it to the current state.
package struct WatchWorkload: ServiceWorkload {
    /// The read of one key, or the watched list of a prefix.
    package let query: ServiceMessage
    private let wait: Interval
    /// Nil before the first answer.
    private var index: UInt64?
    /// The versions that the application has.
    private var versions = OrderedMap<TextKey, UInt64>()
    /// The keys of the last list whose values it lacks.
    private var unread: [String] = []
    /// The prefix has outgrown a page, and the application has not started another iterator.
    private var hasEnded = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        guard let watched = options.watched else { preconditionFailure("a watcher needs a query") }
        query = watched.query
        wait = watched.wait
    }

    /// `LivenessChecker` asks `isCurrent` instead.
    package var isSatisfied: Bool { true }
    package var isEndless: Bool { !hasEnded }

    /// True if the application has what `query` returns from this state.
    package func isCurrent(_ state: ReplicatedState) -> Bool {
        guard !hasEnded else { return true }
        guard index != nil, unread.isEmpty, let body = state.services.answer(query, at: .zero)
        else { return false }
        return SeenVersions(query.answer(body), to: query)?.present == versions
    }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        hasEnded = false
        return unread.isEmpty ? query : .cached(keys: unread)
    }

    package func poll(_ request: ServiceMessage) -> ClientRequest? {
        guard request == query else { return .service(request, request: nil) }
        return .watch(query, known: index ?? 0, wait: index == nil ? .zero : wait)
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        guard let seen = SeenVersions(answer, to: request) else {
            index = nil
            versions = OrderedMap()
            hasEnded = true
            return answer.answer(of: Cache.self) == .tooManyKeys
                || answer.answer(of: Registers.self) == .tooManyKeys
        }
        guard request == query else {
            let count = unread.count
            unread.removeAll { seen.version(of: TextKey($0)) != nil }
            for (key, version) in seen.present { versions[key] = version }
            return unread.count < count
        }
        index = answer.watchIndex
        let known = exchange(&versions, with: seen.present)
        guard query.service == Cache.number, query.keyListing != nil else { return true }
        for (key, version) in seen.present where known[key] != version {
            versions[key] = nil
            unread.append(key.text)
        }
        return true
    }
}

extension SimClient {
    /// Its workload, if the client is a watcher.
    package var watcher: WatchWorkload? {
        guard case .service(let client) = self, client.options.watched != nil else { return nil }
        return client.workload as? WatchWorkload
    }

    /// A query whose answer this client changes; nil unless it uses the cache or registers.
    package func drawWatchedQuery(_ prng: inout Prng) -> ServiceMessage? {
        guard case .service(let client) = self, !client.options.isScripted else { return nil }
        let key = prng.pick(client.options.keys)
        let prefix = prng.chance(1, in: 2) ? prng.pick([key, key, String(key.prefix(1)), ""]) : nil
        let page = KeyListing(isWatched: true)
        let ofCache = ServiceMessage(
            Cache.self, prefix ?? key, query: prefix == nil ? .value : .list(page))
        let ofRegisters = ServiceMessage(
            Registers.self, prefix ?? key, query: prefix == nil ? .value : .list(page))
        return [ofCache, ofRegisters].first { $0.service == client.service }
    }
}
