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

    public static let routes = roomRoutes + messageRoutes + userRoutes

    /// True for the paths of these routes.
    static func serves(_ request: HTTPRequest) -> Bool {
        let first = (try? HTTPTarget(request.target))?.segments.first
        return first == "rooms" || first == "users"
    }

    /// Adds the `error_code` that every error of a chat route has.
    static func addingCode(to problem: HTTPProblem, of request: HTTPRequest) -> HTTPProblem {
        guard problem.code == nil, serves(request) else { return problem }
        var problem = problem
        problem.code = [400: .invalidRequest, 401: .unauthenticated][problem.status.code]
        return problem
    }

    private static let actingUser = "the acting user; the token's sub if missing"
    private static let epoch = "the epoch of the numbers; the current one if missing"
    private static let paging: KeyValuePairs = [
        "username": actingUser, "after": "the next of the previous page",
        "limit": "at most this many, up to 1,000",
    ]
    private static let noRoom = HTTPResponseSpec(404, "there is no such room")
    private static let noMessage = HTTPResponseSpec(404, "there is no such room or message")
    private static let foreign = HTTPResponseSpec(409, "another cluster hosts the room")
    private static let closed = HTTPResponseSpec(
        409, "the room is closed, or another cluster hosts it")
    private static let notPrivate = HTTPResponseSpec(409, "the room is not private")
    private static let room =
        #"{"room_id": "", "room_name": "tea", "description": null, "creator_id": "ann", "#
        + #""member_count": 0, "admin_node": "node1", "private": false, "#
        + #""last_sequence_number": 0, "revision": 0}"#

    private static let roomRoutes = [
        HTTPRoute(
            "room.create", .post, "/rooms", "Create a room",
            body: .object(
                #"{"room_name": "tea", "creator_id": "ann", "description": "", "private": true, "#
                    + #""users": ["ann"]}"#),
            responses: [
                HTTPResponseSpec(201, "the new room", room, fields: ["Location"]),
                HTTPResponseSpec(409, "the name is taken; room_id names the room"),
                HTTPResponseSpec(429, "ROOM_LIMIT is reached"),
            ]
        ) { request throws(HTTPProblem) in try request.roomCreation() },
        HTTPRoute(
            "room.list", .get, "/rooms", "The rooms that the acting user may read",
            [
                "name": "only the room with this name", "username": actingUser,
                "after": "the next of the previous page", "limit": "at most this many, up to 1,000",
            ],
            responses: [HTTPResponseSpec(200, "a page of rooms", #"{"rooms": [{}], "next": null}"#)]
        ) { request throws(HTTPProblem) in
            try request.chatQuery(.rooms(name: request["name"], try request.paging()), key: "")
        },
        HTTPRoute(
            "room.get", .get, "/rooms/{room}", "Describe a room", ["username": actingUser],
            responses: [HTTPResponseSpec(200, "the room", room), noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.chatQuery(.room) },
        HTTPRoute(
            "room.delete", .delete, "/rooms/{room}", "Delete a room with its history",
            ["username": actingUser],
            responses: [
                HTTPResponseSpec(200, "it is gone", #"{"room_id": "", "status": "room deleted"}"#),
                noRoom,
                HTTPResponseSpec(409, "it is closed or being deleted, or another cluster hosts it"),
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(.deleteRoom) },
        HTTPRoute(
            "room.close", .post, "/rooms/{room}/close",
            "Make a room read-only; a moderator can still delete it and its messages",
            ["username": actingUser],
            responses: [
                HTTPResponseSpec(200, "it is closed", #"{"room_id": "", "status": "room closed"}"#),
                noRoom, foreign,
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(.setClosed(true)) },
        HTTPRoute(
            "room.reopen", .post, "/rooms/{room}/reopen", "Reopen a closed room",
            ["username": actingUser],
            responses: [
                HTTPResponseSpec(200, "it is open", #"{"room_id": "", "status": "room reopened"}"#),
                noRoom, foreign,
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(.setClosed(false)) },
    ]

    private static let shortLimit = "at most this many, up to 100; 50 if missing"
    private static let page = HTTPResponseSpec(
        200, "the page",
        #"{"room_id": "", "messages": [{}], "has_more": false, "history_from": 1, "#
            + #""last_sequence_number": 1, "revision": 0}"#)

    private static let messageRoutes = [
        HTTPRoute(
            "room.publish", .post, "/rooms/{room}/messages", "Send a message without joining",
            body: .object(
                #"{"username": "ann", "content": "hello", "data": {}, "client_message_id": "a1", "#
                    + #""mark_read": false}"#),
            responses: [
                HTTPResponseSpec(
                    201, "it is in the history",
                    #"{"room_id": "", "message_id": "", "sequence_number": 1, "timestamp": ""}"#),
                noRoom, closed,
                HTTPResponseSpec(422, "the client_message_id belongs to another message"),
            ]
        ) { request throws(HTTPProblem) in try request.publication() },
        HTTPRoute(
            "room.history", .get, "/rooms/{room}/messages", "A page of messages, oldest first",
            [
                "before": "only messages below this sequence number",
                "after": "the oldest messages above this sequence number; else the newest",
                "limit": "at most this many, up to 200; 50 if missing", "username": actingUser,
                "epoch": epoch,
            ],
            responses: [page, noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.chatQuery(.history(try request.range())) },
        HTTPRoute(
            "room.message", .get, "/rooms/{room}/messages/{sequence_number}",
            "One message as it is now, also if it is deleted",
            ["username": actingUser, "epoch": epoch],
            responses: [
                HTTPResponseSpec(
                    200, "the message",
                    #"{"message_id": "", "room_id": "", "username": "ann", "content": "hello", "#
                        + #""sequence_number": 1, "timestamp": ""}"#),
                noMessage, foreign,
            ]
        ) { request throws(HTTPProblem) in
            try request.chatQuery(.message(try request.sequenceInPath()))
        },
        HTTPRoute(
            "room.changes", .get, "/rooms/{room}/changes",
            "A page of edited and deleted messages, by the revision of their last change",
            [
                "revision": "only changes after this one; while has_more, pass the last message's",
                "limit": shortLimit, "username": actingUser, "epoch": epoch,
            ], responses: [page, noRoom, foreign]
        ) { request throws(HTTPProblem) in try request.chatQuery(try request.changes()) },
        HTTPRoute(
            "room.edit", .patch, "/rooms/{room}/messages/{sequence_number}",
            "Edit a message; a missing field stays, and data: null removes the data",
            ["epoch": epoch],
            body: .object(#"{"username": "ann", "content": "hello", "data": {}}"#),
            responses: [
                HTTPResponseSpec(
                    200, "it is edited",
                    #"{"room_id": "", "message_id": "", "sequence_number": 1, "revision": 1, "#
                        + #""edited_at": "", "remote_copies": false}"#),
                noMessage, closed,
            ]
        ) { request throws(HTTPProblem) in try request.messageEdit() },
        HTTPRoute(
            "room.deleteMessage", .delete, "/rooms/{room}/messages/{sequence_number}",
            "Erase the content and data of a message", ["username": actingUser, "epoch": epoch],
            responses: [
                HTTPResponseSpec(
                    200, "it is deleted",
                    #"{"room_id": "", "message_id": "", "sequence_number": 1, "revision": 1, "#
                        + #""remote_copies": false}"#),
                noMessage, closed,
            ]
        ) { request throws(HTTPProblem) in
            try request.roomCommand(.deleteMessage(sequence: try request.sequenceInPath()))
        },
        HTTPRoute(
            "room.markRead", .put, "/rooms/{room}/read", "Move a user's read position forward",
            ["epoch": epoch], body: .object(#"{"username": "ann", "sequence_number": 1}"#),
            responses: [
                HTTPResponseSpec(
                    200, "the position",
                    #"{"room_id": "", "username": "ann", "read_sequence_number": 1, "#
                        + #""last_sequence_number": 1, "unread_count": 0}"#),
                noRoom, foreign,
            ]
        ) { request throws(HTTPProblem) in try request.readMark() },
    ]

    private static let signal = HTTPBody.object(
        #"{"username": "ann", "name": "typing", "data": {}}"#)
    private static let signalSent = HTTPResponseSpec(
        202, "it is delivered at most once", #"{"status": "signal sent"}"#)

    private static let userRoutes = [
        HTTPRoute(
            "room.members", .get, "/rooms/{room}/members", "The users who have joined a room",
            paging,
            responses: [
                HTTPResponseSpec(
                    200, "a page of names",
                    #"{"room_id": "", "members": ["ann"], "member_count": 1, "next": null}"#),
                noRoom, foreign,
            ]
        ) { request throws(HTTPProblem) in try request.chatQuery(.members(try request.paging())) },
        HTTPRoute(
            "room.users", .get, "/rooms/{room}/users", "The users of a private room", paging,
            responses: [
                HTTPResponseSpec(
                    200, "a page of names", #"{"room_id": "", "users": ["ann"], "next": null}"#),
                noRoom, notPrivate,
            ]
        ) { request throws(HTTPProblem) in try request.chatQuery(.users(try request.paging())) },
        HTTPRoute(
            "room.addUser", .put, "/rooms/{room}/users/{user}",
            "Add a user to a private room, or change their role",
            [
                "role":
                    "reader, poster (no edits or deletions) or editor; if missing, unchanged, or editor for a new user",
                "username": actingUser,
            ],
            responses: [
                HTTPResponseSpec(
                    200, "the user is on the list",
                    #"{"room_id": "", "user": "ann", "status": "user added"}"#), noRoom, notPrivate,
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(try request.addition()) },
        HTTPRoute(
            "room.removeUser", .delete, "/rooms/{room}/users/{user}",
            "Remove a user from a private room, and end the delivery to that user",
            ["username": actingUser],
            responses: [
                HTTPResponseSpec(
                    200, "the user is not on the list",
                    #"{"room_id": "", "user": "ann", "status": "user removed"}"#), noRoom,
                notPrivate,
            ]
        ) { request throws(HTTPProblem) in try request.roomCommand(.removeUser(request.item)) },
        HTTPRoute(
            "room.signal", .post, "/rooms/{room}/signals", "Send a transient event to a room",
            body: signal, responses: [signalSent, noRoom, closed]
        ) { request throws(HTTPProblem) in try request.signal(to: .room(try request.room())) },
        HTTPRoute(
            "user.signal", .post, "/users/{user}/signals",
            "Send a transient event to all connections of a user", body: signal,
            responses: [signalSent]
        ) { request throws(HTTPProblem) in try request.signal(to: .user(request.key)) },
        HTTPRoute(
            "user.inbox", .get, "/users/{user}/inbox",
            "The rooms that a user may read, by latest message, each with last_message and unread_count",
            [
                "prefix": "only rooms whose names begin with this",
                "after": "the next of the previous page", "limit": shortLimit,
            ],
            responses: [
                HTTPResponseSpec(
                    200, "a page of rooms; those without messages are last",
                    #"{"rooms": [{}], "next": null}"#)
            ]
        ) { request throws(HTTPProblem) in try request.inbox() },
    ]
}
