/// Executes the commands that belong to a `Call`.
/// Changes the records in `Calls` and whatever the command changes, and cancels the wait of an
/// earlier attempt.
extension ReplicatedState {
    /// What a client presents with its next calls. Every later entry has a higher position, also
    /// in a cluster that is restored from a backup.
    package var position: UInt64 { numbering.position(at: applied.index) }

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
                !services.asksForRetry(answer, from: command.service)
            else { return outcome }
            record = .answer(answer, fingerprint: fingerprint)
        }
        let hasGrown = services.change(Calls.self) {
            $0.store(record, of: call, by: caller, &entry)
        }
        if hasGrown == true, let limit = callLimitOfDisks {
            services.change(Calls.self) { $0.fit(diskBytes: limit, &entry) }
        }
        return outcome
    }

    /// Nil unless the log has recorded a member's disk; see `nextDiskRecord`.
    private var callLimitOfDisks: Int? {
        var limit: Int?
        for member in members {
            if let disk = recordedDisk(of: member.id) { limit = min(limit ?? .max, disk.callBytes) }
        }
        return limit
    }

    /// True for a call that a node made into an ordinary key before the cluster supported calls, and
    /// that arrives afterward. Its retry may have been executed as a call meanwhile.
    func isLateCall(_ batch: Batch, _ entry: borrowing AppliedEntry) -> Bool {
        guard let key = batch.key, entry.version.supports(.calls) else { return false }
        let prefix = entry.caller.map { IdempotencyKeys.scope(Call.keyPrefix, to: $0) }
        return key.utf8.starts(with: (prefix ?? Call.keyPrefix).utf8)
            && services.state(of: IdempotencyKeys.self)?.table[TextKey(key)] == nil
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

    /// True if nothing was done, and the answer tells the client to try again.
    fileprivate func asksForRetry(_ answer: [UInt8], from service: UInt8) -> Bool {
        guard service == Batch.service else {
            return type(of: service)?.asksForRetry(answer) == true
        }
        guard case .stopped(_, let cause)? = try? BatchAnswer(decoding: answer) else {
            return false
        }
        return asksForRetry(cause.body, from: cause.service)
    }

    /// Equal for all attempts of a call, whichever nodes have proposed them.
    fileprivate func fingerprint(of command: EncodedCommand) -> UInt64 {
        var digest = Digest()
        func add(_ command: ServiceMessage) {
            let identity = callIdentity(of: command)
            digest.combine(UInt64(identity.service))
            digest.combine(identity.key)
            digest.combine(identity.body)
        }
        let message = ServiceMessage(copying: command, withCall: false)
        if let batch = message.batch { batch.commands.forEach(add) } else { add(message) }
        return digest.value
    }

    /// Leaves out more than `Service.identity`, whose results are stored since earlier versions.
    private func callIdentity(of command: ServiceMessage) -> ServiceMessage {
        var identity = command
        if let body = command.bodyWithoutRequester {
            identity.body = body
        } else if command.service == Revocations.number {
            // Each node reads `issued_before=now` from its own clock.
            identity.body = Array(command.body.prefix(1))
        } else {
            identity = type(of: command.service)?.identity(of: command) ?? command
        }
        return identity
    }
}
