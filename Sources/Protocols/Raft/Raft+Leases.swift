/// Read leases: with one, a member answers linearizable reads without asking another node.
///
/// ```
/// member                                  leader
///   │ may I read alone? my clock: 7.0 ──►   │ begins a round: does a majority still follow?
///   │ ◄── up to entry 17, until 7.2         │ commits nothing now that the member does not have
///   │ reads what it has applied             │
/// ```
///
/// So every acknowledged write is in the log of every member with a lease. A member that
/// has not applied its whole log asks the leader again. A lease begins when the member asks
/// for it. All others wait a quarter longer than it lasts, because clocks differ. Until
/// then the majority that confirmed it votes for no other leader, and the leader does not
/// hand over. (Section 6.4.1 of the thesis, for every member instead of only the leader.)
struct Leases: Equatable, Sendable {
    /// Until when this member may read alone, once everything up to `index` is applied.
    var until = Instant.zero
    var index = LogIndex.zero
    /// Until when another member may have a lease that this one has helped to confirm.
    var pledge = Instant.zero
    /// Until when a removed member may still have a lease.
    var barrier = Instant.zero
    /// This leader has asked another member to take over, so it gives no more leases.
    var areOver = false
    /// When a leader must check again what waits for the end of a lease.
    var checkAt: Instant?
}

extension Raft {
    /// True if this member may answer linearizable reads from a state to which everything up to
    /// `applied` is applied.
    package func mayReadAlone(at applied: LogIndex, _ now: Instant) -> Bool {
        now < leases.until && applied >= leases.index
            && applied == (role == .leader ? commitIndex : log.lastIndex)
    }

    /// This member confirms a leader, itself or another. It helps no other leader until the
    /// leases that rely on this have ended.
    mutating func pledge(_ now: Instant) {
        guard configuration.readLease > .zero else { return }
        leases.pledge = now + configuration.readLease + configuration.readLease / 4
    }

    // MARK: Leaders

    /// Gives the member a lease with the round of reads that begins now; false if it gets none.
    ///
    /// A member gets no lease while it lacks entries that a majority has. Otherwise a
    /// member with a hung disk could block all writes for as long as clients read there.
    mutating func lease(to member: NodeID, _ now: Instant) -> Bool {
        guard configuration.readLease > .zero, handover == nil, !leases.areOver else {
            return false
        }
        if member != id {
            guard let match = progress.read(member, { $0.match }), match >= held else {
                return false
            }
        }
        pledge(now)
        let end = leases.pledge
        if member != id { progress.update(member) { $0.leasedUntil = end } }
        return true
    }

    /// Up to where all members with a lease have the log, `index` at the most. Only that may be committed.
    mutating func shared(_ index: LogIndex, _ now: Instant) -> LogIndex {
        if now < leases.barrier {
            scheduleCheck(at: leases.barrier)
            return commitIndex
        }
        var shared = index
        for peer in others {
            guard let (end, match) = progress.read(peer, { ($0.leasedUntil, $0.match) }),
                end > now, match < index
            else { continue }
            shared = min(shared, match)
            scheduleCheck(at: end)
        }
        return shared
    }

    /// Schedules a check for the time at which a lease ends.
    mutating func scheduleCheck(at time: Instant) {
        leases.checkAt = min(leases.checkAt ?? time, time)
    }
}
