/// Resolves field names in WebSocket requests: `roomId` is accepted for `room_id`. An unknown name
/// is refused if it may be significant, and otherwise listed in the reply (`FieldNames`).
extension ChatJSON {
    /// A request and the names in it that were ignored.
    public struct Request: Equatable, Sendable {
        public let request: ClientRequest
        /// Nil if no name was ignored.
        public let ignored: Ignored?
    }

    /// The unknown names in a request, which its reply lists.
    public struct Ignored: Equatable, Sendable {
        public let names: [String]
        /// The prefix of the reply's `type`.
        let replyPrefix: String

        /// Adds the names to a message if it is the reply to the request. Returns false if it is
        /// not.
        public func add(to text: inout [UInt8]) -> Bool {
            let type = text.dropFirst(#"{"type":""#.utf8.count)
            // These events have the prefix of the replies to `send_message`.
            let events = ["message_edited", "message_deleted"]
            guard !events.contains(where: { type.starts(with: $0.utf8) }) else { return false }
            guard type.starts(with: replyPrefix.utf8) || type.starts(with: "error".utf8) else {
                return false
            }
            text.removeLast(2)
            text.text(#","ignored":"#, names)
            text.text("}}")
            return true
        }
    }

    /// The fields that `data` may have, and the prefix of the reply's `type`.
    private struct RequestSchema {
        let names: [StaticString]
        let replyPrefix: String

        init(_ names: [StaticString], _ replyPrefix: String) {
            self.names = names
            self.replyPrefix = replyPrefix
        }
    }

    private static let numbering: [StaticString] = ["session_id", "request", "acknowledged_below"]
    private static let paging: [StaticString] = ["name", "after", "limit", "username"]
    private static let delivery: [StaticString] = [
        "room_id", "username", "since", "epoch", "limit", "revision",
    ]
    private static let oneMessage: [StaticString] = [
        "room_id", "username", "sequence_number", "epoch",
    ]

    /// Without `username`, these act as the token's user, who may be a moderator.
    private static let typesWithDefaultUser: Set = [
        "watch_room", "get_history", "edit_message", "delete_message", "mark_read", "signal",
    ]

    private static let schemas: [String: RequestSchema] = {
        var schemas: [String: RequestSchema] = [
            "send_message": RequestSchema(
                ["room_id", "username", "content", "client_message_id", "data", "mark_read"],
                "message_"),
            "join_room": RequestSchema(delivery + ["updates"], "join_room_"),
            "watch_room": RequestSchema(delivery, "watch_room_"),
            "unwatch_room": RequestSchema(["room_id"], "unwatch_room_"),
            "get_history": RequestSchema(
                ["room_id", "username", "before", "after", "epoch", "limit"], "history"),
            "edit_message": RequestSchema(oneMessage + ["content", "data"], "edit_message_"),
            "delete_message": RequestSchema(oneMessage, "delete_message_"),
            "mark_read": RequestSchema(oneMessage, "read_position"),
            "signal": RequestSchema(["room_id", "to_user", "username", "name", "data"], "signal_"),
            "listen": RequestSchema(["username", "read_positions"], "listen_"),
            "unlisten": RequestSchema(["username"], "unlisten_"),
            "leave_room": RequestSchema(["room_id", "username"], "leave_room_"),
            "delete_room": RequestSchema(["room_id", "username"], "delete_room_"),
            "create_room": RequestSchema(
                ["room_name", "creator_id", "description", "private", "users"], "room_created"),
            "list_rooms": RequestSchema(paging, "rooms_list"),
            "discover_rooms": RequestSchema(paging, "global_rooms_list"),
            "open_session": RequestSchema([], "session_opened"),
            "register_get": RequestSchema(["key"], "register_"),
            "register_set": RequestSchema(["key", "value"] + numbering, "register_"),
            "register_cas": RequestSchema(
                ["key", "value", "expected_version"] + numbering, "register_"),
        ]
        for edge in serviceEdges where schemas[edge.name] == nil {
            schemas[edge.name] = RequestSchema(["message"] + numbering, edge.name + "_")
        }
        return schemas
    }()

    /// The unknown names in a request.
    struct Names {
        var ignored: Ignored?
        /// Names that could change the meaning of the request.
        var refused: [String] = []
    }

    /// Checks the names of the request in the reader, and replaces variants with the documented names.
    static func readNames(_ text: [UInt8], _ reader: JSONReader) -> Names {
        // Fast path: nearly all requests use only documented names.
        if let schema = reader.string("type").flatMap({ schemas[$0] }) {
            let data = reader.kind("data")
            let known = schema.names.count { reader.kind("data", $0) != .missing }
            let isPlain = data == .missing || data == .object && known == reader.memberCount("data")
            if isPlain, reader.memberCount() == (data == .missing ? 1 : 2) { return Names() }
        }
        return normalize(text, reader)
    }

    private static func normalize(_ text: [UInt8], _ reader: JSONReader) -> Names {
        var (type, data): (RequestParameter?, RequestParameter?)
        var others: [RequestParameter] = []
        for part in RequestParameter.all(in: text) ?? [] where !part.isNull {
            switch FieldNames.spelling(of: part.name, among: ["type", "data"]) {
            case "type" where type == nil: type = part
            case "data" where data == nil: data = part
            default: others.append(part)
            }
        }
        guard let type, let schema = schemas[type.text],
            let inner = data == nil ? [] : RequestParameter.all(in: data!.value)
        else { return Names() }
        guard inner.count + others.count <= ParseCounts.maxNames else {
            return Names(refused: ["more than \(ParseCounts.maxNames) fields"])
        }
        let known = schema.names.map { "\($0)" }
        // A client may name a room by sending its whole description back.
        let echoed = type.text.hasSuffix("_room") || type.text == "get_history" ? ["private"] : []
        var fields: [RequestParameter] = []
        var refused: [String] = []
        var ignored: [String] = []
        // Null counts as absent, except that it removes the data of an edited message.
        for part in inner where !part.isNull || part.name == "data" && known.contains("data") {
            switch FieldNames.meaning(of: part.name, among: known, echoed: echoed) {
            case .known(let name):
                if let other = fields.first(where: { $0.name == name }) {
                    if other.value != part.value { refused.append(part.name) }
                } else {
                    fields.append(RequestParameter(name: name, value: part.value))
                }
            case .significant: refused.append(part.name)
            case .ignorable: ignored.append(part.name)
            }
        }
        // Fields next to `data` may belong to the client's own envelope.
        for part in others {
            switch FieldNames.meaning(of: part.name, among: known, echoed: echoed) {
            case .known(let name) where data == nil && !fields.contains(where: { $0.name == name }):
                fields.append(RequestParameter(name: name, value: part.value))
            case .significant where data == nil || known.contains("private"), .known("private"):
                refused.append(part.name)
            default: ignored.append(part.name)
            }
        }
        if typesWithDefaultUser.contains(type.text),
            !fields.contains(where: { $0.name == "username" })
        {
            refused += ignored.filter(FieldNames.suggestsUser)
        }
        var writer = JSONWriter()
        writer.beginObject()
        writer.key("type")
        writer.raw(type.value)
        writer.key("data")
        writer.beginObject()
        for field in fields {
            writer.key(field.name)
            writer.raw(field.value)
        }
        writer.endObject()
        writer.endObject()
        // This cannot fail: all parts were parsed before.
        try? reader.parse(writer.bytes)
        let names = FieldNames.truncated(ignored)
        return Names(
            ignored: names.isEmpty ? nil : Ignored(names: names, replyPrefix: schema.replyPrefix),
            refused: FieldNames.truncated(refused))
    }
}
