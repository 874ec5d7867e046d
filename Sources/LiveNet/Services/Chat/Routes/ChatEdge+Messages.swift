import LiveCodecs
import Protocols

// The responses of the chat routes, and the requests that a client sends to them.
extension ChatEdge {
    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        guard let result = answer.roomAnswer else { return HTTPProblem(.outcomeUnknown).response }
        let room = UniqueID(answer.key) ?? UniqueID(high: 0, low: 0)
        let command = context.request.roomCommand
        switch result {
        case .failed(let failure):
            let error = RequestError(failure)
            let cause = context.causes[0]?.text ?? explanation(of: error, for: context.request)
            let other: UniqueID? = if case .nameTaken(let other) = failure { other } else { nil }
            var problem = HTTPProblem(inRoom: error).explained(by: cause)
            problem.restriction = context.causes[0]?.restriction
            return problem.response(with: HTTPProblem.existingRoom, other)
        case .room(let info):
            var response = RoomShapes.room.response((info, nil))
            guard !answer.isQuery else { return response }
            response.status = HTTPStatus(201)
            response.fields.append("Location", "/rooms/\(info.creation.id)")
            return response
        case .rooms(let rooms, let next):
            return RoomShapes.rooms.response((rooms.map { ($0, nil) }, next))
        case .inbox(let entries, let next):
            return RoomShapes.rooms.response((entries.map { ($0.room, $0) }, next))
        case .published(let id, let sequence, let at):
            let name = command?.draft?.clientMessageID
            return RoomShapes.sent.response((room, id, sequence, at, name), status: HTTPStatus(201))
        case .changed(let receipt): return RoomShapes.change.response((room, receipt))
        case .readPosition(let position): return RoomShapes.position.response((room, position))
        case .history(let page): return RoomShapes.page.response((room, page))
        case .message(let message): return RoomShapes.message.response((room, message))
        case .names(let names, let total, let next, let revoked):
            guard case .members? = context.request.chatQuery?.subject else {
                return RoomShapes.users.response((room, names, [], next, revoked))
            }
            return RoomShapes.members.response((room, names, total, next, revoked))
        case .roles(let names, let roles, let next, let revoked):
            return RoomShapes.users.response((room, names, roles, next, revoked))
        case .roster(let entries, let total, let next):
            guard case .roster(.restricted, _)? = context.request.chatQuery?.subject else {
                return RoomShapes.subscribers.response((room, entries, total, next))
            }
            return RoomShapes.restrictions.response((room, entries, next))
        case .restricted(let records):
            guard case .restrict(let user, _, _)? = command?.action else {
                return HTTPProblem(.outcomeUnknown).response
            }
            return RoomShapes.restricted.response((room, user, records))
        case .badge(let totals):
            return RoomShapes.badge.response(
                (context.request.chatQuery?.requester.user ?? "", totals))
        case .done where answer.isQuery:
            return RoomShapes.signalSent.response((), status: .accepted)
        case .done: return status(of: command?.action, in: room)
        }
    }

    private static func explanation(of error: RequestError, for request: ServiceMessage) -> String {
        switch request.chatQuery?.subject {
        case .inbox?, .badge?: "More than 20,000 rooms match; use a longer prefix"
        case .signal?: error.explanationOfPost ?? error.explanation(of: nil)
        default: error.explanation(of: request.roomCommand?.action)
        }
    }

    private static func status(of action: RoomCommand.Action?, in room: UniqueID) -> HTTPResponse {
        switch action {
        case .addUser(let user)?: RoomShapes.userAdded.response((room, user, nil))
        case .setRole(let user, let role)?: RoomShapes.userAdded.response((room, user, role))
        case .removeUser(let user)?: RoomShapes.userRemoved.response((room, user))
        case .subscribe(let user)?: RoomShapes.subscribed.response((room, user))
        case .unsubscribe(let user)?: RoomShapes.unsubscribed.response((room, user))
        case .restrict(let user, let new?, _)?:
            RoomShapes.restricted.response((room, user, [RestrictionRecord(new)]))
        case .restrict(let user, nil, _)?: RoomShapes.unrestricted.response((room, user))
        case .update?: RoomShapes.updated.response(room)
        case .setClosed(true)?: RoomShapes.closed.response(room)
        case .setClosed(false)?: RoomShapes.reopened.response(room)
        default: RoomShapes.deleted.response(room)
        }
    }

    // MARK: Requests

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        message.roomCommand.map { httpRequest(for: $0, message.key) }
            ?? message.chatQuery.map { httpRequest(for: $0, message.key) }
    }

    private static func body(by user: String?, _ add: (inout RequestWriter) -> Void) -> [UInt8] {
        var writer = RequestWriter(json: Array("{".utf8))
        writer.add(RoomFields.actingUser, user)
        add(&writer)
        return writer.json + "}".utf8
    }

    private static func number(_ sequence: UInt64) -> String {
        "\(History.numberInEpoch(of: sequence))"
    }

    private static func epoch(_ sequence: UInt64?) -> String? {
        RequestWriter.epoch(of: sequence).map { "\($0)" }
    }

    private static func httpRequest(for command: RoomCommand, _ key: String) -> HTTPRequest {
        let user = command.requester.user
        switch command.action {
        case .create(let description, let users):
            let body = body(by: nil) {
                $0.addRoom(key, user, description, users, command.roles)
                $0.add(data: command.data)
            }
            return HTTPRequest(.post, "rooms", body: body)
        case .deleteRoom: return HTTPRequest(.delete, "rooms", key, query: ["username": user])
        case .publish(let draft):
            let body = body(by: user) { $0.add(draft) }
            return HTTPRequest(.post, "rooms", key, "messages", body: body)
        case .edit(let sequence, let edit):
            return HTTPRequest(
                .patch, "rooms", key, "messages", number(sequence),
                query: ["epoch": epoch(sequence)], body: body(by: user) { $0.add(edit) })
        case .deleteMessage(let sequence):
            return HTTPRequest(
                .delete, "rooms", key, "messages", number(sequence),
                query: ["username": user, "epoch": epoch(sequence)])
        case .markRead(let sequence):
            let body = body(by: user) {
                $0.add(RoomFields.sequence, History.numberInEpoch(of: sequence))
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
        case .subscribe(let name):
            return HTTPRequest(.put, "rooms", key, "subscribers", name, query: ["username": user])
        case .unsubscribe(let name):
            return HTTPRequest(
                .delete, "rooms", key, "subscribers", name, query: ["username": user])
        case .restrict(let name, let restriction, let terms):
            return HTTPRequest(
                restriction == nil ? .delete : .put, "rooms", key, "restrictions", name,
                query: [
                    "username": user, "restriction": restriction?.name,
                    "duration": terms.duration.map(secondsText),
                ],
                body: terms.reason.isEmpty
                    ? [] : body(by: nil) { $0.add(RoomFields.reason, terms.reason) })
        case .update(let update):
            let body = body(by: user) {
                $0.add(RoomFields.newDescription, update.description)
                $0.add(MessageEdit(data: update.data))
            }
            return HTTPRequest(.patch, "rooms", key, body: body)
        case .setClosed(let isClosed):
            return HTTPRequest(
                .post, "rooms", key, isClosed ? "close" : "reopen", query: ["username": user])
        }
    }

    private static func httpRequest(for query: ChatQuery, _ key: String) -> HTTPRequest {
        let user = query.requester.user
        func names(_ path: String, _ paging: Paging, readers: String? = nil) -> HTTPRequest {
            HTTPRequest(
                .get, "rooms", key, path,
                query: [
                    "username": user, "after": paging.after, "limit": "\(paging.limit)",
                    "readers": readers,
                ])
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
        case .badge(let prefix, _):
            return HTTPRequest(
                .get, "users", user ?? "", "badge", query: ["prefix": prefix.unlessEmpty])
        case .members(let paging): return names("members", paging)
        case .users(let paging): return names("users", paging)
        case .roster(.subscribers, let paging): return names("subscribers", paging)
        case .roster(.readers, let paging): return names("subscribers", paging, readers: "true")
        case .roster(.restricted, let paging): return names("restrictions", paging)
        case .signal(let signal):
            let body = body(by: signal.user) {
                $0.add(RoomFields.signalName, signal.name)
                $0.add(data: signal.data)
            }
            switch signal.target {
            case .room(let room):
                return HTTPRequest(.post, "rooms", "\(room)", "signals", body: body)
            case .user(let name): return HTTPRequest(.post, "users", name, "signals", body: body)
            }
        }
    }
}
