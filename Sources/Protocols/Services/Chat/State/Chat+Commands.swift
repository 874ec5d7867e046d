// Applies the commands that clients send without joining a room.
//
// `check` finds every reason for a failure before anything changes. So a failed command needs no
// rollback, and `cannotFail` can tell in advance that a batch needs none.
extension Chat {
    mutating func execute(
        _ command: RoomCommand, for key: String, _ entry: inout AppliedEntry
    ) -> RoomAnswer {
        do throws(RoomFailure) {
            if case .create(let description, let users) = command.action {
                entry.work += ((users?.count ?? 0) + command.roles.count) * Work.item
                return try createRoom(named: key, description, users, command, &entry)
            }
            return try execute(command, in: try check(command, for: key), &entry)
        } catch {
            return .failed(error)
        }
    }

    /// Returns the room of a command other than `create`. A publication can still fail, because
    /// `Room.send` must first find out whether it is a retry.
    private func check(_ command: RoomCommand, for key: String) throws(RoomFailure) -> UniqueID {
        guard let id = UniqueID(key),
            let failure = rooms.table.read(id, { $0.failure(of: command) })
        else { throw .roomNotFound }
        if let failure { throw failure }
        return id
    }

    /// Within a batch, earlier commands for the same room may add messages and users. Those that
    /// can remove or restrict users or the room count as fallible themselves.
    public func cannotFail(_ command: ChatCommand, of key: String, isFirst: Bool) -> Bool {
        guard case .room(let command) = command else { return false }
        switch command.action {
        case .create, .deleteRoom, .removeUser, .setRole, .setClosed, .restrict: return false
        // An earlier publication may trim the history, and an earlier deletion prevents an edit.
        case .edit, .deleteMessage: guard isFirst else { return false }
        case .publish(let draft):
            guard draft.clientMessageID == nil, let id = try? check(command, for: key) else {
                return false
            }
            return rooms.mayPost(id, as: command.requester)
        case .markRead, .addUser, .update, .subscribe, .unsubscribe: break
        }
        return (try? check(command, for: key)) != nil
    }

    private mutating func execute(
        _ command: RoomCommand, in room: UniqueID, _ entry: inout AppliedEntry
    ) throws(RoomFailure) -> RoomAnswer {
        let user = command.requester.user ?? ""
        let origin = command.origin
        let initiator = command.initiator(in: entry)
        switch command.action {
        case .create: preconditionFailure("a new room has no ID yet")
        case .deleteRoom: deleteRoom(room, as: user, origin, &entry)
        case .publish(let draft):
            let new = MessageSubmission(
                room: room, user: user, connection: .guest, id: origin.id, draft: draft,
                at: origin.at)
            let message = try rooms.append(SubmissionView(new), limits: limits(of: entry), &entry)
            return .published(id: message.id, sequence: message.sequence, at: message.at)
        case .edit(let sequence, let edit):
            return try changeMessage(sequence, in: room, edit, command, &entry)
        case .deleteMessage(let sequence):
            return try changeMessage(sequence, in: room, nil, command, &entry)
        case .markRead(let sequence):
            guard let position = rooms.markRead(sequence, in: room, by: user, &entry) else {
                throw .roomNotFound
            }
            return .readPosition(position)
        case .addUser(let name): rooms.addUser(name, as: nil, to: room, by: initiator, &entry)
        case .setRole(let name, let role):
            rooms.addUser(name, as: role, to: room, by: initiator, &entry)
        case .setClosed(let isClosed):
            rooms.update(room, as: isClosed ? .roomClosed : .roomReopened, by: initiator, &entry) {
                $0.isClosed = isClosed
            }
        case .update(let update):
            rooms.update(room, as: .roomUpdated, by: initiator, &entry) {
                $0.description = update.description ?? $0.description
                $0.data = update.data.applied(to: $0.data)
            }
        case .removeUser(let name):
            rooms.removeUser(name, from: room, by: initiator, at: origin.at, &entry)
        case .subscribe(let name): rooms.subscribe(name, to: room, &entry)
        case .unsubscribe(let name): rooms.unsubscribe(name, from: room, &entry)
        case .restrict(let name, let restriction, _) where entry.replays(.plainRestrictions):
            rooms.restrict(name, to: restriction, in: room, at: origin.at, &entry)
        case .restrict(let name, nil, _):
            rooms.lift(from: name, in: room, by: initiator, at: origin.at, &entry)
        case .restrict(let name, let restriction?, let terms):
            let new = RestrictionRecord(
                restriction, terms, by: initiator, at: origin.at, stamp: entry.calendarTime)
            let records = rooms.impose(new, on: name, in: room, at: origin.at, &entry)
            expelGuests(named: name, from: room, at: origin.at, &entry)
            return .restricted(records)
        }
        return .done
    }

    private mutating func createRoom(
        named name: String, _ description: String, _ users: [String]?, _ command: RoomCommand,
        _ entry: inout AppliedEntry
    ) throws(RoomFailure) -> RoomAnswer {
        let requester = command.requester
        let origin = command.origin
        guard let creator = requester.user else { throw .invalidRequest }
        guard users == nil || requester.role == .moderator else { throw .unauthorized }
        guard rooms.room(named: name) == nil else {
            throw .nameTaken(room: rooms.room(named: name, visibleTo: requester))
        }
        let creation = RoomCreation(
            id: origin.id, name: name, creator: creator, description: description,
            admin: origin.node, at: origin.at)
        guard (try? rooms.create(creation, &entry)) != nil else {
            throw .invalidRequest
        }
        if users != nil { rooms.makePrivate(origin.id) }
        for user in users ?? [] { rooms.addUser(user, to: origin.id) }
        rooms.change(origin.id) { room in
            for initial in command.roles where room.lists(initial.user) {
                room.setRole(initial.role, of: TextKey(initial.user))
            }
        }
        rooms.describe(origin.id) { $0.data = command.data }
        rooms.notifyInboxes(of: origin.id, &entry)
        var details = RoomDetails(isPrivate: users != nil, readSequence: 0)
        details.data = command.data
        details.role = rooms.table.read(origin.id) { $0.role(of: creator) } ?? .editor
        return .room(RoomInfo(creation: creation, memberCount: 0, details: details))
    }

