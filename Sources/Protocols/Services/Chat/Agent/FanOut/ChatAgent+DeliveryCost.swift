// The author of a message pays for its deliveries. Changes only the request's `RequestInfo`.
extension ChatAgent {
    /// The jobs of as many sources as a room can have.
    private static let maxSourceWork = 16 * Work.sourceJob
    /// Other nodes report their deliveries only afterward. Assuming this many keeps a caller's long
    /// messages in flight to about 256 KB, so that a burst cannot swamp the clients of such a node.
    private static let assumedReceivers = 400
    private static let longMessageBytes = 1_024

    /// Reserves what a command will cause, as far as this node can tell.
    mutating func reserveWork(
        for message: ServiceMessage, _ info: inout RequestInfo, _ node: inout AgentContext
    ) {
        guard node.chargesCallers else { return }
        reserveWork(
            bytes: message.body.count, in: fanOut.rooms.isEmpty ? nil : UniqueID(message.key),
            &info, &node)
    }

    mutating func reserveWork(
        bytes: Int, in room: UniqueID?, _ info: inout RequestInfo, _ node: inout AgentContext
    ) {
        guard node.chargesCallers else { return }
        let receivers = room.flatMap { id in fanOut.rooms.read(id) { $0.live.count } } ?? 0
        let assumed =
            bytes >= Self.longMessageBytes && node.state.members.count > 1
            ? Self.assumedReceivers : 0
        info.deliveryWork += Work.delivering(bytes, to: max(receivers, assumed))
        if node.state.services.followsRooms { info.work += Self.maxSourceWork }
    }
}
