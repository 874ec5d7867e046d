/// Announces nodes to `Members`, and follows the changes that the leader makes.
extension NodeBase {
    /// The ids of the voting members.
    package var members: [NodeID] {
        state.members.isEmpty ? configuration.members : state.members.map(\.id)
    }

    /// The members that are not marked for removal, or all members if those have no reachable
    /// majority. An upload must also reach a majority of these, so that a leaving member never
    /// holds the only copies.
    package var remainingMembers: [NodeID] {
        let all = members
        guard let desiredMembers,
            all.contains(where: { desiredMembers[$0]?.desiredState == .leaves })
        else { return all }
        let remaining = all.filter { desiredMembers[$0]?.desiredState != .leaves }
        let reachable = remaining.count { $0 == configuration.id || peering.accepts($0) }
        return reachable > remaining.count / 2 ? remaining : all
    }

    package var desiredMembers: Members? { state.services.state(of: Members.self) }

    /// True for a learner that is marked for removal; see `Retirements`.
    package func isRetiring(_ id: NodeID) -> Bool {
        state.learners.contains { $0.id == id } && desiredMembers?[id]?.desiredState == .leaves
    }

    /// This node, a connected member or the newcomer, if its settings list no other member.
    package func memberWithoutPeers(adding newcomer: NodeID) -> NodeID? {
        if configuration.members.count == 1 { return configuration.id }
        return peering.accepted.first {
            ($0 == newcomer || state.incarnation(of: $0) != nil)
                && peering.hellos[$0]?.configured.count == 1
        }
    }

    // MARK: Announcements

    /// Records this node's incarnation and address in the log, and the nodes that ask to join.
    package mutating func announceMembers() {
        guard session != nil, let desiredMembers else { return }
        if let request = maintenance.announcement, requests.commands.contains(request) { return }
        func announce(_ id: NodeID, _ incarnation: Incarnation, _ address: String) {
            maintenance.announcement = submit(
                .service(.member(id, .announce(incarnation, address: address))))
        }
        let localRow = desiredMembers[configuration.id]
        let address = configuration.address
        // An empty address keeps the known one.
        if localRow == nil || !address.isEmpty && localRow?.address != address {
            return announce(configuration.id, configuration.incarnation, address)
        }
        for (peer, hello) in peering.hellos
        where peering.accepts(peer) && desiredMembers[peer] == nil {
            if state.incarnation(of: peer) == nil { emit(.note(.asksToJoin(peer))) }
            return announce(peer, hello.incarnation, "")
        }
    }

    // MARK: Applying changes

    /// Called when a membership entry is applied or a snapshot is installed.
    package mutating func membersChanged() {
        emit(.note(.membersChanged(members, learners: state.learners.map(\.id))))
        if state.isRemoved(configuration.id) { return halt(.removed) }
        revalidatePeers()
        for peer in peering.accepted where state.isRemoved(peer) { notifyRemoved(peer) }
    }

    /// Otherwise a removed node would request votes forever.
    mutating func notifyRemoved(_ peer: NodeID) {
        mark(.removedNodeTold)
        peering.forget(peer)
        emit(.send(peer, .removed))
    }

    package func hasQuorum(without leaver: NodeID) -> Bool {
        membershipView().hasQuorum(without: leaver)
    }

    func membershipView(lastHolders: [NodeID] = []) -> MembershipView {
        MembershipView(
            state: state, raft: raft, peering: peering, members: members,
            desiredMembers: desiredMembers, retirements: maintenance.retirements,
            lastHolders: lastHolders, now: now)
    }
}

extension ReplicatedState {
    /// The incarnation of a voter or learner; nil for any other ID.
    package func incarnation(of id: NodeID) -> Incarnation? {
        (members + learners).first { $0.id == id }?.incarnation
    }

    /// The last known incarnation of an ID, even if it is not a member; nil if the ID is unknown.
    package func lastIncarnation(of id: NodeID) -> Incarnation? {
        incarnation(of: id) ?? services.state(of: Members.self)?[id]?.incarnation
    }

    func isRemoved(_ id: NodeID) -> Bool {
        services.state(of: Members.self)?[id]?.desiredState == .leaves && incarnation(of: id) == nil
    }

    /// An unused ID for a new data directory whose node connected under the ID of an older one.
    func freeID(after taken: NodeID) -> NodeID {
        let known = services.state(of: Members.self)?.rows.map(\.id) ?? []
        let used = known + founders.map(\.id) + members.map(\.id)
        return used.filter { $0.number == taken.number }.reduce(taken, max).nextDirectory
    }
}

extension ServiceMessage {
    public static func member(_ id: NodeID, _ command: MemberCommand) -> ServiceMessage {
        ServiceMessage(Members.self, id.description, command: command)
    }
}
