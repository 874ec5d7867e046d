/// All clients see a room's messages in the same order, without gaps or duplicates, and an
/// acknowledged message is never lost (total order broadcast, Hadzilacos & Toueg 1994).
///
/// It judges the fan-out by what clients receive; `ChatObserver` compares what each node sends with
/// the model.
///
/// Each message's content starts with its client message ID, up to the first space. Any client that
/// receives a message twice therefore reveals the duplicate. A message that was edited or deleted
/// keeps its place, ID, user and time. `RoleChecker` sees the same observations.
package struct FanOutChecker: Checker {
    package static let name = "chat"
    /// How many deliveries and acknowledgements were compared with an earlier one.
    package private(set) var exercised = 0

    private struct Room: Sendable {
        let id: UniqueID
        /// The first message that any client received with each sequence number. Number 1 is at
        /// index 0.
        var messages: [ChatMessage?] = []
        /// Sequence numbers by client message ID, from deliveries and acknowledgements.
        var sequences: [String: UInt64] = [:]
        var acknowledged: [Acknowledged] = []
        /// Positions in `acknowledged` by sequence number.
        var acknowledgedAt: [UInt64: Int] = [:]
        var submissions: UInt64 = 0
        /// A client has requested the room's deletion.
        var mayBeDeleted = false
        /// The messages that an operator has given up.
        var lost: [Range<UInt64>] = []

        /// True for the placeholder of such a message.
        func isLost(_ message: ChatMessage?) -> Bool {
            guard let message, lost.contains(where: { $0.contains(message.sequence) }) else {
                return false
            }
            return message.isVersion(of: .lost(message.sequence, in: id))
        }
    }

    private struct Acknowledged: Sendable {
        var sequence: UInt64
        var id: UniqueID
        var clientMessageID: String
    }

    /// The sequence number that a client must receive next in a room.
    private struct Cursor: Sendable {
        var room: Int
        var next: UInt64
    }

    /// Determines how many client message IDs a room remembers, and for how long.
    package var limits = StateLimits()
    private var rooms: [Room] = []
    private var roomIndexes: [UniqueID: Int] = [:]
    var submitted: [String: (room: UniqueID, at: Instant)] = [:]
    /// The requests in flight that publish messages.
    var publications: [OperationID: ServiceMessage] = [:]
    private(set) var now = Instant.zero
    private var cursors: [[Cursor]] = []
    private var roles = RoleChecker()

    package init() {}

    /// Compares what a client saw with what the other clients saw.
    package mutating func observed(
        _ client: ClientID, _ observation: Observation, at now: Instant
    ) throws(Violation) {
        self.now = now
        exercised += try roles.observed(client, observation, at: now)
        switch observation {
        case .submitted(let room, let name): submit(name, to: room)
        case .refused(let room, let name):
            exercised += 1
            let sequence = rooms[roomIndex(of: room)].sequences[name]
            try Self.require(
                sequence == nil,
                "client \(client.rawValue) was told that \(name) was not sent, and it is number "
                    + "\(sequence ?? 0) of room \(room)")
        case .acknowledged(let room, let name, let id, let sequence):
            try acknowledged(
                roomIndex(of: room),
                Acknowledged(sequence: sequence, id: id, clientMessageID: name), client)
        case .joined(let room, let historyFrom, let complete, let since):
            try joined(client, roomIndex(of: room), historyFrom, complete, since)
        case .received(let room, let message):
            try received(client, roomIndex(of: room), message)
        case .detached:
            if client.rawValue < cursors.count { cursors[client.rawValue].removeAll() }
        case .invoked(let operation, let request):
            invoked(request, as: OperationID(client: client, operation: operation))
        case .returned(let operation, let answer):
            try returned(answer, of: OperationID(client: client, operation: operation))
        case .abandoned(let operation):
            publications[OperationID(client: client, operation: operation)] = nil
        case .followed: break
        }
    }

    mutating func submit(_ name: String, to room: UniqueID) {
        guard submitted.updateValue((room, now), forKey: name) == nil else { return }
        rooms[roomIndex(of: room)].submissions += 1
    }

    /// A client has requested a room's deletion, so the room may be missing from now on.
    package mutating func deletionRequested(_ room: UniqueID) {
        rooms[roomIndex(of: room)].mayBeDeleted = true
    }

    package mutating func gaveUp(_ range: Range<UInt64>, in room: UniqueID) {
        rooms[roomIndex(of: room)].lost.append(range)
    }

    /// Compares a node's histories with what clients saw. Messages beyond the retention limits may
    /// be missing.
    package mutating func compare(
        of node: NodeID, with history: (UniqueID) -> RetainedHistory?
    ) throws(Violation) {
        for room in rooms where !room.acknowledged.isEmpty || !room.messages.isEmpty {
            guard let retained = history(room.id) else {
                if room.mayBeDeleted { continue }
                throw Violation(Self.name, "\(node) has lost room \(room.id)")
            }
            for known in room.acknowledged {
                exercised += 1
                if known.sequence < retained.first || room.isLost(retained.message(known.sequence))
                {
                    continue
                }
                try Self.require(
                    retained.message(known.sequence)?.id == known.id,
                    "\(node) has lost message \(known.clientMessageID) of room \(room.id), "
                        + "acknowledged with number \(known.sequence); its history is from "
                        + "\(retained.first) on, \(retained.messages.count) messages")
            }
            for case let known? in room.messages where known.sequence >= retained.first {
                try Self.require(
                    retained.message(known.sequence)?.isVersion(of: known) == true
                        || room.isLost(retained.message(known.sequence)),
                    "\(node) lost or changed the message that clients received as number "
                        + "\(known.sequence) of room \(room.id)")
            }
        }
    }

    // MARK: Observations

    private mutating func acknowledged(
        _ room: Int, _ answer: Acknowledged, _ client: ClientID
    ) throws(Violation) {
        let name = answer.clientMessageID
        try Self.require(
            submitted[name]?.room == rooms[room].id,
            "client \(client.rawValue) was told that \(name) is in room \(rooms[room].id), to "
                + "which it could not be sent")
        try assign(answer.sequence, to: name, in: room)
        if let position = rooms[room].acknowledgedAt[answer.sequence] {
            exercised += 1
            let known = rooms[room].acknowledged[position]
            try Self.require(
                known.id == answer.id && known.clientMessageID == name,
                "number \(answer.sequence) of room \(rooms[room].id) was acknowledged as "
                    + "\(known.clientMessageID) \(known.id) and as \(name) \(answer.id)")
            return
        }
        rooms[room].acknowledgedAt[answer.sequence] = rooms[room].acknowledged.count
        rooms[room].acknowledged.append(answer)
        if let message = seen(answer.sequence, in: room) { try compare(message, answer, in: room) }
    }

    private mutating func joined(
        _ client: ClientID, _ room: Int, _ historyFrom: UInt64, _ complete: Bool, _ since: UInt64?
    ) throws(Violation) {
        while cursors.count <= client.rawValue { cursors.append([]) }
        if let since {
            exercised += 1
            try Self.require(
                complete ? historyFrom == since + 1 : historyFrom > since + 1,
                "client \(client.rawValue) asked room \(rooms[room].id) for what came after "
                    + "\(since) and was promised \(complete ? "all" : "not all") of it from "
                    + "\(historyFrom) on")
        }
        try Self.require(historyFrom > 0, "room \(rooms[room].id) has a message number 0")
        let cursor = Cursor(room: room, next: historyFrom)
        if let position = cursors[client.rawValue].firstIndex(where: { $0.room == room }) {
            cursors[client.rawValue][position] = cursor
        } else {
            cursors[client.rawValue].append(cursor)
        }
    }

    private mutating func received(
        _ client: ClientID, _ room: Int, _ message: ChatMessage
    ) throws(Violation) {
        let id = client.rawValue
        guard id < cursors.count,
            let position = cursors[id].firstIndex(where: { $0.room == room })
        else {
            throw Violation(
                Self.name,
                "client \(id) received number \(message.sequence) of room \(rooms[room].id), which "
                    + "it has not joined")
        }
        let expected = cursors[id][position].next
        try Self.require(
            message.sequence == expected,
            "client \(id) received number \(message.sequence) of room \(rooms[room].id) and "
                + "not \(expected): a "
                + (message.sequence > expected ? "gap" : "duplicate or reordering"))
        cursors[id][position].next = expected + 1
        guard !rooms[room].isLost(message) else { return }
        if let known = seen(message.sequence, in: room) {
            exercised += 1
            try Self.require(
                known.isVersion(of: message),
                "as number \(message.sequence) of room \(rooms[room].id), client \(id) got "
                    + "\(message) instead of \(known)")
            guard message.hasOriginalText, !known.hasOriginalText else { return }
        }
        try recordMessage(message, in: room)
    }

    /// Records a message that no client has received before, or only after it was changed.
    private mutating func recordMessage(_ message: ChatMessage, in room: Int) throws(Violation) {
        if message.hasOriginalText {
            let name = FanOutChecker.clientMessageID(in: message.content)
            try Self.require(
                submitted[name]?.room == rooms[room].id,
                "number \(message.sequence) of room \(rooms[room].id) is \(name), which nobody "
                    + "could send there")
            try assign(message.sequence, to: name, in: room)
        }
        try Self.require(
            message.sequence <= rooms[room].submissions || forgetsIDs,
            "room \(rooms[room].id) has a message number \(message.sequence) after "
                + "\(rooms[room].submissions) submissions")
        while UInt64(rooms[room].messages.count) < message.sequence {
            rooms[room].messages.append(nil)
        }
        rooms[room].messages[Int(message.sequence) - 1] = message
        if let position = rooms[room].acknowledgedAt[message.sequence] {
            try compare(message, rooms[room].acknowledged[position], in: room)
        }
    }

    // MARK: Comparisons

    /// Each message must have exactly one sequence number.
    private mutating func assign(
        _ sequence: UInt64, to name: String, in room: Int
    ) throws(Violation) {
        guard let known = rooms[room].sequences[name] else {
            rooms[room].sequences[name] = sequence
            return
        }
        exercised += 1
        try Self.require(
            known == sequence || isForgotten(name, known, sequence),
            "\(name) has the numbers \(known) and \(sequence) in room \(rooms[room].id)")
    }

    private var forgetsIDs: Bool {
        let defaults = StateLimits()
        return limits.messageKeyCount < defaults.messageKeyCount
            || limits.messageKeyLife < defaults.messageKeyLife
            || now >= .zero + limits.messageKeyLife
    }

    /// True if a node may treat a retried message as new because it has forgotten the ID: too many
    /// messages have arrived since, or too much time has passed.
    private func isForgotten(_ name: String, _ first: UInt64, _ second: UInt64) -> Bool {
        guard let at = submitted[name]?.at else { return false }
        let between = max(first, second) - min(first, second)
        return between > UInt64(limits.messageKeyCount)
            // A leader's clock may be fast.
            || now - at >= limits.messageKeyLife - limits.messageKeyLife / 16
    }

    private mutating func compare(
        _ message: ChatMessage, _ answer: Acknowledged, in room: Int
    ) throws(Violation) {
        exercised += 1
        try Self.require(
            message.id == answer.id
                && (!message.hasOriginalText
                    || FanOutChecker.clientMessageID(in: message.content) == answer.clientMessageID),
            "number \(answer.sequence) of room \(rooms[room].id) was acknowledged as "
                + "\(answer.clientMessageID) and is \(message.content.prefix(24))")
    }

    private func seen(_ sequence: UInt64, in room: Int) -> ChatMessage? {
        guard sequence > 0, sequence <= UInt64(rooms[room].messages.count) else { return nil }
        return rooms[room].messages[Int(sequence) - 1]
    }

    private mutating func roomIndex(of room: UniqueID) -> Int {
        if let known = roomIndexes[room] { return known }
        roomIndexes[room] = rooms.count
        rooms.append(Room(id: room))
        return rooms.count - 1
    }

    /// A message's content up to the first space.
    static func clientMessageID(in content: String) -> String {
        let text = content.utf8
        let end = text.firstIndex(of: UInt8(ascii: " ")) ?? text.endIndex
        return String(content[..<end])
    }
}

/// The part of a room's history that is within the retention limits.
package struct RetainedHistory: Sendable {
    /// The first retained sequence number, or one past the last message if none is retained.
    package var first: UInt64
    /// The messages, numbered from `first` on.
    package var messages: [ChatMessage]

    package init(first: UInt64, messages: [ChatMessage]) {
        self.first = first
        self.messages = messages
    }

    /// The message with this sequence number, if it is retained at the expected position.
    func message(_ sequence: UInt64) -> ChatMessage? {
        guard sequence >= first, sequence - first < UInt64(messages.count) else { return nil }
        let message = messages[Int(sequence - first)]
        return message.sequence == sequence ? message : nil
    }
}

extension ReplicatedState {
    /// Nil if the room does not exist.
    package func history(of room: UniqueID) -> RetainedHistory? {
        guard let history = rooms.table[room]?.history else { return nil }
        return RetainedHistory(
            first: history.firstSequence,
            messages: history.messages(from: history.firstSequence, limit: history.count))
    }
}
