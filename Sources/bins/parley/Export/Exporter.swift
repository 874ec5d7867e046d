import Console
import EdgeCodecs
import LiveNet
import Protocols

/// Copies data from a cluster to the files of an export. It holds one page of each list at a time.
final class Exporter {
    /// What to export.
    enum Selection {
        case everything
        case rooms(prefix: String)
        case user(UserName)
    }

    private let cluster: DataClient
    private let directory: ExportDirectory
    private let selection: Selection
    private let rooms, users, messages, images, jobs, schedules: ExportFile
    private var progress = Progress()
    private var roomsRead = 0
    private var imageBytes = 0
    /// The rooms and images that were deleted between their listing and their copying.
    private(set) var vanished = 0

    /// A room's fields that describe the caller, not the room.
    private static let callerFields = ["role", "read_sequence_number", "unread_count"]
    /// The other fields of a room may have been written by others after the user has left.
    private static let fieldsForUser = ["room_id", "room_name", "private", "closed"]
    /// In the order in which a job passes through them, so that one that moves on is not missed.
    private static let jobStates = ["delayed", "ready", "active", "dead", "done"]

    init(_ selection: Selection, from cluster: DataClient, to directory: ExportDirectory) throws {
        (self.selection, self.cluster, self.directory) = (selection, cluster, directory)
        rooms = try directory.table("rooms")
        users = try directory.table("users")
        messages = try directory.table("messages")
        images = try directory.table("images")
        jobs = try directory.table("jobs")
        schedules = try directory.table("schedules")
    }

    private var tables: KeyValuePairs<String, ExportFile> {
        [
            "room": rooms, "user": users, "message": messages, "image": images, "job": jobs,
            "schedule": schedules,
        ]
    }

    var isEmpty: Bool { tables.allSatisfy { $0.value.position.lines == 0 } }

    var summary: String {
        let bytes = tables.reduce(imageBytes) { $0 + $1.value.position.bytes }
        return tables.map { Progress.count($1.position.lines, $0) }.joined(separator: ", ")
            + " (\((bytes + 999_999) / 1_000_000) MB)"
    }

    /// Returns the manifest.
    func run() throws -> [UInt8] {
        let start = WallTime.now
        try cluster.forEach("rooms", of: "/rooms", add(room:))
        switch selection {
        case .everything:
            try cluster.forEach("images", of: "/images", add(image:))
            try cluster.forEach("queues", of: "/queues", add(queue:))
        case .rooms: break
        case .user(let user): try user.forEachImage(in: cluster, add(image:))
        }
        for (_, table) in tables { try table.finish() }
        let manifest = JSONWriter.object { writer in
            writer.field("format", ExportDirectory.format)
            writer.field("version", 1)
            if case .rooms(let prefix) = selection { writer.field("prefix", prefix) }
            if case .user(let user) = selection { writer.field("user", user.caller) }
            writer.field("started_at", start)
            writer.field("finished_at", WallTime.now)
            for (name, table) in tables {
                writer.key(name + "s")
                writer.value(table.position.lines)
            }
        }
        try directory.finish(manifest: manifest)
        return manifest
    }

    private func reportProgress() {
        let text = { "Read \(Progress.count(self.roomsRead, "room")); so far \(self.summary)" }
        progress.report(text())
    }

    // MARK: Rooms

    private func add(room: JSONObject) throws {
        reportProgress()
        var user: UserName?
        switch selection {
        case .everything: break
        case .rooms(let prefix):
            guard room.cell("room_name").utf8.starts(with: prefix.utf8) else { return }
        case .user(let name): user = name
        }
        roomsRead += 1
        let start = (users: users.position, messages: messages.position)
        guard try addUsers(of: room, only: user), try addMessages(of: room, only: user) else {
            try users.rewind(to: start.users)
            try messages.rewind(to: start.messages)
            vanished += 1
            return
        }
        if let user {
            let isCreator = user.matches(room.string("creator_id"))
            guard
                isCreator || users.position.lines > start.users.lines
                    || messages.position.lines > start.messages.lines
            else { return }
            let fields = Self.fieldsForUser + (isCreator ? ["creator_id"] : [])
            return try rooms.addLine(room.line(keeping: fields.contains))
        }
        try rooms.addLine(room.line { !Self.callerFields.contains($0) })
        if case .rooms = selection { try cluster.images(of: room, add(image:)) }
    }

    private func addUsers(of room: JSONObject, only user: UserName?) throws -> Bool {
        try cluster.users(of: room) { name, role in
            guard user?.matches(name) ?? true else { return }
            try users.addLine(
                JSONWriter.object {
                    $0.field("room_id", room.cell("room_id"))
                    $0.field("username", name)
                    $0.field("role", role)
                })
        }
    }

    private func addMessages(of room: JSONObject, only user: UserName?) throws -> Bool {
        // Stop at the message that the room's own line names, however busy the room is.
        try cluster.history(of: room, upTo: Int(room.cell("last_sequence_number"))) { page in
            for message in page where user?.matches(message.string("username")) ?? true {
                // The user learns that somebody else has changed the message, but not who.
                let hidesName = user != nil && message.has("changed_by")
                try messages.addLine(
                    message.line(setting: hidesName ? ("changed_by", "[moderator]") : nil))
            }
            reportProgress()
        }
    }

    // MARK: Images and queues

    private func add(image: JSONObject) throws {
        guard image.cell("complete") != "false" else { return }
        let name = ImageName.sanitized(image.cell("name"), startingWith: [])
        let fileName = "\(pathSegment(image.cell("id")))_\(name)"
        let file = try directory.image(fileName)
        let exists = try cluster.download(image) {
            try file.add($0)
            imageBytes += $0.count
            reportProgress()
        }
        guard exists else {
            imageBytes -= file.position.bytes
            vanished += 1
            return try directory.removeImage(fileName)
        }
        try file.finish()
        try images.addLine(image.line(setting: ("file", "files/" + fileName)))
    }

    private func add(queue: JSONObject) throws {
        let path = "/queue/\(pathSegment(queue.cell("queue")))"
        for state in Self.jobStates {
            try cluster.forEach("messages", of: "\(path)/messages?limit=100&state=\(state)") {
                try jobs.addLine($0.line())
                reportProgress()
            }
        }
        try cluster.forEach("schedules", of: path + "/schedules") {
            try schedules.addLine($0.line())
        }
    }
}

extension JSONObject {
    /// The object on one line. Its values stay as the node has written them.
    fileprivate func line(
        setting member: (name: String, value: String)? = nil,
        keeping isKept: (String) -> Bool = { _ in true }
    ) -> [UInt8] {
        JSONWriter.object { writer in
            for name in names where name != member?.name && isKept(name) {
                writer.key(name)
                writer.raw(Array((compactJSON(name) ?? "null").utf8))
            }
            if let member {
                writer.key(member.name)
                writer.value(member.value)
            }
        }
    }
}
