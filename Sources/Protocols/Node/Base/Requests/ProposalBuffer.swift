/// What a command needs of a log entry that it shares with others.
package struct EntryClaims: Equatable, Sendable {
    /// The keys that no other command of the entry may have; see `EntrySharing.oncePerKey`.
    package var keys: [ServiceKey] = []
    /// How many of its answers grant something. They may be large.
    package var grants = 0

    package init() {}

    /// Adds those of a further command of the same request.
    package mutating func add(_ command: ServiceMessage, _ traits: CommandTraits) {
        if traits.sharing == .oncePerKey {
            keys.append(ServiceKey(command.service, TextKey(command.key)))
        }
        if traits.grantsResource { grants += 1 }
    }
}

/// The commands that the node's next tick proposes as one log entry.
///
/// A node asks for that tick at once, so the entry holds what the driver has delivered in one
/// iteration of its loop, and no command waits for others to arrive.
///
/// Merging on the leader would still forward each command in a message of its own. Not all commands
/// can share, because the index of an entry identifies sessions and rooms, and some answers
/// describe the state right after their command.
package struct ProposalBuffer: Equatable, Sendable {
    /// A larger command gains nothing from sharing, and would be copied once more.
    static let maxCommandBytes = 4 << 10
    /// An entry of this size takes no further command.
    private static let maxBytes = 32 << 10

    /// The payload of a shared entry; empty while there is no command.
    private var writer = ByteWriter(capacity: 0)
    private var claims = EntryClaims()
    package private(set) var count = 0
    /// When the first command was added.
    private(set) var since: Instant?

    /// The payload of the entry. A single command has its ordinary encoding.
    package var payload: [UInt8] {
        writer.bytes.copy((count == 1 ? 1 : 0)..<writer.bytes.count)
    }

    /// Nil if the command needs an entry to itself.
    static func claims(of command: PendingCommand) -> EntryClaims? {
        command.operation.estimatedSize <= maxCommandBytes ? command.claims : nil
    }

    func hasRoom(for new: EntryClaims) -> Bool {
        writer.bytes.count < Self.maxBytes && claims.grants + new.grants <= Batch.maxGrants
            && !new.keys.contains { claims.keys.contains($0) }
    }

    mutating func add(
        _ operation: Operation, _ header: RequestNumbering, by caller: String?, isJobWork: Bool,
        _ new: EntryClaims, at now: Instant
    ) {
        if count == 0 {
            writer.write(byte: Command.sharedFormat)
            since = now
        }
        Command.write(header, caller: caller, isJobWork: isJobWork, operation, to: &writer)
        count += 1
        claims.grants += new.grants
        if !new.keys.isEmpty { claims.keys += new.keys }
    }

    mutating func removeAll() {
        writer.bytes.removeAll(keepingCapacity: true)
        claims = EntryClaims()
        count = 0
        since = nil
    }
}

extension NodeBase {
    /// Proposes a pending command, in one entry with others if it can share one. Commands keep their
    /// order.
    mutating func propose(_ number: UInt64, header: RequestNumbering, rest: Operation?) {
        let limit = configuration.limits.commandsPerEntry
        guard !rest.isSome, limit > 1,
            let claims = requests.withCommand(number, { ProposalBuffer.claims(of: $0) })
        else {
            flushProposals()
            let pending = requests.commands[existing: number]
            var command = Command(
                session: header.session, sequence: header.sequence,
                acknowledgedBelow: header.acknowledgedBelow, operation: rest ?? pending.operation,
                caller: pending.caller?.text)
            command.isJobWork = pending.isJobWork
            return stepRaft(.propose(.command, payload: command.encoded()))
        }
        if !proposals.hasRoom(for: claims) { flushProposals() }
        requests.withCommand(number) { [now] in
            proposals.add(
                $0.operation, header, by: $0.caller?.text,
                isJobWork: $0.isJobWork, claims, at: now)
        }
        if proposals.count >= limit { flushProposals() }
    }

    /// Proposes the buffered commands. If Raft drops the entry, each is retried like any other.
    package mutating func flushProposals() {
        guard proposals.count > 0 else { return }
        let payload = proposals.payload
        proposals.removeAll()
        stepRaft(.propose(.command, payload: payload))
    }
}
