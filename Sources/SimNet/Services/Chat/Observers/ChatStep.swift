/// One step of a node, with what the model knows about the entries that it applied.
package struct ChatStep {
    /// The name of the checker that reports the violations.
    let checker: String
    let id: NodeID
    let node: NodeRef
    let model: RoomModel
    /// The nodes with a session, as of each entry that changed the set.
    let liveNodes: [(from: LogIndex, nodes: [NodeID])]
    /// The applied index before and after the step.
    let entries: ClosedRange<LogIndex>
    /// The index of the snapshot that the node installed before it applied further entries.
    let snapshot: LogIndex?
    /// The node has put off its decision on the request of this step.
    let delaysRequest: Bool

    package init(
        checker: String, id: NodeID, node: NodeRef, model: RoomModel,
        liveNodes: [(from: LogIndex, nodes: [NodeID])], entries: ClosedRange<LogIndex>,
        snapshot: LogIndex?, delaysRequest: Bool
    ) {
        self.checker = checker
        self.id = id
        self.node = node
        self.model = model
        self.liveNodes = liveNodes
        self.entries = entries
        self.snapshot = snapshot
        self.delaysRequest = delaysRequest
    }

    var before: LogIndex { entries.lowerBound }
    var after: LogIndex { entries.upperBound }
    var limits: NodeLimits { _read { yield node.configuration.limits } }
    var isFederated: Bool { !node.configuration.federation.peers.isEmpty }
    /// The node checks no tokens, so it refuses or defers nothing on their account.
    var isOpen: Bool { node.configuration.access == .open }

    /// The positions in `model.executions` of the commands after `index` that the node has applied.
    func executions(after index: LogIndex) -> Range<Int> {
        let start = model.executions.partitionPoint { $0.index > index }
        return start..<max(start, model.executions.partitionPoint { $0.index > after })
    }

    /// The entry whose state the node had when it learned the outcome of the entry `index`.
    func learned(_ index: LogIndex) -> LogIndex { max(index, snapshot ?? index) }

    /// A room is administered by the node that created it, or by the lowest one with a session.
    func summary(_ room: RoomRecord.State, for user: String? = nil, at index: LogIndex)
        -> RoomSummary
    {
        let creation = room.creation
        let nodes = nodes(at: index)
        let admin = nodes.contains(creation.admin) ? creation.admin : nodes.first ?? creation.admin
        var summary = RoomSummary(
            id: creation.id, name: creation.name, description: creation.description,
            creator: creation.creator, memberCount: room.members.count,
            admin: room.host.map { .cluster($0) } ?? .node(admin))
        summary.details = room.details(for: user)
        return summary
    }

    func nodes(at index: LogIndex) -> [NodeID] { liveNodes.last { $0.from <= index }?.nodes ?? [] }

    /// True if the room is at the member limit, and the user is not among its members.
    func isFull(_ room: UniqueID, for user: String, at index: LogIndex) -> Bool {
        guard limits.memberLimit > 0, let room = model.room(room, at: index),
            !room.isPrivate || room.lists(user)
        else { return false }
        return room.members.count >= limits.memberLimit && !room.members.contains(TextKey(user))
    }

    func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation) {
        guard condition else { throw violation(message()) }
    }

    package func violation(_ what: String) -> Violation {
        Violation(
            checker,
            "\(id), which applied \(after.rawValue) entries: \(what.prefix(8_000))")
    }
}
