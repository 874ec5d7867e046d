import LiveCodecs
import Protocols

/// The fields of the requests of `ChatEdge`. The rules for their values are the service's own.
enum RoomFields {
    private static let name = FieldType.reference.name

    static let room = Field(required: "room", idType, "The ID of the room.")
    static let idType = FieldType<UniqueID>.parsed(
        "the ID of a room", example: "3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"
    ) {
        text throws(HTTPProblem) in
        if let id = UniqueID(text) { return id }
        throw HTTPProblem(.roomNotFound).explained(by: "\(HTTPAdvice.findRoom.rawValue).")
    }
    static let newUser = Field(required: "user", name, "The name of the user.")
    static let actingUser = Field(
        "username", .reference,
        "The user on whose behalf you act. Without it, the token's user acts.")
    static let sender = Field(
        "username", name,
        "The user on whose behalf you act. It is required unless the token names one."
    ).alias(of: actingUser).requiredWithoutToken()

    /// True if a name that would be ignored, as in a read, was probably meant for the acting user.
    /// A request without that user may have a moderator's power.
    static func suggestsUser(_ name: String) -> Bool {
        let names = ["user", "username", "user_id", "acting_user", "as_user", "author", "sender"]
        return FieldNames.spelling(of: name, among: names) != nil
    }

    // MARK: Rooms

    static let creation: [AnyField] = [roomName, creator, description, isPrivate, users, roles]
    static let roomName = Field(
        required: "room_name", name, "The name of the room, which is unique.")
    static let creator = Field(
        "creator_id", name,
        "The user who creates the room. It is required unless the token names one."
    ).requiredWithoutToken()
    static let description = Field(
        "description", descriptionType, default: "", "What the room is for.")
    static let newDescription = Field(
        "description", descriptionType.null(means: ""), "The new description. Null removes it.")
    private static let descriptionType = text(maxBytes: TextRules.maximumDescription)

    private static func text(maxBytes: Int) -> FieldType<String> {
        .string.bytes(0...maxBytes).map { text, raw throws(HTTPProblem) in
            guard TextRules.isDescription(text) else {
                throw raw.invalid("has a control character")
            }
            return text
        }
    }

