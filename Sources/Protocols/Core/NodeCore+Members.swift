/// Converges the actual membership on the desired one; see `Members`.
extension NodeCore {
    /// The ids of the voting members.
    package var members: [NodeID] {
        state.members.isEmpty ? configuration.members : state.members.map(\.id)
    }

    /// The members that are not marked for removal, or all members if those have no reachable
    /// majority. An upload must also reach a majority of these, so that a leaving member never
    /// holds the only copies.
    package var stayers: [NodeID] {
        let all = members
        guard let wishes, all.contains(where: { wishes[$0]?.wish == .leaves }) else { return all }
        let rest = all.filter { wishes[$0]?.wish != .leaves }
        let reached = rest.count { $0 == configuration.id || peering.accepts($0) }
        return reached > rest.count / 2 ? rest : all
    }

    /// Nil until the cluster version supports `Members`.
    package var wishes: Members? {
        state.spokenVersion >= Members.since ? state.services.state(of: Members.self) : nil
    }

    /// The nodes that ask to join.
    package func newcomers(_ wishes: Members) -> [NodeID] {
        wishes.rows.filter { $0.wish == .none && state.directory(of: $0.id) == nil }.map(\.id)
    }

    // MARK: Announcements

    /// Records this node's incarnation and address in the log, and the nodes that ask to join.
    package mutating func announceMembers() {
        guard session != nil, let wishes else { return }
        if let asked = upkeep.announcement, requests.commands.contains(asked) { return }
        let (own, address) = (wishes[configuration.id], configuration.address)
        // An empty address keeps the known one.
        if own == nil || !address.isEmpty && own?.address != address {
            return announce(configuration.id, configuration.incarnation, address)
        }
        for (peer, hello) in peering.hellos where peering.accepts(peer) && wishes[peer] == nil {
            if state.directory(of: peer) == nil { emit(.note(.asksToJoin(peer))) }
            return announce(peer, hello.incarnation, "")
        }
    }

    private mutating func announce(
        _ id: NodeID, _ incarnation: Incarnation, _ address: String
    ) {
        upkeep.announcement = submit(
            .service(.member(id, .announce(incarnation, address: address))))
    }

    // MARK: Leader

    /// Takes the next step toward the desired membership, if one is possible now.
    mutating func changeMembers() {
        let caughtUp = upkeep.committedBefore
        upkeep.committedBefore =
            raft.canChangeMembers
            ? SnapshotPoint(index: raft.commitIndex, term: raft.term) : .zero
        guard let wishes, raft.canChangeMembers, raft.quorum.voters == state.members.map(\.id)
        else {
            return
        }
        // Transfer requests from earlier terms were for an earlier leader.
        let chosen = wishes.rows.first {
            $0.leadsFrom > upkeep.handedOver
                && raft.log.term(at: LogIndex($0.leadsFrom)) == raft.term
        }
        if let chosen {
            upkeep.handedOver = chosen.leadsFrom
            if chosen.id != configuration.id { return handOver(to: chosen.id) }
        }
        upkeep.memberObstacle = nil
        switch nextMembers(wishes, caughtUp) {
        case .same: break
        case .change(let next):
            if next.members.count > state.members.count { mark(.learnerPromoted) }
            drive(.changeMembers(next))
        case .handOver: handOver(to: nil)
        case .wait(let obstacle): upkeep.memberObstacle = obstacle
        }
    }

    private enum MemberStep {
        case same
        case change(MembershipPayload)
        /// This leader is being removed, which the next leader has to do.
        case handOver
        case wait(MemberObstacle)
    }

