// Passes a step to chat's observers, and compares the rooms with the `RoomModel`. It keeps `chat`.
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
                checker: Self.name, id: id, node: node, model: model.rooms,
                liveNodes: model.liveNodes,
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