    /// An update must not seem to succeed in restricting or renaming a room.
    static let unchangeable: [AnyField] = [
        Field(
            "room_name", .refused("A room keeps its name, because permissions depend on it."), ""),
        Field("private", .refused("A room stays public or private."), ""),
        Field("closed", .refused("POST /rooms/{room}/close closes a room."), ""),
        Field("users", .refused("PUT and DELETE /rooms/{room}/users/{user} change them."), ""),
        Field("roles", .refused("PUT /rooms/{room}/users/{user} changes a role."), ""),
    ]
    static let isPrivate = Field(
        "private", .boolean, default: false, "Only the room's users and moderators may use it.")
    static let users = Field(
        "users", .list(of: name, 0...RoomCommand.maximumInitialUsers).example(["ben"]),
        default: [String](),
        "The users of a private room. More can be added later."
    ).requires(isPrivate)
    static let roles = Field(
        "roles",
        FieldType<[InitialRole]>(
            RoleMap.schema.with("maxProperties", RoomCommand.maximumInitialUsers),
            "an object that maps up to \(RoomCommand.maximumInitialUsers) names to \(roleType.expectation)"
        ) { raw throws(HTTPProblem) in
            try raw.members(limit: RoomCommand.maximumInitialUsers).map {
                member throws(HTTPProblem) in
                InitialRole(
                    user: try name.parse(member.name), role: try roleType.parse(member.value))
            }
        }.example(RawJSON(#"{"ben": "reader"}"#)), default: RawJSON("{}"),
        "The roles of users who are not editors. A name that is not in `users` is added to them."
    ).requires(isPrivate)
    static let role = Field(
        "role", roleType,
        "A reader cannot post, a poster cannot edit or delete, and an editor can change their own messages. Without it, a new user is an editor, and another keeps their role."
    )
    static let roleType = FieldType.choice([UserRole.reader, .poster, .editor], name: \.name)
    static let restriction = Field(
        required: "restriction", FieldType.choice(Restriction.allCases, name: \.name),
        "A muted user can only read. A banned user cannot use the room at all.")
    static let duration = Field(
        "duration", .seconds(RestrictionTerms.durations),
        "Seconds until it ends by itself. Without it, it stays until it is lifted."
    )
    static let reason = Field(
        "reason", text(maxBytes: RestrictionTerms.maxReasonBytes), default: "",
        "Why it is imposed. The user can see this.")

    // MARK: Messages

    static let newContent = Field("content", contentType, "The new text.")
    static let data = Field(
        "data", dataType, "Any JSON value of up to 24 levels, for the application.")
    static let newData = Field(
        "data", dataType.map { data, _ in MessageEdit.DataEdit.set(data) }.null(means: .set(nil)),
        "The new data. Null removes the data.")
    static let signal: [AnyField] = [sender, signalName, data]
    static let signalName = Field(
        required: "name", .string.bytes(1...Signal.maximumNameBytes).name,
        "The kind of event, such as `typing`.")
    static let noReceiver = Field(
        "to_user", .refused("POST /users/{user}/signals reaches one user."), "")
    static let sequence = Field(
        required: "sequence_number", .unsigned, "The number of a message in its room.")
    static let epoch = Field(
        "epoch", .unsigned,
        "The `epoch` that came with the numbers. Without it, they belong to the current one.")

    static let contentType = FieldType<String>(
        .string.bounded("Length", 1...TextRules.maximumContent).with("x-unit", "characters"),
        "a string of 1 to \(TextRules.maximumContent) visible characters, spaces, tabs and line ends"
    ) { raw throws(HTTPProblem) in
        let text = try FieldType.string.parse(raw)
        try refuse(raw, for: TextRules.fault(ofContent: text, data: nil))
        return text
    }
    private static let dataType = FieldType<[UInt8]>(
        .any.with("x-max-bytes", ChatMessage.maximumDataBytes), "a smaller JSON value"
    ) { raw throws(HTTPProblem) in
        let json = try raw.json()
        try refuse(raw, for: TextRules.fault(ofContent: nil, data: json))
        return json
    }

    private static func refuse(_ raw: RawValue, for fault: String?) throws(HTTPProblem) {
        guard let fault else { return }
        throw HTTPProblem(.invalidContent).explained(by: raw.invalid(fault: fault).detail)
    }

    // MARK: Only over WebSocket

    static let roomID = Field("room_id", .string, room.schema.description)
    static let receiver = Field("to_user", name, "The user who gets a signal, instead of a room.")
    static let since = Field("since", .unsigned, "Delivers the messages after this one.")
    static let updates = Field("updates", .boolean, default: false, "Also delivers changes.")
    static let inbox = Field("inbox", .boolean, default: false, "Also delivers `inbox_changed`.")
    static let readPositions = Field(
        "read_positions", .boolean, default: false, "Also delivers `marked_read`.")

    // MARK: Reads

    /// Rooms are always read linearizably.
    static let reads: [AnyField] = [consistency(""), noIndex]
    static let noIndex = Field("index", .refused("To wait for changes, watch the room."), "")

    static func consistency(_ description: String) -> AnyField {
        Field("consistency", .choice("linearizable"), default: "linearizable", description)
            .alias(of: CommonFields.consistency)
    }

    static let listLimit = CommonFields.limit(Paging.maximumLimit, default: Paging.maximumLimit)
    static let historyLimit = CommonFields.limit(
        HistoryRange.maximumLimit, default: HistoryRange.defaultLimit)
    static let shortLimit = CommonFields.limit(
        ChatQuery.maximumScatteredItems, default: HistoryRange.defaultLimit)
    static let roomCursor = CommonFields.after(
        FieldType<String>.parsed("the next of a page of rooms", example: "\(RoomCursor())") {
            RoomCursor($0) == nil ? nil : $0
        })
    static let wantedName = Field("name", .string, "Lists only the room with this name.")
    static let before = Field(
        "before", .unsigned, "Lists only messages below this sequence number.")
    static let after = Field(
        "after", .unsigned,
        "Lists the oldest messages above this sequence number, instead of the newest.")
    static let rangeEpoch = Field("epoch", .unsigned, epoch.schema.description).alias(of: epoch)
        .ignored(without: before, after)
    static let revision = Field(
        "revision", .unsigned, default: 0,
        "Lists the changes after this revision. While `has_more` is true, pass that of the last message."
    )
    static let prefix = Field(
        "prefix", .string.bytes(0...TextRules.maximumName), default: "",
        "Includes only rooms whose names begin with this. It has no wildcards.")
    static let isListedOnly = Field(
        "listed", .boolean, default: false,
        "Lists only the private rooms that have the user on their list, and the user's subscriptions, as a live inbox does."
    )
    static let listsReaders = Field(
        "readers", .boolean, default: false,
        "Lists all users who have a read position instead, whether or not they are subscribed.")
    static let inboxPosition = CommonFields.after(
        FieldType<String>.parsed(
            "the next of a page of an inbox", example: "5.7.3f2a9c1e-7b4d-4e8a-9f06-5c1d2b3a4e5f"
        ) {
            InboxPosition($0) == nil ? nil : $0
        })
}
