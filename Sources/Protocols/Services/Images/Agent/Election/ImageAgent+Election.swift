// Steps the `Bully` election, and writes its winner into the log as the coordinator of uploads.
extension ImageAgent {
    /// Restarts the election with the new members.
    public mutating func onMembersChanged(_ node: AgentContext) {
        let members = node.members
        guard bully.members != members else { return }
        bully = Bully(id: node.configuration.id, members: members)
    }

    mutating func stepElection(_ event: Bully.Event, _ node: inout AgentContext) {
        var out = Outbox<Bully.Effect>()
        bully.step(event, at: node.now, into: &out)
        for effect in out.effects {
            switch effect {
            case .send(let peer, let message): send(.bully(message), to: peer, &node)
            case .elected(let member): node.emit(.note(.coordinatorPicked(member)))
            }
        }
        appoint(&node)
    }

    /// Proposes this node as the coordinator for as long as it regards itself as elected.
    private mutating func appoint(_ node: inout AgentContext) {
        let localID = node.configuration.id
        guard bully.coordinator == localID else {
            wasAppointed = false
            return
        }
        let appointed = node.state.images.coordinator?.node
        guard appointed != localID, appointing == nil, node.session != nil else { return }
        // A higher node has taken over and is alive; only the link between the two is down.
        if wasAppointed, let appointed, appointed > localID,
            node.state.nodeSession(of: appointed) != nil
        {
            return
        }
        appointing = submit(.appoint(localID), "coordinator", &node)
    }

    /// Images cannot be uploaded without a coordinator. The winner of the election may be unable to
    /// appoint itself, if it sends but does not receive, so a leader does not wait for it.
    mutating func appointFirstCoordinator(_ node: inout AgentContext) {
        guard node.isLeader, appointing == nil, node.state.images.coordinator == nil,
            node.state.images.count > 0
        else { return }
        appointing = submit(.appoint(node.configuration.id), "coordinator", &node)
    }
}
