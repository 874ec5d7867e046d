import LiveCodecs
import LiveRoutes
import LiveServer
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
    private let positions, subscriptions, restrictions: ExportFile
    private var progress = Progress()
    private var roomsRead = 0
    private var imageBytes = 0
    /// The rooms and images that were deleted between their listing and their copying.
    private(set) var vanished = 0

    /// The other fields of a room may have been written by others after the user has left.
    private static let fieldsForUser = ["room_id", "room_name", "private", "closed"]
    private static let jobStates = JobState.allCases.compactMap { state in
        state.stage.map { (stage: $0, name: state.name) }
    }.sorted { $0.stage < $1.stage }.map(\.name)

    init(_ selection: Selection, from cluster: DataClient, to directory: ExportDirectory) throws {
        self.selection = selection
        self.cluster = cluster
        self.directory = directory
        rooms = try directory.table("rooms")
        users = try directory.table("users")
        messages = try directory.table("messages")
        images = try directory.table("images")
        jobs = try directory.table("jobs")
        schedules = try directory.table("schedules")
        positions = try directory.table("read_positions")
        subscriptions = try directory.table("subscriptions")
        restrictions = try directory.table("restrictions")
    }

    private var tables: KeyValuePairs<String, ExportFile> {
        [
            "room": rooms, "user": users, "message": messages, "image": images, "job": jobs,
            "schedule": schedules, "read position": positions, "subscription": subscriptions,
            "restriction": restrictions,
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
                writer.key(name.split(separator: " ").joined(separator: "_") + "s")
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
        let starts = tables.map { (table: $0.value, position: $0.value.position) }
        cluster.readAhead(in: room, upTo: room.lastSequenceNumber)
        try addRosters(of: room, only: user)
        guard try addUsers(of: room, only: user), try addMessages(of: room, only: user) else {
            for (table, position) in starts { try table.rewind(to: position) }
            vanished += 1
            return
        }
        if let user {
            let isCreator = user.matches(room.string("creator_id"))
            let hasLines = starts.contains { $0.table.position.lines > $0.position.lines }
            guard isCreator || hasLines else { return }
            let fields = Self.fieldsForUser + (isCreator ? ["creator_id"] : [])
            return try rooms.addLine(room.line(keeping: fields.contains))
        }
        try rooms.addLine(room.line { !DeclaredNames.userInRoom.contains($0) })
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

    private func addRosters(of room: JSONObject, only user: UserName?) throws {
        func copy(_ roster: Roster, _ fields: [String], to table: ExportFile) throws {
            try cluster.forEach(roster, of: room) { entry in
                guard user?.matches(entry.string("username")) ?? true else { return }
                let id = ("room_id", room.cell("room_id"))
                try table.addLine(
                    entry.line(setting: id, alsoIn: "followed_by", keeping: fields.contains))
            }
        }
        try copy(.readers, ["username", "read_sequence_number"], to: positions)
        try copy(.subscribers, ["username"], to: subscriptions)
        // Only moderators may know who has imposed a restriction.
        let fields =
            user == nil
            ? DeclaredNames.restriction
            : ["restriction", "followed_by"] + DeclaredNames.restrictionDetails
        try copy(.restricted, ["username"] + fields, to: restrictions)
    }

    private func addMessages(of room: JSONObject, only user: UserName?) throws -> Bool {
        // Stop at the message that the room's own line names, however busy the room is.
        try cluster.history(of: room, upTo: room.lastSequenceNumber) { page in
            defer { reportProgress() }
            guard let user else { return try messages.addLines(page) }
            for message in page.objects where user.matches(message.string("username")) {
                // The user learns that somebody else has changed the message, but not who.
                let hidesName = message.has("changed_by")
                try messages.addLine(
                    message.line(setting: hidesName ? ("changed_by", "[moderator]") : nil))
            }
        }
    }

    // MARK: Images and queues

    private func add(image: JSONObject) throws {
        guard image.cell("complete") != "false" else { return }
        let id = pathSegment(image.cell("id"))
        let name = image.cell("name")
        let fileName = "\(id)_\(ImageName.sanitized(name, startingWith: []))"
        let file = try directory.image(fileName)
        var start: [UInt8] = []
        let exists = try cluster.download(image) {
            if start.isEmpty { start = Array($0.prefix(12)) }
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
        let corrected = "\(id)_\(ImageName.exported(name, startingWith: start))"
        let path = "files/" + directory.linkImage(fileName, as: corrected)
        try images.addLine(image.line(setting: ("file", path)))
    }

    private func add(queue: JSONObject) throws {
        let path = "/queue/\(pathSegment(queue.cell("queue")))"
        for state in Self.jobStates {
            try cluster.jobs(of: path, in: state) {
                try jobs.addLines($0)
                reportProgress()
            }
        }
        try cluster.forEach("schedules", of: path + "/schedules") {
            try schedules.addLine($0.line())
        }
    }
}

extension JobState {
    /// The order in which a job passes through the states, so that one that moves on is not missed.
    /// Nil for a state that has no list.
    fileprivate var stage: Int? {
        switch self {
        case .delayed: 0
        case .ready: 1
        case .active: 2
        case .dead: 3
        case .done: 4
        case .canceled: nil
        }
    }
}

extension ImageName {
    /// These do not overrule a name: a `.docx` is a ZIP archive, and a text file may begin with `BM`.
    private static let weakSignatures: [(offset: Int, text: String, fileExtension: String)] = [
        (0, "BM", "bmp"), (0, "%PDF", "pdf"), (0, "PK\u{3}\u{4}", "zip"), (0, "ID3", "mp3"),
        (0, "OggS", "ogg"), (0, "\u{1A}E\u{7E3}", "webm"), (8, "WAVE", "wav"),
        (4, "ftyphei", "heic"), (4, "ftypavi", "avif"), (4, "ftypqt", "mov"), (4, "ftyp", "mp4"),
    ]

    /// A safe name with an extension by which a desktop can open the file.
    fileprivate static func exported(_ name: String, startingWith start: [UInt8]) -> String {
        let format = weakSignatures.first { start.dropFirst($0.offset).starts(with: $0.text.utf8) }
        guard let format else { return sanitized(name, startingWith: start) }
        let safe = sanitized(name, startingWith: [])
        if safe.hasSuffix(".bin") { return "\(safe.dropLast(4)).\(format.fileExtension)" }
        let hasExtension = safe.reversed().prefix { $0 != "." }.contains { $0.isLetter }
        return hasExtension ? safe : "\(safe).\(format.fileExtension)"
    }
}

extension JSONObject {
    fileprivate var lastSequenceNumber: Int? { Int(cell("last_sequence_number")) }

    /// The object on one line. Its values stay as the node has written them.
    ///
    /// - Parameter nested: A member whose own members are filtered too.
    fileprivate func line(
        setting member: (name: String, value: String)? = nil, alsoIn nested: String? = nil,
        keeping isKept: (String) -> Bool = { _ in true }
    ) -> [UInt8] {
        JSONWriter.object { writer in
            for name in names where name != member?.name && isKept(name) {
                writer.key(name)
                let filtered = name == nested ? object(name)?.line(keeping: isKept) : nil
                writer.raw(filtered ?? Array((compactJSON(name) ?? "null").utf8))
            }
            if let member {
                writer.key(member.name)
                writer.value(member.value)
            }
        }
    }
}
