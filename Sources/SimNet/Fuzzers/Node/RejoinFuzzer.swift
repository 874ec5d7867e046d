/// Restores a run's state as a new cluster, in which a client of the old one rejoins a room.
///
/// The old cluster went on after the backup, and the new one uses the same numbers and revisions
/// for other messages and changes. So the client must get the whole history again. After that, it
/// gets exactly what it has missed.
struct RejoinFuzzer {
    static let name = RestoreChecker.name
    private static let user = "rejoiner"

    private var prng: Prng
    private var host: SingleNode
    private let room: UniqueID
    private let backend: ConnectionID

    static func run(restoring backup: ReplicatedState, _ prng: inout Prng) throws(Violation) {
        let rooms = backup.rooms.table.map(\.value).filter {
            $0.host == nil && $0.deletion == nil && !$0.isClosed
        }
        guard !rooms.isEmpty else { return }
        let room = prng.pick(rooms)
        var limits = NodeLimits()
        limits.historyBatch = prng.pick([3, limits.historyBatch])
        var host = try SingleNode(restoring: backup, limits, seed: prng.next())
        let backend = try host.connect()
        var fuzzer = RejoinFuzzer(prng: prng.split(), host: host, room: room.id, backend: backend)
        try fuzzer.run(after: room.history)
    }

    private mutating func run(after old: History) throws(Violation) {
        let origin = History.sequence(of: 0, in: host.node.state.epoch)
        try perform(.addUser(Self.user))
        try changeMessages()
        // The client may know less or more than the backup.
        let stale = DeliveryStart(
            since: drawNumber(near: old.lastSequence), revision: drawNumber(near: old.revision))
        try rejoin(with: stale, expectingMessagesAfter: origin, changesAfter: nil)

        let known = try history()
        let number = History.numberInEpoch(of: known.lastSequence)
        for action in [
            RoomCommand.Action.deleteMessage(sequence: number), .markRead(sequence: number),
        ] {
            let answer = try perform(action, as: Self.user)
            try require(
                answer == .failed(.messageNotFound),
                "answers \(action), which names the old epoch, with \(answer as Any)")
        }

        try changeMessages()
        let epoch = prng.pick([History.epoch(of: origin), History.currentEpoch])
        let current = DeliveryStart(
            since: History.sequence(of: number, in: epoch),
            revision: History.sequence(of: known.revision, in: epoch))
        try rejoin(
            with: current, expectingMessagesAfter: known.lastSequence, changesAfter: known.revision)
    }

    private mutating func drawNumber(near number: UInt64) -> UInt64 {
        number + 3 - min(number + 3, prng.below(8))
    }

    // MARK: The backend

    /// Publishes a few messages, and edits or deletes recent ones.
    private mutating func changeMessages() throws(Violation) {
        for _ in 0..<prng.int(in: 1..<4) {
            let publication = RoomCommand.Action.publish(
                content: "restored", data: nil, clientMessageID: nil)
            let answer = try perform(publication, as: Self.user)
            guard case .published(_, let last, _)? = answer else {
                return try require(false, "answers a publication with \(answer as Any)")
            }
            let sequence = last - prng.below(min(History.numberInEpoch(of: last), 6))
            let edit = MessageEdit(content: "edited after \(last)")
            try perform(
                prng.pick([.edit(sequence: sequence, edit), .deleteMessage(sequence: sequence)]))
        }
    }

    @discardableResult
    private mutating func perform(
        _ action: RoomCommand.Action, as user: String? = nil
    ) throws(Violation) -> RoomAnswer? {
        let command = ServiceMessage.room(room.description, RoomCommand(action, by: user))
        let reply = try host.ask(.service(command, request: nil), on: backend)
        return if case .answered(let answer)? = reply { answer.roomAnswer } else { nil }
    }

    // MARK: The client

    /// Joins or watches, and reads until nothing more arrives. Without `revision`, the client must
    /// get no changes, and continue from the room's revision.
    private mutating func rejoin(
        with start: DeliveryStart, expectingMessagesAfter last: UInt64,
        changesAfter revision: UInt64?
    ) throws(Violation) {
        let stored = try history()
        let client = try host.connect()
        let request: ChatRequest = prng.pick([
            .joinRoom(room: room, user: Self.user, start, wantsUpdates: true),
            .watchRoom(room: room, user: Self.user, start),
        ])
        try host.step(.request(client, .chat(request)))
        var received: [ServerMessage] = []
        var count = 0
        repeat {
            count = received.count
            try host.run(for: 5)
            received += host.takeMessages(for: client)
        } while received.count > count
        try host.step(.disconnected(client))
        // Old messages may have expired meanwhile.
        guard try history() == stored else { return }

        let revision = revision ?? stored.revision
        let first = max(last + 1, stored.firstSequence)
        switch received.first {
        case .chat(.joined(let reply))?, .chat(.watching(let reply))?:
            try require(
                reply.historyFrom == first && reply.historyComplete == (first == last + 1)
                    && reply.revision == revision,
                "answers \(request) with \(reply), instead of resuming at number \(first) and "
                    + "revision \(revision)")
        default: try require(false, "answers \(request) with \(received.first as Any)")
        }
        let messages = stored.last(stored.count)
        let changed = messages.filter { $0.revision > revision }.sorted {
            $0.revision < $1.revision
        }
        let expected: [ServerMessage] =
            messages.filter { $0.sequence > last }.map { .chat(.newMessage(room: room, $0)) }
            + changed.map { .chat(.messageChanged(room: room, $0)) }
        try require(
            received.dropFirst().elementsEqual(expected),
            "sends other messages or changes after \(request) than the \(expected.count) missed ones"
        )
    }

    private func history() throws(Violation) -> History {
        guard let history = host.node.state.room(room)?.history else {
            throw Violation(Self.name, "a restored cluster has lost room \(room)")
        }
        return history
    }

    private func require(_ condition: Bool, _ what: @autoclosure () -> String) throws(Violation) {
        guard condition else { throw Violation(Self.name, "a restored cluster \(what())") }
    }
}
