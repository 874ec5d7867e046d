/// `parley room`: manages chat rooms and their users, and shows a user's inbox.
enum RoomsCommand {
    static let usage = """
        usage: parley room list
               parley room close|reopen|delete|users|subscribers|restrictions ID
               parley room add ID USER [--role reader|poster|editor]
               parley room remove|subscribe|unsubscribe|mute|ban|unrestrict ID USER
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
        mute           let a user only read, until unrestrict
        ban            keep a user out of the room, until unrestrict
        restrictions   list its muted and banned users

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var query = ""
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("add", "--role"), ("inbox", "--prefix"):
                let value = try arguments.value(of: argument)
                query = "?\(argument.dropFirst(2))=\(pathSegment(value))"
            case (_, "--"): positional += arguments.takeRemaining()
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        try positional.forEach(RequestFields.checkSegment)
        let room = "/rooms/\(pathSegment(positional.first ?? ""))"
        let user = pathSegment(positional.last ?? "")
        if let (method, path) = change(action, of: user) {
            guard positional.count == 2 else {
                throw UsageError("\(action) expects a room's ID and a user")
            }
            return try nodes.show(method, room + path + query) { _ in "" }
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
            return try nodes.show("POST", "\(room)/\(action)") { _ in "" }
        case ("delete", 1): return try nodes.show("DELETE", room) { _ in "" }
        case ("users", 1):
            return try nodes.list(room + "/users", ["USER", "ROLE"]) { _, body, table in
                let page = JSONObject(body)
                let roles = page.object("roles")
                for name in page.values("users") {
                    table.add([name, roles?.string(name) ?? "editor"])
                }
            }
        case ("subscribers", 1), ("restrictions", 1):
            return try nodes.list(
                "\(room)/\(action)", of: action,
                columns: ["USER": "username", "BADGE": "badge_count", "RESTRICTION": "restriction"])
        case ("inbox", 1):
            let header = ["ID", "NAME", "UNREAD", "LAST MESSAGE"]
            return try nodes.list("/users/\(user)/inbox\(query)", header) { _, body, table in
                for entry in JSONObject(body).objects("rooms") { table.add(inboxRow(entry)) }
            }
        case ("inbox", _): throw UsageError("inbox expects a user")
        default:
            throw UsageError("room expects list, or an action such as close and a room's ID")
        }
    }

    /// The request of an action on a user, with its path below the room.
    private static func change(_ action: String, of user: String) -> (String, path: String)? {
        switch action {
        case "add": ("PUT", "/users/\(user)")
        case "remove": ("DELETE", "/users/\(user)")
        case "subscribe": ("PUT", "/subscribers/\(user)")
        case "unsubscribe": ("DELETE", "/subscribers/\(user)")
        case "mute": ("PUT", "/restrictions/\(user)?restriction=muted")
        case "ban": ("PUT", "/restrictions/\(user)?restriction=banned")
        case "unrestrict": ("DELETE", "/restrictions/\(user)")
        default: nil
        }
    }

    private static func inboxRow(_ room: JSONObject) -> [String] {
        var last = ""
        let shown = room.object("last_readable_message") ?? room.object("last_message")
        if let message = shown, message.has("username") {
            let content = message.cell("deleted") == "true" ? "(deleted)" : message.cell("content")
            let words = content.prefix(100).split(whereSeparator: \.isWhitespace)
            last = "\(message.cell("username")): \(words.joined(separator: " "))"
            if content.count > 100 { last += "..." }
        }
        let badge = room.cell(room.has("badge_count") ? "badge_count" : "unread_count")
        return [room.cell("room_id"), room.cell("room_name"), badge, last]
    }
}
