// Messages that no correct member sends, and that nodes must reject.
// Draws from the path's stream, sets `isForging`, counts in `statistics`, and steps the node. May
// fail the run.
extension World {

    /// Sometimes forges a message from a member to the leader that no correct member would send.
    mutating func forge(_ sender: Int, _ host: Int) {
        guard options.forgeChance > 0, phase == .chaos, verdict == nil,
            environment.hosts[host].status == .up, environment.hosts[host].busyUntil <= now,
            environment.pathStreams[environment.network.path(sender, host)].next() & 0xFFFF
                < options.forgeChance
        else { return }
        let peer = simNodes[sender].id
        // A node ignores senders that are not members, and does not report them as faulty.
        guard nodes[host].base.raft.role == .leader, nodes[host].connectedMembers.contains(peer),
            nodes[host].base.raft.quorum.contains(peer)
        else { return }
        let term = nodes[host].base.raft.term
        let last = nodes[host].base.raft.log.last
        let body: RaftMessage.Body =
            switch environment.pathStreams[environment.network.path(sender, host)].below(6) {
            case 0: .heartbeat(commit: last.index, round: 1)
            case 1: .append(AppendRequest(previous: last, commit: last.index, entries: []))
            case 2:
                .snapshotChunk(
                    SnapshotChunk(
                        point: SnapshotPoint(index: last.index + 9, term: term), number: 0,
                        count: 1, bytes: [0]))
            case 3: .appendResponse(.matched(last.index.next))
            case 4: .snapshotResponse(.installed(last.index.next))
            default: .forward(kind: .checkpoint, payload: [])
            }
        statistics.count(.messageForged)
        let refused = Int(Mark.faultyPeerRefused.rawValue)
        let before = statistics.marks[refused]
        let message = RaftMessage(group: .main, term: term, body: body)
        // A node that is short of disk space drops chunks without examining them.
        var storage = nodes[host].base.storage
        let isExamined = storage.hasSpace(for: message, at: .zero)
        isForging = true
        step(host, .peer(peer, .raft(message)))
        isForging = false
        guard verdict == nil, isExamined, statistics.marks[refused] == before else { return }
        fail("peer-fault", "\(simNodes[host].id) accepts a forged message: \(body)")
    }
}
