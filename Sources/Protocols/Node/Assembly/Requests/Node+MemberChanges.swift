/// Refuses membership changes that would cost the cluster its quorum, or let it fork. The leader
/// carries out all others; see `NodeBase+Members`.
public struct MemberAgent: Equatable, Sendable {
    static let unknownNode =
        "The node to remove or replace is unknown; \(HTTPAdvice.listMembers.rawValue)"
}

extension MemberAgent: ServiceAgent {
    public init(_ configuration: NodeConfiguration, _ now: Instant) {}

    public func refusal(
        of request: ClientRequest, _ info: RequestInfo, from connection: ConnectionID,
        _ node: AgentContext
    ) -> Rejection? {
        for message in info.messages where message.service == Members.number {
            if let rejection = refusal(of: message, node) ?? refusal(ofGrowth: message, node) {
                return rejection
            }
        }
        return nil
    }

    /// A member that lists only itself founds a cluster when it starts with an empty disk. That is
    /// harmless only as long as there is no other member.
    private func refusal(ofGrowth message: ServiceMessage, _ node: AgentContext) -> Rejection? {
        guard case .add? = message.command(to: Members.self),
            let newcomer = NodeID(name: message.key), node.state.incarnation(of: newcomer) == nil,
            let member = node.memberWithoutPeers(adding: newcomer)
        else { return nil }
        return Rejection(
            .majorityAtRisk,
            because:
                "\(member) lists no other member, so it could found a second cluster if it lost "
                + "its disk: list all members, including \(newcomer), in its PEERS, and restart it first"
        )
    }

    /// The remaining members must have a quorum.
    private func refusal(of message: ServiceMessage, _ node: AgentContext) -> Rejection? {
        let leaver: NodeID?
        switch message.command(to: Members.self) {
        case .remove?, .removeAcceptingLoss?: leaver = NodeID(name: message.key)
        case .add(let replaced)?: leaver = replaced
        // These are only for nodes.
        case .announce?, .recordDisk?, .recordAccess?: return .error(.invalidRequest)
        case .lead?, nil: leaver = nil
        }
        guard let leaver else { return nil }
        guard node.members.contains(leaver) else {
            let isUnknown = node.state.lastIncarnation(of: leaver) == nil
            return isUnknown ? Rejection(.invalidRequest, because: Self.unknownNode) : nil
        }
        return node.hasQuorum(without: leaver) ? nil : .error(.majorityAtRisk)
    }
}
