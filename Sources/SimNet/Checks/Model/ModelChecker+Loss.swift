// A block of which no copy is left costs the jobs or messages in it, and nothing else. It records
// the losses in the model.
extension ModelChecker {
    /// What the checkers of clients' observations must know about such a block.
    package enum Loss: Sendable {
        case jobs([UInt64])
        case messages(room: UniqueID, Range<UInt64>)
    }

    /// The losses since the last call.
    package mutating func takeLosses() -> [Loss] { exchange(&model.losses, with: []) }

    /// Before a block is given up, a `receive` leaves out its jobs if no member can supply them.
    mutating func noteUnavailableJobs(at node: Node) {
        guard node.state.services.payloadSizes.evicted > 0 else { return }
        for block in node.base.damagedBlocks(limit: 100) {
            guard case .payloads(let number) = block.loss,
                node.base.storage.isUnavailable(block.name, node.state)
            else { continue }
            model.lose(node.state.services.jobs(inBlock: number))
        }
    }
}

extension StateModel {
    mutating func giveUp(_ loss: BlockLoss) {
        switch loss {
        case .payloads:
            lose(services.choices.givenUpJobs)
            if let jobs = services.choices.givenUpJobs { services.giveUp(jobs) }
        case .messages(let room, let range):
            guard let number = rooms.find(room), rooms[number].host == nil,
                case let limits = limits,
                rooms[number].history.giveUp(range, limits)
            else { return }
            rooms[number].lost.append(range)
            rooms.markUnreadable(range, in: number)
            losses.append(.messages(room: room, range))
        }
    }

    fileprivate mutating func lose(_ jobs: PayloadUsers?) {
        let ids = jobs.map { $0.bodies + $0.results } ?? []
        hasLostJobs = true
        lostJobs.formUnion(ids)
        losses.append(.jobs(ids))
    }
}
