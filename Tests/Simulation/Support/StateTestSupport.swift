import Protocols

@testable import ParleyNodeBase

/// Applies operations to a state as a log would, with its own stamps and indexes.
struct StateDriver {
    var state: ReplicatedState
    var now = ClusterTime.zero
    var effects: [StateEffect] = []
    var report = ApplyReport()

    init(limits: StateLimits = StateLimits(), checkpointEntries: UInt64 = 1_024) {
        state = ReplicatedState(limits: limits, checkpointEntries: checkpointEntries)
    }

    @discardableResult
    mutating func apply(_ kind: EntryKind, _ payload: [UInt8], term: UInt64 = 1) -> [StateEffect] {
        effects.removeAll()
        let entry = Entry(
            index: state.applied.index.next, term: Term(term), stamp: now, kind: kind,
            payload: payload)
        report = state.apply(entry, into: &effects)
        return effects
    }

    @discardableResult
    mutating func apply(_ command: Command) -> [StateEffect] {
        apply(.command, command.encoded())
    }

    @discardableResult
    mutating func run(
        _ session: SessionID, _ sequence: UInt64, _ operation: Operation, below: UInt64 = 1
    ) -> [StateEffect] {
        apply(
            Command(
                session: session, sequence: sequence, acknowledgedBelow: below,
                operation: operation))
    }

    /// The outcome of a command, which must be its first effect.
    mutating func outcome(
        _ session: SessionID, _ sequence: UInt64, _ operation: Operation, below: UInt64 = 1
    ) -> Outcome? {
        guard
            case .outcome(session, sequence, let outcome)? = run(
                session, sequence, operation, below: below
            ).first
        else { return nil }
        return outcome
    }

    /// Raises the cluster version.
    mutating func setClusterVersion(_ version: UInt32) {
        apply(.clusterVersion, ClusterVersionPayload(clusterVersion: version).encoded())
    }

    mutating func openNode(_ node: UInt32 = 1, boot: UInt64 = 1) -> SessionID {
        run(
            SessionID(0), 1,
            .openNodeSession(
                node: NodeID(node), incarnation: Incarnation(UInt64(node) * 100), boot: Boot(boot),
                at: wall(7)))
        guard let session = state.nodeSession(of: NodeID(node)) else {
            preconditionFailure("no session for \(node)")
        }
        return session
    }
}

/// The context for applying a command to a service directly, without a log.
func applied(
    _ index: UInt64 = 1, seconds: Int64 = 0, epoch: UInt64 = 0,
    version: UInt32 = NodeConfiguration.newestVersion, limits: StateLimits = StateLimits()
) -> AppliedEntry {
    AppliedEntry(
        index: LogIndex(index), stamp: .zero + .seconds(seconds),
        numbering: Numbering(epoch: epoch), version: version,
        ticket: Ticket(session: SessionID(1), sequence: index), limits: limits)
}

/// Applies commands to one service in sequence, as a log would.
struct ServiceLog<S: Service> {
    var service = S()
    var index: UInt64 = 0
    var now: Int64 = 0
    var version = NodeConfiguration.newestVersion
    var limits = StateLimits()
    /// Answers to commands that had to wait, by sequence number.
    var lateAnswers: [UInt64: S.Answer] = [:]

    /// Returns nil if the command has to wait or is refused.
    mutating func apply(_ command: S.Command, to key: String = "a") -> S.Answer? {
        var reply: Reply<S.Answer>?
        log { service, entry in reply = try? service.apply(command, to: key, &entry) }
        if case .done(let answer)? = reply { return answer }
        return nil
    }

    mutating func expire(at seconds: Int64) {
        now = seconds
        log { service, entry in service.expire(&entry) }
    }

    mutating func cancel(_ sequence: UInt64, _ key: String = "a") {
        let ticket = Ticket(session: SessionID(1), sequence: sequence)
        log { service, entry in service.cancel(ticket, of: key, &entry) }
    }

    private mutating func log(_ change: (inout S, inout AppliedEntry) -> Void) {
        index += 1
        var entry = applied(index, seconds: now, version: version, limits: limits)
        change(&service, &entry)
        for settled in entry.settled {
            lateAnswers[settled.ticket.sequence] = try? S.Answer(decoding: settled.answer)
        }
    }
}

