// Compares the answers and the state of services with the model.
extension ModelChecker {
    /// Checks the outcomes that the state recorded for the commands applied in this step, including
    /// those without a waiting client.
    mutating func compareOutcomes(
        _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        defer { model.services.answers.removeAll(keepingCapacity: true) }
        for (index, (commandID, command, expected)) in model.services.answers.enumerated() {
            // A command that had to wait may have been answered by now.
            if case .waiting = expected,
                model.services.answers[index...].contains(where: {
                    if case .waiting = $0.expected { false } else { $0.commandID == commandID }
                })
            {
                continue
            }
            let outcome = node.pointee.state.outcome(commandID)
            if let answer = expected.answer ?? outcome?.answer {
                record(
                    CommandOutcome(
                        commandID: commandID,
                        node: model.sessions.first { $0.id == commandID.session }?.node,
                        command: command, answer: command.answer(answer), stamp: model.stamp))
            }
            guard let outcome else { continue }
            exercised += 1
            try step.require(
                expected.isMet(by: outcome, to: command, model.limits),
                "\(command) of session \(commandID.session.rawValue), number \(commandID.sequence), resulted in "
                    + "\(command.text(of: outcome)), and it should be \(command.text(of: expected))"
            )
        }
    }

    /// Queries a node for everything in the model. Both must have applied the same entries.
    mutating func compareServices(
        _ step: Step, _ node: UnsafePointer<Node>
    ) throws(Violation) {
        let now = node.pointee.state.stamp
        var queries: [ServiceMessage] = [.locks(.list, ""), .queues(.list, "")]
        queries += model.services.locks.locks.keys.map { .locks(.state, $0.text) }
        queries += queueQueries
        queries.append(ServiceMessage(Cache.self, "", query: CacheQuery.list))
        queries += model.services.cache.keys.map { .cached($0.text) }
        queries += model.services.registers.keys.map {
            ServiceMessage(Registers.self, $0.text, query: Nothing())
        }
        for query in queries {
            exercised += 1
            let actual = node.pointee.state.services.answer(query, at: now)
                .map { query.answer($0) }
            let expected = model.services.answer(to: query, at: now)
            try step.require(
                actual == expected,
                "\(query) is answered with \(actual.map { "\($0)" } ?? "nothing"), and it should be "
                    + "\(expected.map { "\($0)" } ?? "nothing")")
        }
        try compareTables(step, node)
        try compareQueueTotals(step, node)
        try compareSessions(step, node)
        // The node must have a deadline for whatever expires next.
        guard let end = model.services.nextExpiry else { return }
        try step.require(
            node.pointee.state.nextExpiry.map { $0 <= end } ?? false,
            "something expires at \(end.nanoseconds) ns, and it waits for "
                + "\(node.pointee.state.nextExpiry.map { "\($0.nanoseconds)" } ?? "nothing")")
    }
}

extension ReplicatedState {
    /// The outcome of a command, if its session still remembers it.
    fileprivate func outcome(_ commandID: CommandID) -> Outcome? {
        sessions.table.read(commandID.session) { $0.outcomes[commandID.sequence] } ?? nil
    }
}

extension Outcome {
    fileprivate var answer: [UInt8]? {
        if case .answered(let answer) = self { answer } else { nil }
    }
}

extension ExpectedOutcome<[UInt8]> {
    /// The answer, if only one is possible.
    fileprivate var answer: [UInt8]? {
        switch self {
        case .done(let answer), .refused(let answer): answer
        case .waiting, .deadlock: nil
        }
    }

    fileprivate func isMet(by outcome: Outcome, to command: ServiceMessage, _ limits: StateLimits)
        -> Bool
    {
        switch (self, outcome) {
        case (.done(let answer), .answered(let actual)),
            (.refused(let answer), .answered(let actual)):
            return answer == actual
        case (.waiting, .waiting): return true
        case (.deadlock(let waitsFor), .answered(let actual)):
            guard case .deadlock(let owners)? = command.answer(actual).answer(of: Locks.self),
                case .acquire(let options)? = command.command(to: Locks.self),
                owners.last == options.owner, owners.count <= limits.lockOwnersPerAnswer
            else { return false }
            // Each owner waits for the next, and the client for the first unless the list was cut.
            let isCut = owners.count == limits.lockOwnersPerAnswer
            let next = owners.dropFirst() + owners.prefix(isCut ? 0 : 1)
            return zip(owners, next).allSatisfy { waitsFor[$0]?.contains($1) ?? false }
        case (.done, _), (.refused, _), (.waiting, _), (.deadlock, _): return false
        }
    }
}

extension ServiceMessage {
    fileprivate func text(of outcome: Outcome) -> String {
        if case .answered(let actual) = outcome { "\(answer(actual))" } else { "\(outcome)" }
    }

    fileprivate func text(of expected: ExpectedOutcome<[UInt8]>) -> String {
        switch expected {
        case .done(let answer), .refused(let answer): "\(self.answer(answer))"
        case .waiting: "waiting"
        case .deadlock(let waitsFor): "a deadlock of \(waitsFor)"
        }
    }
}
