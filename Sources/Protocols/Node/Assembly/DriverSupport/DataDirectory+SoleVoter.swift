/// Keeps the only voter of a cluster from waiting for peers to repair the lost tail of its log.
extension DataDirectory {
    /// Calls `recover` with `lostTail`, and again with `refuse` if the result relies on peers that
    /// do not exist: the settings may list other members although the log has none.
    package static func recover<Failure>(
        lostTail: LostTailPolicy, _ recover: (LostTailPolicy) throws(Failure) -> RecoveryResult?
    ) throws(Failure) -> RecoveryResult? {
        // The first result is freed before the second is read.
        do {
            guard let found = try recover(lostTail) else { return nil }
            guard lostTail == .repairFromPeers, found.durable.mayLackTail, isSoleVoter(found) else {
                return found
            }
        }
        return try recover(.refuse)
    }

    private static func isSoleVoter(_ found: RecoveryResult) -> Bool {
        let id = found.identity.node
        let configuration = NodeConfiguration(
            id: id, members: [id], incarnation: found.identity.incarnation, boot: found.boot,
            seed: 0)
        return found.durable.voters(Services.empty, configuration) == [id]
    }
}
