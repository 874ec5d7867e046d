/// How the wishes of operators become memberships; see `Members`.
extension NodeCore {
    /// The ids of the voting members.
    package var members: [NodeID] {
        state.members.isEmpty ? configuration.members : state.members.map(\.id)
    }

    /// The members without those that are to leave. While they can decide, an upload counts only when most of
    /// them have it as well, so that a leaver never takes the only copies along.
    package var stayers: [NodeID] {
        let all = members
        guard let wishes, all.contains(where: { wishes[$0]?.wish == .leaves }) else { return all }
        let rest = all.filter { wishes[$0]?.wish != .leaves }
        let reached = rest.count { $0 == configuration.id || peering.accepts($0) }
        return reached > rest.count / 2 ? rest : all
    }

    /// The wishes, once all members understand them.
    package var wishes: Members? {
        state.spokenVersion >= Members.since ? state.services.state(of: Members.self) : nil
    }

    /// The nodes that ask to join.
    package func newcomers(_ wishes: Members) -> [NodeID] {
        wishes.rows.filter { $0.wish == .none && state.directory(of: $0.id) == nil }.map(\.id)
    }

    // MARK: Announcements

    /// Has the log say which directory this node has, where it is reached, and which nodes ask to join.
    package mutating func announceMembers() {
        guard session != nil, let wishes else { return }
        if let asked = upkeep.announcement, requests.commands.contains(asked) { return }
        let (own, address) = (wishes[configuration.id], configuration.address)
        // An empty address leaves the one that is known.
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

    // MARK: What the leader does

    /// Takes the next step from the members that there are to those that are wanted, if it can be taken now.
    mutating func changeMembers() {
        let caughtUp = upkeep.committedBefore
        upkeep.committedBefore =
            raft.canChangeMembers
            ? SnapshotPoint(index: raft.commitIndex, term: raft.term) : .zero
        guard let wishes, raft.canChangeMembers, raft.quorum.voters == state.members.map(\.id)
        else {
            return
        }
        // An earlier leader has seen to earlier wishes.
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
        /// All is as it is wanted.
        case same
        case change(MembershipPayload)
        /// This leader is to leave: another one sees to that.
        case handOver
        case wait(MemberObstacle)
    }

    /// Newcomers learn first, so that a replaced member counts until its successor has the whole log.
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
            // At first this leader does not know what learners lack.
            caughtUp.term != raft.term || raft.matchIndex(of: $0.id) < caughtUp.index
        }) {
            return .wait(.learner(learner.id))
        } else {
            let leavers = next.members.filter(leaves)
            // An even number bears no more losses than the odd one below it. So while there is an odd number, a
            // member leaves before its successor votes, and with an even one the successor comes first.
            if let learner = next.learners.first,
                leavers.isEmpty || next.members.count.isMultiple(of: 2)
            {
                next.learners.removeFirst()
                next.members.append(learner)
                next.members.sort()
                return .change(next)
            }
            // One that is gone goes first: the others may need its successor before they can do without more.
            let obstacles = leavers.map { ($0, obstacle(toLeaving: $0.id)) }
            let able = obstacles.filter { $0.1 == nil }.map(\.0)
            // This leader goes last, for it cannot see to that itself.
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

    /// Why a member cannot leave now; others may have gone since that was asked for.
    private func obstacle(toLeaving leaver: NodeID) -> MemberObstacle? {
        let rest = members.filter { $0 != leaver }
        guard canDecide(without: leaver) else {
            return .majority(leaver: leaver, missing: rest.filter { !isReached($0) })
        }
        // What it alone has the others must get first, if it is there to be asked.
        guard peering.accepts(leaver) || leaver == configuration.id else { return nil }
        return state.services.obstacle(toLeaving: leaver, others: rest)
    }

    private mutating func handOver(to member: NodeID?) {
        mark(.leaderReplaced)
        drive(.transfer(member))
    }

    // MARK: What comes of it

    /// A membership is committed, or came with a snapshot.
    package mutating func membersChanged() {
        emit(.note(.membersChanged(members, learners: state.learners.map(\.id))))
        if state.isRemoved(configuration.id) { return halt(.removed) }
        judgePeers()
        for peer in peering.accepted where state.isRemoved(peer) { tellRemoved(peer) }
    }

    /// A node that was removed would ask for votes for ever.
    mutating func tellRemoved(_ peer: NodeID) {
        mark(.removedNodeTold)
        peering.forget(peer)
        emit(.send(peer, .removed))
    }

    /// True if most of the members that would remain are there. A link says little, for it may carry
    /// messages one way only: a leader counts the members that answer.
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
    /// The directory that belongs to an id; nil if the id votes and learns nowhere.
    func directory(of id: NodeID) -> Incarnation? {
        (members + learners).first { $0.id == id }?.incarnation
    }

    /// The directory that an id stands for, whatever became of it; nil if the id is unknown.
    package func lastDirectory(of id: NodeID) -> Incarnation? {
        directory(of: id) ?? services.state(of: Members.self)?[id]?.incarnation
    }

    /// True for a node that belonged to the cluster and does not any more.
    func isRemoved(_ id: NodeID) -> Bool {
        services.state(of: Members.self)?[id]?.wish == .leaves && directory(of: id) == nil
    }

    /// The id for a directory whose node came with the id of another one.
    func freeID(after taken: NodeID) -> NodeID {
        let known = services.state(of: Members.self)?.rows.map(\.id) ?? []
        let used = known + founders.map(\.id) + members.map(\.id)
        return used.filter { $0.number == taken.number }.reduce(taken, max).nextDirectory
    }
}

extension ServiceMessage {
    /// A command about a member.
    public static func member(_ id: NodeID, _ command: MemberCommand) -> ServiceMessage {
        ServiceMessage(Members.self, id.description, command: command)
    }
}
