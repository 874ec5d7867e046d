/// Makes room by evicting cached values that are only copies (decision 0058).
/// It does so through the log, so all nodes drop the same values. Changes `base.maintenance.eviction`.
extension Node {
    /// One command is in flight at a time. Each entry that is applied calls this again.
    mutating func evictIfNeeded() {
        guard base.state.services.evictableBytes > 0, base.raft.leader != nil,
            base.session != nil, let bytes = base.evictionTarget
        else { return }
        if let last = base.maintenance.eviction, base.requests.commands.contains(last) { return }
        base.maintenance.eviction = base.submit(.service(.cache("", .evict(keeping: bytes))))
    }
}
