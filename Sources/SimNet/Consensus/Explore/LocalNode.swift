/// History variables of one member. They survive crashes, and only the checkers can see them.
struct GhostState: Equatable, Sendable {
    /// The latest term in which it voted, and for whom.
    var voteTerm: Term = .zero
    var votedFor: NodeID?
    /// The latest term in which it sent a message that commits it to that term.
    var lastSentTerm: Term = .zero
    /// The terms that it led, one bit each.
    var ledTerms: UInt16 = 0
    /// As a candidate: who granted it a vote in its term, itself included, one bit each.
    var grants: UInt16 = 0
    /// The longest log that it ever considered committed, and the term in which that last grew.
    var committed = PackedLog()
    var committedIn: Term = .zero
}

/// The local state of one member in a search: its `Raft`, clock, disk and history variables.
struct LocalNode: Sendable {
    private(set) var raft: Raft
    /// The member's clock. It advances only to a deadline or by an election timeout.
    var now: Instant
    var disk: LocalDisk
    var ghost = GhostState()

    /// A member that starts with `durable` on its disk.
    init(_ id: NodeID, _ durable: DurableState, _ configuration: borrowing ExploreConfiguration) {
        now = .zero
        disk = LocalDisk(durable)
        raft = Self.start(id, Boot(1), durable, configuration, now)
    }

    private static func start(
        _ id: NodeID, _ boot: Boot, _ durable: DurableState,
        _ configuration: borrowing ExploreConfiguration, _ now: Instant
    ) -> Raft {
        Raft(
            id: id, boot: boot, voters: (1...configuration.members).map { NodeID(UInt32($0)) },
            durable: durable, configuration: configuration.raft, stampFloor: .zero, seed: 1,
            now: now)
    }

    /// The results of one action, other than the member's new state.
    struct Outcome: Sendable {
        var sends: [Packet] = []
        var violation: Violation?
        var exceedsBounds = false
        let losesHeartbeats: Bool
        private let disabledCheckers: [ExploreChecker]

        init(_ configuration: borrowing ExploreConfiguration, losesHeartbeats: Bool = false) {
            disabledCheckers = configuration.skippedCheckers
            self.losesHeartbeats = losesHeartbeats
        }

        /// Keeps the first violation that a checker reports.
        mutating func report(
            _ checker: ExploreChecker, _ text: @autoclosure () -> String
        ) {
            guard violation == nil, !disabledCheckers.contains(checker) else { return }
            violation = Violation(checker, text())
        }
    }

    // MARK: Actions

    /// Performs one action; `packet` is the delivered message, if any.
    mutating func perform(
        _ action: ActionCode, _ packet: Packet?, _ configuration: borrowing ExploreConfiguration
    ) -> Outcome {
        var outcome = Outcome(
            configuration,
            losesHeartbeats: configuration.bounds.losesHeartbeats && action.kind != .heartbeat)
        switch action.kind {
        case .deliver, .duplicate, .deliverLate:
            guard let packet else { preconditionFailure("a delivery without a message") }
            if action.kind == .deliverLate { now = now + configuration.raft.electionLower }
            record(arrival: packet)
            step(.message(packet.sender, packet.message), &outcome)
        case .drop: break
        case .timeout:
            now = raft.role == .leader ? now + configuration.raft.electionUpper : max(now, deadline)
            step(.tick, &outcome)
        case .heartbeat:
            now = max(now, deadline)
            step(.tick, &outcome)
        case .persist: step(disk.completeWrite(), &outcome)
        case .saveSnapshot: step(disk.completeSave(), &outcome)
        case .propose:
            if configuration.world == .members, action.argument < UInt32(configuration.members) {
                step(.changeMembers(toggling(NodeID(action.argument + 1))), &outcome)
            } else {
                step(.propose(.command, payload: [UInt8(action.argument)]), &outcome)
            }
        case .takeSnapshot:
            step(.snapshotTaken(currentSnapshot(parts: configuration.snapshotParts)), &outcome)
        case .crash: restart(Int(action.argument), configuration, &outcome)
        case .wait: now = now + configuration.raft.electionLower
        }
        if configuration.syncsImmediately { finishWrites(&outcome) }
        outcome.exceedsBounds =
            raft.term.rawValue > configuration.bounds.term
            || raft.log.lastIndex.rawValue > UInt64(PackedLog.maxIndex)
        return outcome
    }

    /// Completes all pending writes and snapshots.
    mutating func finishWrites(_ outcome: inout Outcome) {
        while !disk.writes.isEmpty || !disk.saves.isEmpty {
            step(disk.writes.isEmpty ? disk.completeSave() : disk.completeWrite(), &outcome)
        }
    }

    /// The current voters, with `member` added if it is absent and removed otherwise.
    private func toggling(_ member: NodeID) -> MembershipPayload {
        var voters = raft.quorum.voters.filter { $0 != member }
        if voters.count == raft.quorum.voters.count { voters.append(member) }
        return MembershipPayload(
            members: voters.sorted().map {
                Member(id: $0, incarnation: Incarnation(UInt64($0.rawValue)))
            }, clusterVersion: 1)
    }

