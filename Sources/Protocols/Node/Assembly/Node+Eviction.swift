/// Makes room by evicting cached values that are only copies.
/// It does so through the log, so all nodes drop the same values. Changes `base.maintenance.eviction`.
///
/// The lowest versions go first, because evicting the least recently read would turn reads into
/// writes. The leader evicts a round trip late, which the last tenth of `STATE_LIMIT` absorbs. With
/// a budget in the state, each write could evict at once, but one large value could then evict
/// thousands of small ones in its entry.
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