    /// Deletes a room without a vote, so that the answer can say that it is gone. The other
    /// clusters are notified as if they had been unreachable during the vote.
    private mutating func deleteRoom(
        _ room: UniqueID, as user: String, _ origin: RoomCommand.Origin, _ entry: inout AppliedEntry
    ) {
        let deletion = Deletion(
            transaction: origin.id, user: user, requester: .nobody, since: entry.stamp,
            participants: rooms.isPrivate(room) ? [] : origin.peers)
        entry.emit(.deletionBegun(room: room, transaction: origin.id, by: .nobody, user: user))
        rooms.table.update(room) { $0.deletion = deletion }
        decideDeletion(of: room, origin.id, .commit(without: []), &entry)
    }

    /// Edits a message, or deletes it if `edit` is nil.
    private mutating func changeMessage(
        _ sequence: UInt64, in room: UniqueID, _ edit: MessageEdit?, _ command: RoomCommand,
        _ entry: inout AppliedEntry
    ) throws(RoomFailure) -> RoomAnswer {
        let stored = rooms.table.read(room) { room in
            room.history[room.history.resolving(sequence)].map {
                ($0, $0.isDeleted ? $0 : room.history.applying(edit, to: $0, at: command.origin.at))
            }
        }
        guard case (let old, var message)? = stored ?? nil else { throw .messageNotFound }
        entry.work += old.decodingWork
        if !old.isDeleted {
            let isNamed =
                !entry.replays(.anonymousChanges) && !command.requester.isUser(old.user)
            let initiator = isNamed ? command.initiator(in: entry) : nil
            let keepsPart =
                edit.map { $0.content == nil || $0.data == .keep && old.data != nil } ?? false
            message.changedBy = initiator ?? (keepsPart ? old.changedBy : nil)
            let isInBlock = !entry.replays(.editsInMemory)
            if isInBlock {
                guard edit == nil || History.fits(message) else { throw .invalidRequest }
                rooms.change(room) {
                    $0.history.replace(old, with: message, at: entry.stamp, limits: entry.limits)
                    guard edit == nil else { return }
                    $0.history.markUnreadable(old.sequence..<old.sequence + 1, entry)
                }
            } else {
                rooms.change(room) { $0.history.replaceOutsideBlock(old, with: message) }
            }
            // Such a change copies the message's block.
            if isInBlock || old.revision == 0 {
                entry.work += Work.copying(entry.limits.historyBlockBytes) / 4
            }
            entry.work += rooms.table.read(room) { $0.fanOutWork } ?? 0
            rooms.countErasure(entry)
            entry.emit(.messageChanged(room: room, message))
            rooms.report(
                edit == nil ? .deleted : .edited, in: room, user: message.user,
                sequence: message.sequence, by: initiator, &entry)
        }
        return .changed(
            ChangeReceipt(
                id: message.id, sequence: message.sequence, revision: message.revision,
                editedAt: message.editedAt,
                hasRemoteCopies: !clusters.table.isEmpty && !rooms.isPrivate(room)))
    }
}

extension Room {
    /// Why a command for this room fails, if it does.
    fileprivate func failure(of command: RoomCommand) -> RoomFailure? {
        let requester = command.requester
        if let failure = failure(for: requester) {
            guard failure == .banned, case .unsubscribe = command.action else { return failure }
        }
        guard requester.user != nil || !command.needsUser else { return .invalidRequest }
        let isModerator = requester.role == .moderator
        switch command.action {
        case .create, .publish: return nil
        case .deleteRoom:
            guard isModerator || requester.isUser(creator) else { return .unauthorized }
            if !isModerator, let failure = failure(ofChangeBy: requester.user) { return failure }
            guard isPersonal || !command.origin.onlyIfPersonal else { return .unauthorized }
            return deletion == nil ? nil : .invalidState
        case .edit(let sequence, _), .deleteMessage(let sequence):
            // A moderator may still erase what a closed room contains.
            if case .edit = command.action, isClosed { return .invalidState }
            if !isModerator, let failure = failure(ofChangeBy: requester.user) { return failure }
            guard let message = history[history.resolving(sequence)] else {
                return .messageNotFound
            }
            guard isModerator || requester.isUser(message.user) else { return .unauthorized }
            if case .edit = command.action, message.isDeleted { return .messageNotFound }
            return nil
        case .markRead(let sequence):
            let origin = History.origin(of: history.resolving(sequence))
            return origin == History.origin(of: history.lastSequence) ? nil : .messageNotFound
        case .setClosed, .update: return isModerator ? nil : .unauthorized
        case .addUser, .removeUser, .setRole:
            guard isModerator else { return .unauthorized }
            return isPrivate ? nil : .invalidState
        case .subscribe(let user), .unsubscribe(let user):
            guard isModerator || requester.isUser(user) else { return .unauthorized }
            if case .subscribe = command.action, restriction(of: user) == .banned { return .banned }
            return isPrivate ? .invalidState : nil
        case .restrict:
            guard isModerator else { return .unauthorized }
            return isPrivate ? .invalidState : nil
        }
    }
}
