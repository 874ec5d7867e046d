/// Releases what a session holds.
///
/// A node may have 65,536 waiting commands and any number of memberships. From cluster version 14 on,
/// an entry releases a slice of them, and the leader's next `expireSessions` continues.
///
/// Changes the tickets, outcomes and `closing` list of `sessions`, and has the services cancel
/// waits and release the rest.
extension ReplicatedState {
    /// Called when a session has ended, and again for as long as it is in `Sessions.closing`.
    mutating func endSession(
        _ session: SessionID, _ reason: SessionEnd, _ entry: inout AppliedEntry
    ) {
        let isDone = cancelWaits(
            of: session, as: reason.isNode ? nil : .refused(.sessionExpired),
            isSliced: reason.isNode, &entry)
        if isDone { sessions.tickets.removeAll(of: session) }
        services.endSession(session, reason, &entry)
        if reason.isNode, !isDone || hasMemberships(of: session) {
            sessions.closing.append(session)
        }
        entry.meter(-Int.max, of: 0, keys: [TextKey("\(session.rawValue)")])
    }

    /// Removes a session's commands from their wait queues. The session stays open, and the leader
    /// repeats this while any of them wait.
    mutating func withdrawWaits(of session: SessionID, _ entry: inout AppliedEntry) {
        if sessions.tickets.isWaiting(session) { entry.marks.insert(.waitWithdrawn) }
        _ = cancelWaits(of: session, as: .refused(.hostUnavailable), isSliced: true, &entry)
    }

    /// Returns false if some commands still wait.
    private mutating func cancelWaits(
        of session: SessionID, as outcome: Outcome?, isSliced: Bool, _ entry: inout AppliedEntry
    ) -> Bool {
        let maxWork =
            isSliced && !entry.replays(.unslicedWork)
            ? entry.work + limits.itemsPerSlice * Work.lateAnswer : .max
        for (ticket, held) in sessions.tickets.held(by: session) where held.answer == nil {
            if entry.stops(if: entry.work >= maxWork) { return false }
            cancelWait(ticket, held, as: outcome, &entry)
        }
        return true
    }

    mutating func cancelWait(
        _ ticket: Ticket, _ held: Tickets.Held, as outcome: Outcome?, _ entry: inout AppliedEntry
    ) {
        entry.work += Work.lateAnswer
        sessions.tickets.remove(ticket)
        cancel(ticket, of: held.service, held.key, &entry)
        guard let outcome else { return }
        sessions.replaceOutcome(of: ticket, by: outcome)
        entry.effects.list.append(.outcome(ticket, .plain(outcome)))
    }
}
