import LiveCodecs
import Protocols

/// Chat over HTTP, below `/rooms` and `/users`. `{room}` is always an ID, because a name could
/// imitate one.
///
/// ```
/// POST /rooms                   {"room_name": "tea", "creator_id": "ann"}   201 {"room_id": ...}
/// POST /rooms/{room}/messages   {"username": "ann", "content": "hello"}     201 {"sequence_number": 1, ...}
/// GET  /rooms/{room}/messages?before=51                                     200 {"messages": [...], ...}
/// ```
public enum ChatEdge: ServiceEdge {
    public static var service: UInt8 { Chat.number }
    public static var name: String { "chat" }

    public static let routes = roomRoutes + messageRoutes + userRoutes + publicRoomRoutes

    /// True for the paths of these routes.
    static func serves(_ request: HTTPRequest) -> Bool {
        let first = (try? HTTPTarget(request.target))?.segments.first?.asName
        return first == "rooms" || first == "users"
    }

    /// Adds the `error_code` that every error of a chat route has.
    static func addingCode(to problem: HTTPProblem, of request: HTTPRequest) -> HTTPProblem {
        guard problem.code == nil, serves(request) else { return problem }
        var problem = problem
        problem.code = [400: .invalidRequest, 401: .unauthenticated][problem.status.code]
        return problem
    }

    private typealias Fields = RoomFields
    private static let inRoom: [AnyField] = [Fields.room]
    private static let inMessage: [AnyField] = [Fields.room, Fields.sequence]
    private static let reading = [Fields.actingUser] + Fields.reads
    private static let paging = [CommonFields.after, Fields.listLimit] + reading
    private static let noRoom = HTTPResponseSpec(404, "there is no such room")
    private static let noMessage = HTTPResponseSpec(404, "there is no such room or message")
    private static let foreign = HTTPResponseSpec(409, "another cluster hosts the room")
    private static let closed = HTTPResponseSpec(
        409, "the room is closed, or another cluster hosts it")
    private static let notPrivate = HTTPResponseSpec(409, "the room is not private")

