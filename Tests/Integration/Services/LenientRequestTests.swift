import Foundation
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Requests as people and their programs really write them, which is not always as documented.
    @Suite("lenient request parsing")
    struct LenientRequests {
        private func send(
            _ request: String, _ node: NodeProcess, _ body: String = "",
            _ fields: [String: String] = [:]
        ) throws -> HTTPAnswer {
            let lines = fields.map { "\($0.key): \($0.value)\r\n" }.joined()
            return try HTTPAnswer.exchange(
                node.ports.http,
                "\(request) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\(lines)"
                    + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)")
        }

        private func detail(_ answer: HTTPAnswer) -> String {
            answer.json["detail"] as? String ?? "\(answer.status)"
        }

        @Test("a condition is honored in any spelling, and refused where it is not supported")
        func conditions() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            #expect(try send("POST /cache/a", node, #"{"data": "old"}"#).status == 200)
            #expect(try send("PUT /registers/a", node, #"{"value": "old"}"#).status == 200)
            for name in ["ifNoneMatch", "If-None-Match", "IF_NONE_MATCH", "if none match"] {
                let body = #"{"data": "new", "\#(name)": "*"}"#
                #expect(try send("POST /cache/a", node, body).status == 412, "\(name)")
                let operation =
                    #"{"method": "post", "path": "/cache/a", "body": {"data": "new"}, "\#(name)": "*"}"#
                let batch = try send("POST /batch", node, #"{"operations": [\#(operation)]}"#)
                #expect(batch.status == 409, "\(name): \(detail(batch))")
            }
            for name in ["ifMatch", "expected_version", "if-version", "version"] {
                let body = #"{"value": "new", "\#(name)": 7}"#
                #expect(try send("PUT /registers/a", node, body).status == 412, "\(name)")
            }
            for name in ["revision", "unless_changed", "expiresAt", "only_if_newer"] {
                let answer = try send(
                    "PUT /registers/a", node, #"{"value": "new", "\#(name)": 7}"#)
                #expect(answer.status == 400 && detail(answer).contains(name), "\(name)")
            }
            let queue = #"{"method": "POST", "path": "/queue/q", "body": {"a": 1}, "if_match": 3}"#
            #expect(try send("POST /batch", node, #"{"operations": [\#(queue)]}"#).status == 400)
            #expect(try send("POST /queue/q", node, "{}", ["If-Match": "\"3\""]).status == 400)
            #expect(try send("GET /cache/a", node).json["data"] as? String == "old")
            #expect(try send("GET /registers/a", node).json["value"] as? String == "old")
            // A client may post a response back unchanged. That writes the value, unless it has
            // changed in the meantime.
            for path in ["POST /cache/a", "PUT /registers/a"] {
                let read = try send("GET \(path.split(separator: " ")[1])", node)
                let body = String(decoding: read.body, as: UTF8.self)
                #expect(try send(path, node, body).status == 200)
                #expect(try send(path, node, body).status == 412)
            }
        }

        @Test(
            "null is stored as data and means absent elsewhere, and an operation may have any headers"
        )
        func harmless() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            for body in [
                #"{"data": null, "ttl": 60}"#,
                #"{"data": null, "author": null, "if_match": null}"#,
            ] {
                let answer = try send("POST /cache/none", node, body)
                #expect(answer.status == 200, "\(detail(answer))")
            }
            #expect(try send("PUT /registers/a", node, #"{"worth": "x"}"#).status == 400)
            let fields = #"{"If-Match": "\"9999\"", "Accept": "*/*"}"#
            let operation =
                #"{"method": "POST", "path": "/cache/none", "body": {"data": 2}, "headers": \#(fields)}"#
            let batch = try send("POST /batch", node, #"{"operations": [\#(operation)]}"#)
            #expect(batch.status == 409, "\(detail(batch))")
        }

        @Test("TTLs and owners are accepted in the query, in a JSON body and in a form")
        func parameters() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            for (name, value) in [("expires_in", "0.3"), ("TTL", "0.3"), ("ttlSeconds", "\"0.3\"")]
            {
                let key = "/cache/\(name)"
                let written = try send("POST \(key)", node, #"{"data": 1, "\#(name)": \#(value)}"#)
                #expect(written.status == 200, "\(name): \(detail(written))")
                try eventually("the value expires") { try send("GET \(key)", node).status == 404 }
            }
            let form = ["Content-Type": "application/x-www-form-urlencoded"]
            let lock = try send("POST /lock/a", node, "ttl=500&owner=ann+b", form)
            #expect(lock.json["owner"] as? String == "ann b", "\(detail(lock))")
            #expect(lock.json["expires_in"] as? Double ?? 0 > 400)
            let token = try #require(lock.json["token"] as? String)
            #expect(try send("DELETE /lock/a", node, #"{"token": "\#(token)"}"#).status == 200)
            #expect(try send("POST /lock/a?ttl=5&TTL=6", node).status == 400)
            #expect(try send("POST /lock/a?ttl=5", node, #"{"ttl": 6}"#).status == 400)
            #expect(try send("POST /lock/a", node, #"{"sharde": true}"#).status == 400)
        }

        @Test("the fields of a response that is sent back are ignored, and listed")
        func ignored() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let body = #"{"key": "a", "data": 1, "cache_state": "S"}"#
            let value = try send("POST /cache/a", node, body)
            #expect(value.json["ignored"] as? [String] == ["key", "cache_state"])
            let batch = try send(
                "POST /batch", node,
                #"{"operations": [{"method": "POST", "path": "/cache/a", "body": \#(body)}]}"#)
            #expect((batch.json["ignored"] as? [String])?.first == "operations[0].key")
            #expect(try send("POST /cache/a", node, #"{"data": 1}"#).json["ignored"] == nil)
            // The fields of a queue message are payload, and are not checked.
            let message = #"{"ttl": 5, "version": 1, "data": {}}"#
            #expect(try send("POST /queue/q", node, message).json["ignored"] == nil)
            #expect((try send("GET /queue/q", node).json["message"] as? [String: Any])?.count == 3)
        }

        @Test("WebSocket messages are parsed with the same leniency")
        func webSocket() throws {
            let cluster = try Cluster(1)
            let client = try cluster.nodes[0].connect()
            let created = try client.request(
                "create_room", ["roomName": "tea", "creator-id": "ann"],
                for: "room_created")
            let room = try #require(created.data["room_id"] as? String)
            let joined = try client.request(
                "join_room", ["RoomID": room, "USERNAME": "ann"], for: "join_room_success")
            #expect(joined.data["ignored"] == nil)
            let fields = [
                "room_id": room, "username": "ann", "content": "hello", "timestamp": "17",
            ]
            let refused = try client.request(
                "send_message", fields.merging(["expires_in": "60"]) { $1 }, for: "message_error")
            #expect((refused.data["error"] as? String)?.contains("expires_in") == true)
            let sent = try client.request(
                "send_message", fields.merging(["clientMessageId": "a"]) { $1 },
                for: "message_sent")
            #expect(sent.data["client_message_id"] as? String == "a")
            #expect(sent.data["ignored"] as? [String] == ["timestamp"])
            client.send(
                text: Array(
                    #"{"type": "join_room", "room_id": "\#(room)", "username": "ann"}"#
                        .utf8))
            let flat = try client.take(["join_room_success"], within: 10)
            #expect(flat.data["room_id"] as? String == room)
        }

        @Test("numbers of any size are returned exactly as they were sent")
        func numbers() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let numbers =
                "[1.10,12345678901234567.89,1e400,-1E-400,123456789012345678901234567890,-0.0,1E+2]"
            func text(_ answer: HTTPAnswer) -> String {
                String(decoding: answer.body, as: UTF8.self)
            }
            let value = #"{"data": {"list": \#(numbers), "text": "a \" , ] 1.0"}}"#
            #expect(text(try send("POST /cache/a", node, value)).contains(numbers))
            #expect(text(try send("GET /cache/a", node)).contains(numbers))
            let operations = ["/cache/b", "/queue/q"].map {
                #"{"method": "POST", "path": "\#($0)", "body": \#(value)}"#
            }
            let batch = #"{"operations": [\#(operations.joined(separator: ", "))]}"#
            #expect(try send("POST /batch", node, batch).status == 200)
            #expect(text(try send("GET /cache/b", node)).contains(numbers))
            #expect(text(try send("GET /queue/q", node)).contains(numbers))
        }

        @Test("the error for an invalid body names the cause")
        func reasons() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            for (body, reason) in [
                (#"{"a": 007}"#, "007"), (#"{"a": +1}"#, "plus"), (#"{"a": .5}"#, "digit"),
                (#"{"a": 1,}"#, "comma"), (#"{'a': 1}"#, "double quotes"), (#"{"a": NaN}"#, "NaN"),
                (#"{"a": 12ab}"#, "12ab"), (#"{"a": "b"#, "does not end"), (#"{"a" 1}"#, "colon"),
                (#"{"a": 1} {}"#, "after the value"), (#"{"a": [1 2]}"#, "missing before 2"),
                (#"{"a": "C:\data"}"#, "backslash"), ("a=1&b=2", "form"), ("", "empty"),
                ("{\"a\": \"x\ny\"}", "control"), (#"{"a": 1"#, "bracket"),
            ] {
                let type = body == "a=1&b=2" ? "application/x-www-form-urlencoded" : "text/plain"
                let answer = try send("POST /queue/q", node, body, ["Content-Type": type])
                #expect(answer.status == 400)
                #expect(detail(answer).contains(reason), "\(body): \(detail(answer))")
            }
            for coding in ["gzip", "br", "identity, deflate"] {
                let answer = try send("POST /queue/q", node, "{}", ["Content-Encoding": coding])
                #expect(answer.status == 415 && answer.field("Accept-Encoding") == "identity")
            }
            #expect(
                try send("POST /queue/q", node, "{}", ["Content-Encoding": "identity"]).status
                    == 200)
            // Windows programs often prepend a byte order mark.
            #expect(try send("POST /queue/q", node, "\u{FEFF}{\"a\": 1}").status == 200)
            for (request, path) in [
                ("GET /lock/shop/till", "/lock/shop%2Ftill"),
                ("POST /queue/eu/jobs/ack", "/queue/eu%2Fjobs/ack"),
                ("PUT /registers/a/b/", "/registers/a%2Fb%2F"),
            ] {
                let answer = try send(request, node)
                #expect(answer.status == 404 && detail(answer).contains(path), "\(detail(answer))")
            }
        }

        @Test("the error for a batch with too many operations or locks gives their number")
        func longBatches() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            func batch(_ count: Int, _ path: String) throws -> HTTPAnswer {
                let operations = (0..<count).map {
                    #"{"method": "POST", "path": "\#(path)\#($0)", "body": {"data": 1}}"#
                }
                let text = operations.joined(separator: ",")
                return try send("POST /batch", node, #"{"operations": [\#(text)]}"#)
            }
            #expect(try batch(64, "/cache/a").status == 200)
            #expect(detail(try batch(65, "/cache/a")).contains("has 65"))
            func locks(_ count: Int) throws -> HTTPAnswer {
                let operations = (0..<count).map {
                    #"{"method": "POST", "path": "/lock/\#(count)-\#($0)"}"#
                }
                let text = operations.joined(separator: ",")
                return try send("POST /batch", node, #"{"operations": [\#(text)]}"#)
            }
            #expect(try locks(8).status == 200)
            #expect(detail(try locks(9)).contains("9 do"))
        }

        @Test(
            "every response has a Date header, and a requested wait does not count as latency",
            .long)
        func datesAndTimes() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let format = DateFormatter()
            format.locale = Locale(identifier: "en_US_POSIX")
            format.timeZone = TimeZone(identifier: "GMT")
            format.dateFormat = "EEE, dd MMM yyyy HH:mm:ss 'GMT'"
            for request in [
                "GET /health", "GET /nothing", "GET /cache/a", "POST /cache/a", "BREW /",
            ] {
                let answer = try send(request, node)
                let date = answer.field("Date").flatMap(format.date)
                #expect(abs(date?.timeIntervalSinceNow ?? 99) < 10, "\(request): \(answer.head)")
                #expect(answer.head.ranges(of: "Date: ").count == 1)
            }
            #expect(try send("GET /queue/q?wait=1", node).status == 404)
            let times = try send("GET /metrics", node).json["request_seconds"] as? [String: Any]
            #expect(times?["count"] as? Int == 1 && times?["sum"] as? Double ?? 9 < 0.9)
        }
    }
}
