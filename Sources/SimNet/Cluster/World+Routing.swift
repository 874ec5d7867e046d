extension World {
    /// The host that a client reaches when it dials `host`, as if through a skewed load balancer.
    ///
    /// A hot spot draws most clients to one node, where their commands share entries, and so does a
    /// learner. If that node lags, half of them must be elsewhere, to make the changes that it
    /// misses.
    mutating func route(_ client: Int, dialing host: Int) -> Int {
        let lags = options.load.lagPeriod > .zero
        let isLearner =
            options.load.replacementAt > .zero
            && nodes[Load.busyHost].learners.contains(simNodes[Load.busyHost].id)
        guard lags || isLearner || options.load.hasHotSpot, phase == .chaos,
            client >= options.load.scripted
        else { return host }
        let elsewhere = host == Load.busyHost ? simNodes.count - 1 : host
        if clients[client].user == BallastWorkload.user { return elsewhere }
        guard clientLinks[client].prng.chance(2, in: 3) else { return host }
        // Services alternate between clients, so odd and even numbers would separate them.
        let isElsewhere = lags && (client - options.load.scripted).nonzeroBitCount % 2 == 1
        return isElsewhere ? elsewhere : Load.busyHost
    }
}
