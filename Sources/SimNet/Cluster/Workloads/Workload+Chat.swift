// The clients that use edits, signals, private rooms and the routes for backends.
extension Workload {
    /// A client that uses chat like any other service. It is a little faster than a chat client with
    /// these settings, and manages rooms for their `otherUsers`.
    static func backend(
        _ number: Int, _ tag: String, beside settings: ChatClient.Settings, _ nodes: [NodeID],
        _ load: Load, isByteMode: Bool = false, _ prng: inout Prng
    ) -> SimClient {
        var options = WorkloadOptions()
        options.tag = tag
        options.user = tag
        options.keys = settings.otherUsers
        options.thinkTime = settings.thinkTime * 2 / 3
        options.timeout = settings.timeout
        if load.hasHotSpot { options.burstPeriod = settings.burstPeriod }
        if load.hasBusyBackend {
            options.thinkTime = options.thinkTime / 4
            options.burstPeriod = nil
        }
        options.maxOperations = load.operations
        options.pace = load.pace
        options.speaksHTTP = load.speaksHTTP
        options.speaksJSON = isByteMode && !load.speaksHTTP
        options.usesSession = !load.speaksHTTP && prng.chance(1, in: 4)
        return .service(
            ServiceClient(
                load.combinesRequests ? roomSimulation.combining : roomSimulation,
                id: ClientID(number), nodes: nodes, options: options,
                prng: prng.split()))
    }

    /// Two more clients for one of several clusters, whose three guests are named after it.
    package static func followerAndBackend(
        from number: Int, of cluster: String, _ nodes: [NodeID], _ prng: inout Prng
    ) -> [SimClient] {
        var settings = chatSettings([cluster], .milliseconds(900), &prng)
        settings.tag = "\(cluster)\(number)"
        settings.otherUsers = [number, 2].map { "\(cluster)\($0)" }
        settings.isFollower = true
        let follower = ChatClient(
            id: ClientID(number), nodes: nodes, settings: settings, prng: prng.split())
        return [
            .chat(follower), backend(number + 1, cluster, beside: settings, nodes, Load(), &prng),
        ]
    }
}
