// The commands that need no membership, as in docs/building/Chat.md: publications, edits,
// deletions, read positions, the lists of private rooms, and the subscriptions of public ones. They
// change the rooms, and are recorded in `executions`.
extension RoomModel {
    /// `key` is the room's ID, or the name of a new room.
    package mutating func execute(
        _ command: RoomCommand, for key: String, in session: SessionID, caller: String?
    ) -> RoomAnswer {
        let answer: RoomAnswer
        do throws(RoomFailure) {
            answer = try execute(command, for: key, caller: caller)
        } catch {
            answer = .failed(error)
        }
        executions.append(
            Execution(
                index: index, session: session, sequence: nil, command: .room(command),
                outcome: .success(.room(answer)), key: key))
        return answer
    }

    private mutating func execute(
        _ command: RoomCommand, for key: String, caller: String?
    ) throws(RoomFailure) -> RoomAnswer {
        let user = command.requester.user ?? ""
        let origin = command.origin
        let initiator = command.requester.user ?? caller ?? "[moderator]"
        func room() throws(RoomFailure) -> Int {
            guard let number = UniqueID(key).flatMap(find) else { throw .roomNotFound }
            guard let failure = self[number].failure(for: command.requester) else { return number }
            guard failure == .banned, case .unsubscribe = command.action else { throw failure }
            return number
        }
        func publicRoom(isAllowed: Bool) throws(RoomFailure) -> Int {
            let number = try room()
            guard isAllowed else { throw .unauthorized }
            guard !self[number].isPrivate else { throw .invalidState }
            return number
        }
        switch command.action {
        case .create(let description, let users):
            let creation = RoomCreation(
                id: origin.id, name: key, creator: user, description: description,
                admin: origin.node, at: origin.at)
            return try create(creation, users: users, command, caller)
        case .deleteRoom: try deleteRoom(room(), command)
        case .publish(let draft):
            let number = try room()
            let new = MessageSubmission(
                room: records[number].id, user: user, connection: .guest, id: origin.id,
                draft: draft, at: origin.at)
            let message = try add(new, to: number)
            return .published(id: message.id, sequence: message.sequence, at: message.at)
        case .edit(let sequence, let edit):
            return try change(sequence, in: room(), edit, command, initiator)
        case .deleteMessage(let sequence):
            return try change(sequence, in: room(), nil, command, initiator)
        case .markRead(let sequence): return try markRead(sequence, in: room(), by: user)
        case .addUser(let name):
            let number = try room()
            try setRole(self[number].role(of: name), of: name, in: number, command, initiator)
        case .removeUser(let name): try setRole(nil, of: name, in: room(), command, initiator)
        case .setRole(let name, let role):
            try setRole(role, of: name, in: room(), command, initiator)
        case .subscribe(let name):
            try subscribe(name, to: publicRoom(isAllowed: command.requester.mayAct(for: name)))
        case .unsubscribe(let name):
            try forget(name, in: publicRoom(isAllowed: command.requester.mayAct(for: name)))
        case .restrict(let name, let restriction, let terms):
            let number = try publicRoom(isAllowed: command.requester.role == .moderator)
            return restrict(name, to: restriction, terms, in: number, by: initiator, origin.at)
        case .setClosed(let isClosed):
            try update(room(), as: isClosed ? .roomClosed : .roomReopened, command, initiator) {
                $0.isClosed = isClosed
            }
        case .update(let new):
            try update(room(), as: .roomUpdated, command, initiator) {
                if let description = new.description { $0.creation.description = description }
                if case .set(let data) = new.data { $0.data = data }
            }
        }
        return .done
    }

    // MARK: Rooms

    private mutating func update(
        _ number: Int, as kind: RoomChange.Kind, _ command: RoomCommand, _ initiator: String,
        _ change: (inout RoomRecord.State) -> Void
    ) throws(RoomFailure) {
        guard command.requester.role == .moderator else { throw .unauthorized }
        func notice(_ room: RoomRecord.State) -> RoomNotice {
            .changed(
                description: room.creation.description, data: room.data, isClosed: room.isClosed,
                by: initiator)
        }
        let old = notice(self[number])
        change(&self[number])
        guard case let new = notice(self[number]), new != old else { return }
        notify(number, .roomNotice(room: records[number].id, new))
        report(kind, in: number, user: initiator)
    }

