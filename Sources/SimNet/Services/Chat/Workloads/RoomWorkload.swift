/// Publishes, edits, deletes and reads messages in all rooms, also in batches and bulks, and keeps
/// a few rooms of its own, whose users come and go, get roles, and find the room closed. In public
/// rooms, it subscribes, mutes and bans users.
///
/// The `keys` of its options are the users of the chat clients, beginning with a follower.
package struct RoomWorkload: ServiceWorkload {
    private let tag: String
    private let options: WorkloadOptions
    /// The rooms of the last list, and those created since.
    private var rooms: [RoomInfo] = []
    private var cursor: String?
    private var inboxCursor: String?
    /// The command that puts a removed user back, so that most removals hit a user who is present.
    private var readmission: ServiceMessage?
    /// The private room that the last command has changed. Other nodes may not have applied that
    /// command yet, so a signal follows at once.
    private var changedRoom: UniqueID?
    /// An edit of the last message that it has published to one of its own rooms, by the author.
    private var ownEdit: ServiceMessage?
    /// What follows a restriction: attempts to get around it, and then its end.
    private var trial: [ServiceMessage] = []
    /// The last operation of a bulk that had an idempotency key.
    private var lastKeyed: ServiceMessage?
    /// The name of the current operation, and the number of texts made for it.
    private var name = ""
    private var textCount = 0
    package private(set) var isSatisfied = false

    package init(_ options: WorkloadOptions, _ id: ClientID) {
        tag = options.tag ?? "c\(id.rawValue)"
        self.options = options
    }

    package var hasFollowUp: Bool { changedRoom != nil }

    package mutating func next(_ operation: Int, isQuiescing: Bool, _ prng: inout Prng)
        -> ServiceMessage
    {
        name = "\(tag)-\(operation)"
        textCount = 0
        if let room = changedRoom.take(), !isQuiescing {
            return ServiceMessage(Signal(to: .room(room), from: tag, name: name))
        }
        let list = ServiceMessage.room("", query: ChatQuery(.rooms(name: nil, Paging()), by: nil))
        if isQuiescing || operation % 12 == 1 { return list }
        let own = rooms.filter { $0.creation.creator == tag }
        guard let kept = own.last, !prng.chance(1, in: own.count < 2 ? 4 : 20) else {
            return creation(&prng)
        }
        if prng.chance(1, in: 2), let command = readmission.take() { return command }
        if !trial.isEmpty, prng.chance(1, in: 2) { return trial.removeFirst() }
        if trial.isEmpty, prng.chance(1, in: 2), let edit = ownEdit.take() {
            return restriction(before: edit, &prng)
        }
        if readmission == nil, prng.chance(1, in: 6) {
            let key = prng.pick(own).creation.id.description
            let user = prng.pick(options.keys)
            readmission = .room(key, RoomCommand(.addUser(user), by: nil))
            return .room(key, RoomCommand(.removeUser(user), by: nil))
        }
        // Followers are in the first two public rooms, and many tokens cannot read the backend's.
        let shared = rooms.filter { !$0.details.isPrivate }.prefix(2)
        if !shared.isEmpty, prng.chance(1, in: 5) {
            let room = prng.pick(Array(shared) + own.filter { !$0.details.isPrivate })
            guard trial.isEmpty, prng.chance(1, in: 3) else { return moderation(in: room, &prng) }
            return overlappingRestrictions(in: room, &prng)
        }
        let room = prng.chance(1, in: 2) ? prng.pick(own) : prng.pick(rooms)
        switch prng.below(40) {
        case 0:
            let command = RoomCommand(.deleteRoom, by: prng.pick([nil, tag, options.keys[0]]))
            return .room(kept.creation.id.description, command)
        case 1..<9, 24..<28: return query(about: room, &prng)
        case 9..<17: return batch(in: room, key: prng.chance(1, in: 2) ? name : nil, &prng)
        case 17..<21: return bulk(ofChangesIn: room, &prng)
        // Several rooms of an inbox change at once.
        case 28..<31: return bulk(own.map { command(in: $0, &prng) })
        case 21, 22: return bulk(ofQueriesAbout: room, &prng)
        // A key means the same in a bulk and alone.
        case 23: return lastKeyed ?? command(in: room, &prng)
        default: return command(in: room, &prng)
        }
    }

    private func creation(_ prng: inout Prng) -> ServiceMessage {
        let listed = (options.keys + [tag]).filter { _ in prng.chance(5, in: 6) }
        let users = prng.chance(4, in: 5) ? listed : nil
        let restricted = users != nil && prng.chance(1, in: 3) ? options.keys + [tag] : []
        let roles = restricted.filter { _ in prng.chance(1, in: 2) }
            .map { (user: $0, role: prng.pick(UserRole.allCases)) }
        var creation = RoomCommand.creation(
            description: prng.pick(["", "d"]), users: users, roles: roles, by: tag)
        if prng.chance(1, in: 4) { creation.data = options.message(name) }
        let command = ServiceMessage.room("\(tag) \(prng.below(3))", creation)
        return prng.chance(1, in: 2) ? command : ServiceMessage(Batch([command], key: name))
    }

    /// Closes the room of an edit, or restricts its author. Only the backend's own rooms are
    /// closed, because most chat clients insist on their messages.
    private mutating func restriction(before edit: ServiceMessage, _ prng: inout Prng)
        -> ServiceMessage
    {
        let user = edit.roomCommand?.requester.user ?? tag
        func command(_ action: RoomCommand.Action, by user: String? = nil) -> ServiceMessage {
            .room(edit.key, RoomCommand(action, by: user))
        }
        func post(_ suffix: String) -> ServiceMessage {
            command(.publish(content: name + suffix, data: nil, clientMessageID: nil), by: user)
        }
        let closes = prng.chance(1, in: 3)
        let start = command(
            closes ? .setClosed(true) : .setRole(user, prng.pick([.reader, .poster])))
        trial = [post(".a"), edit, command(closes ? .setClosed(false) : .setRole(user, .editor))]
        if prng.chance(1, in: 4) { trial.insert(command(.addUser(user)), at: 0) }
        guard prng.chance(1, in: 4) else { return start }
        // The message fails, unless its sender is a poster, and takes the restriction with it.
        trial.insert(start, at: 0)
        return ServiceMessage(Batch([start, post(".b")]))
    }

    /// Restricts a user twice, who then keeps trying to post while one restriction ends.
    private mutating func overlappingRestrictions(in room: RoomInfo, _ prng: inout Prng)
        -> ServiceMessage
    {
        let key = room.creation.id.description
        let user = "\(tag) troll"
        let orders = (0..<2).map { _ in
            let action = RoomCommand.Action.restrict(
                user, prng.pick(Restriction.allCases), drawTerms(&prng))
            return ServiceMessage.room(key, RoomCommand(action, by: nil))
        }
        let posts = (0..<3).map { number in
            let action = RoomCommand.Action.publish(
                content: "\(name).t\(number)", data: nil, clientMessageID: nil)
            return ServiceMessage.room(key, RoomCommand(action, by: user))
        }
        let list = ChatQuery(.roster(.restricted, Paging()), by: nil)
        trial = [orders[1], .room(key, query: list)] + posts
        if prng.chance(2, in: 3) {
            trial.append(.room(key, RoomCommand(.restrict(user, nil), by: nil)))
        }
        return orders[0]
    }

    private func drawTerms(_ prng: inout Prng) -> RestrictionTerms {
        let duration = options.randomDuration(prng.pick([1..<300, 300..<5_000]), &prng)
        return RestrictionTerms(
            duration: prng.chance(2, in: 3) ? duration : nil, reason: prng.pick(["", "spam", name]))
    }

    /// Changes a subscription or a restriction. Most chat clients insist on their messages, so in
    /// their rooms it restricts only a follower, and a name that erratic clients of all clusters use.
    private func moderation(in room: RoomInfo, _ prng: inout Prng) -> ServiceMessage {
        let follower = options.keys[0]
        let user = prng.pick(options.keys)
        let target = prng.pick([follower, room.creation.creator == tag ? user : follower, "twin"])
        let actions: [RoomCommand.Action] = [
            .subscribe(follower), .subscribe(user), .subscribe(user), .unsubscribe(user),
            .restrict(target, .muted), .restrict(target, .banned),
            .restrict(target, .muted, drawTerms(&prng)),
            .restrict(target, .banned, drawTerms(&prng)),
            .restrict(target, nil), .restrict(target, nil),
        ]
        let command = RoomCommand(prng.pick(actions), by: prng.chance(1, in: 5) ? user : nil)
        return .room(room.creation.id.description, command)
    }

    /// A batch is rolled back if a later command fails, such as a write whose version never matches.
    private mutating func batch(in room: RoomInfo, key: String?, _ prng: inout Prng)
        -> ServiceMessage
    {
        var commands = (0..<prng.int(in: 1..<4)).map { _ in
            command(in: room, isRetried: key != nil, &prng)
        }
        if prng.chance(1, in: 2) {
            let version: UInt64? = prng.chance(1, in: 2) ? .max : nil
            commands.append(.cache(tag, .put(options.value(name), ifVersion: version, life: nil)))
        }
        return ServiceMessage(Batch(commands, key: key))
    }

    /// Commands and batches for this room and others, with and without keys, and perhaps a retry.
    private mutating func bulk(ofChangesIn room: RoomInfo, _ prng: inout Prng) -> ServiceMessage {
        var operations = prng.chance(1, in: 3) ? lastKeyed.map { [$0] } ?? [] : []
        for position in 0..<prng.int(in: 2..<5) {
            let room = prng.chance(3, in: 4) ? room : prng.pick(rooms)
            let key = prng.chance(1, in: 3) ? "\(name).\(position)" : nil
            var operation: ServiceMessage
            if prng.chance(1, in: 4) {
                operation = batch(in: room, key: key, &prng)
            } else {
                operation = command(in: room, isRetried: key != nil, &prng)
                if key != nil { operation = ServiceMessage(Batch([operation], key: key)) }
            }
            if key != nil { lastKeyed = operation }
            operations.append(operation)
        }
        if prng.chance(1, in: 6) { operations.append(creation(&prng)) }
        return bulk(operations)
    }

    private func bulk(ofQueriesAbout room: RoomInfo, _ prng: inout Prng) -> ServiceMessage {
        let history = ChatQuery(.history(HistoryRange()), by: prng.pick([nil, options.keys[0]]))
        let others = (0..<prng.int(in: 1..<4)).map { _ in query(about: prng.pick(rooms), &prng) }
        return bulk([.room(room.creation.id.description, query: history)] + others)
    }

    /// Creations, signals and lists of all rooms must fail without affecting the other operations.
    /// Over HTTP, they would not get as far as the node.
    private func bulk(_ operations: [ServiceMessage]) -> ServiceMessage {
        let sent = operations.filter { operation in
            !options.speaksHTTP
                || (operation.batch?.commands ?? [operation]).allSatisfy(Bulk.accepts)
        }
        return ServiceMessage(Bulk(sent.map(Bulk.Item.message)))
    }

    /// A message that `isRetried` has a client message ID, which may outlast an idempotency key.
    private mutating func command(
        in room: RoomInfo, isRetried: Bool = false, _ prng: inout Prng
    ) -> ServiceMessage {
        if prng.chance(1, in: room.details.isPrivate ? 50 : 5) {
            return moderation(in: room, &prng)
        }
        textCount += 1
        let text = "\(name).\(textCount)"
        let user = prng.pick(options.keys)
        let data = prng.chance(1, in: 2) ? options.message(text) : nil
        let sequence = drawSequence(in: room, &prng)
        var acting = prng.chance(2, in: 3) ? nil : user
        let action: RoomCommand.Action
        switch prng.below(room.details.isPrivate ? 16 : 12) {
        case 0..<5:
            let id = isRetried || prng.chance(1, in: 2) ? text : nil
            action = .publish(content: text + " published", data: data, clientMessageID: id)
            acting = prng.chance(1, in: 4) ? tag : user
        case 5, 6: action = .edit(sequence: sequence, MessageEdit(content: "[\(text)]"))
        case 7: action = .edit(sequence: sequence, MessageEdit(data: .set(data)))
        case 8, 9: action = .deleteMessage(sequence: sequence)
        case 10:
            action = .markRead(sequence: sequence)
            acting = user
        case 11 where prng.chance(2, in: 3):
            action = .update(prng.pick([RoomEdit(description: text), RoomEdit(data: .set(data))]))
        case 14, 15:
            action = .setRole(user, prng.pick(UserRole.allCases))
            if prng.chance(3, in: 4) { acting = nil }
        default:
            action = prng.chance(3, in: 5) ? .addUser(user) : .removeUser(user)
            if prng.chance(3, in: 4) { acting = nil }
        }
        var command = RoomCommand(action, by: acting)
        if case .publish = action { command.draft?.marksRead = prng.chance(1, in: 4) }
        return .room(room.creation.id.description, command)
    }

    /// Mostly a recent message, and sometimes one that does not exist yet.
    private func drawSequence(in room: RoomInfo, _ prng: inout Prng) -> UInt64 {
        let last = room.details.lastSequence
        let sequence =
            prng.chance(1, in: 4) ? prng.below(last + 1) : last - min(last, prng.below(4))
        return History.sequence(
            of: sequence + 1, in: prng.chance(1, in: 20) ? 1 : History.currentEpoch)
    }

    private func query(about room: RoomInfo, _ prng: inout Prng) -> ServiceMessage {
        let user = prng.chance(1, in: 2) ? nil : prng.pick(options.keys)
        let paging = Paging(
            after: prng.chance(1, in: 2) ? nil : prng.pick(options.keys), limit: prng.int(in: 1..<4)
        )
        let subject: ChatQuery.Subject
        switch prng.below(options.speaksJSON ? 13 : 15) {
        case 0..<3 where prng.chance(1, in: 2):
            subject = .roster(prng.pick(Roster.allCases), paging)
        case 0: subject = .room
        case 1: subject = .members(paging)
        case 2: subject = .users(paging)
        case 3, 4:
            let named = prng.chance(1, in: 3) ? room.creation.name : nil
            let page = Paging(after: named == nil ? cursor : nil, limit: paging.limit)
            return .room("", query: ChatQuery(.rooms(name: named, page), by: user))
        case 5..<8:
            let before = prng.chance(1, in: 2) ? drawSequence(in: room, &prng) : nil
            let after = prng.chance(1, in: 2) ? drawSequence(in: room, &prng) : nil
            subject = .history(
                HistoryRange(
                    before: before?.inCurrentEpoch, after: after?.inCurrentEpoch,
                    limit: prng.pick([1, 2, 5, 50])))
        case 8: subject = .message(drawSequence(in: room, &prng))
        case 9:
            let revision = prng.below(room.details.revision + 2).inCurrentEpoch
            subject = .changes(after: revision, limit: prng.pick([1, 2, 50]))
        case 10 where prng.chance(1, in: 2):
            let badge = ChatQuery.Subject.badge(prefix: prng.pick(["", "", tag, "r"]))
            return .room("", query: ChatQuery(badge, by: user ?? tag))
        case 10..<13:
            let page = Paging(after: prng.pick([nil, inboxCursor]), limit: prng.pick([1, 2, 50]))
            let inbox = ChatQuery.Subject.inbox(prefix: prng.pick(["", "", tag, "r"]), page)
            var query = ChatQuery(inbox, by: user ?? tag)
            query.isListedOnly = prng.chance(1, in: 3)
            return .room("", query: query)
        default:
            let target: Signal.Target =
                prng.chance(1, in: 2) ? .room(room.creation.id) : .user(prng.pick(options.keys))
            let data = prng.pick([nil, options.message(name)])
            return ServiceMessage(Signal(to: target, from: user ?? tag, name: name, data: data))
        }
        return .room(room.creation.id.description, query: ChatQuery(subject, by: user))
    }

    package mutating func accept(
        _ answer: ServiceMessage, to request: ServiceMessage, isQuiescing: Bool
    ) -> Bool {
        if case .done(let answers)? = answer.batchAnswer { answers.forEach { learn(from: $0) } }
        if case .results(let results)? = answer.bulkAnswer {
            for case .message(let result) in results.items { learn(from: result) }
        }
        switch request.roomCommand?.action {
        // A WebSocket client gets no answer to a signal.
        case .removeUser? where !options.speaksJSON, .publish? where !options.speaksJSON:
            let id = UniqueID(request.key)
            if rooms.contains(where: { $0.creation.id == id && $0.details.isPrivate }) {
                changedRoom = id
            }
        default: break
        }
        if case .inbox(_, let next)? = answer.roomAnswer { inboxCursor = next }
        if case .published(_, let sequence, _)? = answer.roomAnswer,
            let author = request.roomCommand?.requester.user, author != tag,
            rooms.contains(where: {
                $0.creation.creator == tag && "\($0.creation.id)" == request.key
            })
        {
            let edit = RoomCommand.Action.edit(
                sequence: sequence, MessageEdit(content: "[\(name)]"))
            ownEdit = .room(request.key, RoomCommand(edit, by: author))
        }
        guard case .rooms(let listed, let next)? = answer.roomAnswer else {
            learn(from: answer)
            return answer.service != Chat.number || answer.roomAnswer != nil
        }
        cursor = next
        if case .rooms(nil, Paging(), _)? = request.chatQuery?.subject {
            rooms = listed
            isSatisfied = isQuiescing
        }
        return true
    }

    private mutating func learn(from answer: ServiceMessage) {
        let position = rooms.firstIndex { $0.creation.id.description == answer.key }
        switch (answer.roomAnswer, position) {
        case (.room(let room)?, nil): rooms.append(room)
        case (.published(_, let sequence, _)?, let position?):
            rooms[position].details.lastSequence = sequence
        case (.failed(.roomNotFound)?, let position?): rooms.remove(at: position)
        default: break
        }
    }
}

extension UInt64 {
    /// Both bounds of a page have the same epoch.
    var inCurrentEpoch: UInt64 {
        History.sequence(of: History.numberInEpoch(of: self), in: History.currentEpoch)
    }
}

/// A backend that uses chat without joining. It is not among `serviceSimulations`, because it needs
/// chat clients beside it; `ModelChecker` and `FanOutChecker` judge its answers.
package let roomSimulation = ServiceSimulation(Chat.number, RoomWorkload.self)
