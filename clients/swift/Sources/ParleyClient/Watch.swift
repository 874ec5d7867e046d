extension Parley {
    /// The states of a key or a prefix: first the current one, and then one after each change.
    ///
    /// It may skip states, but always arrives at the current one, and never repeats the last. It
    /// waits out any outage, and throws only errors that a retry cannot cure. It ends when its task
    /// is canceled, or the client is closed. Each iteration is a watch of its own.
    public struct Watch<Element: Sendable>: AsyncSequence, Sendable {
        /// Has a request open only during `next`.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let watch: Watch
            var reader: WatchReader
            var last: Element?
            var hasEnded = false

            public mutating func next() async throws -> Element? {
                guard !hasEnded else { return nil }
                do {
                    return .some(try await nextChange())
                } catch {
                    hasEnded = true
                    if await reader.cluster.isClosed || Task.isCancelled { return nil }
                    throw error
                }
            }

            private mutating func nextChange() async throws -> Element {
                var backoff = Backoff()
                while true {
                    try Task.checkCancellation()
                    let start = now()
                    let (index, state) = try await watch.read(reader, last)
                    let isIndexNew = exchange(&reader.index, with: index) != index
                    if last.map({ watch.isSame($0, state) }) != true {
                        last = .some(state)
                        return state
                    }
                    // A response that comes early without news must not make the loop spin.
                    if !isIndexNew { try await reader.cluster.sleep(until: start + backoff.next()) }
                }
            }
        }

        let cluster: Cluster
        let isSame: @Sendable (Element, Element) -> Bool
        /// Polls once. It gets the last state, and returns the next with the index to wait on.
        let read: @Sendable (WatchReader, Element?) async throws -> (index: Int, state: Element)

        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(watch: self, reader: WatchReader(cluster: cluster))
        }
    }
}

/// Sends the requests of a watch, for as long as it takes.
struct WatchReader: Sendable {
    /// Shorter than the timeouts of proxies. It also bounds the wait on a dead connection.
    private static let wait = 30.0
    /// A node that hangs is left after this time and two probes.
    private static let probeInterval = 2.0

    let cluster: Cluster
    /// That of the last response.
    var index: Int?

    /// Reads a key or a list once its index differs. The first read does not wait, but names an
    /// index too, so that a list is complete or refused.
    func poll(_ id: String, _ name: String? = nil, prefix: String? = nil) async throws
        -> Parley.Answer
    {
        try await perform(allowing: name == nil ? 200 : 404) { isRetry in
            // After an outage, the cluster may be a restored one, in which the index means nothing.
            let wait = index == nil || isRetry ? 0 : Self.wait
            return try Request(id, name, ["prefix": prefix, "index": index ?? 0, "wait": wait])
        }
    }

    func perform(allowing status: Int = 200, _ makeRequest: (_ isRetry: Bool) throws -> Request)
        async throws -> Parley.Answer
    {
        var backoff = Backoff()
        var isRetry = false
        while true {
            var request = try makeRequest(isRetry)
            request.mayShare = false
            request.probeInterval = Self.probeInterval
            do {
                return try await cluster.perform(request).checked(allowing: status)
            } catch {
                // An error that is not the library's comes from the token function.
                let isRefused = [.other, .conflict].contains((error as? ParleyError)?.kind)
                guard !isRefused, !Task.isCancelled, await !cluster.isClosed else { throw error }
                if !isRetry { cluster.log("A watch is interrupted, and is retrying. \(error)") }
                isRetry = true
                try await cluster.sleep(until: now() + backoff.next())
            }
        }
    }
}
