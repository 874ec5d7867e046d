// The clients that watch what others change.
extension Workload {
    /// Each watches a key or a prefix of one of `others`. There are none unless those use the cache or
    /// registers.
    static func watchers(of others: [SimClient], _ run: Options, _ seed: UInt64) -> [SimClient] {
        let nodes = (1...run.nodes).map { NodeID(UInt32($0)) }
        var clients: [SimClient] = []
        for number in others.count..<others.count + run.load.watchers {
            var prng = Stream.client(number).prng(seed)
            let queries = others.compactMap { $0.drawWatchedQuery(&prng) }
            guard !queries.isEmpty else { break }
            let query = prng.pick(queries)
            var options = WorkloadOptions()
            options.timeScale = run.load.stretch
            options.pace = run.load.pace
            options.thinkTime = .milliseconds(prng.pick([20, 400])) * run.load.stretch
            options.timeout = run.load.clientTimeout(options.timeout)
            options.maxOperations = run.load.operations
            options.usesSession = false
            options.speaksHTTP = run.bytes
            let long = RequestRules.waits.upperBound - .seconds(1)
            let short = min(options.randomDuration(500..<3_000, &prng), long)
            options.watched = WatchedQuery(query, wait: prng.pick([long, long, long, short]))
            clients.append(
                .service(
                    ServiceClient(
                        ServiceSimulation(query.service, WatchWorkload.self), id: ClientID(number),
                        nodes: nodes, options: options, prng: prng.split())))
        }
        return clients
    }
}
