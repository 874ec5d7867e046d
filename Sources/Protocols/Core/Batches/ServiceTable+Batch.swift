extension ServiceTable {
    /// The first cluster version that supports all services used in the batch.
    package func since(_ batch: Batch) -> UInt32 {
        batch.commands.map { since($0.service) }.max() ?? 1
    }

    /// Applies `Service.finalize` to the answer of a command, or to each answer of a batch.
    func told(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        guard case .done(let answers)? = answer.batchAnswer else {
            return complete(answer, at: time)
        }
        let told = answers.indices.map { place in
            let answer = answers[place]
            let isUndone =
                type(of: answer.service)?.canUndoInBatch == true
                && answers[(place + 1)...].contains {
                    $0.service == answer.service && $0.key == answer.key
                }
            return isUndone ? answer : complete(answer, at: time)
        }
        return told == answers ? answer : answer.answered(BatchAnswer.done(told).encoded())
    }

    /// Applies all commands of a batch, or none. For a known idempotency key, returns the stored
    /// answer instead.
    mutating func apply(_ batch: Batch, _ entry: inout Applied) -> BatchAnswer {
        let commands = batch.commands
        guard let key = batch.key else { return apply(commands, &entry) }
        if let known = change(IdempotencyKeys.self, { $0.answer(to: commands, named: key, entry) }),
            let known
        {
            return known
        }
        let answer = apply(commands, &entry)
        if case .done = answer {
            change(IdempotencyKeys.self) { $0.remember(answer, to: commands, named: key, &entry) }
        }
        return answer
    }

    private mutating func apply(
        _ commands: [ServiceMessage], _ entry: inout Applied
    ) -> BatchAnswer {
        // The state is a value, so restoring this copy rolls everything back.
        let before = areSure(commands) ? nil : self
        let effects = entry.effects.count
        let settled = entry.settled.count
        let stateChanges = entry.stateChanges.count
        var answers: [ServiceMessage] = []
        for (place, command) in commands.enumerated() {
            var failure: BatchAnswer?
            do throws(Refusal) {
                switch try apply(command, &entry) {
                case .done(let answer, isDone: true): answers.append(command.answered(answer))
                case .done(let answer, isDone: false):
                    failure = .stopped(at: place, command.answered(answer))
                case .waiting: failure = .refused(at: place, .malformed)
                }
            } catch {
                failure = .refused(at: place, error)
            }
            guard let failure else { continue }
            guard let before else { preconditionFailure("\(command) was sure to be done") }
            self = before
            entry.effects.removeSubrange(effects...)
            entry.settled.removeSubrange(settled...)
            entry.stateChanges.removeSubrange(stateChanges...)
            return failure
        }
        return .done(answers)
    }

    private func areSure(_ commands: [ServiceMessage]) -> Bool {
        guard commands.count <= Batch.maximumCount else { return false }
        var named = OrderedMap<ServiceKey, Nothing>()
        for command in commands {
            let known = named.count
            named[ServiceKey(command.service, TextKey(command.key))] = Nothing()
            guard isSure(command, isFirst: named.count > known) else { return false }
        }
        return true
    }
}
