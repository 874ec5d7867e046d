import LiveCodecs
import Protocols

/// Encodes the replies, events and errors that a node sends over WebSocket.
extension ChatJSON {
    /// Appends a node's message to a client.
    ///
    /// The encoding is the same for every client of the node, so a fan-out encodes once. A failure
    /// without a documented reply type becomes an `error`. `cluster` is evaluated only for messages
    /// that include it. `cause` replaces the general explanation of an error.
    public static func encode(
        _ message: ServerMessage, in cluster: @autoclosure () -> Cluster,
        cause: FailureCause? = nil,
        into out: inout [UInt8]
    ) {
        let name = cause?.name ?? message.reportedError?.cause
        let restriction = cause?.restriction
        let limit = cause?.limit
        let cause = cause?.text
        switch message {
        case .chat(let reply): encode(reply, in: cluster, cause, &out)
        case .sessionOpened(let session):
            out.text(#"{"type":"session_opened","data":{"session_id":"#, session.rawValue)
        case .answered(let answer): edge(of: answer.service).encode(answer: answer, into: &out)
        case .serviceFailed(let service, let key, let error):
            edge(of: service).encode(
                failure: cause ?? "\(error.explanation)", error, key, into: &out)
        case .images: preconditionFailure("images travel over HTTP")
        case .positionRequired: failed(.invalidRequest, "Calls are only supported over HTTP", &out)
        case .failed(let error): failed(error, cause ?? "\(error.explanation)", &out)
        }
        if let limit {
            out.text(#","limit":"#, limit.rawValue)
            out.text(#","no_room":"#, limit.isLackOfRoom)
        }
        if let name { out.text(#","cause":"#, name.rawValue) }
        if let restriction {
            RoomShapes.restrictionDetails.appendMembers(of: restriction, to: &out)
        }
        out.append(literal: "}}")
    }

    /// Appends a message without its two closing braces, as do the functions below.
    private static func encode(
        _ reply: ChatReply, in cluster: () -> Cluster, _ cause: String?, _ out: inout [UInt8]
    ) {
        switch reply {
        case .newMessage(let room, let message):
            out.append(literal: #"{"type":"new_message","data":{"#)
            RoomShapes.message.appendMembers(of: (room, message), to: &out)
        case .messageSent(let room, let id, let sequence, let at, let name):
            out.append(literal: #"{"type":"message_sent","data":{"#)
            RoomShapes.sent.appendMembers(of: (room, id, sequence, at, name), to: &out)
        case .messageFailed(let room, let name, let error, let away):
            let text = cause ?? error.explanationOfPost ?? explanation(of: error, away: away)
            messageFailed(room, name, error, text, &out)
        case .memberJoined(let room, let user, let count, let at):
            out.text(#"{"type":"member_joined","data":{"room_id":"#, room)
            memberEvent(user, count, at, &out)
        case .memberLeft(let room, let user, let count, let reason, let at):
            out.text(#"{"type":"member_left","data":{"room_id":"#, room)
            memberEvent(user, count, at, &out)
            append(reason, &out)
        case .roomsList(let rooms):
            out.text(#"{"type":"rooms_list","data":{"rooms":"#)
            list(rooms, &out)
        case .roomsPage(let rooms, let next):
            out.text(#"{"type":"rooms_list","data":{"rooms":"#)
            list(rooms, next: next, &out)
        case .globalRoomsList(let rooms, let reach):
            globalRoomsList(rooms, reach, in: cluster(), &out)
        case .roomCreated(let room, let at, let members):
            out.text(#"{"type":"room_created","data":{"room_id":"#, room.id)
            out.text(#","room_name":"#, room.name)
            out.text(#","admin_node":"#, room.admin.description)
            out.text(#","members":"#, members)
            out.text(#","created_at":"#, at)
            guard let details = room.withoutUnrequestedDetails.details else { return }
            RoomShapes.details.appendMembers(of: details, to: &out)
        case .createFailed(let error, let room):
            createFailed(error, cause ?? "\(error.explanation)", &out)
            if let room { out.text(#","room_id":"#, room) }
        case .joined(let reply): joined(reply, as: "join_room_success", &out)
        case .joinFailed(let room, let error, let away):
            joinFailed(room, error, cause ?? explanation(of: error, away: away), &out)
        case .left(let room, let user): left(room, user, &out)
        case .leaveFailed(let room, let error):
            failed(error, cause ?? "\(error.explanation)", &out)
            out.text(#","room_id":"#, room)
        case .deletionBegun(let room, let transaction, let initiator):
            out.text(#"{"type":"delete_room_initiated","data":{"room_id":"#, room)
            out.text(#","transaction_id":"#, ifAny: transaction)
            out.text(#","initiator":"#, ifAny: initiator)
            out.text(#","status":"in_progress""#)
        case .deletionDone(let room, let transaction):
            out.text(#"{"type":"delete_room_success","data":{"room_id":"#, room)
            out.text(#","transaction_id":"#, transaction)
            out.text(#","message":"The room is deleted""#)
        case .deletionFailed(let room, let transaction, let error, let reason):
            deletionFailed(
                room, transaction, error, reason ?? cause ?? "\(error.explanation)", &out)
        case .roomDeleted(let room, let name):
            out.text(#"{"type":"room_deleted","data":{"room_id":"#, room)
            out.text(#","room_name":"#, name)
            out.text(#","message":"The room was deleted""#)
        case .requestFailed(let request, let error): failed(request, error, cause, &out)
        case .answer: preconditionFailure("another cluster is answered over XML-RPC")
        case .watching, .unwatched, .watchEnded, .history, .changeDone, .messageChanged,
            .readPosition, .signal, .listening, .stoppedListening, .markedRead, .roomNotice,
            .inboxChanged, .watcherBanned, .restrictionChanged:
            encode(requested: reply, &out)
        }
    }

    /// Appends a message that a client receives only if it has asked for it.
    private static func encode(requested reply: ChatReply, _ out: inout [UInt8]) {
        func event<Value>(_ type: StaticString, _ shape: Shape<Value>, _ value: Value) {
            begin(type, &out)
            shape.appendMembers(of: value, to: &out)
        }
        switch reply {
        case .watching(let reply): joined(reply, as: "watch_room_success", &out)
        case .unwatched(let room):
            out.text(#"{"type":"unwatch_room_success","data":{"room_id":"#, room)
        case .watchEnded(let room), .watcherBanned(let room):
            out.text(#"{"type":"watch_ended","data":{"room_id":"#, room)
            append(reply == .watchEnded(room: room) ? LeaveReason.removed : .banned, &out)
        case .restrictionChanged(let room, let user, let restriction):
            out.text(#"{"type":"restriction_changed","data":{"room_id":"#, room)
            out.text(#","username":"#, user)
            out.text(#","restriction":"#, restriction?.name)
        case .history(let room, let page): event("history", RoomShapes.page, (room, page))
        case .changeDone(let room, let receipt):
            event(
                receipt.editedAt == nil ? "delete_message_success" : "edit_message_success",
                RoomShapes.change, (room, receipt))
        case .messageChanged(let room, let message):
            let type: StaticString = message.isDeleted ? "message_deleted" : "message_edited"
            event(type, RoomShapes.message, (room, message))
        case .readPosition(let room, let position):
            event("read_position", RoomShapes.position, (room, position))
        case .markedRead(let room, let position):
            event("marked_read", RoomShapes.position, (room, position))
        case .roomNotice(let room, .changed(let description, let data, let isClosed, let initiator)):
            out.text(#"{"type":"room_changed","data":{"room_id":"#, room)
            out.text(#","description":"#, description.unlessEmpty)
            out.text(#","data":"#, ifAny: data.map { RawJSON($0) })
            out.text(#","closed":"#, isClosed)
            out.text(#","changed_by":"#, ifAny: initiator)
        case .roomNotice(let room, .users(let user, let role, let initiator)):
            out.text(#"{"type":"users_changed","data":{"room_id":"#, room)
            out.text(#","username":"#, ifAny: user)
            if user != nil { out.text(#","role":"#, role?.name) }
            out.text(#","changed_by":"#, ifAny: initiator)
        case .inboxChanged(let notice):
            out.text(#"{"type":"inbox_changed","data":{"rooms":"#)
            out.list(notice.rooms) { RoomShapes.room.append(($1.room, $1), to: &$0) }
            out.text(#","removed":"#, notice.removed.map(\.description))
            out.text(#","reload":"#, notice.needsReload)
            out.text(#","username":"#, notice.user)
        case .signal(let signal): append(signal, &out)
        case .listening(let user): out.text(#"{"type":"listen_success","data":{"username":"#, user)
        case .stoppedListening(let user):
            out.text(#"{"type":"unlisten_success","data":{"username":"#, user)
        default: preconditionFailure("every client may receive \(reply)")
        }
    }

    static func begin(_ type: StaticString, _ out: inout [UInt8]) {
        out.text(#"{"type":"#, type)
        out.text(#","data":{"#)
    }

    /// Explains why a join or a message has failed.
    private static func explanation(of error: RequestError, away: ClusterName?) -> String {
        [.unauthorized, .invalidState, .invalidContent, .alreadyAcknowledged].contains(error)
            ? "\(error.roomExplanation)" : error.explanation(away: away)
    }

    // MARK: Messages

    private static func memberEvent(
        _ user: String, _ count: Int, _ at: WallTime, _ out: inout [UInt8]
    ) {
        out.text(#","username":"#, user)
        out.text(#","member_count":"#, max(0, count))
        out.text(#","timestamp":"#, at)
    }

    private static func append(_ reason: LeaveReason, _ out: inout [UInt8]) {
        out.text(#","reason":"#, ifAny: reason.wireText.unlessEmpty)
        if reason == .banned { out.text(#","cause":"#, RefusalCause.banned.rawValue) }
    }

    /// A signal has the same form in both directions.
    static func append(_ signal: Signal, _ out: inout [UInt8]) {
        begin("signal", &out)
        append(signal.target, &out)
        out.text(#","username":"#, ifAny: signal.user)
        out.text(#","name":"#, signal.name)
        out.text(#","data":"#, ifAny: signal.data.map { RawJSON($0) })
    }

    private static func append(_ target: Signal.Target, _ out: inout [UInt8]) {
        switch target {
        case .room(let room): out.text(#""room_id":"#, room)
        case .user(let user): out.text(#""to_user":"#, user)
        }
    }

    // MARK: Rooms

    private static func list(
        _ rooms: [RoomSummary], of total: Int? = nil, next: String? = nil, _ out: inout [UInt8]
    ) {
        out.list(rooms) { RoomShapes.discovered.append($1, to: &$0) }
        out.text(#","total_count":"#, total ?? rooms.count)
        if let next { out.text(#","has_more":true,"next":"#, next) }
    }

    private static func globalRoomsList(
        _ rooms: [RoomSummary], _ reach: Reach, in cluster: Cluster, _ out: inout [UInt8]
    ) {
        let available = cluster.available.map(\.description) + reach.available.map(\.text)
        let unavailable = cluster.unavailable.map(\.description) + reach.unavailable.map(\.text)
        let queried = (available + unavailable).map { TextKey($0) }.sorted().map(\.text)
        out.text(#"{"type":"global_rooms_list","data":{"rooms":"#)
        list(rooms, of: reach.total, next: reach.next, &out)
        if reach.isOld { out.text(#","outdated":"#, true) }
        if reach.isBanned { out.text(#","cause":"#, RefusalCause.banned.rawValue) }
        if let ban = reach.ban { RoomShapes.restrictionDetails.appendMembers(of: ban, to: &out) }
        out.text(#","nodes_queried":"#, queried)
        out.text(#","nodes_available":"#, available)
        out.text(#","nodes_unavailable":"#, unavailable)
    }

    private static func joined(_ reply: JoinReply, as type: StaticString, _ out: inout [UInt8]) {
        out.text(#"{"type":"#, type)
        out.text(#","data":{"room_id":"#, reply.room.id)
        out.text(#","room_name":"#, reply.room.name)
        out.text(#","description":"#, reply.room.description.unlessEmpty)
        out.text(#","members":"#, reply.members)
        out.text(#","member_count":"#, max(0, reply.room.memberCount))
        out.text(#","admin_node":"#, reply.room.admin.description)
        out.text(#","history_from":"#, History.numberInEpoch(of: reply.historyFrom))
        let epoch = History.epoch(of: reply.historyFrom)
        if epoch > 0 { out.text(#","epoch":"#, epoch) }
        out.text(#","history_complete":"#, reply.historyComplete)
        if let details = reply.room.details, details.isPrivate || reply.revision != nil {
            out.text(#","private":"#, details.isPrivate)
            out.text(#","last_sequence_number":"#, History.numberInEpoch(of: details.lastSequence))
            RoomShapes.settings.appendMembers(of: details, to: &out)
        }
        out.text(#","revision":"#, ifAny: reply.revision)
    }

    static func left(_ room: some JSONValue, _ user: String, _ out: inout [UInt8]) {
        out.text(#"{"type":"leave_room_success","data":{"room_id":"#, room)
        out.text(#","username":"#, user)
    }

    // MARK: Failures. The room is an id, the client's string, or null if the request had none.

    private static func failed(
        _ request: FailedRequest, _ error: RequestError, _ cause: String?, _ out: inout [UInt8]
    ) {
        var action = RoomCommand.Action?.none
        var cause = cause
        switch request {
        case .watch(let room): out.text(#"{"type":"watch_room_error","data":{"room_id":"#, room)
        case .history(let room): out.text(#"{"type":"history_error","data":{"room_id":"#, room)
        case .edit(let room, let sequence):
            action = .edit(sequence: sequence, MessageEdit())
            out.text(#"{"type":"edit_message_error","data":{"room_id":"#, room)
            append(requested: sequence, &out)
        case .delete(let room, let sequence):
            action = .deleteMessage(sequence: sequence)
            out.text(#"{"type":"delete_message_error","data":{"room_id":"#, room)
            append(requested: sequence, &out)
        case .markRead(let room): out.text(#"{"type":"mark_read_error","data":{"room_id":"#, room)
        case .signal(let target):
            out.text(#"{"type":"signal_error","data":{"#)
            append(target, &out)
            cause = cause ?? error.explanationOfPost
        case .listen(let user): out.text(#"{"type":"listen_error","data":{"username":"#, user)
        }
        out.text(#","error":"#, cause ?? error.explanation(of: action))
        out.text(#","error_code":"#, error.code)
    }

    /// Appends a sequence number as a client sends it.
    private static func append(requested sequence: UInt64, _ out: inout [UInt8]) {
        out.text(#","sequence_number":"#, History.numberInEpoch(of: sequence))
        out.text(#","epoch":"#, ifAny: RequestWriter.epoch(of: sequence))
    }

    static func messageFailed(
        _ room: some JSONValue, _ name: String?, _ error: RequestError, _ text: String,
        _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"message_error","data":{"room_id":"#, room)
        out.text(#","error":"#, text)
        out.text(#","error_code":"#, error.code)
        out.text(#","client_message_id":"#, ifAny: name)
    }

    static func joinFailed(
        _ room: some JSONValue, _ error: RequestError, _ text: String, _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"join_room_error","data":{"room_id":"#, room)
        out.text(#","error":"#, text)
        // The documented protocol has its own code for this.
        out.text(
            #","error_code":"#, error == .unavailable ? "ADMIN_NODE_UNAVAILABLE" : error.code)
    }

    static func deletionFailed(
        _ room: some JSONValue, _ transaction: UniqueID?, _ error: RequestError, _ text: String,
        _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"delete_room_failed","data":{"room_id":"#, room)
        out.text(#","reason":"#, text)
        out.text(#","error_code":"#, error.code)
        out.text(#","transaction_id":"#, ifAny: transaction)
    }

    static func createFailed(
        _ error: RequestError, _ text: some JSONValue, _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"room_created","data":{"success":false,"message":"#, text)
        out.text(#","error_code":"#, error.code)
    }

    static func failed(
        _ error: RequestError, _ text: some JSONValue, _ out: inout [UInt8]
    ) {
        out.text(#"{"type":"error","data":{"success":false,"message":"#, text)
        out.text(#","error_code":"#, error.code)
    }
}
