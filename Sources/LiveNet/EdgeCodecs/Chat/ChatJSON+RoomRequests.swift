// Decodes the WebSocket requests that need no membership.
extension ChatJSON {
    /// Nil if the type is none of them.
    static func roomRequest(_ type: String, _ fields: Fields) throws(Refusal) -> ChatRequest? {
        var fields = fields
        let build: (UniqueID) -> ChatRequest
        switch type {
        case "watch_room":
            let (user, start) = (fields.optional("username"), fields.deliveryStart())
            build = { .watchRoom(room: $0, user: user, start) }
        case "unwatch_room": build = ChatRequest.unwatchRoom
        case "get_history":
            let (user, range) = (fields.optional("username"), fields.historyRange())
            build = { .getHistory(room: $0, user: user, range) }
        case "edit_message":
            let (user, sequence) = (fields.optional("username"), fields.requiredSequence())
            let edit = MessageEdit(
                content: fields.optional("content"),
                data: fields.reader.dataEdit("data", fields.declare("data")))
            if edit == MessageEdit() {
                fields.reject("content or data", because: "An edit needs content, data or both.")
            }
            build = { .editMessage(room: $0, user: user, sequence: sequence, edit) }
        case "delete_message":
            let (user, sequence) = (fields.optional("username"), fields.requiredSequence())
            build = { .deleteMessage(room: $0, user: user, sequence: sequence) }
        case "mark_read":
            let (user, sequence) = (fields.optional("username"), fields.requiredSequence())
            build = { .markRead(room: $0, user: user, sequence: sequence) }
        case "signal": return try signalRequest(fields)
        case "listen", "unlisten":
            let user = fields.required("username")
            let wantsPositions = type == "listen" && fields.flag("read_positions")
            let wantsInbox = type == "listen" && fields.flag("inbox")
            if let message = fields.errorMessage { throw refusal(type, fields, message) }
            if wantsInbox { return .listenWithInbox(user: user, withPositions: wantsPositions) }
            if wantsPositions { return .listenWithPositions(user: user) }
            return type == "listen" ? .listen(user: user) : .unlisten(user: user)
        default: return nil
        }
        return build(try room(of: type, fields))
    }

    private static func signalRequest(_ fields: Fields) throws(Refusal) -> ChatRequest {
        var fields = fields
        let (user, name) = (fields.optional("username"), fields.required("name"))
        let data = fields.json("data")
        let target: Signal.Target
        if let receiver = fields.optional("to_user") {
            if fields.optional("room_id") != nil {
                fields.reject("room_id or to_user", because: "Send room_id or to_user, not both.")
            }
            if let message = fields.errorMessage { throw refusal("signal", fields, message) }
            target = .user(receiver)
        } else {
            target = .room(try room(of: "signal", fields))
        }
        return .signal(Signal(to: target, from: user, name: name, data: data))
    }

    /// Returns the request's room if all fields are valid.
    private static func room(of type: String, _ fields: Fields) throws(Refusal) -> UniqueID {
        var fields = fields
        let room = fields.required("room_id")
        if let message = fields.errorMessage { throw refusal(type, fields, message) }
        if let id = UniqueID(room) { return id }
        throw refusal(type, fields, "\(RequestError.roomNotFound.explanation)", .roomNotFound)
    }

    /// The error reply to a request, which repeats the fields that identify it.
    private static func refusal(
        _ type: String, _ fields: Fields, _ text: String, _ error: RequestError = .invalidRequest
    ) -> Refusal {
        func echo(_ name: StaticString) -> String? {
            fields.reader.string("data", name).map { String($0.prefix(TextRules.maximumName)) }
        }
        let aliases = [
            "get_history": "history", "unwatch_room": "watch_room", "unlisten": "listen",
        ]
        return Refusal { out in
            out.text(#"{"type":"#, (aliases[type] ?? type) + "_error")
            out.text(#","data":{"error":"#, text)
            out.text(#","error_code":"#, error.code)
            if type.hasSuffix("listen") {
                out.text(#","username":"#, echo("username"))
            } else if let receiver = echo("to_user") {
                out.text(#","to_user":"#, receiver)
            } else {
                out.text(#","room_id":"#, echo("room_id"))
            }
            out.text(#","sequence_number":"#, ifAny: number(fields.reader, "sequence_number"))
        }
    }
}

extension ChatJSON.Fields {
    /// A sequence number or revision, in the request's `epoch`.
    private mutating func optionalSequence(_ name: StaticString, epoch: UInt64?) -> UInt64? {
        optionalNumber(name).map { ChatFields.sequence($0, epoch: epoch) }
    }

    fileprivate mutating func requiredSequence() -> UInt64 {
        let epoch = optionalNumber("epoch")
        guard let number = ChatJSON.number(reader, declare("sequence_number")) else {
            reject("sequence_number", mustBe: "an integer from 0 to 2^63 - 1")
            return 0
        }
        return ChatFields.sequence(number, epoch: epoch)
    }

    mutating func deliveryStart() -> DeliveryStart {
        let number = optionalNumber("since")
        let epoch = optionalNumber("epoch")
        return DeliveryStart(
            since: number.map { History.sequence(of: $0, in: epoch ?? History.currentEpoch) },
            limit: optionalNumber("limit"), revision: optionalSequence("revision", epoch: epoch))
    }

    fileprivate mutating func historyRange() -> HistoryRange {
        let epoch = optionalNumber("epoch")
        let range = HistoryRange(
            before: optionalSequence("before", epoch: epoch),
            after: optionalSequence("after", epoch: epoch),
            limit: optionalNumber("limit").map { Int(clamping: $0) } ?? HistoryRange.defaultLimit)
        if !range.isValid { reject("limit", mustBe: "from 1 to 200") }
        return range
    }

    /// The users of a new private room; nil for a public one.
    mutating func privateUsers() -> [String]? {
        let limit = RoomCommand.maximumInitialUsers
        let users =
            reader.strings("data", declare("users"), limit: limit)
            ?? expectAbsent("users", or: "a list of at most 1,000 names")
        guard !flag("private") else { return users ?? [] }
        if users?.isEmpty == false {
            reject("users without private", because: #"users needs "private": true."#)
        }
        return nil
    }

    /// The roles of a new room.
    mutating func roles(isPrivate: Bool) -> [InitialRole] {
        // PHP and Lua write an empty map as a list.
        guard let text = json("roles"), text != Array("[]".utf8) else { return [] }
        guard let members = RequestParameter.all(in: text),
            members.count <= RoomCommand.maximumInitialUsers
        else {
            reject("roles", mustBe: #"an object such as {"ben": "reader"}, of at most 1,000 names"#)
            return []
        }
        if let member = members.first(where: { UserRole(name: $0.text) == nil }) {
            let (user, value) = (
                ChatJSON.excerpt(Array(member.name.utf8)), ChatJSON.excerpt(member.value)
            )
            reject(
                "roles",
                because: "roles has \(value) for \(user), but a role is reader, poster or editor.")
        } else if !isPrivate, !members.isEmpty {
            reject("roles without private", because: #"roles needs "private": true."#)
        }
        return members.map { InitialRole(user: $0.name, role: UserRole(name: $0.text) ?? .reader) }
    }
}