    private static let roomRoutes = [
        HTTPRoute(
            "room.create", .post, "/rooms", "Create a room",
            body: .object(
                Fields.creation + [Fields.data],
                example: #"{"room_name": "tea", "creator_id": "ann"}"#),
            responses: [
                HTTPResponseSpec(
                    201, "the new room", RoomShapes.room.schema,
                    headers: ["Location": .string("The path of the room.")]),
                HTTPResponseSpec(409, "the name is taken; room_id names the room"),
                HTTPResponseSpec(429, Limit.rooms.info.cause),
            ]
        ) { request throws(HTTPProblem) in try request.roomCreation() },
        HTTPRoute(
            "room.list", .get, "/rooms", "List the rooms that the acting user may read",
            query: [Fields.wantedName, Fields.roomCursor, Fields.listLimit] + reading,
            responses: [.ok("one page", RoomShapes.rooms)]
        ) { request throws(HTTPProblem) in
            let paging = Paging(after: request[Fields.roomCursor], limit: request[Fields.listLimit])
            let subject = ChatQuery.Subject.rooms(name: request[Fields.wantedName], paging)
            return .room("", query: ChatQuery(subject, by: try request.actingUser()))
        },
        HTTPRoute(
            "room.get", .get, "/rooms/{room}", "Describe a room", path: inRoom, query: reading,
            responses: [.ok("the room", RoomShapes.room), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomQuery(.room) },
        HTTPRoute(
            "room.update", .patch, "/rooms/{room}",
            "Change the description of a room, its data, or both", path: inRoom,
            body: .object(
                [Fields.actingUser, Fields.newDescription, Fields.newData] + Fields.unchangeable,
                example: #"{"data": {"title": "A blue kettle"}}"#),
            echoes: [RoomShapes.room.schema],
            responses: [.ok("it is updated", RoomShapes.updated), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomUpdate() },
        HTTPRoute(
            "room.delete", .delete, "/rooms/{room}", "Delete a room with its history",
            path: inRoom, query: [Fields.actingUser],
            responses: [
                .ok("it is gone", RoomShapes.deleted), noRoom,
                HTTPResponseSpec(409, "it is closed or being deleted, or another cluster hosts it"),
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(.deleteRoom) },
        HTTPRoute(
            "room.close", .post, "/rooms/{room}/close",
            "Make a room read-only; a moderator can still delete it and its messages",
            path: inRoom, query: [Fields.actingUser],
            responses: [.ok("it is closed", RoomShapes.closed), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomCommand(.setClosed(true)) },
        HTTPRoute(
            "room.reopen", .post, "/rooms/{room}/reopen", "Reopen a closed room",
            path: inRoom, query: [Fields.actingUser],
            responses: [.ok("it is open", RoomShapes.reopened), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomCommand(.setClosed(false)) },
    ]

    private static let page = HTTPResponseSpec.ok("one page", RoomShapes.page)

    private static let messageRoutes = [
        HTTPRoute(
            "room.publish", .post, "/rooms/{room}/messages", "Send a message without joining",
            path: inRoom,
            body: .object(
                [Fields.sender] + Fields.draft, example: #"{"username": "ann", "content": "hello"}"#
            ),
            echoes: [RoomShapes.message.schema],
            responses: [
                HTTPResponseSpec(201, "it is in the history", RoomShapes.sent.schema), noRoom,
                closed,
                HTTPResponseSpec(422, "the client_message_id belongs to another message"),
            ], isShareable: true
        ) { request throws(HTTPProblem) in try request.roomCommand(.publish(request.draft)) },
        HTTPRoute(
            "room.history", .get, "/rooms/{room}/messages", "A page of messages, oldest first",
            path: inRoom,
            query: [Fields.before, Fields.after, Fields.historyLimit, Fields.rangeEpoch] + reading,
            responses: [page, noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomQuery(.history(request.historyRange)) },
        HTTPRoute(
            "room.message", .get, "/rooms/{room}/messages/{sequence_number}",
            "One message as it is now, also if it is deleted", path: inMessage,
            query: reading + [Fields.epoch],
            responses: [.ok("the message", RoomShapes.message), noMessage, foreign],
            isShareable: true
        ) { request throws(HTTPProblem) in try request.roomQuery(.message(request.sequence)) },
        HTTPRoute(
            "room.changes", .get, "/rooms/{room}/changes",
            "A page of edited and deleted messages, by the revision of their last change",
            path: inRoom,
            query: [Fields.revision, Fields.shortLimit, Fields.epoch] + reading,
            responses: [page, noRoom, foreign]
        ) { request throws(HTTPProblem) in
            try request.roomQuery(
                .changes(
                    after: request.inEpoch(request[Fields.revision]),
                    limit: request[Fields.shortLimit]))
        },
        HTTPRoute(
            "room.edit", .patch, "/rooms/{room}/messages/{sequence_number}",
            "Change the content of a message, its data, or both", path: inMessage,
            query: [Fields.epoch],
            body: .object(
                [Fields.actingUser, Fields.newContent, Fields.newData],
                example: #"{"username": "ann", "content": "hello"}"#),
            echoes: [RoomShapes.message.schema],
            responses: [.ok("it is edited", RoomShapes.change), noMessage, closed],
            isShareable: true
        ) { request throws(HTTPProblem) in try request.messageEdit() },
        HTTPRoute(
            "room.deleteMessage", .delete, "/rooms/{room}/messages/{sequence_number}",
            "Erase the content and data of a message", path: inMessage,
            query: [Fields.actingUser, Fields.epoch],
            responses: [.ok("it is deleted", RoomShapes.change), noMessage, closed],
            isShareable: true
        ) { request throws(HTTPProblem) in
            try request.roomCommand(.deleteMessage(sequence: request.sequence))
        },
        HTTPRoute(
            "room.markRead", .put, "/rooms/{room}/read", "Move a user's read position forward",
            path: inRoom, query: [Fields.epoch],
            body: .object(
                [Fields.sender, Fields.sequence],
                example: #"{"username": "ann", "sequence_number": 1}"#),
            echoes: [RoomShapes.message.schema],
            responses: [.ok("the position", RoomShapes.position), noRoom, foreign],
            isShareable: true
        ) { request throws(HTTPProblem) in
            try request.roomCommand(.markRead(sequence: request.sequence))
        },
    ]

    private static let signal = HTTPBody.object(
        Fields.signal, example: #"{"username": "ann", "name": "typing"}"#)
    private static let signalSent = HTTPResponseSpec(
        202, "it is delivered at most once", RoomShapes.signalSent.schema)

    private static let userRoutes = [
        HTTPRoute(
            "room.members", .get, "/rooms/{room}/members", "List the users who have joined a room",
            path: inRoom, query: paging,
            responses: [.ok("one page", RoomShapes.members), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.roomQuery(.members(request.paging)) },
        HTTPRoute(
            "room.users", .get, "/rooms/{room}/users", "List the users of a private room",
            path: inRoom, query: paging,
            responses: [.ok("one page", RoomShapes.users), noRoom, notPrivate]
        ) { request throws(HTTPProblem) in try request.roomQuery(.users(request.paging)) },
        HTTPRoute(
            "room.addUser", .put, "/rooms/{room}/users/{user}",
            "Add a user to a private room, or change their role",
            path: [Fields.room, Fields.newUser], query: [Fields.role, Fields.actingUser],
            responses: [.ok("the user is on the list", RoomShapes.userAdded), noRoom, notPrivate],
            isShareable: true
        ) { request throws(HTTPProblem) in
            let user = request[Fields.newUser]
            return try request.roomCommand(
                request[Fields.role].map { .setRole(user, $0) } ?? .addUser(user))
        },
        HTTPRoute(
            "room.removeUser", .delete, "/rooms/{room}/users/{user}",
            "Remove a user from a private room, and end the delivery to that user",
            path: inRoom, query: [Fields.actingUser],
            responses: [
                .ok("the user is not on the list", RoomShapes.userRemoved), noRoom, notPrivate,
            ],
            isShareable: true
        ) { request throws(HTTPProblem) in try request.roomCommand(.removeUser(request.item)) },
        HTTPRoute(
            "room.signal", .post, "/rooms/{room}/signals", "Send a transient event to a room",
            path: inRoom, query: [Fields.noReceiver], headers: [CommonFields.undocumentedKey],
            body: signal,
            responses: [signalSent, noRoom, closed], retry: .never
        ) { request throws(HTTPProblem) in try request.signal(to: .room(request[Fields.room])) },
        HTTPRoute(
            "user.signal", .post, "/users/{user}/signals",
            "Send a transient event to all connections of a user",
            path: [Fields.newUser], headers: [CommonFields.undocumentedKey], body: signal,
            responses: [signalSent], retry: .never
        ) { request throws(HTTPProblem) in try request.signal(to: .user(request[Fields.newUser])) },
        HTTPRoute(
            "user.inbox", .get, "/users/{user}/inbox",
            "List the rooms that a user may read, by latest message, each with its last message and its badge",
            query: [
                Fields.prefix, Fields.isListedOnly, Fields.inboxPosition, Fields.shortLimit,
                Fields.consistency("An inbox is never stale."), Fields.noIndex,
            ],
            responses: [.ok("one page; rooms without messages are last", RoomShapes.rooms)]
        ) { request in
            let paging = Paging(
                after: request[Fields.inboxPosition], limit: request[Fields.shortLimit])
            var query = ChatQuery(.inbox(prefix: request[Fields.prefix], paging), by: request.key)
            query.isListedOnly = request[Fields.isListedOnly]
            return .room("", query: query)
        },
        HTTPRoute(
            "user.badge", .get, "/users/{user}/badge",
            "Count a user's unread messages in all private and subscribed rooms",
            query: [Fields.prefix] + Fields.reads,
            responses: [.ok("the totals", RoomShapes.badge)], isShareable: true
        ) { .room("", query: ChatQuery(.badge(prefix: $0[Fields.prefix]), by: $0.key)) },
    ]

    private static let notPublic = HTTPResponseSpec(
        409, "the room is private, or another cluster hosts it")

    private static let publicRoomRoutes = [
        HTTPRoute(
            "room.subscribe", .put, "/rooms/{room}/subscribers/{user}",
            "Add a public room to a user's live inbox, with a badge that starts at zero",
            path: [Fields.room, Fields.newUser], query: [Fields.actingUser],
            responses: [
                .ok("the user is subscribed", RoomShapes.subscribed), noRoom, notPublic,
                HTTPResponseSpec(429, Limit.subscriptions.info.cause),
            ], isShareable: true
        ) { request throws(HTTPProblem) in
            try request.roomCommand(.subscribe(request[Fields.newUser]))
        },
        HTTPRoute(
            "room.unsubscribe", .delete, "/rooms/{room}/subscribers/{user}",
            "Remove a user's subscription and read position from a public room",
            path: inRoom, query: [Fields.actingUser],
            responses: [.ok("both are gone", RoomShapes.unsubscribed), noRoom, notPublic],
            isShareable: true
        ) { request throws(HTTPProblem) in try request.roomCommand(.unsubscribe(request.item)) },
        HTTPRoute(
            "room.subscribers", .get, "/rooms/{room}/subscribers",
            "List the subscribers of a public room, or the users of a private one, with their badges",
            path: inRoom, query: [Fields.listsReaders] + paging,
            responses: [.ok("one page", RoomShapes.subscribers), noRoom, foreign]
        ) { request throws(HTTPProblem) in
            let roster: Roster = request[Fields.listsReaders] ? .readers : .subscribers
            return try request.roomQuery(.roster(roster, request.paging))
        },
        HTTPRoute(
            "room.restrict", .put, "/rooms/{room}/restrictions/{user}",
            "Add a mute or ban for a user in a public room; the strictest applies",
            path: [Fields.room, Fields.newUser],
            query: [Fields.restriction, Fields.duration, Fields.actingUser],
            body: .optional([Fields.reason]),
            responses: [.ok("the user is restricted", RoomShapes.restricted), noRoom, notPublic],
            isShareable: true
        ) { request throws(HTTPProblem) in
            let terms = RestrictionTerms(
                duration: request[Fields.duration], reason: request[Fields.reason])
            return try request.roomCommand(
                .restrict(request[Fields.newUser], request[Fields.restriction], terms))
        },
        HTTPRoute(
            "room.unrestrict", .delete, "/rooms/{room}/restrictions/{user}",
            "Lift all mutes and bans of a user",
            path: inRoom, query: [Fields.actingUser],
            responses: [.ok("it is lifted", RoomShapes.unrestricted), noRoom, notPublic],
            isShareable: true
        ) { request throws(HTTPProblem) in try request.roomCommand(.restrict(request.item, nil)) },
        HTTPRoute(
            "room.restrictions", .get, "/rooms/{room}/restrictions",
            "List the muted and banned users of a room", path: inRoom, query: paging,
            responses: [.ok("one page", RoomShapes.restrictions), noRoom, foreign]
        ) { request throws(HTTPProblem) in
            try request.roomQuery(.roster(.restricted, request.paging))
        },
    ]
}
