// The last phase of some runs: all clients leave, and the nodes must free everything that belonged
// to them.
extension World {
    /// The name in reports.
    static let leftovers = "leftovers"

    mutating func beginLeaving() {
        phase = .leaving
        note { _ in "all clients leave" }
        for client in clients.indices {
            disconnect(client)
            clientLinks[client].isMuted = true
        }
        // All sessions must expire first, also those of nodes that are gone.
        let lifetime = max(options.state.clientSessionLife, options.state.nodeSessionLife)
        push(.checkConverged, after: lifetime + .seconds(2))
    }

    /// Polls each node of the core. Fails if it holds the same thing at every poll for
    /// `leftoverCheckSpan`, or ticks too often. Upkeep holds things too, but only briefly.
    mutating func checkLeftovers() {
        if leftoverCheckStart == 0 {
            leftoverCheckStart = now
            for host in hosts.indices {
                hosts[host].tickEpochAtLeftoverCheck = environment.hosts[host].tickEpoch
            }
        }
        let isOver = now >= leftoverCheckStart + World.leftoverCheckSpan.nanoseconds
        for host in hosts.indices
        where environment.hosts[host].isCore && hosts[host].leftovers?.isEmpty != true {
            let before = hosts[host].leftovers
            let found = leftovers(host).filter { held in
                before?.contains { $0.name == held.name } ?? true
            }
            hosts[host].leftovers = found
            guard isOver, let first = found.first else { continue }
            return endLeaving("\(hosts[host].id) still has \(first.count) \(first.name)")
        }
        guard isOver else { return push(.checkConverged, after: .milliseconds(170)) }
        for host in hosts.indices where environment.hosts[host].isCore {
            let ticks = Int(
                environment.hosts[host].tickEpoch &- hosts[host].tickEpochAtLeftoverCheck)
            guard ticks > World.maxTicks else { continue }
            // A periodic snapshot takes a tick for each part. Unlike a busy timer, it ends.
            guard exchange(&hasRecountedTicks, with: true) else {
                leftoverCheckStart = 0
                return push(.checkConverged, after: World.leftoverCheckSpan)
            }
            return endLeaving("\(hosts[host].id) still ticks \(ticks) times in two seconds")
        }
        leftoverChecks += 1
        endLeaving(nil)
    }

    private mutating func endLeaving(_ problem: String?) {
        phase = .finished
        if let problem, !hasLostQuorum {
            fail(World.leftovers, "all clients have left, but " + problem)
        }
        if verdict == nil { verdict = .held }
    }

    private static var leftoverCheckSpan: Interval { .seconds(2) }
    /// The maximum number of ticks in that span. It allows for heartbeats, upkeep and session
    /// renewals.
    private static let maxTicks = 200

    /// Everything that a node still holds in memory or on disk although nothing needs it.
    private func leftovers(_ host: Int) -> [(name: String, count: Int)] {
        var found = Holdings.of(nodes[host])
        // The replicated state has data that outlives clients, so its leftovers are named.
        found += nodes[host].resourceCounts.filter { $0.count > 0 }.map {
            ("\($0.name)", $0.count)
        }
        // Each renewal of a node's session discards the outcome of the previous one. A node outside
        // the core may never receive that outcome.
        let state = nodes[host].state
        let disturbed = hosts.indices.filter { !environment.hosts[$0].isCore }
            .compactMap { state.nodeSession(of: hosts[$0].id) }
        for (id, session) in state.sessions.table
        where session.outcomes.count > 2 && !disturbed.contains(id) {
            found.append(("outcomes of a session", session.outcomes.count))
        }
        // An unfinished upload may still continue. And if a node is down or lost its disk, the
        // others keep waiting for pieces that only it had.
        let uploads = state.services.state(of: Images.self)
        let hasUnfinishedUpload = hosts[host].images.files.contains {
            uploads?[$0.key.text]?.isComplete == false
        }
        if hasUnfinishedUpload || !environment.hosts.allSatisfy(\.isCore)
            || hosts.contains(where: { !$0.images.lost.isEmpty })
        {
            found.removeAll { $0.name == "copies" || $0.name.hasPrefix("node.agents.rest.first.") }
        }
        let connected = hosts[host].connected.count { $0 != 0 }
        if connected > 0 { found.append(("connections of the world", connected)) }
        return found + leftoverFiles(host)
    }

    /// Superfluous files. Expected are the identity, a snapshot and the log after it.
    ///
    /// Older snapshots may stay until the next one is saved, if a crash interrupted their removal.
    private func leftoverFiles(_ host: Int) -> [(name: String, count: Int)] {
        var temporary = 0
        var snapshots = 0
        var (logBytes, snapshotBytes) = (0, options.limits.snapshotLogBytes)
        for name in environment.hosts[host].disk.listing {
            switch DataFile(name: name) {
            case .temporary: temporary += 1
            case .snapshot:
                snapshots += 1
                snapshotBytes = max(
                    snapshotBytes, environment.hosts[host].disk.read(name)?.count ?? 0)
            case .log: logBytes += environment.hosts[host].disk.read(name)?.count ?? 0
            case .identity, .syncMark, .blocks, .other: break
            }
        }
        var found: [(name: String, count: Int)] = []
        if temporary > 0 { found.append(("temporary files", temporary)) }
        if snapshots > 3 { found.append(("snapshots", snapshots)) }
        // The headers of batches may double the size of the applied entries, and a file of the log
        // stays until a snapshot covers all of it.
        var limit = 4 * snapshotBytes + 2 * options.segmentBytes + 256 << 10
        if options.limits.logTailBytes > 0 {
            // The entries before the snapshot that a follower may need are on disk too.
            let raft = nodes[host].raft
            let start = raft.snapshot?.point.index ?? .zero
            limit +=
                2
                * raft.log.slice(from: raft.log.firstIndex, maximumBytes: .max)
                .reduce(0) { $0 + ($1.index <= start ? $1.size : 0) }
        }
        if logBytes > limit { found.append(("bytes of log", logBytes)) }
        return found
    }
}
