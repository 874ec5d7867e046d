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
        let answer: String

        /// Adds the names to a message if it is the reply to the request. Returns false if it is
        /// not.
        public func add(to text: inout [UInt8]) -> Bool {
            let type = text.dropFirst(#"{"type":""#.utf8.count)
            guard type.starts(with: answer.utf8) || type.starts(with: "error".utf8) else {
                return false
            }
            text.removeLast(2)
            text.text(#","ignored":"#, names)
            text.text("}}")
            return true
        }
    }

    /// The fields that `data` may have, and the prefix of the reply's `type`.
    private struct Form {
        let names: [StaticString]
        let answer: String

        init(_ names: [StaticString], _ answer: String) {
            self.names = names
            self.answer = answer
        }
    }

    private static let numbering: [StaticString] = ["session_id", "request", "acknowledged_below"]
    private static let paging: [StaticString] = ["name", "after", "limit"]

    private static let forms: [String: Form] = {
        var forms = [
            "send_message": Form(
                ["room_id", "username", "content", "client_message_id"], "message_"),
            "join_room": Form(["room_id", "username", "since", "epoch", "limit"], "join_room_"),
            "leave_room": Form(["room_id", "username"], "leave_room_"),
            "delete_room": Form(["room_id", "username"], "delete_room_"),
            "create_room": Form(["room_name", "creator_id", "description"], "room_created"),
            "list_rooms": Form(paging, "rooms_list"),
            "discover_rooms": Form(paging, "global_rooms_list"),
            "open_session": Form([], "session_opened"),
            "register_get": Form(["key"], "register_"),
            "register_set": Form(["key", "value"] + numbering, "register_"),
            "register_cas": Form(["key", "value", "expected_version"] + numbering, "register_"),
        ]
        for edge in serviceEdges where forms[edge.name] == nil {
            forms[edge.name] = Form(["message"] + numbering, edge.name + "_")
        }
        return forms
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
        if let form = reader.string("type").flatMap({ forms[$0] }) {
            let data = reader.kind("data")
            let known = form.names.count { reader.kind("data", $0) != .missing }
            let isPlain = data == .missing || data == .object && known == reader.memberCount("data")
            if isPlain, reader.memberCount() == (data == .missing ? 1 : 2) { return Names() }
        }
        return rename(text, reader)
    }

    private static func rename(_ text: [UInt8], _ reader: JSONReader) -> Names {
        var (type, data): (SaidName?, SaidName?)
        var others: [SaidName] = []
        for part in SaidName.all(in: text) ?? [] where !part.isNull {
            switch FieldNames.meaning(of: part.name, among: ["type", "data"]) {
            case .known("type") where type == nil: type = part
            case .known("data") where data == nil: data = part
            default: others.append(part)
            }
        }
        guard let type, let form = forms[type.text],
            let inner = data == nil ? [] : SaidName.all(in: data!.value)
        else { return Names() }
        let known = form.names.map { "\($0)" }
        var fields: [SaidName] = []
        var refused: [String] = []
        var ignored: [String] = []
        for part in inner where !part.isNull {
            switch FieldNames.meaning(of: part.name, among: known) {
            case .known(let name):
                if let other = fields.first(where: { $0.name == name }) {
                    if other.value != part.value { refused.append(part.name) }
                } else {
                    fields.append(SaidName(name: name, value: part.value))
                }
            case .vital: refused.append(part.name)
            case .other: ignored.append(part.name)
            }
        }
        // Fields next to `data` may belong to the client's own envelope.
        for part in others {
            if data == nil, case .known(let name) = FieldNames.meaning(of: part.name, among: known),
                !fields.contains(where: { $0.name == name })
            {
                fields.append(SaidName(name: name, value: part.value))
            } else {
                ignored.append(part.name)
            }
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
        let names = FieldNames.shown(ignored)
        return Names(
            ignored: names.isEmpty ? nil : Ignored(names: names, answer: form.answer),
            refused: FieldNames.shown(refused))
    }
}
