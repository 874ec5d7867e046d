// Entries that no correct node writes, applied to a copy of a state that a run has reached.
extension RestoreChecker {
    /// The state must refuse such entries, and notice when it has diverged from its leader.
    package func checkFaultyEntries(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        try checkInvalidCommands(id, state)
        try checkDivergence(id, state)
    }

    private func checkInvalidCommands(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        guard let session = state.sessions.table.first?.key else { return }
        let valid = ServiceMessage.cache("valid", .put([0x30], ifVersion: nil, life: nil))
        let commands: [ServiceMessage] = [
            .lock("invalid", .renew(fence: 1, lease: .zero)),
            .cache("invalid", .put([0x30], ifVersion: nil, life: .zero)),
            ServiceMessage(service: Registers.number, key: "invalid", body: UInt8.max),
        ]
        var copy = state
        var sequence: UInt64 = 1 << 50
        func expect(_ command: ServiceMessage, _ expected: Outcome) throws(Violation) {
            sequence += 1
            let outcome = copy.outcome(of: .service(command), session, sequence)
            try Self.require(
                outcome == expected
                    && copy.services.otherByteCount == state.services.otherByteCount,
                "the state of \(id) does not refuse \(command): \(outcome.map { "\($0)" } ?? "nothing")"
            )
        }
        for command in commands {
            try expect(command, .refused(.malformed))
            let refusal = BatchAnswer.refused(at: 1, .malformed)
            try expect(ServiceMessage(Batch([valid, command])), .answered(refusal.encoded()))
        }
        guard let member = state.members.first else { return }
        let impostor = Operation.openNodeSession(
            node: member.id, incarnation: Incarnation(~member.incarnation.rawValue),
            boot: Boot(1 << 30), at: WallTime(milliseconds: 0))
        try Self.require(
            copy.outcome(of: impostor, SessionID(0), 0) == .refused(.foreignIncarnation),
            "the state of \(id) opens a session for another directory of \(member.id)")
    }

    private func checkDivergence(_ id: NodeID, _ state: ReplicatedState) throws(Violation) {
        func apply(
            _ kind: EntryKind, _ payload: [UInt8] = [], term: UInt64 = 0,
            after delay: Interval = .zero
        ) -> (digest: UInt64, mismatch: LogIndex?) {
            var copy = state
            var effects = EntryEffects()
            let entry = Entry(
                index: state.applied.index.next, term: Term(state.applied.term.rawValue + term),
                stamp: state.stamp + delay, kind: kind, payload: payload)
            let report = copy.apply(entry, into: &effects)
            return (copy.rollingDigest, report.mismatch)
        }
        let refused = Command(
            session: SessionID(0), sequence: 1, acknowledgedBelow: 0, operation: .keepAlive)
        let digests = [
            apply(.noop), apply(.noop, term: 1), apply(.noop, after: Interval(nanoseconds: 1)),
            apply(.command), apply(.command, refused.encoded()),
        ].map(\.digest).sorted()
        try Self.require(
            zip(digests, digests.dropFirst()).allSatisfy(!=),
            "the state of \(id) has the same digest after different entries")
        guard var checkpoint = state.checkpoints.first else { return }
        checkpoint.digest ^= 1
        try Self.require(
            apply(.checkpoint, checkpoint.encoded()).mismatch == checkpoint.index,
            "the state of \(id) accepts a wrong digest for entry \(checkpoint.index.rawValue)")
    }
}
