/// Writes the objects that chat has in common over HTTP and WebSocket.
///
/// Each function appends fields to an open object. Unless it says otherwise, they are the first.
enum ChatFields {
    /// Clients see a room's messages numbered from 1, also after a restore; `epoch` distinguishes
    /// the sequences.
    static func number(_ literal: StaticString, _ sequence: UInt64, _ out: inout [UInt8]) {
        out.text(literal, History.numberInEpoch(of: sequence))
        let epoch = History.epoch(of: sequence)
        if epoch > 0 { out.text(#","epoch":"#, epoch) }
    }

    static func message(_ message: ChatMessage, in room: UniqueID, _ out: inout [UInt8]) {
        out.text(#""message_id":"#, message.id)
        out.text(#","room_id":"#, room)
        out.text(#","username":"#, message.user)
        out.text(#","content":"#, message.content)
        number(#","sequence_number":"#, message.sequence, &out)
        out.text(#","timestamp":"#, message.at)
        guard !message.isPlain else { return }
        data(message.data, &out)
        if message.revision > 0 { out.text(#","revision":"#, message.revision) }
        out.text(#","edited_at":"#, ifAny: message.editedAt)
        out.text(#","changed_by":"#, ifAny: message.changedBy)
        if message.isDeleted { out.text(#","deleted":true"#) }
        if message.isLost { out.text(#","lost":true"#) }
    }

    /// Follows other fields.
    static func data(_ data: [UInt8]?, _ out: inout [UInt8]) {
        guard let data else { return }
        out.text(#","data":"#)
        out += data
    }

    static func sent(
        _ room: UniqueID, _ id: UniqueID, _ sequence: UInt64, _ at: WallTime,
        _ clientMessageID: String?, _ out: inout [UInt8]
    ) {
        out.text(#""room_id":"#, room)
        out.text(#","message_id":"#, id)
        number(#","sequence_number":"#, sequence, &out)
        out.text(#","timestamp":"#, at)
        out.text(#","client_message_id":"#, ifAny: clientMessageID)
    }

    static func room(_ room: RoomSummary, _ out: inout [UInt8]) {
        out.text(#""room_id":"#, room.id)
        out.text(#","room_name":"#, room.name)
        out.text(#","description":"#, room.description.unlessEmpty)
        out.text(#","creator_id":"#, room.creator.unlessEmpty)
        out.text(#","member_count":"#, max(0, room.memberCount))
        out.text(#","admin_node":"#, room.admin)
        out.text(#","node_address":"#, ifAny: room.address)
        details(room.details, &out)
    }

    static func rooms(_ rooms: [RoomSummary], _ out: inout [UInt8]) {
        out.list(rooms) { out, summary in
            out.text("{")
            room(summary, &out)
            out.text("}")
        }
    }

    /// Follows other fields.
    static func details(_ details: RoomDetails?, _ out: inout [UInt8]) {
        guard let details else { return }
        out.text(#","private":"#, details.isPrivate)
        number(#","last_sequence_number":"#, details.lastSequence, &out)
        out.text(#","revision":"#, details.revision)
        if let read = details.readSequence { unread(read, of: details.lastSequence, &out) }
        restrictions(details, &out)
        data(details.data, &out)
    }

    /// Follows other fields.
    static func restrictions(_ details: RoomDetails, _ out: inout [UInt8]) {
        if details.isClosed { out.text(#","closed":true"#) }
        if details.role != .editor { out.text(#","role":"#, details.role.name) }
    }

    /// Follows other fields.
    static func roles(_ roles: [InitialRole], _ out: inout [UInt8]) {
        for (index, entry) in roles.enumerated() {
            out.text(index == 0 ? #","roles":{"# : ",", entry.user)
            out.text(":", entry.role.name)
        }
        if !roles.isEmpty { out.text("}") }
    }

    static func inbox(_ entries: [InboxEntry], _ out: inout [UInt8]) {
        out.text(#""rooms":"#)
        out.list(entries) { out, entry in
            out.text("{")
            room(RoomSummary(entry.room), &out)
            out.text(#","sort_key":"#, entry.sortKey)
            guard let last = entry.lastMessage else { return out.text(#","last_message":null}"#) }
            out.text(#","last_message":{"#)
            message(last, in: entry.room.creation.id, &out)
            out.text("}}")
        }
    }

    private static func unread(_ read: UInt64, of last: UInt64, _ out: inout [UInt8]) {
        out.text(#","read_sequence_number":"#, History.numberInEpoch(of: read))
        out.text(#","unread_count":"#, last - min(read, last))
    }

    static func page(_ page: HistoryPage, of room: UniqueID, _ out: inout [UInt8]) {
        out.text(#""room_id":"#, room)
        out.text(#","messages":"#)
        out.list(page.messages) { out, item in
            out.text("{")
            message(item, in: room, &out)
            out.text("}")
        }
        out.text(#","has_more":"#, page.hasMore)
        out.text(#","history_from":"#, History.numberInEpoch(of: page.firstSequence))
        number(#","last_sequence_number":"#, page.lastSequence, &out)
        out.text(#","revision":"#, page.revision)
    }

    static func receipt(_ receipt: ChangeReceipt, in room: UniqueID, _ out: inout [UInt8]) {
        out.text(#""room_id":"#, room)
        out.text(#","message_id":"#, receipt.id)
        number(#","sequence_number":"#, receipt.sequence, &out)
        out.text(#","revision":"#, receipt.revision)
        out.text(#","edited_at":"#, ifAny: receipt.editedAt)
        out.text(#","remote_copies":"#, receipt.hasRemoteCopies)
    }

    static func position(_ position: ReadPosition, in room: UniqueID, _ out: inout [UInt8]) {
        out.text(#""room_id":"#, room)
        out.text(#","username":"#, position.user)
        number(#","last_sequence_number":"#, position.lastSequence, &out)
        unread(position.readSequence, of: position.lastSequence, &out)
    }

    static func target(_ target: Signal.Target, _ out: inout [UInt8]) {
        switch target {
        case .room(let room): out.text(#""room_id":"#, room)
        case .user(let user): out.text(#""to_user":"#, user)
        }
    }

    static func signal(_ signal: Signal, _ out: inout [UInt8]) {
        target(signal.target, &out)
        out.text(#","username":"#, ifAny: signal.user)
        out.text(#","name":"#, signal.name)
        data(signal.data, &out)
    }

    /// Follows other fields.
    static func edit(_ edit: MessageEdit, _ out: inout [UInt8]) {
        out.text(#","content":"#, ifAny: edit.content)
        if case .set(let new) = edit.data { data(new ?? Array("null".utf8), &out) }
    }

    /// The sequence number for a client's number and epoch. Values beyond the possible ones stay so.
    static func sequence(_ number: UInt64, epoch: UInt64?) -> UInt64 {
        History.sequence(
            of: min(number, History.numberInEpoch(of: .max)),
            in: epoch.map { min($0, History.currentEpoch - 1) } ?? History.currentEpoch)
    }

    /// The `epoch` with which a client sends a sequence number; nil for the current one.
    static func epoch(of sequence: UInt64?) -> UInt64? {
        sequence.map(History.epoch).flatMap { $0 == History.currentEpoch ? nil : $0 }
    }
}

extension UserRole {
    var name: String {
        switch self {
        case .editor: "editor"
        case .poster: "poster"
        case .reader: "reader"
        }
    }

    init?(name: String) {
        guard let role = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = role
    }
}

extension JSONReader {
    /// The JSON value at a path; nil if it is missing or null.
    func nonNullText(_ key: StaticString, _ inner: StaticString? = nil) -> [UInt8]? {
        let kind = kind(key, inner)
        return kind == .missing || kind == .null ? nil : text(key, inner)
    }

    /// What an edit with this field does to a message's data.
    func dataEdit(_ key: StaticString, _ inner: StaticString? = nil) -> MessageEdit.DataEdit {
        kind(key, inner) == .missing ? .keep : .set(nonNullText(key, inner))
    }
}
