// The responses of the chat routes, and the requests that a client sends to them.
extension ChatEdge {
    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        guard let result = answer.roomAnswer else { return HTTPProblem(.outcomeUnknown).response }
        let room = UniqueID(answer.key) ?? UniqueID(high: 0, low: 0)
        let action = context.request.roomCommand?.action
        var response = HTTPResponse.json { _ in }
        var out = Array("{".utf8)
        switch result {
        case .failed(let failure):
            let error = RequestError(failure)
            let cause = context.causes[0]?.text ?? explanation(of: error, for: context.request)
            let other: UniqueID? = if case .nameTaken(let other) = failure { other } else { nil }
            return HTTPProblem(inRoom: error).explained(by: cause)
                .response(with: HTTPProblem.existingRoom, other)
        case .room(let info):
            ChatFields.room(RoomSummary(info), &out)
            guard !answer.isQuery else { break }
            response.status = HTTPStatus(201)
            response.fields.append("Location", "/rooms/\(info.creation.id)")
        case .rooms(let rooms, let next):
            out.text(#""rooms":"#)
            ChatFields.rooms(rooms.map { RoomSummary($0) }, &out)
            out.text(#","next":"#, next)
        case .published(let id, let sequence, let at):
            var clientMessageID: String?
            if case .publish(_, _, let sent)? = action { clientMessageID = sent }
            ChatFields.sent(room, id, sequence, at, clientMessageID, &out)
            response.status = HTTPStatus(201)
        case .changed(let receipt): ChatFields.receipt(receipt, in: room, &out)
        case .readPosition(let position): ChatFields.position(position, in: room, &out)
        case .history(let page): ChatFields.page(page, of: room, &out)
        case .names(let names, let total, let next):
            out.text(#""room_id":"#, room)
            if case .members? = context.request.chatQuery?.subject {
                out.text(#","members":"#, names)
                out.text(#","member_count":"#, total)
            } else {
                out.text(#","users":"#, names)
            }
            out.text(#","next":"#, next)
        case .roles(let names, let roles, let next):
            out.text(#""room_id":"#, room)
            out.text(#","users":"#, names)
            ChatFields.roles(zip(names, roles).filter { $1 != .editor }.map(InitialRole.init), &out)
            out.text(#","next":"#, next)
        case .message(let message): ChatFields.message(message, in: room, &out)
        case .inbox(let entries, let next):
            ChatFields.inbox(entries, &out)
            out.text(#","next":"#, next)
        case .done where answer.isQuery:
            out.text(#""status":"signal sent""#)
            response.status = .accepted
        case .done: status(of: action, in: room, &out)
        }
        out.text("}")
        response.body = out
        return response
    }

    private static func explanation(of error: RequestError, for request: ServiceMessage) -> String {
        switch request.chatQuery?.subject {
        case .inbox?: "More than 20,000 rooms match; use a longer prefix"
        case .signal?: error.explanationOfPost ?? error.explanation(of: nil)
        default: error.explanation(of: request.roomCommand?.action)
        }
    }

    private static func status(
        of action: RoomCommand.Action?, in room: UniqueID, _ out: inout [UInt8]
    ) {
        out.text(#""room_id":"#, room)
        switch action {
        case .addUser(let user)?: out.text(#","status":"user added","user":"#, user)
        case .removeUser(let user)?: out.text(#","status":"user removed","user":"#, user)
        case .setRole(let user, let role)?:
            out.text(#","status":"user added","user":"#, user)
            out.text(#","role":"#, role.name)
        case .update?: out.text(#","status":"room updated""#)
        case .setClosed(true)?: out.text(#","status":"room closed""#)
        case .setClosed(false)?: out.text(#","status":"room reopened""#)
        default: out.text(#","status":"room deleted""#)
        }
    }

    // MARK: Requests

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        message.roomCommand.map { httpRequest(for: $0, message.key) }
            ?? message.chatQuery.map { httpRequest(for: $0, message.key) }
    }

    private static func body(
        _ first: StaticString, _ value: String?, _ rest: (inout [UInt8]) -> Void
    ) -> [UInt8] {
        var out: [UInt8] = []
        out.text(first, value)
        rest(&out)
        out.text("}")
        return out
    }

    private static func number(_ sequence: UInt64) -> String {
        "\(History.numberInEpoch(of: sequence))"
    }

    private static func epoch(_ sequence: UInt64?) -> String? {
        ChatFields.epoch(of: sequence).map { "\($0)" }
    }

    private static func httpRequest(for command: RoomCommand, _ key: String) -> HTTPRequest {
        let user = command.requester.user
        switch command.action {
        case .create(let description, let users):
            let body = body(#"{"room_name":"#, key) {
                $0.text(#","creator_id":"#, user)
                $0.text(#","description":"#, description)
                $0.text(#","private":true,"users":"#, ifAny: users)
                ChatFields.roles(command.roles, &$0)
                ChatFields.data(command.data, &$0)
            }
            return HTTPRequest(.post, "rooms", body: body)
        case .deleteRoom: return HTTPRequest(.delete, "rooms", key, query: ["username": user])
        case .publish(let content, let data, let clientMessageID):
            let body = body(#"{"username":"#, user) {
                $0.text(#","content":"#, content)
                ChatFields.data(data, &$0)
                $0.text(#","client_message_id":"#, ifAny: clientMessageID)
                if command.marksRead { $0.text(#","mark_read":true"#) }
            }
            return HTTPRequest(.post, "rooms", key, "messages", body: body)
        case .edit(let sequence, let edit):
            return HTTPRequest(
                .patch, "rooms", key, "messages", number(sequence),
                query: ["epoch": epoch(sequence)],
                body: body(#"{"username":"#, user) { ChatFields.edit(edit, &$0) })
        case .deleteMessage(let sequence):
            return HTTPRequest(
                .delete, "rooms", key, "messages", number(sequence),
                query: ["username": user, "epoch": epoch(sequence)])
        case .markRead(let sequence):
            let body = body(#"{"username":"#, user) {
                $0.text(#","sequence_number":"#, History.numberInEpoch(of: sequence))
            }
            return HTTPRequest(
                .put, "rooms", key, "read", query: ["epoch": epoch(sequence)], body: body)
        case .addUser(let name):
            return HTTPRequest(.put, "rooms", key, "users", name, query: ["username": user])
        case .removeUser(let name):
            return HTTPRequest(.delete, "rooms", key, "users", name, query: ["username": user])
        case .setRole(let name, let role):
            return HTTPRequest(
                .put, "rooms", key, "users", name, query: ["username": user, "role": role.name])
        case .update(let update):
            let body = body(#"{"username":"#, user) {
                $0.text(#","description":"#, ifAny: update.description)
                ChatFields.edit(MessageEdit(data: update.data), &$0)
            }
            return HTTPRequest(.patch, "rooms", key, body: body)
        case .setClosed(let isClosed):
            return HTTPRequest(
                .post, "rooms", key, isClosed ? "close" : "reopen", query: ["username": user])
        }
    }

    private static func httpRequest(for query: ChatQuery, _ key: String) -> HTTPRequest {
        let user = query.requester.user
        func names(_ path: String, _ paging: Paging) -> HTTPRequest {
            HTTPRequest(
                .get, "rooms", key, path,
                query: ["username": user, "after": paging.after, "limit": "\(paging.limit)"])
        }
        switch query.subject {
        case .rooms(let name, let paging, _):
            return HTTPRequest(
                .get, "rooms",
                query: [
                    "name": name, "username": user, "after": paging.after,
                    "limit": "\(paging.limit)",
                ])
        case .room: return HTTPRequest(.get, "rooms", key, query: ["username": user])
        case .history(let range):
            return HTTPRequest(
                .get, "rooms", key, "messages",
                query: [
                    "username": user, "before": range.before.map(number),
                    "after": range.after.map(number), "epoch": epoch(range.before ?? range.after),
                    "limit": "\(range.limit)",
                ])
        case .message(let sequence):
            return HTTPRequest(
                .get, "rooms", key, "messages", number(sequence),
                query: ["username": user, "epoch": epoch(sequence)])
        case .changes(let revision, let limit):
            return HTTPRequest(
                .get, "rooms", key, "changes",
                query: [
                    "username": user, "revision": number(revision), "epoch": epoch(revision),
                    "limit": "\(limit)",
                ])
        case .inbox(let prefix, let paging, _):
            return HTTPRequest(
                .get, "users", user ?? "", "inbox",
                query: [
                    "prefix": prefix.unlessEmpty, "after": paging.after, "limit": "\(paging.limit)",
                    "listed": query.isListedOnly ? "true" : nil,
                ])
        case .members(let paging): return names("members", paging)
        case .users(let paging): return names("users", paging)
        case .signal(let signal):
            let body = body(#"{"username":"#, signal.user) {
                $0.text(#","name":"#, signal.name)
                ChatFields.data(signal.data, &$0)
            }
            switch signal.target {
            case .room(let room):
                return HTTPRequest(.post, "rooms", "\(room)", "signals", body: body)
            case .user(let name): return HTTPRequest(.post, "users", name, "signals", body: body)
            }
        }
    }
}
