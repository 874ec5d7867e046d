/// Applies batches atomically: if a command fails, the changes and effects of those before it are
/// rolled back.
extension ServiceTable {
    /// The first cluster version that supports all services used in the batch.
    package func since(_ batch: Batch) -> UInt32 {
        batch.commands.reduce(0) { max($0, since($1.service)) }
    }

    /// Applies `Service.finalize` to the answer of a command, or to each answer of a batch or bulk.
    func finalized(_ answer: ServiceMessage, at time: ClusterTime) -> ServiceMessage {
        if answer.service == Bulk.service { return finalized(bulk: answer, at: time) }
        guard case .done(let answers)? = answer.batchAnswer else {
            return finalize(answer, at: time)
        }
        let finalized = answers.indices.map { index in
            let answer = answers[index]
            let isUndone =
                type(of: answer.service)?.canUndoInBatch == true
                && answers[(index + 1)...].contains {
                    $0.service == answer.service && $0.key == answer.key
                }
            return isUndone ? answer : finalize(answer, at: time)
        }
        return finalized == answers
            ? answer : answer.answered(BatchAnswer.done(finalized).encoded())
    }

    /// Applies all commands of a batch, or none. For a known idempotency key, returns the stored
    /// answer instead.
    mutating func apply(_ batch: Batch, _ entry: inout AppliedEntry) -> BatchAnswer {
        let commands = batch.commands
        defer { entry.work += commands.count > 1 ? commands.count * Work.rollback : Work.item }
        guard let key = batch.key.map(TextKey.init) else { return apply(commands, &entry) }
        let fingerprint = IdempotencyKeys.fingerprint(
            of: commands.map { type(of: $0.service)?.keyIdentity(of: $0) ?? $0 })
        var earlier: [TextKey] = []
        switch change(IdempotencyKeys.self, { $0.lookUp(key, fingerprint: fingerprint, entry) }) {
        case .answered(let answer)?: return answer
        case .new(let replaced)?: earlier = replaced
        case nil: break
        }
        let answer = apply(commands, &entry)
        guard case .done = answer else { return answer }
        change(IdempotencyKeys.self) {
            $0.store(answer, forKey: key, fingerprint: fingerprint, replacing: earlier, &entry)
        }
        return answer
    }

    private mutating func apply(
        _ commands: [ServiceMessage], _ entry: inout AppliedEntry
    ) -> BatchAnswer {
        let isSingle =
            commands.count == 1 && type(of: commands[0].service)?.rollsBackSingleCommand == false
        // The state is a value, so restoring this copy rolls everything back.
        let before = isSingle || cannotFail(commands) ? nil : self
        let effects = entry.effects.list.count
        let settled = entry.settled.count
        let stateChanges = entry.stateChanges.count
        let roomChanges = entry.roomChanges.count
        var answers: [ServiceMessage] = []
        for (index, command) in commands.enumerated() {
            var failure: BatchAnswer?
            do throws(Refusal) {
                switch try apply(EncodedCommand(command), &entry) {
                case .done(let range, let isSuccess):
                    let answer = command.answered(entry.effects.answers.bytes.copy(range))
                    if isSuccess {
                        answers.append(answer)
                    } else {
                        failure = .stopped(at: index, answer)
                    }
                case .waiting: failure = .refused(at: index, .malformed)
                }
            } catch {
                failure = .refused(at: index, error)
            }
            guard let failure else { continue }
            if isSingle { return failure }
            guard let before else {
                preconditionFailure("\(command) failed although cannotFail was true")
            }
            self = before
            entry.effects.list.removeSubrange(effects...)
            entry.settled.removeSubrange(settled...)
            entry.stateChanges.removeSubrange(stateChanges...)
            entry.roomChanges.removeSubrange(roomChanges...)
            return failure
        }
        return .done(answers)
    }

    private func cannotFail(_ commands: [ServiceMessage]) -> Bool {
        guard commands.count <= Batch.maximumCount else { return false }
        var seen = OrderedMap<ServiceKey, Nothing>()
        for command in commands {
            let seenCount = seen.count
            seen[ServiceKey(command.service, TextKey(command.key))] = Nothing()
            guard cannotFail(command, isFirst: seen.count > seenCount) else { return false }
        }
        return true
    }
}
