import LiveCodecs
import Protocols

/// Resolves field names in WebSocket requests: `roomId` is accepted for `room_id`. An unknown name
/// is refused if it may be significant, and otherwise listed in the reply (`FieldNames`).
extension ChatJSON {
    /// The unknown names in a request.
    struct Names {
        var ignored: IgnoredFields?
        /// Names that could change the meaning of the request.
        var refused: [String] = []
        /// A sentence about each of `refused`.
        var problems: [String] = []

        fileprivate mutating func refuse(_ name: String, _ problem: @autoclosure () -> String) {
            guard refused.count < 20 else { return }
            refused += FieldNames.truncated([name])
            problems.append("\(excerpt(Array(name.utf8))) \(problem()).")
        }
    }

    /// Checks the names of the request in the reader, and replaces variants with the documented names.
    static func normalize(_ text: [UInt8], _ reader: JSONReader) -> Names {
        var (type, data): (RequestParameter?, RequestParameter?)
        var others = [RequestParameter]()
        var names = Names()
        for part in RequestParameter.all(in: text) ?? [] where !part.isNull {
            switch FieldNames.spelling(of: part.name, among: ["type", "data"]) {
            case "type" where type == nil: type = part
            case "data" where data == nil: data = part
            case "type" where part.value != type?.value && MessageType.all[part.text.asName] != nil,
                "data" where part.value != data?.value && part.mayHoldFields:
                names.refuse(part.name, "is there twice with different values; send it once")
            default: others.append(part)
            }
        }
        guard let type, let schema = MessageType.all[type.text.asName] else { return Names() }
        let inner = data.flatMap { RequestParameter.all(in: $0.value) }
        if let data, inner == nil, data.mayHoldFields {
            names.refuse(data.name, "is \(excerpt(data.value)), but must be an object")
        }
        guard (inner?.count ?? 0) + others.count <= ParseCounts.maxNames else {
            return Names(refused: ["more than \(ParseCounts.maxNames) fields"])
        }
        var resolver = NameResolver(
            type: type.text, known: schema.fields.map(\.name), names: names)
        resolver.read(data == nil ? others : inner ?? [], envelope: data == nil ? [] : others)
        let normalized = JSONWriter.object { writer in
            writer.field("type", type.text)
            writer.key("data")
            writer.beginObject()
            for field in resolver.fields {
                writer.key(field.name)
                writer.raw(field.value)
            }
            writer.endObject()
        }
        names = resolver.names
        // Moving fields into `data` may exceed the reader's depth or size.
        do { try reader.parse(normalized) } catch { names.refuse("data", "is \(error)") }
        if !resolver.ignored.isEmpty {
            names.ignored = IgnoredFields(
                names: FieldNames.truncated(resolver.ignored), replyPrefix: schema.replyPrefix)
        }
        return names
    }
}

/// Decides for each name in a message whether it is honored, ignored or refused.
private struct NameResolver {
    let type: String
    let known: [String]
    var names: ChatJSON.Names
    var fields: [RequestParameter] = []
    var ignored: [String] = []

    /// Without `username`, these act as the token's user, who may be a moderator.
    private static let typesWithDefaultUser: Set = [
        "watch_room", "get_history", "edit_message", "delete_message", "mark_read", "signal",
    ]

    /// The restrictions of similar requests that a type cannot honor.
    private static let unsupported = [
        "register_set": ["expected_version", "if_version", "if_match", "if_none_match"],
        "create_room": ["read_only"],
    ]

    /// `envelope` are the fields beside `data`, which may be the client's own.
    mutating func read(_ inner: [RequestParameter], envelope: [RequestParameter]) {
        for part in inner {
            switch meaning(of: part) {
            // Null counts as absent, except that it removes the data of an edited message.
            case .known(let name) where !part.isNull || name == "data": honor(part, as: name)
            case _ where part.isNull: break
            case .significant: refuseUnknown(part)
            default: ignore(part)
            }
        }
        let lacksUser = Self.typesWithDefaultUser.contains(type) && value(of: "username") == nil
        let positions = ["since", "before", "after", "revision", "sequence_number"]
        let hasPosition = (fields + envelope).contains { positions.contains($0.name) }
        let numbering = envelope.filter {
            UInt64($0.text) != nil
                && [.known("session_id"), .known("request")].contains(meaning(of: $0))
        }
        for part in envelope {
            switch meaning(of: part) {
            case .known(let name) where value(of: name) == part.value || part.text.isEmpty:
                ignore(part)
            case .known(let name):
                switch name {
                // An envelope's `version` is its own.
                case "to_user", "since", "before", "after", "limit",
                    RoomFields.clientMessageID.name,
                    "username" where !lacksUser && value(of: name) == nil,
                    "expected_version" where part.name.lowercased() != "version":
                    honor(part, as: name)
                // These may grant something too, or mean something else in an envelope.
                case "private",
                    "users" where part.mayHoldFields, "roles" where part.mayHoldFields,
                    "name" where value(of: name) == nil,
                    "epoch" where value(of: name) == nil && hasPosition,
                    "request" where value(of: name) == nil && numbering.count > 1:
                    names.refuse(part.name, "is beside data, but must be in it")
                default: ignore(part)
                }
            case .significant where known.contains("private"): refuseUnknown(part)
            default: ignore(part)
            }
        }
        for name in ignored where lacksUser && FieldNames.suggestsUser(name) {
            names.refuse(name, "does not name the acting user; send username in data")
        }
    }

    private func meaning(of part: RequestParameter) -> FieldNames.Meaning {
        // A client may name a room by sending its whole description back.
        let echoed = type.hasSuffix("_room") || type == "get_history" ? ["private"] : []
        return FieldNames.meaning(of: part.name, among: known, echoed: echoed)
    }

    private func value(of name: String) -> [UInt8]? { fields.first { $0.name == name }?.value }

    private mutating func honor(_ part: RequestParameter, as name: String) {
        guard let first = value(of: name) else {
            return fields.append(RequestParameter(name: name, value: part.value))
        }
        guard first != part.value else { return }
        let old = ChatJSON.excerpt(first)
        let new = ChatJSON.excerpt(part.value)
        names.refuse(part.name, "is \(new), but \(name) is also \(old); send it once")
    }

    private mutating func ignore(_ part: RequestParameter) {
        let restriction = Self.unsupported[type].flatMap {
            FieldNames.spelling(of: part.name, among: $0)
        }
        guard restriction == nil || ["", "false"].contains(part.text.asName) else {
            return refuseUnknown(part)
        }
        ignored.append(part.name)
    }

    private mutating func refuseUnknown(_ part: RequestParameter) {
        let problem =
            "is not a field of \(type), which has "
            + (known.joined(separator: ", ").unlessEmpty ?? "none")
        names.refuse(part.name, problem)
    }
}

extension RequestParameter {
    /// False for numbers, Booleans and empty values, such as the `[]` that PHP writes for `{}`.
    fileprivate var mayHoldFields: Bool {
        #"{[""#.utf8.contains(value[0]) && !["", "{}", "[]", "null"].contains(text.asName)
    }
}