extension Service {
    /// Round-trips the state through a snapshot. Also decodes damaged copies, which must not trap.
    func restored(damagingFirst limit: Int = .max) throws -> Self {
        var parts = makeParts()
        var writer = SnapshotWriter()
        writer.item { $0.write(byte: SnapshotReader.formatVersion) }
        writer.item { $0.write(fixed64: 0) }
        while parts.writeNext(to: &writer) {}
        let chunks = writer.finish()
        func read(_ chunks: [[UInt8]]) throws(DecodeError) -> Self {
            var reader = try SnapshotReader(chunks)
            var state = Self()
            while reader.stream.remaining > 0 {
                let kind = try reader.stream.byte()
                try state.restore(kind, from: &reader, at: .zero)
            }
            return state
        }
        for position in chunks[0].indices.dropFirst(9).prefix(limit) {
            var damaged = chunks
            damaged[0][position] ^= 0x55
            _ = try? read(damaged)
        }
        return try read(chunks)
    }
}

extension Outcome {
    /// The outcome decoded as a chat answer, if it is one.
    var chat: ChatAnswer? {
        guard case .answered(let bytes) = self else { return nil }
        return try? ChatAnswer(decoding: bytes)
    }
}

func wall(_ milliseconds: Int64) -> WallTime { WallTime(milliseconds: milliseconds) }

func roomID(_ number: UInt64) -> UniqueID { UniqueID(high: number &* 0x9E37, low: number) }

func connection(_ slot: UInt32) -> ConnectionID { ConnectionID(slot: slot, generation: 0) }

func createOperation(_ number: UInt64, name: String? = nil) -> Operation {
    .chat(
        .createRoom(
            RoomCreation(
                id: roomID(number), name: name ?? "room \(number)", creator: "alice",
                description: "about \(number)", admin: NodeID(1), at: wall(1))))
}

func joinOperation(_ room: UInt64, _ user: String, _ slot: UInt32 = 1) -> Operation {
    .chat(.join(room: roomID(room), user: user, connection: connection(slot), at: wall(2)))
}

func leaveOperation(_ room: UInt64, _ user: String, _ slot: UInt32 = 1) -> Operation {
    .chat(.leave(room: roomID(room), user: user, connection: connection(slot), at: wall(3)))
}

func sendOperation(
    _ content: String, in room: UInt64 = 1, as user: String = "alice", via slot: UInt32 = 1,
    id: UInt64 = 1, key: String? = nil
) -> Operation {
    .chat(
        .send(
            MessageSubmission(
                room: roomID(room), user: user, connection: connection(slot),
                id: UniqueID(high: 77, low: id),
                draft: MessageDraft(content: content, clientMessageID: key), at: wall(4)
            )))
}

func randomText(_ prng: inout Prng, upTo limit: Int = 20) -> String {
    let letters = ["a", "b", "ü", "e\u{301}", "漢", "🙂", "\u{0}"]
    return (0..<prng.int(in: 0..<limit)).map { _ in letters[prng.int(in: 0..<letters.count)] }
        .joined()
}

