// Compares what no query reveals: the state has nothing that the model has deleted, and each table
// knows when its next item expires.
extension ModelChecker {
    func compareTables(_ step: Step, _ node: UnsafePointer<Node>) throws(Violation) {
        func compare<S: Service>(_: S.Type, count: Int, expiry: ClusterTime?) throws(Violation) {
            guard let state = node.withNode({ $0.state.services.state(of: S.self) }) else { return }
            try step.require(
                state.count == count && (state.byteCount > 0) == (count > 0)
                    && state.nextExpiry == expiry,
                "has \(state.count) items of \(S.name) in \(state.byteCount) bytes with the next expiry "
                    + "at \(state.nextExpiry?.nanoseconds ?? -1) ns, instead of \(count) and "
                    + "\(expiry?.nanoseconds ?? -1) ns")
        }
        let services = model.services
        try compare(
            Locks.self, count: services.locks.locks.count, expiry: services.locks.nextExpiry)
        try compare(
            Images.self, count: services.images.images.count, expiry: services.images.nextExpiry)
        let difference = services.images.difference(from: node.withNode { $0.state.images })
        try step.require(difference == nil, difference ?? "")
        try compare(Registers.self, count: services.registers.count, expiry: nil)
        try compare(
            Cache.self, count: services.cache.count,
            expiry: services.cache.compactMap(\.value.end).min())
        try compare(
            IdempotencyKeys.self, count: services.keyedBatches.count,
            expiry: services.keyedBatches.map(\.value.expiresAt).min())
        try compareKeyUsage(step, node)
    }

    /// Once 85% of the idempotency keys are in use, the metrics name the caller who holds the most,
    /// if that is more than one.
    private func compareKeyUsage(_ step: Step, _ node: UnsafePointer<Node>) throws(Violation) {
        let limit = model.limits.idempotencyKeyCount
        guard model.services.keyedBatches.count >= limit - limit / 20 * 3 else { return }
        let callers = model.services.keyedBatches.compactMap(\.value.caller)
        guard !callers.isEmpty, callers.count == model.services.keyedBatches.count else { return }
        var held = SortedMap<TextKey, Int>()
        for caller in callers { held[TextKey(caller)] = (held[TextKey(caller)] ?? 0) + 1 }
        let most = held.map(\.value).max() ?? 0
        let usage = node.withNode { $0.state.idempotencyKeyUsage(hasOwners: true) }
        try step.require(
            usage.used == callers.count && usage.limit == limit
                && usage.caller.map { held[TextKey($0)] == most && most > 1 } ?? (most == 1),
            "reports \(usage), but the keys belong to \(callers)")
    }

    /// Compares the sessions with their outcomes, waiting commands and late answers.
    func compareSessions(_ step: Step, _ node: UnsafePointer<Node>) throws(Violation) {
        let sessions = node.withNode { $0.state.sessions }
        try step.require(
            sessions.table.count == model.sessions.count,
            "has sessions \(sessions.table.map(\.key)) instead of \(model.sessions.map(\.id))")
        var nextExpiry: ClusterTime? = model.closing.isEmpty ? nil : .zero
        for expected in model.sessions {
            let session = sessions.table[expected.id]
            try step.require(
                session.map { matches($0, expected) } ?? false,
                "has \(session.map { "\($0)" } ?? "nothing") instead of \(expected)")
            try step.require(
                expected.node == nil || !expected.hasOverflowed,
                "has applied more commands of \(expected) than the session can remember")
            let life =
                expected.node == nil ? model.limits.clientSessionLife : model.limits.nodeSessionLife
            nextExpiry = earliest(nextExpiry, expected.lastActive + life)
        }
        try step.require(
            sessions.nextExpiry(model.limits) == nextExpiry
                && earliest(node.withNode { $0.state.nextExpiry }, nextExpiry)
                    == node.withNode { $0.state.nextExpiry },
            "does not expire its next session at \(nextExpiry?.nanoseconds ?? -1) ns")
        for start in model.starts {
            let record = sessions.nodes[start.node]
            try step.require(
                record?.boot == start.boot
                    && record?.session == model.sessions.first { $0.node == start.node }?.id,
                "remembers \(record.map { "\($0)" } ?? "nothing") instead of \(start)")
        }
        try compareTickets(sessions.tickets, step)
    }

    private func matches(_ session: Session, _ expected: StateModel.OpenSession) -> Bool {
        session.node == expected.node && session.lastActive == expected.lastActive
            && session.acknowledgedBelow == expected.floor
            && session.outcomes.count == expected.executed.count
            && expected.executed.allSatisfy { session.outcomes[$0] != nil }
    }

    private func compareTickets(_ tickets: Tickets, _ step: Step) throws(Violation) {
        func compare(_ id: CommandID, _ expected: Outcome) throws(Violation) {
            let outcome = tickets.outcome(of: Ticket(session: id.session, sequence: id.sequence))
            try step.require(
                outcome == expected,
                "keeps \(outcome.map { "\($0)" } ?? "nothing") for \(id) instead of \(expected)")
        }
        var bytes = model.services.lateAnswers.byteCount
        for (commandID, command) in model.services.waiting {
            try compare(commandID, .waiting)
            bytes += LateAnswerModel.byteCount(ofWaitFor: command.key)
        }
        for late in model.services.lateAnswers.items {
            try compare(late.commandID, .answered(late.answer))
        }
        try step.require(
            tickets.waitingCount == model.services.waiting.count && tickets.byteCount == bytes,
            "has \(tickets.waitingCount) waiting commands, which with the late answers take "
                + "\(tickets.byteCount) bytes, instead of \(model.services.waiting.count) and \(bytes)"
        )
    }
}
