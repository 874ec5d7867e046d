/// Once all clients have left and their sessions have expired, a node keeps nothing for them.
package struct LeftoverChecker: Checker {
    package static let name = "leftovers"
    /// The number of checks that passed.
    package private(set) var exercised = 0

    /// What the healthy majority has held at every poll since all clients left; nil before the first
    /// poll.
    private var held: [RemainingWork]?

    package init() {}

    /// Returns what has been held at every poll. Upkeep holds things too, but only briefly.
    package mutating func poll(_ holdings: [RemainingWork]) -> [RemainingWork] {
        let found = holdings.filter { item in held?.contains { $0.subject == item.subject } ?? true
        }
        held = found
        return found
    }

    package mutating func passed() { exercised += 1 }

    /// Everything that a node still holds in memory or on disk although nothing needs it.
    ///
    /// - Parameters:
    ///   - connections: how many connections of clients its host has.
    ///   - outsiders: the nodes outside the healthy majority.
    ///   - areImagesLost: some host has lost a disk with images.
    package static func holdings(
        of node: Node, _ directory: DirectoryView, _ images: ImageFiles, connections: Int,
        outsiders: [NodeID], areImagesLost: Bool, limits: NodeLimits, segmentBytes: Int
    ) -> [RemainingWork] {
        var found = Holdings.of(node)
        // The replicated state has data that outlives clients, so its leftovers are named.
        found += node.resourceCounts.filter { $0.count > 0 }.map { ("\($0.name)", $0.count) }
        // Each renewal of a node's session discards the outcome of the previous one. A node outside the
        // healthy majority may never receive that outcome.
        let state = node.base.state
        let disturbed = outsiders.compactMap { state.nodeSession(of: $0) }
        for (id, session) in state.sessions.table
        where session.outcomes.count > 2 && !disturbed.contains(id) {
            found.append(("outcomes of a session", session.outcomes.count))
        }
        // An unfinished upload may still continue. And if a node is down or lost its disk, the
        // others keep waiting for pieces that only it had.
        let uploads = state.services.state(of: Images.self)
        let hasUnfinishedUpload = images.files.contains {
            uploads?[$0.key.text]?.isComplete == false
        }
        if hasUnfinishedUpload || !outsiders.isEmpty || areImagesLost {
            found.removeAll { $0.name == "copies" || $0.name.hasPrefix("node.agents.images.") }
        }
        if connections > 0 { found.append(("connections of the world", connections)) }
        found += leftoverFiles(on: directory.disk, of: node, limits, segmentBytes: segmentBytes)
        return found.map {
            RemainingWork(
                "\($0.name) at \(directory.id) after all clients have left", $0.count, checker: name
            )
        }
    }

    /// Superfluous files. Expected are the identity, a snapshot and the log after it.
    ///
    /// Older snapshots may stay until the next one is saved, if a crash interrupted their removal.
    private static func leftoverFiles(
        on disk: Disk, of node: Node, _ limits: NodeLimits, segmentBytes: Int
    ) -> [(name: String, count: Int)] {
        var temporary = 0
        var snapshots = 0
        var logBytes = 0
        var snapshotBytes = limits.snapshotLogBytes
        for name in disk.listing {
            switch DataFile(name: name) {
            case .temporary: temporary += 1
            case .snapshot:
                snapshots += 1
                snapshotBytes = max(
                    snapshotBytes, disk.read(name)?.count ?? 0)
            case .log: logBytes += disk.read(name)?.count ?? 0
            case .identity, .syncMark, .blocks, .other: break
            }
        }
        var found: [(name: String, count: Int)] = []
        if temporary > 0 { found.append(("temporary files", temporary)) }
        if snapshots > 3 { found.append(("snapshots", snapshots)) }
        // The headers of batches may double the size of the applied entries, and a file of the log
        // stays until a snapshot covers all of it.
        var limit = 4 * snapshotBytes + 2 * segmentBytes + 256 << 10
        if limits.logTailBytes > 0 {
            // The entries before the snapshot that a follower may need are on disk too.
            let raft = node.base.raft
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
