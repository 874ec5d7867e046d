extension ChatJSON {
    /// The reply to an invalid request.
    public struct Refusal: Error, Equatable, Sendable {
        /// The encoded reply.
        public private(set) var answer: [UInt8] = []

        /// `write` appends the reply without its two closing braces.
        init(_ write: (inout [UInt8]) -> Void) {
            write(&answer)
            answer.text("}}")
        }

        /// Adds `detail`. The error's own text stays, because clients compare it.
        func explained(by problems: [String]) -> Refusal {
            guard !problems.isEmpty else { return self }
            return Refusal {
                $0 += answer.dropLast(2)
                $0.text(#","detail":"#, problems.joined(separator: " "))
            }
        }

        /// The text is not a JSON object.
        public static let notJSON = Refusal {
            $0.text(#"{"type":"error","data":{"success":false,"message":"Invalid JSON format""#)
        }
    }

    /// Decodes a client's request. Replaces the document in the reader.
    public static func request(
        parsing text: [UInt8], with reader: JSONReader
    ) -> Result<ClientRequest, Refusal> {
        parsedRequest(parsing: text, with: reader).map(\.request)
    }

    /// Like `request`, but also returns the names that were ignored.
    public static func parsedRequest(
        parsing text: [UInt8], with reader: JSONReader
    ) -> Result<Request, Refusal> {
        Result { () throws(Refusal) in
            do throws(JSONError) {
                try reader.parse(text)
            } catch {
                guard let problem = JSONSyntax.unicodeProblem(in: text) else { throw .notJSON }
                throw Refusal {
                    $0.text(
                        #"{"type":"error","data":{"success":false,"message":"Invalid JSON format""#)
                    $0.text(#","detail":"#, "The message is refused: \(problem).")
                }
            }
            guard reader.root == .object else { throw .notJSON }
            // A missing type is reported as None, as clients of the documented protocol expect.
            var type = reader.string("type")?.asName ?? "None"
            let names = readNames(text, of: &type, reader)
            do throws(Refusal) {
                let request = try read(type, Fields(reader: reader, refused: names.refused))
                return Request(request: request, ignored: names.ignored)
            } catch {
                throw error.explained(by: names.problems + FieldLog(of: type, reader).problems)
            }
        }
    }

    /// The reply to the most recently parsed message, if that is `ping`; web pages cannot send ping
    /// frames. A node without a leader receives no new messages, so `has_leader` tells a client
    /// that only listens to fail over.
    public static func pong(to reader: JSONReader, hasLeader: Bool) -> [UInt8]? {
        guard reader.string("type")?.asName == "ping" else { return nil }
        return Array(#"{"type":"pong","data":{"has_leader":\#(hasLeader)}}"#.utf8)
    }

    /// Why a request is not accepted over WebSocket; nil if it is. Clients may chat and use the
    /// services, but not change membership; a cross-origin page (`isCrossOrigin`) may only chat.
    /// The simulator does not call this, so that its operators can change membership.
    public static func refusal(
        of request: ClientRequest, isCrossOrigin: Bool, isClosed: Bool = false
    ) -> Refusal? {
        if isClosed, case .service(let message, _) = request,
            message.operations.contains(where: \.hasIdempotencyKey)
        {
            return Refusal {
                failed(
                    .forbidden,
                    "Idempotency keys are only supported over HTTP, where they have an owner", &$0)
            }
        }
        if case .service(let message, _) = request,
            (message.batch?.commands ?? [message]).contains(where: {
                Services.scope(of: $0.service) == Permission.node
            })
        {
            return Refusal {
                failed(.unauthorized, "Members and revocations are changed over HTTP only", &$0)
            }
        }
        // Over HTTP the node chooses the id. A caller that chose it could reuse a deleted image's.
        if isClosed, case .service(let message, _) = request,
            (message.batch?.commands ?? [message]).contains(where: {
                $0.command(to: Images.self)?.newImage != nil
            })
        {
            return Refusal { failed(.unauthorized, "Images are uploaded over HTTP only", &$0) }
        }
        if case .chat = request { return nil }
        guard isCrossOrigin else { return nil }
        return Refusal {
            failed(
                .unauthorized,
                "A page of another site may only chat; send this request from a program",
                &$0)
        }
    }

    static func read(_ type: String, _ fields: Fields) throws(Refusal) -> ClientRequest {
        var fields = fields
        switch type {
        case "send_message":
            return .chat(try messageRequest(&fields))
        case "join_room":
            let (room, user) = (fields.required("room_id"), fields.required("username"))
            let (start, wantsUpdates) = (fields.deliveryStart(), fields.flag("updates"))
            let id = try id(of: room, fields) { joinFailed($0, $1, $2, &$3) }
            guard !wantsUpdates else { return .chat(.joinWithUpdates(room: id, user: user, start)) }
            return .chat(.joinRoom(room: id, user: user, since: start.since, limit: start.limit))
        case "leave_room":
            let (room, user) = (fields.required("room_id"), fields.required("username"))
            let id = try id(of: room, fields) { given, error, text, out in
                // Leaving a room that does not exist succeeds.
                if error == .roomNotFound {
                    left(given, user, &out)
                } else {
                    failed(error, text, &out)
                }
            }
            return .chat(.leaveRoom(room: id, user: user))
        case "delete_room":
            let (room, user) = (fields.required("room_id"), fields.required("username"))
            let id = try id(of: room, fields) { deletionFailed($0, nil, $1, $2, &$3) }
            return .chat(.deleteRoom(room: id, user: user))
        case "create_room": return .chat(try creationRequest(fields))
        case "list_rooms", "discover_rooms":
            return .chat(try roomsRequest(fields, isGlobal: type == "discover_rooms"))
        case "open_session":
            if let errorMessage = fields.errorMessage {
                throw Refusal { failed(.invalidRequest, errorMessage, &$0) }
            }
            return .openSession
        default:
            if let request = try roomRequest(type, fields) { return .chat(request) }
            for edge in serviceEdges {
                if let request = try edge.request(type, fields) { return request }
            }
            throw Refusal {
                $0.text(
                    #"{"type":"error","data":{"success":false,"message":"#,
                    "Unknown message type: " + type.prefix(maximumEcho))
            }
        }
    }

    private static func messageRequest(_ fields: inout Fields) throws(Refusal) -> ChatRequest {
        let (room, user) = (fields.required("room_id"), fields.required("username"))
        // Empty content is not a missing field: the node replies INVALID_CONTENT.
        let content = fields.required("content", mayBeEmpty: true)
        let name = fields.optional("client_message_id")
        let (data, marksRead) = (fields.json("data"), fields.flag("mark_read"))
        let id = try id(of: room, fields) { messageFailed($0, name, $1, $2, &$3) }
        let draft = MessageDraft(
            content: content, data: data, clientMessageID: name, marksRead: marksRead)
        return ChatRequest(sending: draft, to: id, as: user)
    }

    private static func creationRequest(_ fields: Fields) throws(Refusal) -> ChatRequest {
        var fields = fields
        let (name, creator) = (fields.required("room_name"), fields.required("creator_id"))
        let (description, users) = (fields.optional("description") ?? "", fields.privateUsers())
        let roles = fields.roles(isPrivate: users != nil)
        if let errorMessage = fields.errorMessage {
            throw Refusal { createFailed(.invalidRequest, errorMessage, &$0) }
        }
        guard let users else {
            return .createRoom(name: name, creator: creator, description: description)
        }
        guard roles.isEmpty else {
            return .createRoomWithRoles(
                name: name, creator: creator, description: description, users: users, roles: roles)
        }
        return .createPrivateRoom(
            name: name, creator: creator, description: description, users: users)
    }

    private static func roomsRequest(
        _ fields: Fields, isGlobal: Bool
    ) throws(Refusal) -> ChatRequest {
        var fields = fields
        let query = RoomQuery(
            isGlobal: isGlobal, name: fields.optional("name"), after: fields.optional("after"),
            limit: fields.optionalNumber("limit"), user: fields.optional("username"))
        for name in query.invalidFields {
            switch name {
            case "after": fields.reject("after", mustBe: "the next of an earlier page")
            case "limit": fields.reject("limit", mustBe: "at least 1")
            default: fields.reject(name == "name" ? "name" : "username", mustBe: "1 to 255 bytes")
            }
        }
        if let errorMessage = fields.errorMessage {
            throw Refusal { failed(.invalidRequest, errorMessage, &$0) }
        }
        guard query == RoomQuery(isGlobal: isGlobal) else { return .findRooms(query) }
        return isGlobal ? .discoverRooms : .listRooms
    }

    /// Returns the request's room id if all fields are valid. Otherwise `refuse` writes the reply,
    /// given the room as the client sent it, the error and an explanation.
    private static func id(
        of room: String, _ fields: Fields,
        _ refuse: (String?, RequestError, String, inout [UInt8]) -> Void
    ) throws(Refusal) -> UniqueID {
        if fields.errorMessage == nil, let id = UniqueID(room) { return id }
        throw Refusal {
            let given = String(room.prefix(maximumEcho)).unlessEmpty
            if let errorMessage = fields.errorMessage {
                refuse(given, .invalidRequest, errorMessage, &$0)
            } else {
                refuse(given, .roomNotFound, "\(RequestError.roomNotFound.explanation)", &$0)
            }
        }
    }
}