/// A random operation. It draws from only a few names, so that operations interact.
func randomOperation(_ prng: inout Prng) -> Operation {
    let room = prng.below(3)
    let user = ["alice", "bob", "e\u{301}ve"][prng.int(in: 0..<3)]
    let slot = UInt32(prng.below(2))
    let at = wall(Int64(bitPattern: prng.next()))
    switch prng.below(56) {
    case 36...51:
        return .chat(.federation(randomFederationOperation(&prng, room: roomID(room), user: user)))
    case 52...53:
        return .chat(
            .deleteRoom(
                RoomDeletion(
                    room: roomID(room), user: user, connection: connection(slot),
                    transaction: roomID(prng.below(4)),
                    participants: prng.chance(1, in: 2) ? [] : [ClusterName("b"), ClusterName("c")])
            ))
    case 54...55:
        return .chat(
            .decideDeletion(
                room: roomID(room), transaction: roomID(prng.below(4)),
                prng.chance(1, in: 2)
                    ? .commit(without: [ClusterName("c")])
                    : .abort(by: ClusterName("b"), reason: randomText(&prng))))
    case 0: return .openClientSession
    case 1: return .keepAlive
    case 2: return .expireSessions(at: at)
    case 3:
        return .chat(
            .createRoom(
                RoomCreation(
                    id: roomID(room), name: "room \(prng.below(4))", creator: user,
                    description: randomText(&prng), admin: NodeID(UInt32(prng.below(4))), at: at)))
    case 4...11:
        return .chat(.join(room: roomID(room), user: user, connection: connection(slot), at: at))
    case 12:
        return .chat(.leave(room: roomID(room), user: user, connection: connection(slot), at: at))
    case 13:
        return .chat(
            .disconnect(
                connection: connection(slot), reason: LeaveReason(rawValue: UInt8(prng.below(4)))!,
                at: at))
    case 14...31:
        return .chat(
            .send(
                MessageSubmission(
                    room: roomID(room), user: user, connection: connection(slot),
                    id: UniqueID(drawing: &prng),
                    draft: MessageDraft(
                        content: randomText(&prng, upTo: 60),
                        clientMessageID: prng.chance(1, in: 2) ? "key \(prng.below(6))" : nil),
                    at: at)))
    case 32:
        return .openNodeSession(
            node: NodeID(UInt32(prng.below(4))), incarnation: Incarnation(prng.below(2)),
            boot: Boot(prng.below(5)), at: at)
    case 33:
        return .register(
            key: randomText(&prng, upTo: 3), .set(value: [UInt8](randomText(&prng).utf8)))
    default:
        return .register(
            key: randomText(&prng, upTo: 3),
            .compareAndSet(expectedVersion: prng.below(3), value: [UInt8](randomText(&prng).utf8)))
    }
}

func randomFederationOperation(
    _ prng: inout Prng, room: UniqueID, user: String
) -> FederationOperation {
    let cluster = ClusterName(["b", "c"][prng.int(in: 0..<2)])
    let at = wall(5)
    let position = CallPosition(
        caller: cluster, stream: prng.below(2), number: prng.chance(1, in: 2) ? 0 : prng.below(9))
    func message(_ sequence: UInt64) -> ChatMessage {
        ChatMessage(
            id: UniqueID(high: 1, low: sequence), sequence: sequence, user: user, content: "x",
            at: at)
    }
    switch prng.below(18) {
    case 0...1: return .join(position, room: room, user: user, at: at)
    case 2:
        return .leave(
            position, room: room, user: user, reason: LeaveReason(rawValue: UInt8(prng.below(4)))!,
            at: at)
    case 3:
        return .send(
            from: cluster,
            MessageSubmission(
                room: room, user: user, connection: connection(0), id: UniqueID(drawing: &prng),
                draft: MessageDraft(
                    content: randomText(&prng, upTo: 9),
                    clientMessageID: prng.chance(1, in: 2) ? "key \(prng.below(6))" : nil), at: at))
    case 4...5:
        let known = prng.chance(1, in: 2) ? position : nil
        return .message(known, room: room, message(1 + prng.below(9)))
    case 6:
        return .memberEvent(
            nil, room: room,
            MemberEvent(
                kind: prng.chance(1, in: 2) ? .joined : .left, user: user,
                memberCount: Int(prng.below(9)), reason: .inactive, at: at))
    case 7:
        return .prepareDeletion(
            room: room, transaction: roomID(prng.below(4)), coordinator: cluster)
    case 8:
        return .finishDeletion(
            room: room, transaction: roomID(prng.below(4)), isCommitted: prng.chance(1, in: 4),
            from: prng.chance(1, in: 2) ? nil : cluster)
    case 9...10:
        return .joinForeign(
            room: room, host: cluster, user: user, connection: connection(UInt32(prng.below(2))),
            at: at)
    case 11: return .rejoin(room: room)
    case 12: return .delivered(cluster, through: prng.below(60))
    case 13...15:
        let first = 1 + prng.below(6)
        let hosted = HostedRoom(
            id: room, name: "room", description: "", memberCount: 2, host: cluster)
        let answer = FederationAnswer.joined(
            hosted, members: [user, "dan"], messages: (first...first + prng.below(3)).map(message))
        return .joinAnswered(
            cluster, number: prng.below(40),
            prng.chance(1, in: 6) ? .refused(.roomNotFound, "gone") : answer,
            since: nil, at: at)
    case 16: return .setAway(cluster, prng.chance(1, in: 2), at: at)
    default: return .visit(cluster, prng.below(4))
    }
}

