/// Only an operator's complete restore or explicit command starts another cluster, and an outdated
/// copy of a node never serves. No acknowledged write is lost otherwise, and fences and versions rise
/// across restores and stay below 2^53.
///
/// The checker knows what the operator has done to each data directory. From a node it takes only the
/// ID of its cluster, as a label: two histories under one label fail the checkers of Raft, and two
/// labels need the operator's permission. Hosts are numbered from 0.
///
/// All checkers judge a run's first cluster, to which a replaced directory is a node that never
/// returns. The clients' histories end when another cluster is founded. Each later cluster has only
/// its own checkers of Raft, `state-agreement`, `fresh-reads` and `restored`, because the reference
/// model would need the log from its first entry.
package struct RecoveryChecker: Checker {
    package static let name = "recovery"
    /// How many foundings, members and answers were judged.
    package var exercised = 0

    /// Where the content of a data directory has come from.
    package enum Origin: Equatable, Sendable {
        case empty
        /// Backups are numbered in the order in which they were taken.
        case restored(backup: Int, founders: [Int])
    }

    package struct Directory: Sendable {
        package var origin = Origin.empty
        /// The position in `clusters` of the last cluster to which its node has belonged.
        package var cluster: Int?
        /// How many clusters had been founded when it was created.
        var earlierClusters = 0
        /// Its node may have founded a cluster with a directory that has been replaced since.
        var mayBeStranded = false
    }

    package struct Cluster: Sendable {
        let id: ClusterID
        let origin: Origin
        /// Why the operator has not permitted it; nil if it may serve.
        var objection: String?
        /// The operator's explicit command has founded it.
        var isCommanded = false
        /// Such a command has put it beside another cluster, so it may stop serving.
        package var mayWithdraw = false
        package var hasServed = false
        var numbers = ClusterNumbers()
    }

    package private(set) var directories: [Directory]
    /// In the order of their founding.
    package internal(set) var clusters: [Cluster] = []
    /// For each host, the origins of the directories that it has had since it last served.
    private var unusedOrigins: [[Origin]]
    /// The hosts on which the operator has meant to found a cluster from an empty directory.
    private var mayFoundAlone: [Int] = []
    var clients = ClientNumbers()

    /// - Parameter members: For each host, whether it has stored anything of the cluster `first`.
    package init(first: ClusterID, members: [Bool]) {
        clusters = [Cluster(id: first, origin: .empty, hasServed: true)]
        directories = members.map { Directory(cluster: $0 ? 0 : nil) }
        unusedOrigins = members.map { $0 ? [] : [.empty] }
    }

    // MARK: The operator

    package mutating func replaceDirectory(of host: Int, by origin: Origin) {
        let old = directories[host]
        if old.cluster.map({ clusters[$0].hasServed }) != true { strandDirectories(of: old.origin) }
        directories[host] = Directory(origin: origin, earlierClusters: clusters.count)
        unusedOrigins[host].append(origin)
    }

    /// The operator starts a host in a way that is meant to found a cluster of its own.
    package mutating func allowFounding(on host: Int) { mayFoundAlone.append(host) }

    private mutating func strandDirectories(of origin: Origin) {
        for host in directories.indices where directories[host].origin == origin {
            directories[host].mayBeStranded = true
        }
    }

    /// True if all hosts have been restored alike, so that they must found a cluster by themselves.
    package var isRestoreComplete: Bool {
        guard case .restored(_, Array(directories.indices)) = directories[0].origin else {
            return false
        }
        return directories.allSatisfy { $0.origin == directories[0].origin && !$0.mayBeStranded }
    }

    package func mayWithdraw(_ host: Int) -> Bool {
        directories[host].cluster.map { clusters[$0].mayWithdraw } ?? false
    }

    // MARK: Nodes

    /// A node begins to belong to a cluster. Returns the position of that in `clusters`.
    ///
    /// - Parameters:
    ///   - isCommanded: It does so in response to the operator's explicit command.
    ///   - state: The node's state, which is that of its backup if it founds the cluster.
    package mutating func join(
        _ id: ClusterID, on host: Int, isCommanded: Bool, _ state: ReplicatedState
    ) -> Int {
        let position = clusters.firstIndex { $0.id == id } ?? clusters.count
        if position == clusters.count { found(id, on: host, isCommanded: isCommanded, state) }
        directories[host].cluster = position
        return position
    }

    /// A restored directory belongs only to a cluster that was founded from it.
    package mutating func checkMember(_ host: Int) throws(Violation) {
        let directory = directories[host]
        guard directory.origin != .empty, let position = directory.cluster else { return }
        exercised += 1
        try Self.require(
            position >= directory.earlierClusters,
            "node\(host + 1) joins a cluster that is older than its restored directory, which "
                + "lacks what that member has acknowledged")
        try Self.require(
            clusters[position].origin == directory.origin,
            "node\(host + 1) joins a cluster that was founded from something else than its backup")
    }

    private mutating func found(
        _ id: ClusterID, on host: Int, isCommanded: Bool, _ state: ReplicatedState
    ) {
        var cluster = Cluster(id: id, origin: directories[host].origin)
        cluster.isCommanded = isCommanded || mayFoundAlone.contains(host)
        cluster.objection = objection(to: cluster)
        cluster.numbers = ClusterNumbers(
            highest: clients.highest, restored: state.services.state(of: Registers.self))
        for other in directories.compactMap(\.cluster)
        where cluster.isCommanded || clusters[other].isCommanded {
            clusters[other].mayWithdraw = true
            cluster.mayWithdraw = true
        }
        clusters.append(cluster)
    }

    /// The founders must have the same backup. All other hosts must have been emptied, because
    /// they may otherwise still serve, unless the operator has vouched for them.
    private func objection(to cluster: Cluster) -> String? {
        guard case .restored(_, let founders) = cluster.origin else {
            return cluster.isCommanded ? nil : "it has begun with an empty directory"
        }
        for (host, origins) in unusedOrigins.enumerated() {
            if founders.contains(host) {
                guard !origins.contains(cluster.origin) else { continue }
                return "its founder node\(host + 1) was not restored from the same backup"
            } else if !cluster.isCommanded, !origins.contains(.empty) {
                return "node\(host + 1) was not emptied, and the operator has given no command"
            }
        }
        return nil
    }

    /// A node has applied an entry after the first of its cluster, or has answered a command.
    ///
    /// A founding is judged only now, because one that rests on an outdated hello finds no quorum.
    package mutating func served(on host: Int) throws(Violation) {
        guard let position = directories[host].cluster else { return }
        unusedOrigins[host].removeAll()
        if !exchange(&clusters[position].hasServed, with: true) {
            exercised += 1
            strandDirectories(of: clusters[position].origin)
        }
        if let objection = clusters[position].objection {
            throw Violation(Self.name, "node\(host + 1) serves in a new cluster, but \(objection)")
        }
        let later = clusters[(position + 1)...]
        try Self.require(
            later.contains(where: \.isCommanded) || !later.contains(where: \.hasServed),
            "node\(host + 1) serves beside a newer cluster, and the operator has given no command")
    }

    /// A node sends a client the answer of a service.
    package mutating func answered(_ answer: ServiceMessage, on host: Int) throws(Violation) {
        clients.answeringClusters[host] = directories[host].cluster
        try Self.require(
            directories[host].cluster != nil || directories[host].origin == .empty,
            "node\(host + 1) answers from its backup before it belongs to a cluster: \(answer)")
        if !answer.isQuery { try served(on: host) }
    }
}
