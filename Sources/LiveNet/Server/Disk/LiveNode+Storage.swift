import LiveLoop
import Protocols

/// The messages for one peer that wait for the disk.
final class DeferredSends {
    var count = 0
}

// What a node needs because it keeps old entries and snapshots only on disk.
// Changes `deferredSends` and `blocksSent`, and steps the node with the disk's usage. A reload
// closes the clients' connections and ends the node.
extension LiveNode {
    /// Sends a message, after reading what it lacks. Appends keep their order.
    func send(_ message: PeerMessage, to peer: NodeID) {
        if case .storage(.blocks(let blocks)) = message { blocksSent += blocks.count }
        if case .images(.store(let piece)) = message {
            return links.send(to: peer, followedBy: piece.bytes, piece.writeHeadOfMessage)
        }
        guard case .raft(let raft) = message,
            raft.isEvicted || !deferredSends.isEmpty && raft.isAppend && deferredSends[peer] != nil
        else { return links.send(to: peer) { message.write(to: &$0) } }
        let sends = deferredSends[peer] ?? DeferredSends()
        let isLoading = storage.load(raft) { [unowned self] loaded in
            // Like any message in flight, it is lost with its link.
            guard deferredSends[peer] === sends else { return }
            sends.count -= 1
            if sends.count == 0 { deferredSends[peer] = nil }
            links.send(to: peer) { PeerMessage.raft(loaded).write(to: &$0) }
        }
        guard isLoading else { return }
        sends.count += 1
        deferredSends[peer] = sends
    }

    var isDiskFull: Bool { withNode { $0.base.storage.disk.isFull } }
    /// The disk is stalled only because it is full, so a restart would not help.
    var isWaitingForSpace: Bool { withNode { $0.base.storage.disk.stalledAt != nil } }

    func onDiskUsage(_ measured: DiskUsage) {
        var usage = measured
        usage.holdsImages = images.sharesDataDisk
        let wasFull = isDiskFull
        step(.diskUsage(usage))
        storage.fillAhead(bytes: withNode { $0.logFillBytes })
        if let bytes = withNode({ $0.expectedSnapshotBytes }) {
            storage.diskMonitor?.expectSnapshot(of: bytes)
        }
        guard isDiskFull != wasFull else { return }
        let fields: LogFields = [
            "data_dir": .text(settings.dataDirectory), "free_bytes": .int(usage.free),
        ]
        guard isDiskFull else { return log.info("the disk has space again", fields) }
        log.error(
            "disk full: free space there, or delete data through Parley; the node continues by itself",
            fields)
    }

    /// Stops, in order to start again from the leader's snapshot.
    func reload() {
        log.warning(
            "the leader's snapshot does not fit into memory beside the current state: the node closes "
                + "its connections and loads it from disk",
            ["state_bytes": .int(withNode { $0.state.byteCount })])
        for id in withNode({ $0.base.clients.connections }) {
            clients.onLoop(of: id) { $0[id]?.close(.serviceRestart) }
        }
        end(.reloading)
    }
}
