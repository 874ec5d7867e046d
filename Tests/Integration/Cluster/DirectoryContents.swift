import Foundation
import LiveRoutes

@testable import IntegrationSupport

/// The test data in `Tests/Integration/Directories`, which is the same for every version. Writes
/// the data to a cluster, and verifies it.
struct DirectoryContents {
    /// The cluster version of the release that writes the data.
    let version: Int

    /// Version 1 had only chat and registers.
    var hasServices: Bool { version > 1 }
    private var hasJobs: Bool { version >= 12 }
    private var hasPrivateRooms: Bool { version >= 13 }
    private var hasSources: Bool { version >= 17 }
    private var hasInitialRoles: Bool { version >= 18 }
    private var hasRoomUpdates: Bool { version >= 21 }
    private var hasBlockedJobs: Bool { version >= 22 }
    private var hasSubscribers: Bool { version >= 23 }
    private var hasRestrictionRecords: Bool { version >= 28 }
    private var hasValueOptions: Bool { version >= 29 }

    private static let lines = 60

    private func names(_ number: Int) -> (room: String, description: String) {
        ("room \(number) é", "about \(number) ☃")
    }

    private let image = (0..<3_000).map { UInt8(truncatingIfNeeded: $0 * 7) }

    // MARK: Writing

    /// With `isLong`, the node also takes a snapshot, which holds part of the data.
    func write(to node: NodeProcess, withSnapshot: Bool) throws {
        let socket = try node.connect()
        defer { socket.close() }
        for number in 0..<3 {
            let (name, description) = names(number)
            let room = try socket.request(
                "create_room",
                ["room_name": name, "creator_id": "ann", "description": description],
                for: "room_created"
            ).text("room_id")
            _ = try socket.request(
                "join_room", ["room_id": room, "username": "ann"], for: "join_room_success")
            for line in 1...Self.lines {
                _ = try socket.request("send_message", message(line, in: room), for: "message_sent")
            }
        }
        for value in ["first", "second", "value 0 é"] {
            _ = try socket.request(
                "register_set", ["key": "key 0", "value": value], for: "register_written")
        }
        for number in 1..<10 {
            _ = try socket.request(
                "register_set", ["key": "key \(number)", "value": "value \(number) é"],
                for: "register_written")
        }
        if hasJobs { try writeJobs(to: "early", at: node) }
        if hasPrivateRooms { try writePrivateRoom("early", at: node) }
        if hasSources { try writeTicket("early-ticket", at: node) }
        if hasSubscribers { try writeForum("early-forum", at: node) }
        if hasValueOptions { try writeValues("early", at: node) }
        if withSnapshot { try fillLog(of: node) }
        if hasServices { try writeServices(to: node) }
        if hasJobs { try writeJobs(to: "late", at: node) }
        if hasPrivateRooms { try writePrivateRoom("late", at: node) }
        if hasSources { try writeTicket("late-ticket", at: node) }
        if hasSubscribers { try writeForum("late-forum", at: node) }
        if hasValueOptions { try writeValues("late", at: node) }
        if withSnapshot { try writeCheckpoint(at: node) }
    }

