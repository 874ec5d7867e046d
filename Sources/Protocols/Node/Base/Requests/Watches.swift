/// Long polls: clients that wait until the answer to a query differs from the one they have.
///
/// ```
/// GET /lock/report               ──► held by ann, index 5512
/// GET /lock/report?index=5512&wait=60   ... 20 s later ann releases it ...  ──► free, index 77
/// ```
///
/// A watch costs nothing until an entry touches its key or it times out. It then becomes an
/// ordinary query. A watch of a prefix ends with any entry that touches a key below it, because
/// finding out whether its answer has changed costs as much as answering.
package struct Watches: Equatable, Sendable {
    package struct Watch: Equatable, Sendable {
        let query: ServiceMessage
        /// The fingerprint of the answer that the client has.
        let known: UInt64
        let isPrefix: Bool
        var caller: TextKey?

        var key: ServiceKey { ServiceKey(query.service, TextKey(query.key)) }
    }

    private(set) var table = OrderedMap<ConnectionID, Watch>()
    private(set) var byKey = OrderedMap<Pair<ServiceKey, ConnectionID>, Nothing>()
    /// The number of watches of each prefix, in any service.
    private(set) var prefixes = OrderedMap<TextKey, Int>()
    private(set) var deadlines = TimerHeap<Instant, ConnectionID>()
    /// The number of watches of each caller.
    private(set) var loads = CallerLoads()

    package static let maxWait = Interval.seconds(3_600)

    package var count: Int { table.count }
    var deadline: Instant? { deadlines.next }
    package var connections: [ConnectionID] { table.map(\.key) }

    /// The connection must not have a watch yet.
    mutating func add(_ watch: Watch, for connection: ConnectionID, until end: Instant) {
        precondition(!table.contains(connection), "a client waits for one change at a time")
        table[connection] = watch
        loads.change(watch.caller, waiting: 1)
        byKey[Pair(watch.key, connection)] = Nothing()
        deadlines.schedule(connection, at: end)
        count(watch, by: 1)
    }

    /// Ends the watch of a client, if it has one.
    package mutating func remove(_ connection: ConnectionID) -> Watch? {
        guard let watch = table.removeValue(forKey: connection) else { return nil }
        byKey.removeValue(forKey: Pair(watch.key, connection))
        deadlines.cancel(connection)
        loads.change(watch.caller, waiting: -1)
        count(watch, by: -1)
        return watch
    }

    private mutating func count(_ watch: Watch, by change: Int) {
        guard watch.isPrefix else { return }
        let prefix = watch.key.key
        let count = (prefixes[prefix] ?? 0) + change
        prefixes[prefix] = count > 0 ? count : nil
    }

    /// The clients that watch a prefix of one of these keys.
    func prefixWatchers(of changed: [ServiceKey]) -> [ConnectionID] {
        guard !prefixes.isEmpty else { return [] }
        var touched = OrderedMap<ServiceKey, Nothing>()
        for item in changed {
            for prefix in item.key.prefixes(in: prefixes) {
                touched[ServiceKey(item.service, prefix)] = Nothing()
            }
        }
        return touched.flatMap { watchers(of: $0.key) }.filter(\.watch.isPrefix).map(\.connection)
    }

    func watchers(of key: ServiceKey) -> [(connection: ConnectionID, watch: Watch)] {
        guard !table.isEmpty else { return [] }
        return byKey.secondKeys(of: key, from: ConnectionID(slot: 0, generation: 0))
            .compactMap { connection in table[connection].map { (connection, $0) } }
    }

    /// Leaves the end of a watch to a later tick.
    package mutating func expire(_ connection: ConnectionID, at now: Instant) {
        deadlines.schedule(connection, at: min(now, deadlines.time(of: connection) ?? now))
    }

    /// A client whose watch has timed out.
    package func overdue(_ now: Instant) -> ConnectionID? {
        deadlines.first.flatMap { $0.time <= now ? $0.id : nil }
    }

    package static func == (a: Watches, b: Watches) -> Bool { a.table == b.table }
}

extension ReplicatedState {
    /// The fingerprint of the query's current answer, computed so that the passage of time alone
    /// does not change it; see `Service.index(of:)`.
    public func fingerprint(of query: ServiceMessage) -> UInt64 { examine(query).fingerprint }

    fileprivate func examine(_ query: ServiceMessage) -> (fingerprint: UInt64, work: Int) {
        var work = 0
        let answer = services.answer(query, at: .zero, work: &work) ?? []
        work += services.work(of: query, answerBytes: answer.count)
        let index = services.type(of: query.service)?.index(of: answer)
        return (index ?? query.answered(answer).fingerprint, work)
    }
}

extension ServiceMessage {
    /// A 53-bit hash of the body, which fits in a JSON number.
    public var fingerprint: UInt64 {
        var digest = Digest()
        digest.combine(body)
        return digest.value >> 11
    }
}

extension NodeBase {
    /// Answers a query once its fingerprint differs from `known`, or after `wait`.
    package mutating func watch(
        _ query: ServiceMessage, known: UInt64, wait: Interval, for connection: ConnectionID
    ) {
        endWatch(of: connection)
        let caller = caller(of: connection)
        guard wait > .zero else { return read(query, for: connection, by: caller) }
        let (fingerprint, work) = state.examine(query)
        charge(work, to: connection)
        guard fingerprint == known else {
            return read(query, for: connection, by: caller, endsWatch: true)
        }
        let isPrefix = state.services.reach(of: query) == .prefix
        watches.add(
            Watches.Watch(query: query, known: known, isPrefix: isPrefix, caller: caller),
            for: connection,
            until: now + wait)
    }

    /// Answers the clients that watch these keys and whose answer is out of date.
    package mutating func wakeWatchers(of changed: [ServiceKey]) {
        guard watches.count > 0 else { return }
        for connection in watches.prefixWatchers(of: changed) {
            workSinceTick.entries += 1
            wake(connection)
        }
        for key in changed {
            // Most watchers of a key have the same query.
            var last: (query: ServiceMessage, fingerprint: UInt64)?
            for (connection, watch) in watches.watchers(of: key) where !watch.isPrefix {
                let now =
                    last?.query == watch.query
                    ? last?.fingerprint : state.fingerprint(of: watch.query)
                workSinceTick.entries += 1
                last = now.map { (watch.query, $0) }
                if now != watch.known { wake(connection) }
            }
        }
    }

    private mutating func wake(_ connection: ConnectionID) {
        if isReplyBudgetSpent {
            watches.expire(connection, at: now)
        } else {
            endWatch(of: connection)
        }
    }

    /// Turns the client's watch into an ordinary query.
    package mutating func endWatch(of connection: ConnectionID) {
        guard let watch = watches.remove(connection) else { return }
        workSinceTick.requests += Work.lateAnswer
        guard !hasLostAccess(connection) else {
            mark(.waitEndedWithToken)
            return refuse(watch.query, .unauthenticated, to: connection)
        }
        guard !isCutOff else { return refuse(watch.query, .unavailable, to: connection) }
        read(watch.query, for: connection, endsWatch: true)
    }
}
