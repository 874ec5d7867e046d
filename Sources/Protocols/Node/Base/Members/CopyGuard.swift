/// Keeps an outdated copy of a data directory from acting as the member that it was copied from.
///
/// ## Overview
/// A copy has the right incarnation, so `Peering` does not stop it. But the state has the last boot in
/// which the member opened a session. If this directory has not *claimed* that boot, another one has
/// been in use, and this one may have forgotten votes and acknowledged entries.
///
/// ```
/// original   claims 4 ── is copied ── starts as 5, claims 5, opens a session
/// copy                   starts as 5, crashes, starts as 6, finds 5 in the state: it claimed only 4
/// ```
///
/// ## Function
/// A node catches up, then claims its boot durably, and only then requests a session. So restarts do
/// not hide a copy, unless it lacks a current `BootFile`. It also records the finding, so that it does
/// not vote again before it has caught up.
package struct CopyGuard: Equatable, Sendable {
    fileprivate enum Phase: Equatable, Sendable {
        case catchingUp
        case claiming
        case claimed
        /// The directory is outdated, and the node has yet to say so.
        case withdrawing
        case withdrawn
    }

    fileprivate var phase: Phase
    fileprivate var claimed: Boot

    init(_ configuration: NodeConfiguration, _ state: ReplicatedState) {
        claimed = configuration.bootRecord?.claimed ?? configuration.boot
        phase = configuration.bootRecord == nil ? .claimed : .catchingUp
        if configuration.bootRecord?.isOutdated == true || isSuperseded(configuration, in: state) {
            phase = .withdrawing
        }
    }

    package var isOutdated: Bool { phase == .withdrawing || phase == .withdrawn }
    var mayRequestSession: Bool { phase == .claimed }

    fileprivate func isSuperseded(_ configuration: NodeConfiguration, in state: ReplicatedState)
        -> Bool
    {
        guard let known = state.sessions.nodes[configuration.id] else { return false }
        return known.incarnation == configuration.incarnation && known.boot > claimed
    }
}

extension NodeBase {
    /// Claims the boot once the node has caught up. Call it after each step.
    package mutating func continueClaim() {
        guard copyGuard.phase != .claimed, !withdrawIfOutdatedCopy() else { return }
        // A new leader learns what is committed only with an entry of its own term.
        guard copyGuard.phase == .catchingUp, freshness.asOf != nil, state.applied.term == raft.term
        else { return }
        copyGuard.phase = .claiming
        emit(.storage(.claimBoot))
    }

    package mutating func onBootClaimed() {
        guard copyGuard.phase == .claiming else { return }
        copyGuard.phase = .claimed
        copyGuard.claimed = configuration.boot
        maintainSession()
    }

    /// Withdraws the node, and returns true, if its directory is an outdated copy.
    package mutating func withdrawIfOutdatedCopy() -> Bool {
        guard copyGuard.phase != .withdrawn else { return true }
        guard copyGuard.isOutdated || copyGuard.isSuperseded(configuration, in: state) else {
            return false
        }
        copyGuard.phase = .withdrawn
        for (peer, _) in peering.hellos { peering.forget(peer) }
        emit(.storage(.markOutdated))
        emit(.note(.outdatedCopy))
        return true
    }
}
