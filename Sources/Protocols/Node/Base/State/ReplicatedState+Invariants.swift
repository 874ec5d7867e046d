// What is true of the replicated state between two entries, as far as the base knows its services.

extension ReplicatedState {
    /// `log` tells since when the cluster has had its version.
    package func checkInvariants(_ check: inout Invariants, log: RaftLog) {
        sessions.checkInvariants(&check, at: stamp)
        services.checkInvariants(&check)
        services.checkNamedServices(&check)
        services.state(of: Members.self)?.table.checkInvariants(&check)
        services.state(of: Revocations.self)?.table.checkInvariants(&check)
        checkIdempotencyKeys(&check, log: log)
        services.calls.checkInvariants(&check, limits)
        checkSweeps(&check)
    }

    private func checkIdempotencyKeys(_ check: inout Invariants, log: RaftLog) {
        guard let table = services.state(of: IdempotencyKeys.self)?.table else { return }
        table.checkInvariants(&check)
        check(
            "the idempotency keys are within their limit", table.count <= limits.idempotencyKeyCount
        )
        guard hasKeySlots else { return }
        var previous: (slot: [UInt8], expiresAt: ClusterTime)?
        for (key, answer) in table.values {
            guard let length = IdempotencySlot(key.text)?.prefixLength else { continue }
            let slot = Array(key.text.utf8.prefix(length))
            if let previous, previous.slot == slot {
                let newest = max(previous.expiresAt, answer.expiresAt)
                check(
                    "a slot has several keys only from before the cluster supported slots",
                    newest <= latestUpgradeTime(in: log) + limits.idempotencyKeyLife)
            }
            previous = (slot, answer.expiresAt)
        }
    }

    /// The cluster version has not changed since then.
    private func latestUpgradeTime(in log: RaftLog) -> ClusterTime {
        var index = applied.index
        var time = stamp
        while let entry = log.entry(at: index) {
            index = index.previous
            time = entry.stamp
            if entry.kind == .clusterVersion { break }
        }
        return time
    }

    /// Late answers and message keys have no timer; each entry removes a few expired ones. Any number
    /// may therefore be left, but the next entry must reduce it, even if that entry is empty.
    private func checkSweeps(_ check: inout Invariants) {
        let hasExpiredAnswer = sessions.tickets.nextExpiry.map { $0 <= stamp } ?? false
        let keySweep = dueKeySweep(at: stamp)
        guard hasExpiredAnswer || keySweep != nil else { return }
        var next = self
        var effects = EntryEffects()
        let empty = Entry(
            index: applied.index.next, term: applied.term, stamp: stamp, kind: .noop, payload: [])
        next.apply(empty, into: &effects)
        check(
            "every entry sweeps expired late answers",
            !hasExpiredAnswer || next.sessions.tickets.table.count < sessions.tickets.table.count)
        guard let keySweep, let rest = next.dueKeySweep(at: stamp) else {
            return
        }
        check(
            "every entry sweeps expired message keys",
            rest.room != keySweep.room || rest.keys < keySweep.keys)
    }
}
