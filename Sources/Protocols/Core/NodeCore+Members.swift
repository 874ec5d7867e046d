/// Converges the actual membership on the desired one; see `Members`.
extension NodeCore {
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

    /// Nil until the cluster version supports `Members`.
    package var desiredMembers: Members? {
        state.effectiveVersion.supports(.membershipChanges)
            ? state.services.state(of: Members.self) : nil
    }

    /// The nodes that ask to join.
    package func newcomers(_ desiredMembers: Members) -> [NodeID] {
        desiredMembers.rows.filter {
            $0.desiredState == .none && state.incarnation(of: $0.id) == nil
        }.map(\.id)
    }

    // MARK: Announcements

    /// Records this node's incarnation and address in the log, and the nodes that ask to join.
    package mutating func announceMembers() {
        guard session != nil, let desiredMembers else { return }
        if let request = maintenance.announcement, requests.commands.contains(request) { return }
        let (localRow, address) = (desiredMembers[configuration.id], configuration.address)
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

    private mutating func announce(
        _ id: NodeID, _ incarnation: Incarnation, _ address: String
    ) {
        maintenance.announcement = submit(
            .service(.member(id, .announce(incarnation, address: address))))
    }

    // MARK: Leader

    /// Takes the next step toward the desired membership, if one is possible now.
    mutating func changeMembers() {
        let caughtUp = maintenance.committedBefore
        let planned = caughtUp.term == raft.term ? maintenance.voterChange : nil
        maintenance.voterChange = nil
        maintenance.committedBefore =
            raft.canChangeMembers
            ? SnapshotPoint(index: raft.commitIndex, term: raft.term) : .zero
        guard let desiredMembers, raft.canChangeMembers,
            raft.quorum.voters == state.members.map(\.id)
        else {
            return
        }
        // Transfer requests from earlier terms were for an earlier leader.
        let transferTarget = desiredMembers.rows.first {
            $0.leadsFrom > maintenance.lastTransferRequest
                && raft.log.term(at: LogIndex($0.leadsFrom)) == raft.term
        }
        if let transferTarget {
            maintenance.lastTransferRequest = transferTarget.leadsFrom
            if transferTarget.id != configuration.id {
                return transferLeadership(to: transferTarget.id)
            }
        }
        maintenance.memberObstacle = nil
        switch nextMembers(desiredMembers, caughtUp) {
        case .unchanged: break
        case .change(let next):
            guard next.members == state.members || confirm(next.members.map(\.id), planned) else {
                return
            }
            if next.members.count > state.members.count { mark(.learnerPromoted) }
            stepRaft(.changeMembers(next))
        case .transferLeadership: transferLeadership(to: nil)
        case .wait(let obstacle): maintenance.memberObstacle = obstacle
        }
    }

    /// True once a majority of the next voters has responded since the change became possible.
    ///
    /// A member that has just failed still counts as reachable. If the next voters needed it, they
    /// could not even undo the change.
    private mutating func confirm(_ voters: [NodeID], _ planned: Maintenance.VoterChange?) -> Bool {
        guard let planned, planned.voters == voters else {
            maintenance.voterChange = .init(voters: voters, since: now, index: raft.commitIndex)
            return false
        }
        let missing = voters.filter { voter in
            guard let progress = raft.progress[voter] else { return voter != configuration.id }
            return progress.match < planned.index || progress.lastContact <= planned.since
                || !isReachable(voter)
        }
        if voters.count - missing.count > voters.count / 2 { return true }
        maintenance.voterChange = planned
        if let leaver = members.first(where: { !voters.contains($0) }) {
            maintenance.memberObstacle = .majority(leaver: leaver, missing: missing)
        } else {
            maintenance.memberObstacle = voters.first { !members.contains($0) }.map { .learner($0) }
        }
        return false
    }

    private enum MemberStep {
        case unchanged
        case change(MembershipPayload)
        /// This leader is being removed, which the next leader has to do.
        case transferLeadership
        case wait(MemberObstacle)
    }

    /// New nodes join as learners, so that a replaced member votes until its successor has caught
    /// up.
    private func nextMembers(_ desiredMembers: Members, _ caughtUp: SnapshotPoint) -> MemberStep {
        func leaves(_ member: Member) -> Bool { desiredMembers[member.id]?.desiredState == .leaves }
        var next = MembershipPayload(members: state.members, clusterVersion: state.clusterVersion)
        next.learners = state.learners
        let newcomer = desiredMembers.rows.first { row in
            row.desiredState == .stays && state.incarnation(of: row.id) == nil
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
            let removable = obstacles.filter { $0.1 == nil }.map(\.0)
            // The leader goes last, because it cannot remove itself.
            let others = removable.filter { $0.id != configuration.id }
            let unreachable = others.first { !peering.accepts($0.id) }
            guard let leaver = unreachable ?? others.first ?? removable.first else {
                return obstacles.first?.1.map { .wait($0) } ?? .unchanged
            }
            guard leaver.id != configuration.id else { return .transferLeadership }
            next.members.removeAll { $0 == leaver }
        }
        return .change(next)
    }

    /// Why a member cannot leave now. Other members may have failed since its removal was
    /// requested.
    private func obstacle(toLeaving leaver: NodeID) -> MemberObstacle? {
        let remaining = members.filter { $0 != leaver }
        guard hasQuorum(without: leaver) else {
            return .majority(leaver: leaver, missing: remaining.filter { !isReachable($0) })
        }
        // If the member is reachable, the others must first copy the data that only it has.
        if peering.accepts(leaver) || leaver == configuration.id {
            return state.services.obstacle(toLeaving: leaver, others: remaining)
        }
        // Otherwise it may only be restarting, which must not cost the last copy of an image.
        guard let contact = raft.progress[leaver]?.lastContact, now - contact < Self.leaverTimeout,
            state.images.hasLastCopy(leaver, others: remaining)
        else { return nil }
        return .images(leaver: leaver, count: 0)
    }

    /// A member that has been silent for this long leaves, even with the last copy of an image.
    private static let leaverTimeout = Interval.seconds(60)

    private mutating func transferLeadership(to member: NodeID?) {
        mark(.leaderReplaced)
        stepRaft(.transfer(member))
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

    /// True if a majority of the remaining members is reachable. An open link may work in one
    /// direction only, so a leader counts the members that respond.
    package func hasQuorum(without leaver: NodeID) -> Bool {
        let remaining = members.filter { $0 != leaver }
        return remaining.count(where: isReachable) > remaining.count / 2
    }

    private func isReachable(_ member: NodeID) -> Bool {
        member == configuration.id
            || peering.accepts(member)
                && (raft.role != .leader || raft.isRecentlyActive(member, now))
    }
}

extension ReplicatedState {
    /// The incarnation of a voter or learner; nil for any other ID.
    func incarnation(of id: NodeID) -> Incarnation? {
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
