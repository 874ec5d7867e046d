/// Read leases, which let a node serve linearizable reads without contacting another node.
///
/// ```
/// follower                                leader
///   │ lease request, local time 7.0 ──►     │ confirms its leadership with a majority
///   │ ◄── read index 17, expires at 7.2     │ now commits nothing that the follower lacks
///   │ serves reads from its local state     │
/// ```
///
/// So every acknowledged write is in the log of every lease holder. A holder that has not applied
/// its entire log falls back to ReadIndex.
///
/// A lease starts when the node requests it. To allow for clock drift, all other nodes treat it as
/// lasting 25% longer. Until then, the majority that confirmed it votes for no other leader, and
/// the leader does not transfer leadership. This extends thesis 6.4.1 from the leader to every
/// node.
struct Leases: Equatable, Sendable {
    /// Until this time, the node may serve local reads once it has applied `index`.
    var expiresAt = Instant.zero
    var index = LogIndex.zero
    /// Until this time, another node may hold a lease that this node helped to confirm.
    var voteBlockedUntil = Instant.zero
    /// Until this time, a removed member may still hold a lease.
    var commitBlockedUntil = Instant.zero
    /// This leader has sent `timeoutNow`, so it grants no more leases.
    var hasStoppedGranting = false
    /// When the leader must retry the commits and transfers that wait for a lease to expire.
    var checkAt: Instant?
}

extension Raft {
    /// True if this node may serve linearizable reads from a state that is applied through
    /// `applied`.
    package func canReadLocally(at applied: LogIndex, _ now: Instant) -> Bool {
        now < leases.expiresAt && applied >= leases.index
            && applied == (role == .leader ? commitIndex : log.lastIndex)
    }

    /// Called when this node confirms a leader, which may be itself. It helps to elect no other
    /// leader until the leases that depend on the confirmation have expired.
    mutating func blockVotes(_ now: Instant) {
        guard configuration.readLease > .zero else { return }
        leases.voteBlockedUntil = now + configuration.readLease + configuration.readLease / 4
    }

    // MARK: Leader

    /// Grants a lease with the read round that starts now. Returns false if the lease is denied.
    ///
    /// A node gets no lease while it lacks entries that a majority has. Otherwise a node with a
    /// stalled disk could block all writes for as long as clients read from it.
    mutating func grantLease(to member: NodeID, _ now: Instant) -> Bool {
        guard configuration.readLease > .zero, pendingTransfer == nil, !leases.hasStoppedGranting
        else {
            return false
        }
        if member != id {
            guard let match = progress.read(member, { $0.match }), match >= quorumMatchIndex else {
                return false
            }
        }
        blockVotes(now)
        let end = leases.voteBlockedUntil
        if member != id { progress.update(member) { $0.leasedUntil = end } }
        return true
    }

    /// The highest index, at most `index`, that every lease holder has. Nothing beyond it may be
    /// committed.
    mutating func commitLimit(_ index: LogIndex, _ now: Instant) -> LogIndex {
        if now < leases.commitBlockedUntil {
            scheduleCheck(at: leases.commitBlockedUntil)
            return commitIndex
        }
        var commitLimit = index
        for peer in others {
            guard let (end, match) = progress.read(peer, { ($0.leasedUntil, $0.match) }),
                end > now, match < index
            else { continue }
            commitLimit = min(commitLimit, match)
            scheduleCheck(at: end)
        }
        return commitLimit
    }

    /// Schedules a check for the time at which a lease expires.
    mutating func scheduleCheck(at time: Instant) {
        leases.checkAt = min(leases.checkAt ?? time, time)
    }
}
