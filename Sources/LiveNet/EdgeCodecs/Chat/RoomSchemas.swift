/// The objects that `ChatFields` writes.
enum RoomSchemas {
    static let id = Schema.string("The ID of the room.")
    static let user = Schema.string("The name of the user.")
    static let role = RoomFields.roleType.schema
    private static let epoch = Schema.integer(
        "Present after a restore, which may reuse sequence numbers."
    ).optional
    private static let last = Schema.integer("The number of the room's latest message, or 0.")
    private static let revision = Schema.integer("Counts the room's edits and deletions.")
    private static let timestamp = Schema.time("When the message was sent.")
    private static let editedAt = Schema.time("When the message was last edited.").optional

    private static let unread: Schema.Properties = [
        "read_sequence_number": .integer("The last message that the user has read."),
        "unread_count": .integer("The number of messages after that one."),
    ]
    private static let identity: Schema.Properties = [
        "room_id": id, "message_id": .string("The ID of the message."),
        "sequence_number": .integer("Counts a room's messages from 1, without gaps."),
        "epoch": epoch,
    ]

    static let room = Schema.object(
        [
            "room_id": id, "room_name": .string("The name of the room."),
            "description": .string("What the room is for.").nullable,
            "creator_id": .string("The user who created it.").nullable,
            "member_count": .integer("The number of users who have joined it and are online."),
            "admin_node": .string("The node at which it was created."),
            "private": RoomFields.isPrivate.schema, "last_sequence_number": last, "epoch": epoch,
            "revision": revision, "closed": .boolean("Present while the room is closed.").optional,
            "role": role("The role of the acting user, unless it is `editor`.").optional,
            "data": .any("The application's data.").optional,
            "sort_key": .string(
                "In an inbox: the rooms are in descending order of this ASCII string."
            ).optional,
            "last_message": message("In an inbox: the latest message.").nullable.optional,
        ] + unread.optional, named: "Room")
    static let rooms: Schema.Properties = [
        "rooms": .array(room, "One page of rooms."), "next": .next,
    ]

    static let message = Schema.object(
        identity + [
            "username": .string("The sender."),
            "content": .string("The text; empty once it is deleted."),
            "timestamp": timestamp, "data": .any("The application's data.").optional,
            "revision": .integer("The room's revision at the message's last change.").optional,
            "edited_at": editedAt,
            "changed_by": .string("Who edited or deleted it, if that was not its sender.").optional,
            "deleted": .boolean("Present if the message is deleted.").optional,
            "lost": .boolean("Present, with `deleted`, if it was lost to disk damage.").optional,
        ], named: "Message")
    static let page: Schema.Properties = [
        "room_id": id, "messages": .array(message, "The messages, up to about 1 MB."),
        "has_more": .boolean("Further messages match."),
        "history_from": .integer("The number of the oldest message that the room still has."),
        "last_sequence_number": last, "epoch": epoch, "revision": revision,
    ]
    static let sent =
        identity + [
            "timestamp": timestamp, "client_message_id": .string("The one that you sent.").optional,
        ]
    static let change =
        identity + [
            "revision": revision, "edited_at": editedAt,
            "remote_copies": .boolean("Another cluster may still have the old text."),
        ]
    static let position =
        ["room_id": id, "username": user, "last_sequence_number": last, "epoch": epoch] + unread
}
