/// The messages for one peer that wait for the disk.
final class DeferredSends {
    var count = 0
}

// What a node needs because it keeps old entries and snapshots only on disk.
extension LiveNode {
    /// Sends a message, after reading what it lacks. Appends keep their order.
    func send(_ message: PeerMessage, to peer: NodeID) {
        guard case .raft(let raft) = message,
            raft.isEvicted || !deferredSends.isEmpty && raft.isAppend && deferredSends[peer] != nil
        else { return links.send(message.encoded(), to: peer) }
        let sends = deferredSends[peer] ?? DeferredSends()
        let isLoading = storage.load(raft) { [unowned self] loaded in
            // Like any message in flight, it is lost with its link.
            guard deferredSends[peer] === sends else { return }
            sends.count -= 1
            if sends.count == 0 { deferredSends[peer] = nil }
            links.send(PeerMessage.raft(loaded).encoded(), to: peer)
        }
        guard isLoading else { return }
        sends.count += 1
        deferredSends[peer] = sends
    }

    func backup() -> Backup {
        let (storage, log) = (storage, log)
        return withNode { storage.backup(of: &$0, log: log) }
    }

    /// Stops, in order to start again from the leader's snapshot.
    func reload() {
        log.warning(
            "the leader's snapshot does not fit into memory beside the current state: the node closes "
                + "its connections and loads it from disk",
            ["state_bytes": .int(withNode { $0.state.byteCount })])
        for id in withNode({ $0.core.clients.connections }) {
            clients.onLoop(of: id) { $0[id]?.close(.serviceRestart) }
        }
        end(.reloading)
    }
}
