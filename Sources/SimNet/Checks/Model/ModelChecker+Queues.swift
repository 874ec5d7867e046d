// Compares queues with the `QueueModel`. It changes nothing.
extension ModelChecker {
    /// Queries that together show everything in the model's queues.
    var queueQueries: [ServiceMessage] {
        var queries: [ServiceMessage] = []
        // Pages are expensive, so each comparison looks at the jobs of only one state.
        let turn = Int(model.index.rawValue % 5)
        for (name, queue) in model.services.queues.queues {
            let states = JobState.allCases.filter { queue.count($0) > 0 }
            if !states.isEmpty {
                let state = states[turn % states.count]
                queries.append(.queues(.jobs(state, after: 0, limit: 100), name.text))
            }
            if turn == 0 { queries.append(.queues(.dead(from: 0), name.text)) }
            if !queue.sources.isEmpty { queries.append(.queues(.sources(after: ""), name.text)) }
            if let job = queue.jobs.last(where: { !$0.view.name.isEmpty }) {
                queries.append(.queues(.named(job.view.name), name.text))
            }
            if !queue.schedules.isEmpty {
                queries.append(.queues(.schedules(after: ""), name.text))
            }
        }
        return queries
    }

    /// A page of sealed jobs may end early, provided that its cursor leads to the rest.
    func isSame(_ actual: ServiceMessage?, as expected: ServiceMessage?) -> Bool {
        guard actual != expected, witness.hasSealedJobs else { return actual == expected }
        func mayFillAnswer(_ payloads: [[UInt8]?]) -> Bool {
            let blocks = payloads.compactMap { $0.map { 1 + $0.count / maximumSnapshotChunk } }
            return blocks.reduce(0, +) >= EntryChoices.blocksPerAnswer
        }
        switch (actual?.answer(of: Queues.self), expected?.answer(of: Queues.self)) {
        case (.jobs(let page, let next, let time)?, .jobs(let all, _, let expectedTime)?):
            return page.count < all.count && all.starts(with: page) && next == page.last?.id
                && time == expectedTime && mayFillAnswer(page.flatMap { [$0.body, $0.result] })
        case (.dead(let page, let next)?, .dead(let all, _)?):
            return page.count < all.count && all.starts(with: page)
                && next == all[page.count].receipt.message && mayFillAnswer(page.map(\.body))
        default: return false
        }
    }

    /// True if a client may receive `actual` for the logged answer `expected`. The node fills in
    /// bodies and details later, and omits messages that the client no longer holds.
    ///
    /// The model may be ahead of the node, so a job that is gone from the model may still be filled
    /// in. `JobChecker` compares those with what was sent.
    func isAcceptable(_ actual: QueueAnswer?, _ expected: QueueAnswer, in name: String) -> Bool {
        switch (expected, actual) {
        case (.received(let messages), .received(let delivered)?) where !delivered.isEmpty:
            return isAcceptable(delivered[...], messages, in: name)
        case (.received(let messages), .empty?): return isAcceptable([], messages, in: name)
        case (.job(let job, let time), .job(let shown, let shownTime)?):
            let body =
                model.lostJobs.contains(job.id)
                ? nil : model.services.queues.job(job.id, in: name)?.view.body
            return shown.withoutBody == job && shownTime == time && shown.body == body ?? shown.body
        // A sealed or large result is gone with its job.
        case (.job(let job, _), .notFound?):
            guard let result = job.result else { return false }
            return (witness.hasSealedJobs && job.dueAt != nil || result.count > 64 << 10)
                && model.services.queues.job(job.id, in: name)?.view.result == nil
                && model.services.queues.recentResult(job.id, in: name) == nil
        default: return actual == expected
        }
    }

    /// A logged answer with what a node fills in, for the message of a failure.
    func completed(_ logged: QueueAnswer, in name: String) -> QueueAnswer {
        switch logged {
        case .received(var messages):
            for index in messages.indices where messages[index].body == nil {
                let job = model.services.queues.job(heldWith: messages[index].receipt, in: name)
                messages[index].body = job?.view.body
                messages[index].details = job?.details
            }
            return .received(messages)
        case .job(var job, let time):
            job.body = model.services.queues.job(job.id, in: name)?.view.body
            return .job(job, at: time)
        default: return logged
        }
    }

    private func isAcceptable(
        _ delivered: ArraySlice<Delivery>, _ messages: [Delivery], in name: String
    ) -> Bool {
        var delivered = delivered
        for var message in messages {
            let job = model.services.queues.job(heldWith: message.receipt, in: name)
            guard let delivery = delivered.first, delivery.receipt == message.receipt else {
                // The client still holds the message, or it was removed on delivery.
                if job != nil, !model.lostJobs.contains(message.receipt.message) { return false }
                if message.body != nil, !model.hasLostJobs { return false }
                continue
            }
            delivered.removeFirst()
            if message.body == nil {
                message.body = job?.view.body ?? delivery.body
                message.details = job?.details ?? delivery.details
                guard message.body != nil, message.details != nil else { return false }
            }
            guard delivery == message else { return false }
        }
        return delivered.isEmpty
    }
}

extension ServiceMessage {
    /// The command without what a node may add or drop before it logs it. `JobProposalChecker` and
    /// `RequestedCommands` judge those changes.
    var withoutAdaptations: ServiceMessage {
        if let command = roomCommand { return .room(key, RoomCommand(command.action, by: nil)) }
        // `LockChecker` objects if a cluster that need not downgrade a renewal shortens a lease.
        if let change = command(to: Locks.self) { return .lock(key, change.downgraded) }
        // A closed node adds its quota to a new image.
        if let new = command(to: Images.self)?.newImage { return .image(key, .make(new)) }
        // A node may submit it again, for the rest of its wait.
        if var options = finalReceive {
            options.wait = .zero
            options.readBlocks = nil
            return .queue(key, .receive(options))
        }
        return withFormerJobDefaults.command(to: Queues.self).map { .queue(key, $0.plain) } ?? self
    }
}
