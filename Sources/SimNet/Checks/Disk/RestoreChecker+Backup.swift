// Founding a new cluster from a backup. It works on copies of the state.
extension RestoreChecker {
    /// The new cluster must have all data of the old one. Every number that it issues, such as a
    /// fence, must exceed any that the old cluster could have issued after the backup.
    package func checkRefounding(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        guard let session = state.sessions.table.first?.key else { return }
        var new = state.restoredAsNewCluster(by: state.members.map(\.id), images: [])
        new.continueNumbers(at: WallTime(milliseconds: Numbering.plausibleTimes.lowerBound))
        let step = max(1, new.epoch - state.epoch) << 40
        // The old cluster cannot have issued this many since the backup.
        let firstNumber = state.position + 1 << 40
        func compare<S: Service>(_ service: S.Type) throws(Violation) {
            let difference = StructuralDiff.difference(
                state.services.state(of: service) as Any, new.services.state(of: service) as Any)
            try Self.require(
                difference == nil,
                "a cluster restored from the state of \(id) has a different \(S.name)"
                    + (difference ?? ""))
        }
        try compare(Registers.self)
        try compare(Locks.self)
        try compare(Queues.self)
        try compare(Cache.self)
        try compare(IdempotencyKeys.self)
        try compare(Calls.self)
        for (room, old) in state.rooms.table where old.host == nil {
            let last = new.rooms.table[room]?.history.lastSequence ?? 0
            try Self.require(
                last == 0 && old.history.lastSequence == 0 || last >= step,
                "a restored cluster numbers the messages of room \(room) from \(last)")
            try Self.require(
                new.rooms.table[room].map { Self.isRenumbered($0, from: old, by: step) } == true,
                "a restored cluster has other messages, changes or users in room \(room)")
        }
        let name = "begins anew"
        let value = Array(name.utf8)
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(1), wait: .zero)
        let requests: [Operation] = [
            .service(.lock(name, .acquire(options))),
            .service(.queue(name, .send(NewMessage(value)))),
            .service(.cache(name, .put(value, ifVersion: nil, life: nil))),
            .service(
                ServiceMessage(Registers.self, "r0", command: RegisterOperation.set(value: value))),
            // Last, because it may evict the session that sends these requests.
            .openClientSession,
        ]
        for (index, request) in requests.enumerated() {
            let outcome = new.outcome(of: request, session, UInt64(1 << 50 + index))
            try Self.require(
                outcome.flatMap { request.number(in: $0) }.map { $0 >= firstNumber } ?? false,
                "a cluster restored from the state of \(id) answers \(request) with "
                    + "\(outcome.map { "\($0)" } ?? "nothing"), which the old cluster may have issued"
            )
        }
    }

    /// True if the rooms differ only in the epoch of their sequence numbers.
    private static func isRenumbered(_ new: Room, from old: Room, by step: UInt64) -> Bool {
        func shifted(_ messages: [ChatMessage]) -> [ChatMessage] {
            messages.map { message in
                var message = message
                message.sequence += step
                return message
            }
        }
        // A client that names no epoch means the current one.
        let range = HistoryRange(
            before: History.sequence(of: old.history.lastSequence, in: History.currentEpoch))
        return new.users?.map(\.key) == old.users?.map(\.key)
            && new.history.revision == old.history.revision
            && new.history.page(range).messages == shifted(old.history.page(range).messages)
            && new.history.messages(changedAfter: 0, limit: 50)
                == shifted(old.history.messages(changedAfter: 0, limit: 50))
            && old.readPositions.allSatisfy { user, number in
                new.readSequence(of: user.text) == History.origin(of: new.history.lastSequence)
                    + number
            }
    }
}

extension ReplicatedState {
    /// Applies one more command and returns its outcome.
    mutating func outcome(
        of operation: Operation, _ session: SessionID, _ sequence: UInt64
    ) -> Outcome? {
        let command = Command(
            session: session, sequence: sequence, acknowledgedBelow: 0, operation: operation)
        var effects = EntryEffects()
        apply(
            Entry(
                index: applied.index.next, term: applied.term, stamp: stamp, kind: .command,
                payload: command.encoded()), into: &effects)
        let ticket = Ticket(session: session, sequence: sequence)
        for case .outcome(ticket, let outcome) in effects.list {
            return outcome.unpacked(from: effects.answers.bytes)
        }
        return nil
    }
}

extension Operation {
    /// The session ID, fence, message number or version that the outcome returns to the client.
    fileprivate func number(in outcome: Outcome) -> UInt64? {
        switch (self, outcome) {
        case (_, .sessionOpened(let session)): return session.rawValue
        case (.service(let command), .answered(let bytes)):
            let answer = command.answer(bytes)
            if case .granted(let grant)? = answer.answer(of: Locks.self) { return grant.fence }
            if case .sent(let number, _)? = answer.answer(of: Queues.self) { return number }
            if case .written(let version)? = answer.answer(of: Cache.self) { return version }
            if case .written(let version)? = answer.answer(of: Registers.self) { return version }
            return nil
        default: return nil
        }
    }
}