    private mutating func create(
        _ creation: RoomCreation, users: [String]?, _ command: RoomCommand, _ caller: String?
    ) throws(RoomFailure) -> RoomAnswer {
        guard room(named: creation.name, at: index) == nil else {
            throw .nameTaken(
                room: room(named: creation.name, visibleTo: command.requester, at: index))
        }
        var room = RoomRecord.State(
            index: index, creation: creation, createdIndex: index)
        room.data = command.data
        room.owner = caller.map { TextKey($0) }
        if users != nil { room.users = [] }
        for user in users ?? [] { room.list(TextKey(user)) }
        for initial in command.roles where initial.role != .editor {
            room.roles[TextKey(initial.user)] = initial.role
        }
        insert(room)
        return .room(
            RoomInfo(
                creation: creation, memberCount: 0, details: room.details(for: creation.creator)))
    }

    /// `user` is nil for somebody who is not known to be the creator.
    mutating func noteUse(of number: Int, by user: String?) {
        guard self[number].isPersonal, user?.hasSameBytes(self[number].creation.creator) != true
        else { return }
        self[number].isPersonal = false
    }

    package mutating func noteAttachment(_ image: NewImage, to number: Int, by caller: String?) {
        let creator = self[number].creation.creator
        let isOwn =
            caller.map { $0.hasSuffix("/" + creator) && self[number].owner == TextKey($0) } ?? false
        noteUse(of: number, by: image.user ?? (isOwn ? creator : nil))
    }

    /// No other cluster votes on this deletion.
    private mutating func deleteRoom(_ number: Int, _ command: RoomCommand) throws(RoomFailure) {
        guard command.requester.mayAct(for: self[number].creation.creator) else {
            throw .unauthorized
        }
        try requireEditor(command.requester, in: number)
        if command.origin.onlyIfPersonal, !self[number].isPersonal { throw .unauthorized }
        guard self[number].deletion == nil else { throw .invalidState }
        let request = RoomDeletion(
            room: records[number].id, user: command.requester.user ?? "", connection: .guest,
            transaction: command.origin.id,
            participants: self[number].isPrivate ? [] : command.origin.peers)
        self[number].deletion = request
        notify(
            number, .deletionBegun(room: request.room, transaction: nil, initiator: request.user))
        decide(number, .commit(without: []), notifying: guestClusters(of: number))
    }

    // MARK: Messages

    /// Edits a message, or deletes it if `edit` is nil.
    private mutating func change(
        _ sequence: UInt64, in number: Int, _ edit: MessageEdit?, _ command: RoomCommand,
        _ initiator: String
    ) throws(RoomFailure) -> RoomAnswer {
        if edit != nil, self[number].isClosed { throw .invalidState }
        try requireEditor(command.requester, in: number)
        guard let old = records[number].message(sequence.inFirstEpoch, at: index) else {
            throw .messageNotFound
        }
        guard command.requester.mayAct(for: old.user) else { throw .unauthorized }
        guard edit == nil || !old.isDeleted else { throw .messageNotFound }
        var new = old
        if !old.isDeleted {
            new.revision = self[number].revision + 1
            if let edit {
                new.content = edit.content ?? old.content
                if case .set(let data) = edit.data { new.data = data }
                new.editedAt = command.origin.at
            } else {
                new.content = "[deleted]"
                new.data = nil
                new.editedAt = nil
                new.isDeleted = true
            }
            let isAuthor = command.requester.user?.hasSameBytes(old.user) == true
            let other = isAuthor ? nil : initiator
            let isReplaced =
                edit.map { $0.content != nil && ($0.data != .keep || old.data == nil) } ?? true
            new.changedBy = other ?? (isReplaced ? nil : old.changedBy)
            revise(new, in: number)
            replaced.append(old)
            if edit == nil { markUnreadable(old.sequence..<old.sequence + 1, in: number) }
            report(
                edit == nil ? .deleted : .edited, in: number, user: old.user,
                sequence: old.sequence, by: other
            )
            notify(number, .messageChanged(room: records[number].id, new))
        }
        return .changed(
            ChangeReceipt(
                id: new.id, sequence: new.sequence, revision: new.revision, editedAt: new.editedAt,
                hasRemoteCopies: !federation.peers.isEmpty && !self[number].isPrivate))
    }

