// Turns the requests of `ChatEdge`'s routes into commands and queries.
extension RouteRequest {
    func room() throws(HTTPProblem) -> UniqueID {
        guard let id = UniqueID(key) else {
            var problem = HTTPProblem(.roomNotFound)
            problem.detail = "This is not the ID of a room. GET /rooms?name= finds a room by name."
            throw problem
        }
        return id
    }

    // MARK: Commands

    /// A command for the room in the path. Without `user`, the query names the acting user.
    func roomCommand(
        _ action: RoomCommand.Action, by user: String? = nil, marksRead: Bool = false
    ) throws(HTTPProblem) -> ServiceMessage {
        var command = RoomCommand(action, by: user ?? self["username"])
        command.marksRead = marksRead
        return try checked(command, key: try room().description)
    }

    private func checked(_ command: RoomCommand, key: String) throws(HTTPProblem) -> ServiceMessage
    {
        try checkNoUserIsIgnored(unless: command.requester.user)
        guard let fault = command.fault(for: key) else { return .room(key, command) }
        throw Self.problem(fault, isInContent: command.hasValidFields(for: key))
    }

    private static func problem(_ fault: String, isInContent: Bool) -> HTTPProblem {
        isInContent
            ? HTTPProblem(inRoom: .invalidContent).explained(by: fault)
            : .invalid(String(fault.prefix { $0 != " " }), fault)
    }

