/// What operators get from a node: its status, a backup, and the answers to membership commands.
///
/// The checks run on the fuzzer's copy of a node, so they may use any arguments.
struct OperatorChecks: StepModel {
    static let name = "operators"

    func check(_ node: inout Node, _ models: NodeModels, _ prng: inout Prng) throws(Violation) {
        guard node.state.applied.index > .zero else { return }
        if prng.chance(1, in: 4) { try checkStatus(&node, models) }
        if prng.chance(1, in: 16), let session = node.core.session,
            node.state.clusterVersion >= Members.since
        {
            try MembersModel.check(node.state, session, &prng)
        }
        // The world checks backups that are read from disk.
        guard node.configuration.limits.logTailBytes == 0 else { return }
        // Restoring a backup replays its log.
        if prng.chance(1, in: 16 + UInt64(node.raft.log.lastIndex - node.raft.log.start.index)) {
            try checkBackup(node, &prng)
        }
    }

    // MARK: Status

    private func checkStatus(_ node: inout Node, _ models: NodeModels) throws(Violation) {
        func compare<Value: Equatable>(
            _ name: StaticString, _ actual: Value, _ expected: Value
        ) throws(Violation) {
            try require(actual == expected, "reports the \(name) \(actual) instead of \(expected)")
        }
        let voters = node.state.members.map(\.id)
        let members = voters + node.state.learners.map(\.id)
        let rows = node.state.services.state(of: Members.self)?.rows ?? []
        let live = voters.filter { $0 == models.raft.id || models.peering.accepted.contains($0) }
        let view = ClusterView(of: &node)
        try compare("cluster", node.cluster, ClusterID(founders: node.state.founders))
        try compare("leader", view.leader, models.raft.leader)
        try compare("voters", view.members, voters)
        try compare("live voters", view.live, live)
        try compare(
            "coordinator", view.coordinator,
            node.state.services.state(of: Images.self)?.coordinator)
        try compare(
            "revocations", view.revocations, node.state.services.state(of: Revocations.self))
        try compare("readiness", node.isReady, models.notReady(node.core.session) == nil)
        try compare(
            "newcomers", node.newcomers,
            rows.filter { $0.desiredState == .none && !members.contains($0.id) }.map(\.id))
        try compare(
            "leavers", node.leavers,
            voters.filter { id in rows.contains { $0.id == id && $0.desiredState == .leaves } })
        try compare(
            "addresses", node.addresses.map { "\($0.id) \($0.address)" },
            rows.filter { $0.desiredState != .leaves && $0.address != "" }
                .map { "\($0.id) \($0.address)" })
        // Uploads must reach the members that stay, if a majority of them is reachable.
        let staying = voters.filter { !node.leavers.contains($0) }
        let hasMajority = staying.count { live.contains($0) } * 2 > staying.count
        try compare("upload targets", node.core.remainingMembers, hasMajority ? staying : voters)
        let obstacle = models.raft.role == .leader ? node.core.maintenance.memberObstacle : nil
        guard case .images(let leaver, _)? = obstacle else {
            return try compare("obstacle", node.memberObstacle, obstacle)
        }
        let needed = node.state.images.needed(from: leaver, by: voters.filter { $0 != leaver })
        try compare(
            "obstacle", node.memberObstacle,
            needed.isEmpty ? nil : .images(leaver: leaver, count: needed.count))
    }

    // MARK: Backups

    /// A backup has exactly what the node has applied, and any damage to its file is detected.
    private func checkBackup(_ node: Node, _ prng: inout Prng) throws(Violation) {
        let backup = node.backup
        let sections = Array(backup.sections)
        let file = sections.flatMap { $0 }
        try require(file.count == backup.length, "announces the wrong length of its backup")
        try require(
            Self.read(file + Backup.section(.end, [])) == backup, "cannot read its own backup")

        let snapshot = node.raft.snapshot
        let start = snapshot?.point.index ?? .zero
        let log = NodeStep.Entries(log: node.raft.log, index: start, last: node.state.applied.index)
        try require(
            backup == Backup(DurableState(snapshot: snapshot, entries: Array(log))),
            "makes a backup that differs from its snapshot and applied entries")
        let restored = try? backup.state()
        try require(
            restored?.applied.index == max(start, node.state.applied.index)
                && restored?.founders == node.state.founders,
            "makes a backup that restores to \(restored?.applied as Any)")
        if let restored { try checkNewCluster(from: restored) }

        var damaged = sections[prng.int(in: sections.indices)]
        try require(Self.read(Array(damaged.dropLast())) == nil, "accepts a truncated backup")
        // The first byte is the kind of the section, which its checksum does not cover.
        damaged[prng.int(in: 1..<damaged.count)] ^= 1 << UInt8(prng.below(8))
        try require(Self.read(damaged) == nil, "accepts a damaged backup")
        let entries = Array(log)
        guard entries.count > 1 else { return }
        let gap = Backup(DurableState(snapshot: snapshot, entries: Array(entries.dropFirst())))
        try require((try? gap.state()) == nil, "restores a backup that lacks an entry")
    }

    private static func read(_ file: [UInt8]) -> Backup? {
        var backup = Backup()
        return (try? backup.add(sections: file)) == nil ? nil : backup
    }

    /// A restored cluster has only the given members, and shares no identity with another one.
    private func checkNewCluster(from old: ReplicatedState) throws(Violation) {
        let ids = [NodeID(1), NodeID(2)]
        let new = old.restoredAsNewCluster(by: ids.reversed(), images: [], round: 2)
        try require(
            new.members.map(\.id) == ids && new.founders == new.members && new.learners.isEmpty
                && new.services.state(of: Members.self)?.rows.isEmpty == true,
            "restores a cluster with the wrong members")
        try require(
            new.epoch == old.epoch + 2 && new.clusterVersion == NodeConfiguration.newestVersion,
            "restores a cluster with the wrong epoch or version")
        try require(new.completeImages.isEmpty, "restores images whose files are missing")
        let incarnations =
            (new.members + old.members.prefix(1)).map(\.incarnation)
            + [old.newIncarnation(of: ids[0], round: 1)]
        try require(
            Set(incarnations).count == incarnations.count, "reuses an incarnation in a restore")
    }
}
