// The last phase of some runs: all clients leave, and the nodes must free everything that belonged
// to them.
extension World {
    /// The name in reports.
    static let leftovers = "leftovers"

    mutating func beginLeaving() {
        phase = .leaving
        progress = ProgressChecker(period: options.stallPeriod)
        note { _ in "all clients leave" }
        for client in clients.indices {
            disconnect(client)
            clientLinks[client].isMuted = true
        }
        // All sessions must expire first, also those of nodes that are gone.
        let lifetime = max(options.state.clientSessionLife, options.state.nodeSessionLife)
        push(.checkConverged, after: lifetime + .seconds(2))
    }

    /// What the healthy majority has held at every poll. Upkeep holds things too, but only briefly.
    mutating func pollLeftovers() -> [RemainingWork] {
        let found = coreHosts.flatMap { host in
            holdings(host).map {
                RemainingWork(
                    "\($0.name) at \(hosts[host].id) after all clients have left", $0.count,
                    checker: World.leftovers)
            }
        }.filter { held in leftovers?.contains { $0.subject == held.subject } ?? true }
        leftovers = found
        return found
    }

    mutating func endLeaving() {
        leftoverChecks += 1
        phase = .finished
        verdict = .held
    }

    /// Everything that a node still holds in memory or on disk although nothing needs it.
    private func holdings(_ host: Int) -> [(name: String, count: Int)] {
        var found = Holdings.of(nodes[host])
        // The replicated state has data that outlives clients, so its leftovers are named.
        found += nodes[host].resourceCounts.filter { $0.count > 0 }.map {
            ("\($0.name)", $0.count)
        }
        // Each renewal of a node's session discards the outcome of the previous one. A node outside the
        // healthy majority may never receive that outcome.
        let state = nodes[host].base.state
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
            found.removeAll { $0.name == "copies" || $0.name.hasPrefix("node.agents.images.") }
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
        var logBytes = 0
        var snapshotBytes = options.limits.snapshotLogBytes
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
            let raft = nodes[host].base.raft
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
