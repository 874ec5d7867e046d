/// What operators have asked for, so that a removal is not judged by the leader's own table.
struct RemovalRequests: Sendable {
    /// For each member that was to be removed, whether any request has accepted a loss.
    private(set) var acceptsLoss = SortedMap<NodeID, Bool>()

    /// Returns the members that the request would remove.
    mutating func record(_ request: ServiceMessage) -> [NodeID] {
        var leavers: [NodeID] = []
        for operation in request.operations {
            for message in operation.batch?.commands ?? [operation]
            where message.service == Members.number {
                let command = message.command(to: Members.self)
                let leaver: NodeID? =
                    switch command {
                    case .remove?, .removeAcceptingLoss?: NodeID(name: message.key)
                    case .add(let replaced)?: replaced
                    default: nil
                    }
                guard let leaver else { continue }
                acceptsLoss[leaver] = acceptsLoss[leaver] == true || command == .removeAcceptingLoss
                leavers.append(leaver)
            }
        }
        return leavers
    }
}
