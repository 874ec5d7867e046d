import Foundation
import LiveCodecs
import LiveRoutes
import Protocols
import Testing

@testable import IntegrationSupport

extension HTTPAnswer {
    /// The status, and the error code if there is one.
    fileprivate var outcome: String {
        "\(status)" + ((json["error_code"] as? String).map { " " + $0 } ?? "")
    }

    /// A field of each object in a list.
    fileprivate func column(_ list: String, _ field: String) -> [String] {
        (json[list] as? [[String: Any]] ?? []).map { "\($0[field] ?? "-")" }
    }
}

extension Live {
    @Suite("chat over HTTP, with watchers")
    struct ChatHTTPTests {
        private func create(_ node: NodeProcess, _ more: String = "") throws -> String {
            let body = #"{"room_name": "tea", "creator_id": "ann"\#(more)}"#
            return try #require(
                sendRequest("POST", node, "/rooms", body).json["room_id"] as? String)
        }

        @Test("messages are published, paged, edited and deleted, and old clients see no new type")
        func messages() throws {
            let cluster = try Cluster()
            let (a, b, c) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
            let room = try create(a)
            let path = "/rooms/\(room)/messages"
            let (old, watcher) = (try b.join(room, as: "old"), try c.connect())
            _ = try watcher.request("watch_room", ["room_id": room], for: "watch_room_success")
            let secret = #"{"username": "ann", "content": "hunter2", "data": {"pin": "pin-4711"}}"#
            let answers = try [a, b].map {
                try sendRequest("POST", $0, path, secret, "Idempotency-Key: k\r\n")
            }
            #expect(answers[0].status == 201 && answers[0].body == answers[1].body)
            #expect(try watcher.wait(for: "new_message").data["data"] as? [String: String] != nil)
            old.send("send_message", ["room_id": room, "username": "old", "content": "typo"])
            _ = try watcher.wait(for: "new_message")

            let edit = #"{"username": "ann", "content": "fixed"}"#
            #expect(try sendRequest("PATCH", a, path + "/2", edit).outcome == "403 UNAUTHORIZED")
            #expect(
                try sendRequest("PATCH", a, path + "/9", edit).outcome == "404 MESSAGE_NOT_FOUND")
            // The deletion comes first, because only a node's first erasure is purged at once.
            let deletion = try watcher.request(
                "delete_message", ["room_id": room, "sequence_number": 1, "username": "ann"],
                for: "delete_message_success")
            #expect(deletion.number("revision") == 1)
            #expect(try watcher.wait(for: "message_deleted").data["data"] == nil)
            #expect(
                try sendRequest("PATCH", a, path + "/2", #"{"content": "fixed"}"#).status == 200)
            let edited = try watcher.wait(for: "message_edited")
            #expect(edited.text("content") == "fixed" && edited.number("revision") == 2)
            let signal = #"{"username": "ann", "name": "typing"}"#
            #expect(try sendRequest("POST", a, "/rooms/\(room)/signals", signal).status == 202)
            #expect(try watcher.wait(for: "signal").text("name") == "typing")

            for node in cluster.nodes {
                let page = try sendRequest("GET", node, path)
                #expect(page.column("messages", "content") == ["[deleted]", "fixed"])
                try eventually("the text leaves the backups of \(node.name)") {
                    let backup = try sendRequest("GET", node, "/backup")
                    return backup.status == 200
                        && ["hunter2", "pin-4711"].allSatisfy {
                            backup.body.firstRange(of: Array($0.utf8)) == nil
                        }
                }
            }
            #expect(try sendRequest("DELETE", c, "/rooms/\(room)").status == 200)
            var types: Set<String> = []
            try eventually("the old client learns of the deletion") {
                old.pump()
                types.formUnion(old.inbox.map(\.type))
                return types.contains("room_deleted")
            }
            #expect(
                types == ["new_message", "message_sent", "delete_room_initiated", "room_deleted"])
        }

        @Test("invalid requests get their error code, and the XML-RPC port serves no room")
        func refusals() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = "/rooms/" + (try create(node))
            let expected = [
                ("POST", "/rooms", #"{"room_name": "tea", "creator_id": "ben"}"#, "409 NAME_TAKEN"),
                ("GET", "/rooms/tea", "", "404 ROOM_NOT_FOUND"),
                ("GET", room + "/messages?limit=201", "", "400 INVALID_REQUEST"),
                ("GET", room + "/users", "", "409 INVALID_STATE"),
                ("POST", room + "/messages", #"{"content": "a"}"#, "400 INVALID_REQUEST"),
                (
                    "POST", room + "/messages", #"{"username": "a", "content": " "}"#,
                    "400 INVALID_CONTENT"
                ),
                ("DELETE", room + "?username=ben", "", "403 UNAUTHORIZED"),
                // Ignoring these names would make the caller a moderator, and the room public.
                (
                    "PATCH", room + "/messages/1", #"{"user": "ben", "content": "a"}"#,
                    "400 INVALID_REQUEST"
                ),
                (
                    "POST", "/rooms", #"{"room_name": "a", "creator_id": "a", "privat": true}"#,
                    "400 INVALID_REQUEST"
                ),
            ]
            for (method, target, body, outcome) in expected {
                #expect(try sendRequest(method, node, target, body).outcome == outcome, "\(target)")
            }
            let deletion = #"{"method": "DELETE", "path": "\#(room)/messages/1"}"#
            let batch = #"{"username": "ben", "operations": [\#(deletion)]}"#
            #expect(try sendRequest("POST", node, "/batch", batch).status == 400)
            let invalidFields = [
                ("/rooms", #""room_name": " a", "creator_id": "a""#, "room_name"),
                ("/rooms", #""room_name": "a", "creator_id": "a ""#, "creator_id"),
                (
                    "/rooms",
                    #""room_name": "a", "creator_id": "a", "private": true, "users": [""]"#,
                    "users"
                ),
                (
                    room + "/messages",
                    #""username": "a", "content": "a", "client_message_id": """#,
                    "client_message_id"
                ),
            ]
            for (target, fields, name) in invalidFields {
                let answer = try sendRequest("POST", node, target, "{\(fields)}")
                #expect(answer.outcome == "400 INVALID_REQUEST")
                #expect((answer.json["detail"] as? String)?.hasPrefix(name) == true, "\(name)")
            }
            for target in ["/rooms", room + "/messages"] {
                #expect(try HTTPAnswer.get(node.ports.xmlRPC, target).status == 404)
            }
        }

        @Test(
            "on a closed cluster, a backend keeps a private room's users, and tokens name no room")
        func privateRoom() throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.environment["CLUSTER_KEY"] = Cluster.key
            node.environment["ACCESS"] = "closed"
            try cluster.start()
            func token(_ user: String, _ scopes: String...) throws -> String {
                AccessKeys.token(
                    issuer: "web", user: user, read: [], write: scopes.compactMap { Scope($0) },
                    expires: WallTime(milliseconds: WallTime.now.milliseconds + 600_000),
                    cluster: try EncryptionKey(hex: Cluster.key))
            }
            func send(
                _ token: String, _ method: String, _ target: String, _ body: String = ""
            ) throws -> HTTPAnswer {
                try sendRequest(method, node, target, body, "Authorization: Bearer \(token)\r\n")
            }
            let (backend, ann) = (try token("bot", "moderate*:"), try token("ann"))
            let eve = try token("eve", "room*:")
            let creation = #"{"room_name": "team", "private": true}"#
            #expect(try send(eve, "POST", "/rooms", creation).status == 403)
            let id = try #require(
                send(backend, "POST", "/rooms", creation).json["room_id"] as? String)
            let room = "/rooms/" + id
            let batch = """
                {"operations": [{"method": "PUT", "path": "\(room)/users/ann"},
                    {"method": "POST", "path": "\(room)/messages", "body": {"content": "welcome"}}]}
                """
            #expect(try send(eve, "POST", "/batch", batch).status == 403)
            #expect(try send(backend, "POST", "/batch", batch).status == 200)
            #expect(try send(eve, "GET", "/rooms").column("rooms", "room_name") == [])
            #expect(try send(eve, "GET", room + "/messages").outcome == "403 UNAUTHORIZED")
            #expect(try send(ann, "GET", "/rooms").column("rooms", "unread_count") == ["1"])
            let read = try send(ann, "PUT", room + "/read", #"{"sequence_number": 1}"#)
            #expect(read.json["unread_count"] as? Int == 0)

            let socket = try node.connect()
            _ = try socket.request("authenticate", ["token": ann], for: "authenticated")
            _ = try socket.request(
                "join_room", ["room_id": id, "username": "ann", "updates": true],
                for: "join_room_success")
            #expect(try send(ann, "GET", room + "/members").json["members"] as? [String] == ["ann"])
            #expect(try send(eve, "POST", "/users/ann/signals", #"{"name": "hi"}"#).status == 202)
            #expect(try socket.wait(for: "signal").text("username") == "eve")
            #expect(try send(backend, "DELETE", room + "/users/ann").status == 200)
            #expect(try socket.wait(for: "member_left").text("reason") == "Removed")
            #expect(try send(ann, "GET", room).status == 403)
        }
    }
}
