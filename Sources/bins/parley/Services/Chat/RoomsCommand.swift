import LiveCodecs
import LiveRoutes
import ProgramKit
import Protocols
import TerminalClient

/// `parley room`: manages chat rooms and their users, and shows a user's inbox.
enum RoomsCommand {
    static let usage = """
        usage: parley room list
               parley room close|reopen|delete|users|subscribers|restrictions ROOM
               parley room add ROOM USER [--role \(UserRole.allCases.reversed().map(\.name).joined(separator: "|"))]
               parley room remove|subscribe|unsubscribe|unrestrict ROOM USER
               parley room mute|ban ROOM USER [--for TIME] [--reason TEXT]
               parley room inbox USER [--prefix TEXT]

        list     list the rooms, with the number of the last message in each
        close    make a room read-only until reopen
        delete   delete a room, its history and its attachments
        users    list the users of a private room, with their roles
        add      add a user to a private room, or change their role. A reader cannot post, and a
                 poster cannot edit or delete. Without --role, a new user is an editor
        remove   remove a user from a private room
        inbox    list a user's rooms by latest message, with the number of unread ones; with
                 --prefix, only the rooms whose names begin with it

        In a public room:
        subscribe      add the room to a user's live inbox, until unsubscribe
        subscribers    list its subscribers, with their badges
        mute           let a user only read
        ban            keep a user out of the room
        unrestrict     lift all mutes and bans of a user. Until then they add up, and the strictest applies
        restrictions   list its mutes and bans. One that follows another has a row of its own

          --for TIME       end the mute or ban after this time: 10m, 12h, 7d
          --reason TEXT    why; the user can see this

        ROOM is a room's ID or its name; an ID wins over an equal name. USER is a name in chat, which has
        no issuer: eve, not web/eve. A name that does have a slash must follow --. Lists mark the users
        whom the issuer of your own token has revoked.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var literalCount = 0
        var query = ""
        var terms = RestrictionTerms()
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("add", "--role"), ("inbox", "--prefix"):
                let value = try arguments.value(of: argument)
                query = "?\(argument.dropFirst(2))=\(pathSegment(value))"
            case ("mute", "--for"), ("ban", "--for"):
                let maximum = RestrictionTerms.durations.upperBound
                terms.duration = try arguments.duration(of: argument, upTo: maximum)
            case ("mute", "--reason"), ("ban", "--reason"):
                terms.reason = try arguments.value(of: argument)
            case (_, "--"):
                let rest = arguments.takeRemaining()
                literalCount = rest.count
                positional += rest
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        try positional.forEach(RequestFields.checkSegment)
        do {
            if action == "inbox", positional.count == 1, literalCount == 0 {
                try requireChatName(positional[0])
            }
            guard let action = RoomUserChange.Action(rawValue: action) else {
                return try run(action, positional, query, nodes)
            }
            guard positional.count == 2 else {
                throw UsageError("\(action) expects a room and a user")
            }
            if literalCount == 0 { try requireChatName(positional[1]) }
            return try RoomUserChange(
                action: action, room: positional[0], user: positional[1], query: query, terms: terms
            ).send(to: nodes)
        } catch let failure as RoomLookupFailure {
            return try nodes.show(failure.response) { _ in "" }
        }
    }

    /// Runs an action that changes no user.
    private static func run(
        _ action: String, _ positional: [String], _ query: String, _ nodes: NodeClient
    ) throws -> Int32 {
        func room() throws -> String {
            "/rooms/\(pathSegment(try nodes.roomID(of: positional[0])))"
        }
        switch (action, positional.count) {
        case ("list", 0):
            return try nodes.list(
                "/rooms", of: "rooms",
                columns: [
                    "ID": "room_id", "NAME": "room_name", "CREATOR": "creator_id",
                    "MESSAGES": "last_sequence_number", "CLOSED": "closed",
                ])
        case ("close", 1), ("reopen", 1):
            return try nodes.show("POST", "\(room())/\(action)") { _ in "" }
        case ("delete", 1): return try nodes.show("DELETE", room()) { _ in "" }
        case ("users", 1):
            return try nodes.list(room() + "/users", ["USER", "ROLE", "TOKENS"]) { _, body, table in
                let page = JSONObject(body)
                // Rooms tell names apart by their bytes.
                let revoked = Set(page.values("revoked").map { Array($0.utf8) })
                for (name, role) in page.usersWithRoles {
                    table.add([name, role, revoked.contains(Array(name.utf8)) ? "revoked" : ""])
                }
            }
        case ("subscribers", 1), ("restrictions", 1):
            let header = [
                "USER", "BADGE", "RESTRICTION", "BY", "SINCE", "UNTIL", "TOKENS", "REASON",
            ]
            return try nodes.list("\(room())/\(action)", header) { _, body, table in
                for entry in JSONObject(body).objects(action) {
                    for record in entry.restrictions { table.add(rosterRow(entry, record)) }
                }
            }
        case ("inbox", 1):
            let header = ["ID", "NAME", "UNREAD", "LAST MESSAGE"]
            let path = "/users/\(pathSegment(positional[0]))/inbox\(query)"
            return try nodes.list(path, header) { _, body, table in
                for entry in JSONObject(body).objects("rooms") { table.add(inboxRow(entry)) }
            }
        case ("inbox", _): throw UsageError("inbox expects a user")
        default: throw UsageError("room expects list, or an action such as close and a room")
        }
    }

    /// A name in chat may have a slash, but more often it was copied from `parley access revoke`.
    private static func requireChatName(_ user: String) throws(UsageError) {
        guard user.contains("/") else { return }
        let name =
            (try? UserName(user, issuer: nil))?.name
            ?? String(user.split(separator: "/").last ?? "")
        throw UsageError(
            "chat names carry no issuer. If you mean \(name), write just that, after any prefix "
                + "of their provider; for a user who chats as '\(user)', put -- before the name")
    }

    private static func rosterRow(_ user: JSONObject, _ record: JSONObject) -> [String] {
        let details = RestrictionDetails(record)
        return [
            user.cell("username"), user.cell("badge_count"), record.cell("restriction"),
            record.cell("restricted_by"), details?.at.shortText ?? "",
            details?.until?.shortText ?? "", user.cell("revoked") == "true" ? "revoked" : "",
            SafeText.line(details?.reason ?? ""),
        ]
    }

    private static func inboxRow(_ room: JSONObject) -> [String] {
        var last = ""
        let shown = room.object("last_readable_message") ?? room.object("last_message")
        if let message = shown, message.has("username") {
            let isDeleted = message.cell("deleted") == "true"
            let content = isDeleted ? "(deleted)" : message.cell("content")
            let words = content.prefix(100).split(whereSeparator: \.isWhitespace)
            // Before the text, whose end a narrow terminal cuts off.
            let mark = message.string("changed_by").map {
                " (\(isDeleted ? "deleted" : "edited") by \($0))"
            }
            last = "\(message.cell("username"))\(mark ?? ""): \(words.joined(separator: " "))"
            if content.count > 100 { last += "..." }
        }
        let badge = room.cell(room.has("badge_count") ? "badge_count" : "unread_count")
        return [room.cell("room_id"), room.cell("room_name"), badge, last]
    }
}
