/// Executes the commands that belong to a `Call`.
extension ReplicatedState {
    /// What a client presents with its next calls. Every later entry has a higher position, also
    /// in a cluster that is restored from a backup.
    package var position: UInt64 { epoch << 40 + applied.index.rawValue }

    /// Executes the command unless its call has been executed or overtaken, or may have been.
    @inline(never)
    mutating func execute(
        _ command: EncodedCommand, as call: Call, _ entry: inout AppliedEntry
    ) -> PackedOutcome {
        guard entry.version.supports(.calls) else { return .plain(.refused(.malformed)) }
        let caller = TextKey(entry.caller ?? "")
        let fingerprint = call.isAttempt ? 0 : services.fingerprint(of: command)
        entry.work += Work.item
        switch services.calls.verdict(on: call, of: caller, fingerprint: fingerprint, &entry) {
        case .settled(let outcome):
            if case .answered(let answer) = outcome { entry.work += Work.copying(answer.count) }
            return .plain(outcome)
        case .execute(let previous): if let previous { withdraw(attempt: previous, &entry) }
        }
        let outcome = executeService(command, &entry)
        var record = CallSlots.Record.attempt(entry.ticket)
        if !call.isAttempt {
            // Otherwise nothing was done, and the client is told to try again.
            guard case .answered(let answer) = outcome.unpacked(from: entry.effects.answers.bytes),
                services.type(of: command.service)?.asksForRetry(answer) != true
            else { return outcome }
            record = .answer(answer, fingerprint: fingerprint)
        }
        services.change(Calls.self) { $0.store(record, of: call, by: caller, &entry) }
        return outcome
    }

    /// Ends the wait of an attempt that its client has given up.
    private mutating func withdraw(attempt ticket: Ticket, _ entry: inout AppliedEntry) {
        // An earlier command of this entry may have answered it, which its ticket does not show yet.
        guard let held = sessions.tickets.table[ticket], held.answer == nil,
            !entry.settled.contains(where: { $0.ticket == ticket })
        else { return }
        entry.marks.insert(.waitWithdrawn)
        cancelWait(ticket, held, as: .refused(.hostUnavailable), &entry)
    }
}

extension ServiceTable {
    package var calls: Calls { state(of: Calls.self) ?? Calls() }

    /// Equal for all attempts of a call, whichever nodes have proposed them.
    fileprivate func fingerprint(of command: EncodedCommand) -> UInt64 {
        var digest = Digest()
        func add(_ command: ServiceMessage) {
            let identity = type(of: command.service)?.identity(of: command) ?? command
            digest.combine(UInt64(identity.service))
            digest.combine(identity.key)
            digest.combine(identity.body)
        }
        let message = ServiceMessage(copying: command, withCall: false)
        if let batch = message.batch { batch.commands.forEach(add) } else { add(message) }
        return digest.value
    }
}
