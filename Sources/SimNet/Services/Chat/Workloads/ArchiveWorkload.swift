/// Builds a long history in two rooms, until it has `fillBytes` or the cluster is full, and then
/// erases one author from all of it. With `editsEveryMessage`, it posts placeholders and edits their
/// texts in, as a bot that streams its answers does.
///
///     filling ──▶ erasing ──▶ reading ──▶ erasing the next author, or
///        ▲                       └──────▶ clearing: deletes a room ──┐
///        └─────────── creates it again under the same name ──────────┘
///
/// Once faults stop, it must finish an erasure before it frees any space by deleting rooms.
package struct ArchiveWorkload: ServiceWorkload {
    private enum Phase {
        case filling
        case erasing
        case reading
        case clearing
    }

    /// The latest confirmed state of a message. Moderators and late edits may have changed it since.
    private struct Message: Equatable, Sendable {
        let author: String
        var content: String
        var revision: UInt64 = 0
        var missingEdits = 0

        var isDeleted: Bool { content == ChatMessage.deletedContent }
    }

    private struct Room: Equatable, Sendable {
        let name: String
        var id: String?
        var messages = SortedMap<UInt64, Message>()
        var posts = 0
        /// How far the current erasure has searched the history; nil at its end.
        var searched: UInt64?
    }

    private static let authors = ["ann", "bob", "cy", "di"]

    private let tag: String
    private let options: WorkloadOptions
    private var rooms: [Room]
    private var phase = Phase.filling
    private var erasures = 0
    private var wasFull = false
    private var isQuiescing = false
    private var planned: [ServiceMessage] = []

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
        rooms = options.keys.map { Room(name: $0) }
    }

    package var isSatisfied: Bool { isQuiescing && phase == .clearing && doomedRoom == nil }
    /// The messages that its erasure has yet to search or delete.
    package var remainingOperations: Int {
        let unsearched = rooms.reduce(0) { count, room in
            count + room.messages.keys.count { $0 > room.searched ?? .max }
        }
        return unsearched + messages { $0.author == erasedAuthor && !$0.isDeleted }.count
    }
    package var plannedCount: Int { planned.count }

    private var erasedAuthor: String { Self.authors[erasures % Self.authors.count] }

    /// The second room stays for the final comparison, unless other clients may need its space.
    private var doomedRoom: String? { rooms[0].id ?? (wasFull ? rooms[1].id : nil) }

    // MARK: Requests

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        self.isQuiescing = isQuiescing
        while planned.isEmpty { planned = plan("\(tag)-\(operation)", &prng) }
        return planned.removeFirst()
    }

    /// Returns nothing if the phase has changed instead.
    private mutating func plan(_ name: String, _ prng: inout Prng) -> [ServiceMessage] {
        switch phase {
        case .filling:
            let requests = isQuiescing || wasFull ? [] : writes(name, &prng)
            if requests.isEmpty { phase = .reading }
            return requests
        case .erasing:
            let requests = erasure(&prng)
            if requests.isEmpty {
                phase = .reading
                erasures = erasures + 1
            }
            return requests
        case .reading:
            guard isQuiescing || prng.chance(1, in: erasures == 0 ? 10 : 40) else {
                return [query(about: prng.pick(rooms), &prng)]
            }
            phase = .clearing
            if erasures == 0 || !isQuiescing && (wasFull || prng.chance(1, in: 2)) {
                beginErasure()
            }
        case .clearing:
            if let id = doomedRoom { return [.room(id, RoomCommand(.deleteRoom, by: nil))] }
            if isQuiescing { return [query(about: rooms[1], &prng)] }
            phase = .filling
            erasures = 0
            wasFull = false
        }
        return []
    }

    private mutating func writes(_ name: String, _ prng: inout Prng) -> [ServiceMessage] {
        if let room = rooms.first(where: { $0.id == nil }) {
            return [.room(room.name, RoomCommand(.create(description: "", users: nil), by: tag))]
        }
        let edits = messages { $0.missingEdits > 0 }.map { room, sequence, message in
            let bytes = options.itemBytes / message.missingEdits
            // Both rooms have the same numbers, and the word must be unique.
            let word = "[\(name)\(room == rooms[0].id ? "." : ":")\(sequence)]"
            let edit = MessageEdit(content: word.padded(toAbout: bytes, &prng))
            return ServiceMessage.room(
                room, RoomCommand(.edit(sequence: sequence, edit), by: message.author))
        }
        let count = rooms.reduce(0) { $0 + $1.messages.count }
        let longCount = options.editsEveryMessage ? count : count * 3 / 4
        guard edits.isEmpty, longCount < options.itemCount else { return edits }
        return (0..<prng.pick([1, 4, 12, 24])).map { post("\(name).\($0)", &prng) }
    }

    /// All authors use the same message IDs, in all rooms.
    private mutating func post(_ name: String, _ prng: inout Prng) -> ServiceMessage {
        let index = prng.pick([0, 0, 1])
        let (number, author) = rooms[index].posts.quotientAndRemainder(
            dividingBy: Self.authors.count)
        rooms[index].posts += 1
        // Erasing the first author rewrites every block, and frees almost nothing.
        let isShort = options.editsEveryMessage || author == 0
        let action = RoomCommand.Action.publish(
            content: name.padded(toAbout: isShort ? 0 : options.itemBytes, &prng),
            data: prng.chance(1, in: 8) ? options.message(name) : nil,
            clientMessageID: number % 4 == 0 ? "m\(number)" : nil)
        return .room(rooms[index].id ?? "", RoomCommand(action, by: Self.authors[author]))
    }

    private mutating func beginErasure() {
        phase = .erasing
        for index in rooms.indices where rooms[index].id != nil { rooms[index].searched = 0 }
    }

    /// Deletes the messages that it knows, and then searches the history for those it does not.
    private func erasure(_ prng: inout Prng) -> [ServiceMessage] {
        let known = messages { $0.author == erasedAuthor && !$0.isDeleted }
        if known.isEmpty, let room = rooms.first(where: { $0.searched != nil }), let id = room.id {
            let range = HistoryRange(after: room.searched, limit: prng.pick([30, 200]))
            return [.room(id, query: ChatQuery(.history(range), by: nil))]
        }
        let user = prng.pick([nil, erasedAuthor])
        return known.prefix(prng.pick([1, 8, 64, 250, 250])).map { room, sequence, _ in
            .room(room, RoomCommand(.deleteMessage(sequence: sequence), by: user))
        }
    }

    private func messages(where isIncluded: (Message) -> Bool) -> [(String, UInt64, Message)] {
        rooms.flatMap { room in
            room.messages.filter { isIncluded($0.value) }.map { (room.id ?? "", $0.key, $0.value) }
        }
    }

    private func query(about room: Room, _ prng: inout Prng) -> ServiceMessage {
        let number = 1 + prng.below(UInt64(room.messages.count + 1))
        let sequence = number.inCurrentEpoch
        let limit = prng.pick([1, 3, 20])
        guard let id = room.id, prng.chance(7, in: 8) else {
            return .room("", query: ChatQuery(.inbox(prefix: tag, Paging(limit: limit)), by: tag))
        }
        let subjects: [ChatQuery.Subject] = [
            .message(sequence), .history(HistoryRange(before: sequence, limit: limit)),
            .history(HistoryRange(after: sequence, limit: limit)),
            .changes(after: (number / 4).inCurrentEpoch, limit: limit),
        ]
        return .room(id, query: ChatQuery(prng.pick(subjects), by: nil))
    }

    // MARK: Answers

    package mutating func foundClusterFull() { wasFull = true }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        guard let index = rooms.firstIndex(where: { ($0.id ?? $0.name) == request.key }) else {
            return answer.roomAnswer != nil
        }
        let command = request.roomCommand
        switch (command?.action, answer.roomAnswer) {
        case (.create?, .room(let room)?): rooms[index].id = room.creation.id.description
        case (.create?, .failed(.nameTaken(let id))?): rooms[index].id = id?.description
        // `FanOutChecker` knows whether anybody has asked to delete the room.
        case (.deleteRoom?, .done?), (_, .failed(.roomNotFound)?):
            rooms[index] = Room(name: rooms[index].name)
        case (.deleteRoom?, .failed(.invalidState)?): break
        case (.publish(let draft)?, .published(_, let sequence, _)?):
            rooms[index].messages[sequence] = Message(
                author: command?.requester.user ?? "", content: draft.content,
                missingEdits: options.editsEveryMessage ? 1 + Int(sequence % 2) : 0)
        case (.edit(_, let edit)?, .changed(let receipt)?):
            return changed(receipt, to: edit.content ?? "", in: index)
        // It is lost, and so has neither a revision nor an author. `ModelChecker` knows if it may be.
        case (.edit(let sequence, _)?, .failed(.unauthorized)?),
            (.deleteMessage(let sequence)?, .failed(.unauthorized)?):
            rooms[index].messages[sequence] = nil
        case (.deleteMessage?, .changed(let receipt)?) where receipt.revision == 0:
            rooms[index].messages[receipt.sequence] = nil
        case (.deleteMessage?, .changed(let receipt)?):
            return changed(receipt, to: ChatMessage.deletedContent, in: index)
        // It was trimmed, or a moderator has deleted it. No text of it may be read again.
        case (.edit(let sequence, _)?, .failed(.messageNotFound)?),
            (.deleteMessage(let sequence)?, .failed(.messageNotFound)?):
            rooms[index].messages[sequence]?.content = ChatMessage.deletedContent
            rooms[index].messages[sequence]?.missingEdits = 0
        case (nil, .failed(.messageNotFound)?): break
        case (nil, .message(let message)?): return read(message, in: index)
        case (nil, .history(let page)?):
            if case .history(let range)? = request.chatQuery?.subject {
                guard page.covers(range) else { return false }
                if let searched = rooms[index].searched, range.after == searched {
                    rooms[index].searched = page.hasMore ? page.messages.last?.sequence : nil
                }
            }
            return page.messages.allSatisfy { read($0, in: index) }
        default: return false
        }
        return true
    }

    private mutating func changed(_ receipt: ChangeReceipt, to content: String, in room: Int)
        -> Bool
    {
        guard var known = rooms[room].messages[receipt.sequence], known.revision <= receipt.revision
        else { return false }
        known.content = content
        known.revision = receipt.revision
        known.missingEdits = known.isDeleted ? 0 : known.missingEdits - 1
        rooms[room].messages[receipt.sequence] = known
        return true
    }

    /// Returns false if the message is older than what was confirmed, or differs from it.
    private mutating func read(_ message: ChatMessage, in room: Int) -> Bool {
        guard !message.isLost else { return true }
        let found = Message(
            author: message.user, content: message.content, revision: message.revision)
        let known = rooms[room].messages[message.sequence] ?? found
        rooms[room].messages[message.sequence] = found
        return found.author == known.author && found.revision >= known.revision
            && (found.content == known.content || found.revision > known.revision)
            && (found.isDeleted ? message.isDeleted && message.data == nil : !known.isDeleted)
    }
}

extension HistoryPage {
    /// True if the page has consecutive messages, from the range's bound on.
    fileprivate func covers(_ range: HistoryRange) -> Bool {
        let sequences = messages.map(\.sequence)
        guard zip(sequences, sequences.dropFirst()).allSatisfy({ $0 + 1 == $1 }) else {
            return false
        }
        guard let after = range.after else { return true }
        let first = max(History.numberInEpoch(of: after) + 1, firstSequence)
        return sequences.first == (first <= lastSequence ? first : nil)
            && hasMore == (sequences.last ?? lastSequence < lastSequence)
    }
}
