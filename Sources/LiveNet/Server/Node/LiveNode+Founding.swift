import Protocols

/// Tells the operator what a restored cluster waits for. Only builds text.
extension LiveNode {
    func text(of obstacle: FoundingObstacle) -> String {
        switch obstacle {
        case .existingCluster(let peers):
            "This node was restored from a backup, but there is another cluster on \(list(peers)). "
                + "To rejoin that cluster, start this node with an empty data directory, and run: "
                + "\(replaceCommand). To go back to the backup instead, restore it on all nodes."
        case .otherState(let peer, let theirs, let own)
        where theirs.index == own.index && theirs.digest == own.digest:
            "\(peer) was restored for \(list(theirs.founders)), and this node for "
                + "\(list(own.founders)). Restore on all of them with the same --members."
        case .otherState(let peer, let theirs, let own):
            "\(peer) was restored to another state (entry \(theirs.index.rawValue)) than this node "
                + "(entry \(own.index.rawValue)). Restore the same backup on all founders, with the "
                + "same options and the same version of parley."
        case .emptyFounders(let peers):
            "This restored node waits for \(list(peers)), whose data directory is empty. Restore "
                + "the same backup there, or restore again without that name in --members."
        case .silentFounders(let peers):
            "This restored node waits for \(list(peers)), with which it founds the cluster."
        case .silentPeers(let peers):
            "This restored node waits for \(list(peers)), where the old cluster may still run. Start "
                + "them with empty data directories. If they are gone for good, run: "
                + "parley cluster create --node HOST:PORT"
        case .restoredPeers(let peers):
            "This node's data directory is empty. It can join once the restored cluster has begun on "
                + "\(list(peers))."
        case .wrongClock:
            "This restored cluster takes its fences from the clock, which is not set: correct the date."
        }
    }

    private func list(_ nodes: [NodeID]) -> String {
        nodes.map(\.description).joined(separator: ", ")
    }
}