    mutating func revise(_ new: ChatMessage, in number: Int) {
        let position = records[number].revisions.count
        let start = self[number].changes.first ?? position
        records[number].revisions.append(new)
        self[number].changes = start..<position + 1
        self[number].revision = new.revision
        self[number].history.replace(with: new, limits)
    }

    package mutating func markUnreadable(_ sequences: Range<UInt64>, in number: Int) {
        for sequence in sequences { self[number].unreadable.insertSorted(sequence) }
    }

    /// A read position never moves back, and never past the last message.
    private mutating func markRead(
        _ sequence: UInt64, in number: Int, by user: String
    ) throws(RoomFailure) -> RoomAnswer {
        guard sequence.inFirstEpoch < 1 << 40 else { throw .messageNotFound }
        let last = self[number].history.last
        let known = self[number].readPositions[TextKey(user)] ?? 0
        let read = max(known, min(sequence.inFirstEpoch, last))
        if read > 0 { self[number].readPositions[TextKey(user)] = read }
        return .readPosition(self[number].position(of: user))
    }

    // MARK: Users

    private func requireEditor(_ requester: RoomRequester, in number: Int) throws(RoomFailure) {
        guard requester.role != .moderator else { return }
        if let failure = self[number].failure(of: requester.user, needing: .editor) {
            throw failure
        }
    }

    /// Nil removes the user.
    private mutating func setRole(
        _ role: UserRole?, of name: String, in number: Int, _ command: RoomCommand,
        _ initiator: String
    ) throws(RoomFailure) {
        guard command.requester.role == .moderator else { throw .unauthorized }
        guard self[number].isPrivate else { throw .invalidState }
        guard role != (self[number].lists(name) ? self[number].role(of: name) : nil) else { return }
        let user = TextKey(name)
        report(.users, in: number, user: name, by: initiator.hasSameBytes(name) ? nil : initiator)
        let notice = RoomNotice.users(user: name, role: role, by: initiator)
        defer { notify(number, .roomNotice(room: records[number].id, notice)) }
        self[number].roles[user] = role == .editor ? nil : role
        if role != nil { return self[number].list(user) }
        forget(name, in: number)
        expel(name, from: number, command.origin.at)
    }

    private mutating func subscribe(_ name: String, to number: Int) throws(RoomFailure) {
        guard !self[number].bans(name) else { throw .banned }
        guard !self[number].isSubscribed(name) else { return }
        self[number].subscribers.insertSorted(TextKey(name))
        _ = try markRead(self[number].history.last, in: number, by: name)
    }

    mutating func forget(_ name: String, in number: Int) {
        let user = TextKey(name)
        self[number].users?.removeAll { $0 == user }
        self[number].subscribers.removeAll { $0 == user }
        self[number].readPositions[user] = nil
    }

    mutating func expel(_ name: String, from number: Int, _ at: WallTime) {
        let id = records[number].id
        removeSeats(.removed, at) { $0 == id && $1.user == TextKey(name) }
    }
}

extension RoomRequester {
    /// True for a moderator, and for this author or creator.
    fileprivate func mayAct(for owner: String) -> Bool {
        role == .moderator || user?.hasSameBytes(owner) == true
    }
}

extension UInt64 {
    /// A sequence number or revision whose epoch may be the placeholder for the current one. No
    /// simulated cluster was restored, so that is 0.
    var inFirstEpoch: UInt64 { self >> 40 == 0xFF_FFFF ? self & (1 << 40 - 1) : self }
}
