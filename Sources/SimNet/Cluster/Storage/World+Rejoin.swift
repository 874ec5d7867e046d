// A node may save a snapshot before it has the blocks, if it says so and does not vote meanwhile.
extension World {
    mutating func onFetchingBlocks(_ host: Int) {
        hosts[host].packs.isIncomplete = true
        hosts[host].packs.lastBallot = (
            nodes[host].base.raft.term, nodes[host].base.raft.vote != nil
        )
    }

    /// The blocks that no peer could send must be repaired like damaged ones.
    mutating func onBlocksFetched(unavailable: Int, _ host: Int) {
        let lacking = absent(nodes[host].base.state.storedBlocks.map(\.name), host)
        if lacking.count > unavailable {
            fail(World.blocks, "\(hosts[host].id) has finished fetching, but lacks \(lacking)")
        }
        // Its old snapshot may also name blocks that it has freed for an abandoned transfer.
        for name in absent(checkers.blocks.names(of: hosts[host].id), host) {
            hosts[host].packs.struck[name] = Nothing()
        }
        hosts[host].packs.unreadable += lacking
        onUnreadable(lacking, host)
        hosts[host].packs.isIncomplete = false
    }

    /// After a crash, a node may turn out to have all of its blocks, and then votes without notice.
    mutating func checkAbstention(_ message: RaftMessage, _ host: Int) {
        let (term, hasVoted) = hosts[host].packs.lastBallot
        switch message.body {
        // It cast this vote while it was complete, and the answer has waited for the disk.
        case .voteResponse where message.term < term || message.term == term && hasVoted: break
        case .preVoteRequest, .voteResponse(granted: true):
            let lacking = absent(nodes[host].base.state.storedBlocks.map(\.name), host)
            guard let name = lacking.first else { return }
            fail(World.blocks, "\(hosts[host].id) votes before it has fetched the block \(name)")
        default: break
        }
    }

    private func absent(_ names: [BlockName], _ host: Int) -> [BlockName] {
        let present = Set(hosts[host].storage.writer?.files.packs.names ?? [])
        return names.filter { !present.contains($0) }
    }
}