    private var deadline: Instant {
        guard let deadline = raft.deadline else { preconditionFailure("no deadline to wait for") }
        return deadline
    }

    private mutating func step(_ event: Raft.Event, _ outcome: inout Outcome) {
        let before = (role: raft.role, term: raft.term, commit: raft.commitIndex)
        var out = Outbox<Raft.Effect>()
        raft.step(event, at: now, into: &out)
        // A leader writes and sends its batched entries in a tick that is due immediately.
        while raft.wantsFlush { raft.step(.tick, at: now, into: &out) }
        for effect in out.effects { perform(effect, &outcome) }
        observe(before.role, before.term, before.commit, &outcome)
    }

    private mutating func perform(_ effect: Raft.Effect, _ outcome: inout Outcome) {
        switch effect {
        case .send(let recipient, let message):
            record(departure: message, to: recipient, &outcome)
            if outcome.losesHeartbeats, case .heartbeat = message.body { return }
            outcome.sends.append(Packet(sender: raft.id, recipient: recipient, message: message))
        case .persist(let write, let token): disk.writes.append((write, token))
        case .saveSnapshot(let snapshot, let token): disk.saves.append((snapshot, token))
        case .compactLog(let index): disk.compact(through: index)
        case .restore(let snapshot): recordRestore(snapshot, &outcome)
        case .peerFaulty(let peer, let fault):
            outcome.report(.electionSafety, "\(raft.id) reports a faulty peer \(peer): \(fault)")
        case .contradicted(let leader, let index):
            outcome.report(
                .leaderCompleteness,
                "\(leader) lacks entry \(index.rawValue), committed at \(raft.id)")
        case .entriesLost(let last, let through):
            outcome.report(
                .durableClaims, "\(raft.id) lost entries \(last.rawValue) to \(through.rawValue)")
        case .readReady, .readFailed, .repaired, .storage: break
        }
    }

    /// Crashes and restarts the member in one step. To its peers, downtime would look like a long
    /// silence.
    private mutating func restart(
        _ survival: Int, _ configuration: borrowing ExploreConfiguration, _ outcome: inout Outcome
    ) {
        disk.crash(keepingWrites: survival >> 1, keepingSave: survival & 1 == 1)
        if configuration.forgetsVotes { disk.forgetVote() }
        let boot = Boot(raft.boot.rawValue + 1)
        ghost.grants = 0
        raft = Self.start(raft.id, boot, disk.recovered, configuration, now)
        if let snapshot = raft.snapshot { recordRestore(snapshot, &outcome) }
        if raft.term < ghost.lastSentTerm {
            outcome.report(
                .termAndVote,
                "\(raft.id) restarts in term \(raft.term.rawValue) but sent a message in term "
                    + "\(ghost.lastSentTerm.rawValue) before")
        }
    }

    // MARK: Snapshots

    /// The state machine is the list of committed entries, two bytes each.
    private func currentSnapshot(parts: Int) -> Snapshot {
        let point = SnapshotPoint(
            index: raft.commitIndex, term: raft.log.term(at: raft.commitIndex) ?? .zero)
        var bytes: [UInt8] = []
        for index in 1...Int(point.index.rawValue) {
            bytes.append(UInt8(ghost.committed.term(index)))
            bytes.append(UInt8(ghost.committed.value(index)))
        }
        let length = (bytes.count / 2 + parts - 1) / parts * 2
        var chunks: [[UInt8]] = []
        for part in 0..<parts {
            chunks.append(Array(bytes.dropFirst(part * length).prefix(length)))
        }
        return Snapshot(point: point, chunks: chunks)
    }

    private mutating func recordRestore(_ snapshot: Snapshot, _ outcome: inout Outcome) {
        let bytes = snapshot.chunks.flatMap { $0 }
        var restored = PackedLog()
        for offset in stride(from: 0, to: bytes.count, by: 2) {
            restored.append(term: UInt64(bytes[offset]), value: UInt64(bytes[offset + 1]))
        }
        if restored.last != Int(snapshot.point.index.rawValue)
            || !restored.agrees(with: ghost.committed)
        {
            outcome.report(
                .stateMachineSafety,
                "\(raft.id) restores \(restored) and had committed \(ghost.committed)")
        }
        if restored.last > ghost.committed.last {
            ghost.committed = restored
            ghost.committedIn = raft.term
        }
    }

    // MARK: History variables

    private mutating func record(arrival packet: Packet) {
        guard raft.role == .candidate, packet.message.term == raft.term,
            case .voteResponse(granted: true) = packet.message.body
        else { return }
        ghost.grants |= 1 << UInt16(packet.sender.rawValue)
    }