    /// A checkpoint has the digest of the earlier entries. So a later release stops if it replays
    /// them with other results or events, as it would beside this one during an update.
    private func writeCheckpoint(at node: NodeProcess) throws {
        for _ in 0..<1_100 { _ = try sendRequest("POST", node, "/cache/filler", #"{"data": 1}"#) }
        _ = try sendRequest("DELETE", node, "/cache/filler")
    }

    /// Writes until the node takes a snapshot. The values are identical, so the archive compresses
    /// well.
    private func fillLog(of node: NodeProcess) throws {
        let filler = "{\"data\": \"" + String(repeating: "x", count: 60_000) + "\"}"
        try eventually("a snapshot is taken", within: 300) {
            for _ in 0..<20 { _ = try sendRequest("POST", node, "/cache/filler", filler) }
            return node.statusValue("snapshot_index") ?? 0 > 0
        }
        _ = try sendRequest("DELETE", node, "/cache/filler")
    }

    private func message(_ line: Int, in room: String) -> [String: Any] {
        [
            "room_id": room, "username": "ann", "content": "line \(line) ☃",
            "client_message_id": "c\(line)",
        ]
    }

    private func writeServices(to node: NodeProcess) throws {
        func put(_ method: String, _ path: String, _ body: String = "") throws -> HTTPAnswer {
            let answer = try sendRequest(method, node, path, body)
            guard answer.status < 300 else {
                throw LiveFailure("\(method) \(path): \(answer.status)")
            }
            return answer
        }
        for number in 0..<5 { _ = try put("POST", "/queue/jobs", "{\"job\": \(number)}") }
        let job = try put("POST", "/queue/jobs/receive").json["receipt"] as? String ?? ""
        _ = try put("POST", "/queue/jobs/ack", "{\"receipt\": \"\(job)\"}")
        _ = try put("POST", "/lock/nightly?owner=ann&ttl=86400")
        _ = try put("POST", "/cache/page", "{\"data\": {\"text\": \"é\"}}")
        try eventually("images are served") {
            try sendRequest("GET", node, "/images").status == 200
        }
        let created = try upload(
            "POST", "/images",
            "Upload-Length: \(image.count)\r\nUpload-Metadata: filename Y2F0LnBuZw==", [], to: node)
        let location = created.head.split(separator: "\r\n").first { $0.hasPrefix("Location: ") }
        _ = try upload(
            "PATCH", String(location?.dropFirst(10) ?? ""),
            "Upload-Offset: 0\r\nContent-Type: application/offset+octet-stream", image, to: node)
    }

    /// Leaves a job in each state, a group that a canceled job blocks, settings and a schedule.
    private func writeJobs(to queue: String, at node: NodeProcess) throws {
        @discardableResult
        func put(_ method: String, _ path: String, _ body: String = "") throws -> [String: Any] {
            let answer = try sendRequest(method, node, "/queue/\(queue)\(path)", body)
            guard answer.status == 200 else { throw LiveFailure("\(path): \(answer.status)") }
            return answer.json
        }
        func work(_ action: String, _ field: String) throws {
            try put("POST", "?group=\(action.prefix(3))&keep=86400&backoff=86400", "{}")
            let receipt = try put("POST", "/receive?visibility=86400")["receipt"] as? String ?? ""
            try put("POST", "/\(action)", #"{"receipt": "\#(receipt)", \#(field)}"#)
        }
        try eventually("the cluster supports jobs") {
            node.statusValue("cluster_version") ?? 0 >= 12
        }
        try work("ack", #""result": "é""#)
        try work("nack", #""error": "fatal", "final": true"#)
        try work("nack", #""error": "again""#)
        try work("extend?visibility=86400", #""progress": "half""#)
        let canceled = try put("POST", "?group=held", "{}")["id"] as? String ?? ""
        try put("POST", "?group=held", "{}")
        try put("POST", "/receive?visibility=86400")
        try put("DELETE", "/messages/\(canceled)")
        try put("PUT", "/settings", #"{"rate": 10, "per": 60}"#)
        try put(
            "PUT", "-timed/schedules/yearly",
            #"{"data": {"a": 1}, "cron": "@yearly", "timezone": "Europe/Berlin"}"#)
        _ = try sendRequest("POST", node, "/cache/\(queue)/increment?by=7")
        guard hasBlockedJobs else { return }
        for _ in 0..<2 { try put("POST", "-blocked?time_limit=600", "{}") }
        try put("POST", "-blocked/receive?ack=auto")
        let receipt = try put("POST", "-blocked/receive")["receipt"] as? String ?? ""
        try put(
            "POST", "-blocked/extend?visibility=86400",
            #"{"receipt": "\#(receipt)", "blocked": true}"#)
        guard version >= 27 else { return }
        try put("POST", "-listed", "{}")
        let listed = try put("POST", "-listed/receive")["receipt"] as? String ?? ""
        try put("POST", "-listed/acks", #"{"receipts": ["\#(listed)", "\#(listed)"]}"#)
    }

    /// Leaves an edited message with data, a deleted one, a read position and a list of users.
    private func writePrivateRoom(_ name: String, at node: NodeProcess) throws {
        @discardableResult
        func put(_ method: String, _ path: String, _ body: String = "") throws -> [String: Any] {
            let answer = try sendRequest(method, node, path, body)
            guard answer.status < 300 else { throw LiveFailure("\(path): \(answer.status)") }
            return answer.json
        }
        try eventually("the cluster supports private rooms") {
            node.statusValue("cluster_version") ?? 0 >= 13
        }
        let creation = #"{"room_name": "\#(name)", "creator_id": "ann", "private": true}"#
        let room = "/rooms/\(try put("POST", "/rooms", creation)["room_id"] as? String ?? "")"
        try put("PUT", "\(room)/users/ann")
        let publish = #"""
            {"method": "POST", "path": "\#(room)/messages",
             "body": {"username": "ann", "content": "first", "data": {"a": "é"}}}
            """#
        try put("POST", "/bulk", #"{"operations": [\#(publish), \#(publish), \#(publish)]}"#)
        try put("PATCH", "\(room)/messages/1", #"{"content": "edited"}"#)
        try put("DELETE", "\(room)/messages/2")
        if hasRoomUpdates { try put("PATCH", room, #"{"description": "new", "data": 7}"#) }
        try put("PUT", "\(room)/read", #"{"username": "ann", "sequence_number": 2}"#)
    }

    /// Leaves a closed room with a reader and an empty attachment, a source that owes it a gap,
    /// and a named job.
    private func writeTicket(_ name: String, at node: NodeProcess) throws {
        @discardableResult
        func put(_ method: String, _ path: String, _ body: String = "") throws -> [String: Any] {
            let answer = try sendRequest(method, node, path, body)
            guard answer.status < 300 else { throw LiveFailure("\(path): \(answer.status)") }
            return answer.json
        }
        try eventually("the cluster supports sources") {
            node.statusValue("cluster_version") ?? 0 >= version
        }
        try put("PUT", "/queue/\(name)/sources/all", #"{"rooms": "\#(name)", "limit": 1}"#)
        let roles = hasInitialRoles ? #", "roles": {"cat": "poster"}"# : ""
        let creation = #"{"room_name": "\#(name)", "creator_id": "ann", "private": true\#(roles)}"#
        let id = try put("POST", "/rooms", creation)["room_id"] as? String ?? ""
        try put("PUT", "/rooms/\(id)/users/ben?role=reader")
        try eventually("images are served") {
            try sendRequest("GET", node, "/images").status == 200
        }
        let metadata = "Upload-Metadata: parley-room \(Data(id.utf8).base64EncodedString())"
        _ = try upload("POST", "/images", "Upload-Length: 0\r\n\(metadata)", [], to: node)
        try put("POST", "/rooms/\(id)/close")
        try put("POST", "/queue/\(name)-named?key=a&delay=316000000", "{}")
    }

    /// Leaves a public room with a muted subscriber who has one of two unread messages left, a
    /// banned user and a former subscriber.
    private func writeForum(_ name: String, at node: NodeProcess) throws {
        let creation = #"{"room_name": "\#(name)", "creator_id": "ann"}"#
        let id = try sendRequest("POST", node, "/rooms", creation).json["room_id"] as? String ?? ""
        func put(_ method: String, _ path: String, _ body: String = "") throws {
            let answer = try sendRequest(method, node, "/rooms/\(id)/\(path)", body)
            guard answer.status < 300 else { throw LiveFailure("\(path): \(answer.status)") }
        }
        let message = #"{"username": "ann", "content": "hello"}"#
        try put("POST", "messages", message)
        for user in ["ben", "cat", "dan"] { try put("PUT", "subscribers/\(user)") }
        for _ in 0..<2 { try put("POST", "messages", message) }
        try put("DELETE", "messages/3")
        try put("PUT", "read", #"{"username": "dan", "sequence_number": 2}"#)
        try put("PUT", "restrictions/ben?restriction=muted")
        try put("PUT", "restrictions/cat?restriction=banned")
        try put("DELETE", "subscribers/dan")
        guard hasRestrictionRecords else { return }
        try put("DELETE", "restrictions/cat")
        try put("PUT", "restrictions/cat?restriction=muted")
        try put(
            "PUT", "restrictions/cat?restriction=banned&duration=300000000", #"{"reason": "é"}"#)
    }

    private func upload(
        _ method: String, _ path: String, _ fields: String, _ body: [UInt8], to node: NodeProcess
    ) throws -> HTTPAnswer {
        let head =
            "\(method) \(path) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
            + "Tus-Resumable: 1.0.0\r\n\(fields)\r\nContent-Length: \(body.count)\r\n\r\n"
        let socket = try RawSocket(port: node.ports.http)
        socket.send(Array(head.utf8) + body)
        guard let answer = HTTPAnswer(try socket.receiveAll()), answer.status < 300 else {
            throw LiveFailure("\(method) \(path) was refused")
        }
        return answer
    }

    // MARK: Verifying

    /// Describes the data that is missing or different on a node.
    func missing(in node: NodeProcess) throws -> [String] {
        var missing: [String] = []
        func expect(_ isPresent: Bool, _ what: String) { if !isPresent { missing.append(what) } }
        let socket = try node.connect()
        defer { socket.close() }
        let list = try socket.request("discover_rooms", for: "global_rooms_list")
        let rooms = (list.data["rooms"] as? [[String: Any]] ?? []).filter {
            $0["private"] as? Bool != true
                && ($0["room_name"] as? String)?.hasSuffix("-forum") != true
        }
        expect(rooms.count == 3, "rooms: there are \(rooms.count)")
        for (number, room) in rooms.enumerated() {
            let (name, description) = names(number)
            let id = room["room_id"] as? String ?? ""
            expect(room["room_name"] as? String == name, "room \(number)")
            expect(room["description"] as? String == description, "description of room \(number)")
            expect(room["creator_id"] as? String == "ann", "creator of room \(number)")
            let messages = try node.history(of: id, through: Self.lines)
            expect(messages.map(\.sequence) == Array(1...Self.lines), "numbers in room \(number)")
            expect(
                messages.map(\.content) == (1...Self.lines).map { "line \($0) ☃" },
                "messages of room \(number)")
            // A retry with the same `client_message_id` must return the original message.
            _ = try socket.request(
                "join_room", ["room_id": id, "username": "ann"], for: "join_room_success")
            let again = try socket.request("send_message", message(7, in: id), for: "message_sent")
            expect(
                RoomMessage(again) == messages[6].acknowledgement, "message id in room \(number)")
        }
        for number in 0..<10 {
            let register = try socket.request(
                "register_get", ["key": "key \(number)"], for: "register_value")
            expect(register.text("value") == "value \(number) é", "register \(number)")
            expect(register.number("version") == (number == 0 ? 3 : 1), "version \(number)")
        }
        if hasServices { missing += try missingServices(in: node) }
        for queue in hasJobs ? ["early", "late"] : [] {
            missing += try missingJobs(of: queue, in: node)
        }
        for name in hasPrivateRooms ? ["early", "late"] : [] {
            missing += try missingInPrivateRoom(name, at: node)
        }
        for name in hasValueOptions ? ["early", "late"] : [] {
            missing += try missingValues(name, at: node)
        }
        for name in hasSources ? ["early-ticket", "late-ticket"] : [] {
            missing += try missingInTicket(name, at: node)
        }
        for name in hasSubscribers ? ["early-forum", "late-forum"] : [] {
            missing += try missingInForum(name, at: node)
        }
        return missing
    }

    private func missingInForum(_ name: String, at node: NodeProcess) throws -> [String] {
        func list(_ field: String, _ path: String) throws -> [[String: Any]] {
            try sendRequest("GET", node, path).json[field] as? [[String: Any]] ?? []
        }
        let room = try list("rooms", "/users/ben/inbox?listed=true&prefix=\(name)").first ?? [:]
        let path = "/rooms/\(room["room_id"] as? String ?? "")"
        let subscribers = try list("subscribers", "\(path)/subscribers")
        let restrictions = try list("restrictions", "\(path)/restrictions")
        let isComplete =
            room["unread_count"] as? Int == 2 && room["badge_count"] as? Int == 1
            && subscribers.count == 1
            && restrictions.map { $0["restriction"] as? String } == ["muted", "banned"]
            && (!hasRestrictionRecords
                || restrictions[1]["restriction_reason"] as? String == "é"
                    && restrictions[1]["followed_by"] != nil)
        return isComplete ? [] : ["\(name): \(room), \(subscribers), \(restrictions)"]
    }

    private func missingInTicket(_ name: String, at node: NodeProcess) throws -> [String] {
        func get(_ path: String) throws -> [String: Any] { try sendRequest("GET", node, path).json }
        let rooms = try get("/users/ben/inbox?prefix=\(name)")["rooms"] as? [[String: Any]]
        let room = rooms?.first ?? [:]
        let images = try get("/images")["images"] as? [[String: Any]] ?? []
        let source = try get("/queue/\(name)/sources/all")
        let job = try get("/queue/\(name)-named/keys/a")
        let ofCat = try get("/users/cat/inbox?prefix=\(name)")["rooms"] as? [[String: Any]]
        guard !hasInitialRoles || ofCat?.first?["role"] as? String == "poster" else {
            return ["\(name): the role of cat"]
        }
        let isComplete =
            room["closed"] as? Bool == true && room["role"] as? String == "reader"
            && images.contains { $0["room_id"] as? String == room["room_id"] as? String }
            && source["gaps"] as? Int == 1 && job["state"] as? String == "delayed"
        return isComplete ? [] : ["\(name): \(room), \(images), \(source), \(job)"]
    }

    private func missingInPrivateRoom(_ name: String, at node: NodeProcess) throws -> [String] {
        func get(_ path: String) throws -> [String: Any] { try sendRequest("GET", node, path).json }
        let rooms = try get("/rooms?name=\(name)&username=ann")["rooms"] as? [[String: Any]]
        guard let room = rooms?.first, let id = room["room_id"] as? String,
            room["private"] as? Bool == true, room["unread_count"] as? Int == 1,
            room["revision"] as? Int == 2
        else { return ["private room \(name): \(rooms ?? [])"] }
        let messages = try get("/rooms/\(id)/messages")["messages"] as? [[String: Any]] ?? []
        let isComplete =
            messages.map { $0["content"] as? String } == ["edited", "[deleted]", "first"]
            && messages.map { $0["data"] as? [String: String] } == [["a": "é"], nil, ["a": "é"]]
            && (messages[0]["changed_by"] != nil) == hasRoomUpdates
            && (room["data"] as? Int == 7) == hasRoomUpdates
        return isComplete ? [] : ["messages of \(name): \(messages)"]
    }

    private func missingJobs(of queue: String, in node: NodeProcess) throws -> [String] {
        var missing: [String] = []
        func expect(_ isPresent: Bool, _ what: String) {
            if !isPresent { missing.append("\(queue): \(what)") }
        }
        func get(_ path: String) throws -> [String: Any] { try sendRequest("GET", node, path).json }
        for (state, field, value) in [
            ("done", "result", "é"), ("dead", "error", "fatal"), ("delayed", "error", "again"),
            ("active", "progress", "half"), ("ready", "group", "held"),
        ] {
            let page = try get("/queue/\(queue)/messages?state=\(state)")
            let jobs = page["messages"] as? [[String: Any]] ?? []
            expect(jobs.map { $0[field] as? String } == [value], "\(state) jobs: \(jobs)")
        }
        expect(try sendRequest("GET", node, "/queue/\(queue)").status == 404, "blocked group")
        let stats = try get("/queue/\(queue)/stats")
        expect(stats["rate"] as? Int == 10 && stats["sent_total"] as? Int == 6, "stats: \(stats)")
        let schedule = try get("/queue/\(queue)-timed/schedules/yearly")
        expect((schedule["next_run"] as? String)?.contains("-12-31T23:00") == true, "\(schedule)")
        expect(try get("/cache/\(queue)")["data"] as? Int == 7, "counter")
        if hasBlockedJobs {
            let page = try get("/queue/\(queue)-blocked/messages?state=active")
            let lease = (page["messages"] as? [[String: Any]])?.first?["due_in"] as? Double
            expect(lease ?? 0 > 600, "blocked job: \(page)")
        }
        return missing
    }

    private func missingServices(in node: NodeProcess) throws -> [String] {
        var missing: [String] = []
        func expect(_ isPresent: Bool, _ what: String) { if !isPresent { missing.append(what) } }
        let jobs = try sendRequest("GET", node, "/queue/jobs/stats").json
        expect(jobs["depth"] as? Int == 4, "queue: \(jobs)")
        let lock = try sendRequest("GET", node, "/lock/nightly").json
        expect(lock["owners"] as? [String] == ["ann"], "lock: \(lock)")
        let page = try sendRequest("GET", node, "/cache/page").json
        expect(page["data"] as? [String: String] == ["text": "é"], "cache: \(page)")
        try eventually("images are served") {
            try sendRequest("GET", node, "/images").status == 200
        }
        let images =
            try sendRequest("GET", node, "/images").json["images"] as? [[String: Any]] ?? []
        let id = images.first { $0["name"] as? String == "cat.png" }?["id"] as? String ?? ""
        expect(try sendRequest("GET", node, "/images/\(id)").body == image, "image: \(images)")
        return missing
    }
}

extension RoomMessage {
    /// The acknowledgement of this message, which has no content.
    fileprivate var acknowledgement: RoomMessage {
        RoomMessage(sequence: sequence, id: id, content: "")
    }
}