/// Entries of a small busy cluster, with duplicates, expired sessions and invalid commands.
struct RandomLog {
    var prng: Prng
    var index: UInt64 = 0
    var stamp: Int64 = 0
    var recent: [[UInt8]] = []

    init(seed: UInt64) { prng = Prng(seed: seed) }

    /// The next entry. Most entries belong to an open session of `state`.
    mutating func next(for state: ReplicatedState) -> Entry {
        index += 1
        stamp += Int64(prng.below(prng.chance(1, in: 25) ? 20_000_000_000 : 200_000_000))
        if prng.chance(1, in: 30) { stamp -= 1_000_000_000 }
        return Entry(
            index: LogIndex(index), term: Term(1 + index / 100),
            stamp: ClusterTime(nanoseconds: stamp), kind: kind(), payload: payload(state))
    }

    private mutating func kind() -> EntryKind {
        prng.chance(1, in: 12) ? EntryKind(rawValue: UInt8(prng.below(5)))! : .command
    }

    private mutating func payload(_ state: ReplicatedState) -> [UInt8] {
        if prng.chance(1, in: 6), !recent.isEmpty {
            return recent[prng.int(in: 0..<recent.count)]
        }
        if prng.chance(1, in: 60) {
            return MembershipPayload(
                members: (0..<4).map { Member(id: NodeID($0), incarnation: Incarnation(0)) },
                clusterVersion: UInt32(prng.below(3))
            ).encoded()
        }
        let session = session(state)
        var operation = randomOperation(&prng)
        if index <= 3 || prng.chance(1, in: 60) {
            operation = openSessionOperation(UInt32(index <= 3 ? index : prng.below(4)))
        } else if prng.chance(1, in: 2), let member = state.rooms.memberships(of: session).last {
            operation = sendOperation(member)
        } else if prng.chance(1, in: 20) {
            operation = .expireSessions(at: wall(6))
        }
        let sequence = 1 + index / 2 - min(index / 2, prng.below(6))
        var bytes = Command(
            session: session, sequence: prng.chance(1, in: 30) ? 0 : sequence,
            acknowledgedBelow: sequence - min(sequence, prng.below(30)), operation: operation
        ).encoded()
        if prng.chance(1, in: 15) { bytes[prng.int(in: 0..<bytes.count)] ^= UInt8(prng.below(256)) }
        if prng.chance(1, in: 30) { bytes.removeLast(prng.int(in: 0..<bytes.count)) }
        recent.append(bytes)
        if recent.count > 20 { recent.removeFirst() }
        return bytes
    }

    private func openSessionOperation(_ node: UInt32) -> Operation {
        .openNodeSession(
            node: NodeID(node), incarnation: Incarnation(0), boot: Boot(1 + index / 50), at: wall(1)
        )
    }

    private mutating func sendOperation(_ member: Membership) -> Operation {
        .chat(
            .send(
                MessageSubmission(
                    room: member.room, user: member.user, connection: member.connection.connection,
                    id: UniqueID(drawing: &prng),
                    draft: MessageDraft(
                        content: randomText(&prng, upTo: 60),
                        clientMessageID: prng.chance(1, in: 2) ? "key \(prng.below(9))" : nil),
                    at: wall(5))))
    }

    private mutating func session(_ state: ReplicatedState) -> SessionID {
        let open = state.sessions.table.map(\.key)
        guard !open.isEmpty, prng.chance(9, in: 10) else { return SessionID(prng.below(index + 1)) }
        return open[prng.int(in: 0..<open.count)]
    }
}

/// Limits so small that a short log reaches all of them.
func tightLimits() -> StateLimits {
    var limits = StateLimits()
    limits.historyCount = 12
    limits.historyBytes = 2_000
    limits.historyBlockBytes = 300
    limits.messageKeyLife = .seconds(20)
    limits.messageKeyCount = 8
    limits.outcomesPerSession = 12
    limits.clientSessions = 3
    return limits
}

/// A time from which a restored cluster can take its numbers.
let restoreTime = WallTime(milliseconds: 1_800_000_000_000)

extension ReplicatedState {
    /// The state of a cluster that node 1 has founded from a backup of this one.
    func refounded(at time: WallTime = restoreTime) -> ReplicatedState {
        var state = restoredAsNewCluster(by: [NodeID(1)], images: [])
        state.continueNumbers(at: time)
        return state
    }
}