    /// Checks that whatever an outgoing message promises is already durable.
    private mutating func record(
        departure message: RaftMessage, to recipient: NodeID, _ outcome: inout Outcome
    ) {
        switch message.body {
        case .preVoteRequest, .preVoteResponse, .forward, .readRequest, .readResponse: return
        case .voteRequest: recordVote(for: raft.id, in: message.term, &outcome)
        case .voteResponse(granted: true): recordVote(for: recipient, in: message.term, &outcome)
        case .appendResponse(.matched(let index)), .snapshotResponse(.installed(let index)):
            // A response of an older term waited for a write that may have been overwritten since.
            // That is safe: later leaders had to win their elections against the log that it
            // acknowledges.
            if message.term == raft.term { checkAcknowledgement(index, &outcome) }
        case .voteResponse, .append, .appendResponse, .heartbeat, .heartbeatResponse,
            .snapshotChunk, .snapshotResponse, .timeoutNow:
            break
        }
        if disk.log.hardState.term < message.term {
            outcome.report(
                .durableClaims,
                "\(raft.id) sends a message in term \(message.term.rawValue), but its disk has term "
                    + "\(disk.log.hardState.term.rawValue)")
        }
        ghost.lastSentTerm = max(ghost.lastSentTerm, message.term)
    }

    private mutating func recordVote(
        for candidate: NodeID, in term: Term, _ outcome: inout Outcome
    ) {
        if ghost.voteTerm == term, let other = ghost.votedFor, other != candidate {
            outcome.report(
                .termAndVote,
                "\(raft.id) votes for \(other) and for \(candidate) in term \(term.rawValue)")
        }
        if term >= ghost.voteTerm {
            ghost.voteTerm = term
            ghost.votedFor = candidate
        }
        let promised = HardState(term: term, vote: candidate)
        if disk.log.hardState != promised, disk.log.hardState.term <= term {
            outcome.report(
                .durableClaims,
                "\(raft.id) votes for \(candidate) in term \(term.rawValue), but its disk does not "
                    + "have the vote")
        }
    }

    private func checkAcknowledgement(_ index: LogIndex, _ outcome: inout Outcome) {
        let durable = disk.recovered
        let start = durable.snapshot?.point.index ?? .zero
        guard index > start else { return }
        let offset = index - start
        let isDurable =
            offset <= durable.entries.count
            && raft.log.term(at: index).map { $0 == durable.entries[offset - 1].term } ?? true
        if !isDurable {
            outcome.report(
                .durableClaims,
                "\(raft.id) acknowledges its log up to \(index.rawValue), but its disk ends at "
                    + "\(start.rawValue + UInt64(durable.entries.count))")
        }
    }

    /// Checks the member after a step against its earlier state, and updates the history variables.
    private mutating func observe(
        _ role: Role, _ term: Term, _ commit: LogIndex, _ outcome: inout Outcome
    ) {
        if raft.commitIndex < commit {
            outcome.report(
                .stateMachineSafety,
                "\(raft.id) lowers its commit index from \(commit.rawValue) to "
                    + "\(raft.commitIndex.rawValue)")
        }
        if raft.role == .leader, role != .leader || raft.term != term {
            ghost.ledTerms |= 1 << UInt16(raft.term.rawValue)
            let votes = (ghost.grants | 1 << UInt16(raft.id.rawValue)).nonzeroBitCount
            if votes <= raft.quorum.voters.count / 2 {
                outcome.report(
                    .electedByMajority,
                    "\(raft.id) leads term \(raft.term.rawValue) with \(votes) of "
                        + "\(raft.quorum.voters.count) votes")
            }
        }
        if raft.role != .candidate || raft.term != term { ghost.grants = 0 }
        observeCommits(from: commit, &outcome)
    }

    private mutating func observeCommits(from old: LogIndex, _ outcome: inout Outcome) {
        guard raft.commitIndex > old else { return }
        for index in Int(old.rawValue) + 1...Int(raft.commitIndex.rawValue) {
            guard let entry = raft.log.entry(at: LogIndex(UInt64(index))) else { continue }
            let value = PackedLog.value(of: entry)
            if index <= ghost.committed.last {
                if ghost.committed.term(index) != entry.term.rawValue
                    || ghost.committed.value(index) != value
                {
                    outcome.report(
                        .stateMachineSafety,
                        "\(raft.id) commits \(index)@\(entry.term.rawValue) and committed "
                            + "\(index)@\(ghost.committed.term(index)) before")
                }
            } else {
                ghost.committed.append(term: entry.term.rawValue, value: value)
                ghost.committedIn = raft.term
            }
        }
    }

    // MARK: Fingerprint

    func abstractDigest(names: [UInt32]) -> UInt64 {
        var digest = Digest(0x6D65_6D62_6572_2121)
        raft.abstractDigest(at: now, names: names, into: &digest)
        disk.abstractDigest(names: names, into: &digest)
        digest.combine(ghost.voteTerm.rawValue)
        digest.combine(ghost.votedFor.map { UInt64(names[Int($0.rawValue)]) } ?? 0)
        digest.combine(ghost.lastSentTerm.rawValue)
        digest.combine(UInt64(ghost.ledTerms))
        var grants: UInt64 = 0
        for id in 1..<names.count where ghost.grants >> UInt16(id) & 1 == 1 {
            grants |= 1 << UInt64(names[id])
        }
        digest.combine(grants)
        ghost.committed.digest(into: &digest)
        digest.combine(ghost.committedIn.rawValue)
        return digest.value
    }
}
