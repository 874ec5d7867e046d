/// Keeps an outdated copy of a data directory from acting as the member that it was copied from.
///
/// A copy has the right incarnation, so `Peering` does not stop it.
package struct CopyGuard: Equatable, Sendable {
    package fileprivate(set) var isOutdated = false
    /// These entries were committed before this process first asked for a session.
    var committedBeforeSession: LogIndex?
}

extension NodeCore {
    /// Withdraws the node, and returns true, if the state has a session of this or a later boot that
    /// another process has opened. Each copy of a directory counts its boots from the same number.
    package mutating func withdrawIfOutdatedCopy() -> Bool {
        guard !copyGuard.isOutdated else { return true }
        guard let known = state.sessions.nodes[configuration.id],
            known.incarnation == configuration.incarnation, known.boot >= configuration.boot
        else { return false }
        let openedAt =
            known.session.map { LogIndex($0.rawValue % (1 << 40)) } ?? state.applied.index
        guard
            known.boot > configuration.boot
                || openedAt <= copyGuard.committedBeforeSession ?? openedAt
        else { return false }
        copyGuard.isOutdated = true
        for (peer, _) in peering.hellos { peering.forget(peer) }
        emit(.note(.outdatedCopy))
        return true
    }
}
