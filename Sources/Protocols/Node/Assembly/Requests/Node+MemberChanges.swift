/// Refuses membership changes that would cost the cluster its quorum, or let it fork. The leader
/// carries out all others; see `MembershipChanges`.
extension Node {
    static let unknownNode =
        "The node to remove or replace is unknown; \(HTTPAdvice.listMembers.rawValue)"

    func refusal(ofMemberChanges info: RequestInfo) -> Rejection? {
        for message in info.messages where message.service == Members.number {
            if let rejection = refusal(ofLeaving: message) ?? refusal(ofGrowth: message) {
                return rejection
            }
        }
        return nil
    }

    /// A member that lists only itself founds a cluster when it starts with an empty disk. That is
    /// harmless only as long as there is no other member.
    private func refusal(ofGrowth message: ServiceMessage) -> Rejection? {
        guard case .add? = message.command(to: Members.self),
            let newcomer = NodeID(name: message.key), base.state.incarnation(of: newcomer) == nil,
            let member = base.memberWithoutPeers(adding: newcomer)
        else { return nil }
        return Rejection(
            .majorityAtRisk,
            because:
                "\(member) lists no other member, so it could found a second cluster if it lost "
                + "its disk: list all members, including \(newcomer), in its PEERS, and restart it first"
        )
    }

    /// The remaining members must have a quorum.
    private func refusal(ofLeaving message: ServiceMessage) -> Rejection? {
        let leaver: NodeID?
        switch message.command(to: Members.self) {
        case .remove?, .removeAcceptingLoss?: leaver = NodeID(name: message.key)
        case .add(let replaced)?: leaver = replaced
        // These are only for nodes.
        case .announce?, .recordDisk?, .recordAccess?: return .error(.invalidRequest)
        case .lead?, nil: leaver = nil
        }
        guard let leaver else { return nil }
        guard base.members.contains(leaver) else {
            let isUnknown = base.state.lastIncarnation(of: leaver) == nil
            return isUnknown ? Rejection(.invalidRequest, because: Self.unknownNode) : nil
        }
        return base.hasQuorum(without: leaver) ? nil : .error(.majorityAtRisk)
    }
}