    func roomCreation() throws(HTTPProblem) -> ServiceMessage {
        try parseObject(#"{"room_name": ..., "creator_id": ...}"#)
        let name = try requiredString("room_name")
        let isPrivate = try optional("private", reader.bool("private"), "true or false") ?? false
        // Any unknown name may be a misspelling of "private".
        if reader.bool("private") == nil, let name = ignoredNames.list.first {
            throw .invalid(
                "body",
                "\"\(name.prefix(64))\" is not understood. A room is public unless it has "
                    + "\"private\": true.")
        }
        let limit = RoomCommand.maximumInitialUsers
        let users = try optional(
            "users", reader.strings("users", limit: limit), "a list of at most \(limit) names")
        guard isPrivate || users?.isEmpty != false else {
            throw .invalid("users", "Only a room with \"private\": true has a list of users.")
        }
        let action = RoomCommand.Action.create(
            description: try string("description") ?? "", users: isPrivate ? users ?? [] : nil)
        return try checked(RoomCommand(action, by: try actingUser("creator_id")), key: name)
    }

    func publication() throws(HTTPProblem) -> ServiceMessage {
        try parseObject(#"{"username": ..., "content": ...}"#)
        let action = RoomCommand.Action.publish(
            content: try requiredString("content"), data: reader.nonNullText("data"),
            clientMessageID: try string("client_message_id"))
        let marksRead = try optional("mark_read", reader.bool("mark_read"), "true or false")
        return try roomCommand(
            action, by: try actingUser("username"), marksRead: marksRead ?? false)
    }

    func addition() throws(HTTPProblem) -> RoomCommand.Action {
        guard let name = self["role"] else { return .addUser(item) }
        guard let role = UserRole(name: name) else {
            throw .invalid("role", "role must be reader, poster or editor.")
        }
        return .setRole(item, role)
    }

    func messageEdit() throws(HTTPProblem) -> ServiceMessage {
        try parseObject(#"{"content": ..., "data": ...}"#)
        let edit = MessageEdit(content: try string("content"), data: reader.dataEdit("data"))
        guard edit != MessageEdit() else {
            throw .invalid("body", "An edit needs \"content\", \"data\" or both.")
        }
        return try roomCommand(
            .edit(sequence: try sequenceInPath(), edit), by: try string("username"))
    }

    func readMark() throws(HTTPProblem) -> ServiceMessage {
        try parseObject(#"{"username": ..., "sequence_number": ...}"#)
        let text = reader.int64("sequence_number").map { "\($0)" } ?? ""
        return try roomCommand(
            .markRead(sequence: try sequence("sequence_number", text)),
            by: try actingUser("username"))
    }

    func signal(to target: Signal.Target) throws(HTTPProblem) -> ServiceMessage {
        try parseObject(#"{"username": ..., "name": ...}"#)
        let signal = Signal(
            to: target, from: try actingUser("username"), name: try requiredString("name"),
            data: reader.nonNullText("data"))
        try checkNoUserIsIgnored(unless: signal.user)
        guard let fault = signal.fault else { return ServiceMessage(signal) }
        throw Self.problem(fault, isInContent: signal.hasValidFields)
    }

    // MARK: Queries

    /// A query about the room in the path, unless `key` is given.
    func chatQuery(
        _ subject: ChatQuery.Subject, key: String? = nil, by user: String? = nil
    ) throws(HTTPProblem) -> ServiceMessage {
        guard self["consistency"] != "stale", self["index"] == nil else {
            throw .invalid(
                "parameter", "Rooms are always read linearizably. To wait for changes, watch one.")
        }
        let user = user ?? self["username"]
        try checkNoUserIsIgnored(unless: user)
        guard user.map(TextRules.hasValidNameLength) ?? true else {
            throw .invalid("username", "A name has 1 to 255 bytes.")
        }
        let query = ChatQuery(subject, by: user)
        if let key { return .room(key, query: query) }
        return .room(try room().description, query: query)
    }

    func paging() throws(HTTPProblem) -> Paging {
        let limit = try number("limit", Paging.maximumLimit, 1...Paging.maximumLimit)
        return Paging(after: self["after"], limit: limit)
    }

    func inbox() throws(HTTPProblem) -> ServiceMessage {
        let (prefix, after) = (self["prefix"] ?? "", self["after"])
        guard prefix.utf8.count <= TextRules.maximumName else {
            throw .invalid("prefix", "A prefix has at most 255 bytes.")
        }
        guard after.map({ InboxPosition($0) != nil }) ?? true else {
            throw .invalid("after", "after must be the next of a page of an inbox.")
        }
        let paging = Paging(after: after, limit: try shortLimit())
        return try chatQuery(.inbox(prefix: prefix, paging), key: "", by: key)
    }

    func changes() throws(HTTPProblem) -> ChatQuery.Subject {
        .changes(after: try sequence("revision", self["revision"] ?? "0"), limit: try shortLimit())
    }

    private func shortLimit() throws(HTTPProblem) -> Int {
        try number("limit", HistoryRange.defaultLimit, 1...ChatQuery.maximumScatteredItems)
    }

    func range() throws(HTTPProblem) -> HistoryRange {
        let limit = try number("limit", HistoryRange.defaultLimit, 1...HistoryRange.maximumLimit)
        var range = HistoryRange(limit: limit)
        if let text = self["before"] { range.before = try sequence("before", text) }
        if let text = self["after"] { range.after = try sequence("after", text) }
        return range
    }

    // MARK: Fields

    func sequenceInPath() throws(HTTPProblem) -> UInt64 { try sequence("sequence_number", item) }

    private func sequence(_ name: String, _ text: String) throws(HTTPProblem) -> UInt64 {
        guard let value = UInt64(text) else {
            throw .invalid(name, "\(name) must be a whole number, at least 0.")
        }
        let epoch = self["epoch"] == nil ? nil : UInt64(try number("epoch", 0, 0...Int.max))
        return ChatFields.sequence(value, epoch: epoch)
    }

    /// Throws if the request has no acting user, but seems to name one in the wrong way.
    func checkNoUserIsIgnored(unless user: String?) throws(HTTPProblem) {
        guard user == nil, let name = ignoredNames.list.first(where: FieldNames.suggestsUser)
        else { return }
        throw .invalid(
            "body",
            "\"\(name.prefix(64))\" is not understood here. The acting user is \"username\" "
                + "(\"creator_id\" for a new room), in the body if the route has one.")
    }

    /// A user whom only a token can replace.
    private func actingUser(_ name: StaticString) throws(HTTPProblem) -> String? {
        host?.requiresTokens == false ? try requiredString(name) : try string(name)
    }

    private func requiredString(_ name: StaticString) throws(HTTPProblem) -> String {
        guard let value = try string(name) else {
            throw .invalid("\(name)", "\"\(name)\" is missing.")
        }
        return value
    }

    private func string(_ name: StaticString) throws(HTTPProblem) -> String? {
        try optional(name, reader.string(name), "a string")
    }

    /// Returns the value of a field. Throws if it has none although it is neither absent nor null.
    private func optional<Value>(
        _ name: StaticString, _ value: Value?, _ form: @autoclosure () -> String
    ) throws(HTTPProblem) -> Value? {
        guard value == nil, ![.missing, .null].contains(reader.kind(name)) else { return value }
        throw .invalid("\(name)", "\"\(name)\" must be \(form()).")
    }
}

extension HTTPProblem {
    /// The problem of a request about a room.
    init(inRoom error: RequestError) {
        self.init(error)
        detail = "\(error.roomExplanation)"
        if error == .alreadyAcknowledged { status = HTTPStatus(422) }
    }
}
