/// One step of a node, with what the model knows about the entries that it applied.
struct ChatStep {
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
    var delaysRequest = false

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

    func violation(_ what: String) -> Violation {
        Violation(
            ModelChecker.name,
            "\(id), which applied \(after.rawValue) entries: \(what.prefix(8_000))")
    }
}

extension ModelChecker {
    /// What the checker knows about chat on all nodes.
    struct ChatState: Sendable {
        var applied = PerNode<LogIndex>(.zero)
        var observer = ChatObserver()

        mutating func restarted(_ id: NodeID, _ index: LogIndex) {
            applied[id] = index
            observer.restarted(id)
        }
    }

    package var roomsWithDroppedCalls: [UniqueID] { model.rooms.federation.roomsWithDroppedCalls }

    /// Checks the part of a step that concerns chat and federation. Call it after `stepped`, which
    /// advances the model.
    package mutating func checkChat(
        _ id: NodeID, _ node: Node, _ event: NodeEvent, _ effects: [NodeEffect]
    ) throws(Violation) {
        let before = chat.applied[id]
        let applied = node.state.applied.index
        var isRelevant = applied != before
        switch event {
        case .request, .disconnected, .access: isRelevant = true
        default: break
        }
        guard isRelevant || effects.contains(where: \.concernsChat), applied <= model.index else {
            return
        }
        chat.applied[id] = applied
        let isFirst = applied != before && applied == model.index
        let difference = isFirst ? model.rooms.recentDifference(from: node) : nil
        try node.withReference { (node) throws(Violation) in
            let step = ChatStep(
                id: id, node: node, model: model.rooms, liveNodes: model.liveNodes,
                entries: before...applied, snapshot: effects.installedSnapshot,
                delaysRequest: marks.delaysRequest)
            if let difference { throw step.violation(difference) }
            exercised += try chat.observer.check(step, event, effects)
        }
    }

    /// At the end of a run, all rooms must equal the model, whether they changed recently or not.
    func compareRooms(of node: Node, withSnapshot: Bool) throws(Violation) {
        let all = Array(model.rooms.records.indices)
        if let difference = model.rooms.difference(from: node.state.rooms, in: all) {
            throw Violation(Self.name, "\(node.configuration.id): \(difference)")
        }
        guard withSnapshot, let text = model.rooms.erasedText(in: node.state) else { return }
        throw Violation(
            Self.name, "a snapshot of \(node.configuration.id) has the erased \(text.prefix(60))")
    }
}

extension NodeEffect {
    fileprivate var concernsChat: Bool {
        if case .send(_, .signal) = self { true } else { isForClients }
    }
}
