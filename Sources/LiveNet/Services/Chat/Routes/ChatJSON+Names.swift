import LiveCodecs
import Protocols

/// Resolves field names in WebSocket requests: `roomId` is accepted for `room_id`. A change
/// refuses an unknown name in its `data`. The reply lists the names that had no effect.
extension ChatJSON {
    /// The unknown names in a request.
    struct Names {
        var ignored: IgnoredFields?
        /// The names for which the request is refused.
        var refused: [String] = []
        /// A sentence about each of `refused`.
        var problems: [String] = []

        fileprivate mutating func refuse(_ name: String, _ problem: @autoclosure () -> String) {
            guard refused.count < 20 else { return }
            refused += FieldNames.truncated([name])
            problems.append("\(excerpt(Array(name.utf8))) \(problem()).")
        }

        fileprivate mutating func refuse(unknown name: String, of type: String, _ known: [String]) {
            guard refused.count < 20 else { return }
            refuse(name, "is not a field of \(type), which has \(known.joined(separator: ", "))")
            problems[problems.count - 1] += FieldNames.suggestion(for: name, among: known)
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
            type: type.text, known: schema.fields.map(\.name), echoes: schema.echoes, names: names)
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
///
/// A field beside `data` is ignored, unless that could do harm: a misplaced `private` would create
/// a public room. Fields such as `since`, `limit` and `expected_version` are honored, and those
/// that may grant something or mean something else are refused. So is a misplaced `username` in a
/// request that would otherwise act as the token's user. A field that is honored twice must have
/// the same value both times.
private struct NameResolver {
    let type: String
    let known: [String]
    let echoes: Echoes?
    var names: ChatJSON.Names
    var fields: [RequestParameter] = []
    var ignored: [String] = []

    /// Without `username`, these act as the token's user, who may be a moderator.
    private static let typesWithDefaultUser: Set = [
        "watch_room", "get_history", "edit_message", "delete_message", "mark_read", "signal",
    ]

    /// By type, the restrictions that are refused even beside `data`.
    private static let restrictions = [
        "register_set": ["expected_version", "if_version", "if_match", "if_none_match"],
        "create_room": ["is_private", "visibility"],
    ]

    /// `envelope` are the fields beside `data`, which may be the client's own.
    mutating func read(_ inner: [RequestParameter], envelope: [RequestParameter]) {
        let accepted = echoes?.names(in: inner.map(\.name), known: known)
        // Null counts as absent, except that it removes the data of an edited message.
        for part in inner where !part.isNull || meaning(of: part) == "data" {
            if let name = meaning(of: part) {
                honor(part, as: name)
            } else if let accepted, FieldNames.spelling(of: part.name, among: accepted) == nil {
                names.refuse(unknown: part.name, of: type, known)
            } else {
                ignored.append(part.name)
            }
        }
        let lacksUser = Self.typesWithDefaultUser.contains(type) && value(of: "username") == nil
        let positions = ["since", "before", "after", "revision", "sequence_number"]
        let hasPosition = (fields + envelope).contains { positions.contains($0.name) }
        let numbering = envelope.filter {
            UInt64($0.text) != nil && ["session_id", "request"].contains(meaning(of: $0))
        }
        for part in envelope {
            switch meaning(of: part) {
            case let name? where value(of: name) == part.value || part.text.isEmpty:
                ignore(part)
            case let name?:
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
            case nil: ignore(part)
            }
        }
        for name in ignored where lacksUser && RoomFields.suggestsUser(name) {
            names.refuse(name, "does not name the acting user; send username in data")
        }
    }

    private func meaning(of part: RequestParameter) -> String? {
        FieldNames.meaning(of: part.name, among: known)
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

    /// Ignores a field beside `data`.
    private mutating func ignore(_ part: RequestParameter) {
        guard let restrictions = Self.restrictions[type],
            !["", "false"].contains(part.text.asName),
            FieldNames.spelling(of: part.name, among: restrictions) != nil
        else { return ignored.append(part.name) }
        names.refuse(unknown: part.name, of: type, known)
    }
}

extension RequestParameter {
    /// False for numbers, Booleans and empty values, such as the `[]` that PHP writes for `{}`.
    fileprivate var mayHoldFields: Bool {
        #"{[""#.utf8.contains(value[0]) && !["", "{}", "[]", "null"].contains(text.asName)
    }
}
