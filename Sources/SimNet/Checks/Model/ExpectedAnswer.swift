/// What the session of a command must store for it.
struct ExpectedAnswer: Sendable {
    let commandID: CommandID
    let command: ServiceMessage
    let expected: ExpectedOutcome<[UInt8]>
    /// The command is a bulk that a later entry continues.
    let isPartial: Bool

    func isMet(by outcome: Outcome, _ limits: StateLimits) -> Bool {
        switch (expected, outcome) {
        case (.done(let answer), .answered(var actual)),
            (.refused(let answer), .answered(var actual)):
            if isPartial { actual = BulkAnswer.results(Bulk(outcome.bulkResults ?? [])).encoded() }
            return command.answer(actual).isStoredForm(of: command.answer(answer))
        case (.rejected(let refusal), _): return outcome == .refused(refusal)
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
    /// A stored answer may leave out the bodies and results of sealed jobs. They are compared when a
    /// client gets them.
    fileprivate func isStoredForm(of expected: ServiceMessage) -> Bool {
        guard self != expected else { return true }
        guard service == expected.service, key == expected.key else { return false }
        if let results = bulkResults, let others = expected.bulkResults {
            return results.elementsEqual(others) { result, other in
                other.message.flatMap { result.message?.isStoredForm(of: $0) } ?? (result == other)
            }
        }
        if case .done(let parts)? = batchAnswer, case .done(let others)? = expected.batchAnswer {
            return parts.elementsEqual(others) { $0.isStoredForm(of: $1) }
        }
        switch (answer(of: Queues.self), expected.answer(of: Queues.self)) {
        case (.received(let deliveries)?, .received(let others)?):
            return deliveries.elementsEqual(others) {
                ($0.receipt, $0.count, $0.details, $0.isProvisional, $0.body ?? $1.body)
                    == ($1.receipt, $1.count, $1.details, $1.isProvisional, $1.body)
            }
        case (.job(var job, let time)?, .job(let other, let otherTime)?):
            if job.result == [] { job.result = other.result }
            return job == other && time == otherTime
        default: return false
        }
    }
}
