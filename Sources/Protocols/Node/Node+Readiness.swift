extension Node {
    /// Why the node cannot serve; `nil` when it can.
    @inline(__always)  // A call would copy the node.
    public var notReady: NotReady? {
        if core.upkeep.isDraining { return .draining }
        if !missingMembers.isEmpty { return .waitingForMembers(missingMembers) }
        if core.upkeep.isDiskStalled { return .diskStalled }
        if raft.isContradicted { return .contradicted }
        let unheard = raft.unheardForRepair
        if !unheard.isEmpty { return .waitingForRepair(unheard) }
        if !raft.quorum.voters.isEmpty, !raft.isVoter { return .notAdded }
        if raft.leader == nil { return .noLeader }
        return core.session == nil ? .noSession : nil
    }

    public var isReady: Bool { notReady == nil }

    /// Fails pending requests and disconnects waiting clients. This node would learn their outcomes
    /// much later, while other nodes can serve them now.
    mutating func releaseClients() {
        for number in core.requests.clientCommands { giveUpAndTakeBack(number) }
        for number in core.requests.clientReads { giveUpRead(number) }
        for client in core.requests.waiting.connections + core.watches.connections {
            drop(client, .serviceRestart)
        }
    }
}
