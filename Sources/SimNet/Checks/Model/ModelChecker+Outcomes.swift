// Compares the answers and the state of services with the model. It empties the model's list of
// expected answers.
extension ModelChecker {
    /// Checks the outcomes that the state recorded for the commands applied in this step, including
    /// those without a waiting client.
    mutating func compareOutcomes(
        _ step: Step, _ node: Node
    ) throws(Violation) {
        defer { model.services.answers.removeAll(keepingCapacity: true) }
        for item in model.services.latestAnswers {
            let commandID = item.commandID
            let command = item.command
            let expected = item.expected
            let outcome = node.state.outcome(commandID)
            if let answer = expected.answer ?? outcome?.answer {
                record(
                    CommandOutcome(
                        commandID: commandID,
                        node: model.sessions.first { $0.id == commandID.session }?.node,
                        command: command, answer: command.answer(answer),
                        isRevocable: !command.keepsAnswer))
            }
            guard let outcome else { continue }
            exercised += 1
            try step.require(
                item.isMet(by: outcome, model.limits),
                "\(command) of session \(commandID.session.rawValue), number \(commandID.sequence), resulted in "
                    + "\(command.text(of: outcome)), but the reference model expects "
                    + command.text(of: expected)
            )
        }
    }

    /// Queries a node for everything in the model. Both must have applied the same entries.
    mutating func compareServices(
        _ step: Step, _ node: Node
    ) throws(Violation) {
        let now = node.state.stamp
        var queries: [ServiceMessage] = [.locks(.list, ""), .queues(.list, "")]
        queries += model.services.locks.locks.keys.map { .locks(.state, $0.text) }
        queries += queueQueries + [.images(.list, ""), .images(.uploads, "")]
        queries += model.services.images.images.keys.map { .images(.state, $0.text) }
        queries.append(.cachedKeys())
        queries += model.services.cache.contents.values.keys.map { .cached($0.text) }
        queries.append(ServiceMessage(Registers.self, "", query: .list(KeyListing())))
        queries += model.services.registers.values.keys.map {
            ServiceMessage(Registers.self, $0.text, query: .value)
        }
        let tables = model.services.tables
        let hasEvictedJobs = node.state.services.payloadSizes.evicted > 0
        for query in queries {
            exercised += 1
            // What a node reads from its packs is compared when a client asks for it.
            let body =
                hasEvictedJobs && !node.state.blocks(readBy: query).isEmpty
                ? witness.state.services.answer(query, at: now)
                : node.state.services.answer(query, at: now)
            let actual = body.map { query.answer($0) }
            let expected = tables.answer(to: query, at: now)
            try step.require(
                isSame(actual, as: expected),
                "\(query) is answered with \(actual.map { "\($0)" } ?? "nothing"), but the reference model expects "
                    + "\(expected.map { "\($0)" } ?? "nothing")")
        }
        try compareCacheSize(step, node)
        try compareRevocations(step, node)
        try checkSessionsAndExpiry(step, node)
    }

    /// Hidden values are freed in the same entries, and evictable ones count toward no limit.
    private func compareCacheSize(_ step: Step, _ node: Node) throws(Violation) {
        guard let cache = node.state.services.state(of: Cache.self) else { return }
        let expected = model.services.cache.contents.size
        try step.require(
            cache.count == expected.count && cache.evictableBytes == expected.evictableBytes
                && cache.byteCount <= expected.maxDurableBytes,
            "stores \(cache.count) values with \(cache.evictableBytes) evictable and "
                + "\(cache.byteCount) durable bytes, but the reference model has \(expected)")
    }

    private func compareRevocations(_ step: Step, _ node: Node) throws(Violation) {
        let actual = node.state.revocations.table.values.map {
            ($0.key, $0.value.issuedBefore ?? WallTime(milliseconds: .max))
        }
        let expected = model.services.revocations.revoked.map { ($0.key, $0.value) }
        try step.require(
            actual.elementsEqual(expected, by: ==),
            "has the revocations \(actual), but the reference model has \(expected)")
    }

    /// No session ends early, and the node has a deadline for whatever expires next.
    /// `ExpiryChecker` requires that a leader acts on it.
    private func checkSessionsAndExpiry(_ step: Step, _ node: Node) throws(Violation) {
        var expiry = model.closing.isEmpty ? model.services.nextExpiry : .zero
        for session in model.sessions {
            try step.require(
                node.state.session(session.id) != nil,
                "has ended session \(session.id.rawValue), which is open in the reference model")
            try step.require(
                session.node == nil || !session.hasOverflowed,
                "has applied more commands of \(session) than the session can remember")
            expiry = earliest(expiry, model.expiry(of: session))
        }
        guard let expiry else { return }
        let deadline = node.state.nextExpiry
        try step.require(
            deadline.map { $0 <= expiry } ?? false,
            "\(item(expiringAt: expiry)) expires at \(expiry) of cluster time in the reference "
                + "model, but the node's next expiry is \(deadline.map { "at \($0)" } ?? "never")")
    }

    /// The name of what expires next, as in a trace.
    private func item(expiringAt time: ClusterTime) -> String {
        let session =
            model.closing.first ?? model.sessions.first { model.expiry(of: $0) == time }?.id
        return session.map { "session \($0.rawValue)" } ?? model.services.item(expiringAt: time)
    }
}

extension ReplicatedState {
    /// The outcome of a command, if its session still remembers it.
    fileprivate func outcome(_ commandID: CommandID) -> Outcome? {
        sessions.table.read(commandID.session) { $0.outcomes[commandID.sequence] } ?? nil
    }
}

extension ServiceMessage {
    fileprivate func text(of outcome: Outcome) -> String {
        if case .answered(let actual) = outcome { "\(answer(actual))" } else { "\(outcome)" }
    }

    fileprivate func text(of expected: ExpectedOutcome<[UInt8]>) -> String {
        switch expected {
        case .done(let answer), .refused(let answer): "\(self.answer(answer))"
        case .rejected(let refusal): "\(Outcome.refused(refusal))"
        case .waiting: "waiting"
        case .deadlock(let waitsFor): "a deadlock of \(waitsFor)"
        }
    }
}
