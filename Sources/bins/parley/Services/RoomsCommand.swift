import Console
import EdgeCodecs
import Protocols

/// `parley room`: manages chat rooms and their users, and shows a user's inbox.
enum RoomsCommand {
    static let usage = """
        usage: parley room list
               parley room close|reopen|delete|users ID
               parley room add ID USER [--role reader|poster|editor]
               parley room remove ID USER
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
        let user = "/users/\(pathSegment(positional.last ?? ""))"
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
        case ("add", 2): return try nodes.show("PUT", room + user + query) { _ in "" }
        case ("remove", 2): return try nodes.show("DELETE", room + user) { _ in "" }
        case ("inbox", 1):
            let header = ["ID", "NAME", "UNREAD", "LAST MESSAGE"]
            return try nodes.list("\(user)/inbox\(query)", header) { _, body, table in
                for entry in JSONObject(body).objects("rooms") { table.add(inboxRow(entry)) }
            }
        case ("add", _), ("remove", _):
            throw UsageError("\(action) expects a room's ID and a user")
        case ("inbox", _): throw UsageError("inbox expects a user")
        default:
            throw UsageError("room expects list, or an action such as close and a room's ID")
        }
    }

    private static func inboxRow(_ room: JSONObject) -> [String] {
        var last = ""
        if let message = room.object("last_message"), message.has("username") {
            let content = message.cell("deleted") == "true" ? "(deleted)" : message.cell("content")
            let words = content.prefix(100).split(whereSeparator: \.isWhitespace)
            last = "\(message.cell("username")): \(words.joined(separator: " "))"
            if content.count > 100 { last += "..." }
        }
        return [room.cell("room_id"), room.cell("room_name"), room.cell("unread_count"), last]
    }
}