    /// New nodes join as learners, so that a replaced member votes until its successor has caught
    /// up.
    private func nextMembers(_ wishes: Members, _ caughtUp: SnapshotPoint) -> MemberStep {
        func leaves(_ member: Member) -> Bool { wishes[member.id]?.wish == .leaves }
        var next = MembershipPayload(members: state.members, clusterVersion: state.clusterVersion)
        next.learners = state.learners
        let newcomer = wishes.rows.first { row in
            row.wish == .stays && state.directory(of: row.id) == nil
        }
        if next.learners.contains(where: leaves) {
            next.learners.removeAll(where: leaves)
        } else if let newcomer {
            next.learners.append(Member(id: newcomer.id, incarnation: newcomer.incarnation))
            next.learners.sort()
        } else if let learner = next.learners.first(where: {
            // A new leader does not yet know how far the learners are.
            caughtUp.term != raft.term || raft.matchIndex(of: $0.id) < caughtUp.index
        }) {
            return .wait(.learner(learner.id))
        } else {
            let leavers = next.members.filter(leaves)
            // An even number of voters tolerates no more failures than the odd number below it. So
            // with an odd number, remove the old member before promoting its successor; with an
            // even number, promote first.
            if let learner = next.learners.first,
                leavers.isEmpty || next.members.count.isMultiple(of: 2)
            {
                next.learners.removeFirst()
                next.members.append(learner)
                next.members.sort()
                return .change(next)
            }
            // Remove unreachable members first: the rest may need their successors before another
            // can leave.
            let obstacles = leavers.map { ($0, obstacle(toLeaving: $0.id)) }
            let able = obstacles.filter { $0.1 == nil }.map(\.0)
            // The leader goes last, because it cannot remove itself.
            let others = able.filter { $0.id != configuration.id }
            let gone = others.first { !peering.accepts($0.id) }
            guard let leaver = gone ?? others.first ?? able.first else {
                return obstacles.first?.1.map { .wait($0) } ?? .same
            }
            guard leaver.id != configuration.id else { return .handOver }
            next.members.removeAll { $0 == leaver }
        }
        return .change(next)
    }

    /// Why a member cannot leave now. Other members may have failed since its removal was
    /// requested.
    private func obstacle(toLeaving leaver: NodeID) -> MemberObstacle? {
        let rest = members.filter { $0 != leaver }
        guard canDecide(without: leaver) else {
            return .majority(leaver: leaver, missing: rest.filter { !isReached($0) })
        }
        // If the member is reachable, the others must first copy the data that only it has.
        guard peering.accepts(leaver) || leaver == configuration.id else { return nil }
        return state.services.obstacle(toLeaving: leaver, others: rest)
    }

    private mutating func handOver(to member: NodeID?) {
        mark(.leaderReplaced)
        drive(.transfer(member))
    }

    // MARK: Applying changes

    /// Called when a membership entry is applied or a snapshot is installed.
    package mutating func membersChanged() {
        emit(.note(.membersChanged(members, learners: state.learners.map(\.id))))
        if state.isRemoved(configuration.id) { return halt(.removed) }
        judgePeers()
        for peer in peering.accepted where state.isRemoved(peer) { tellRemoved(peer) }
    }

    /// Otherwise a removed node would request votes forever.
    mutating func tellRemoved(_ peer: NodeID) {
        mark(.removedNodeTold)
        peering.forget(peer)
        emit(.send(peer, .removed))
    }

    /// True if a majority of the remaining members is reachable. An open link may work in one
    /// direction only, so a leader counts the members that respond.
    package func canDecide(without leaver: NodeID) -> Bool {
        let rest = members.filter { $0 != leaver }
        return rest.count(where: isReached) > rest.count / 2
    }

    private func isReached(_ member: NodeID) -> Bool {
        member == configuration.id
            || peering.accepts(member) && (raft.role != .leader || raft.hasAnswered(member, now))
    }
}

extension ReplicatedState {
    /// The incarnation of a voter or learner; nil for any other ID.
    func directory(of id: NodeID) -> Incarnation? {
        (members + learners).first { $0.id == id }?.incarnation
    }

    /// The last known incarnation of an ID, even if it is not a member; nil if the ID is unknown.
    package func lastDirectory(of id: NodeID) -> Incarnation? {
        directory(of: id) ?? services.state(of: Members.self)?[id]?.incarnation
    }

    func isRemoved(_ id: NodeID) -> Bool {
        services.state(of: Members.self)?[id]?.wish == .leaves && directory(of: id) == nil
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
