import Foundation
import Glibc
import LiveCodecs
import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

/// Signs a token as an application backend would.
private func token(
    _ user: String? = nil, write: [String] = [], read: [String] = [], seconds: Int64 = 600,
    issuer: String = "web"
) throws -> String {
    AccessKeys.token(
        issuer: issuer, user: user, read: read.compactMap { Scope($0) },
        write: write.compactMap { Scope($0) },
        expires: WallTime(milliseconds: WallTime.now.milliseconds + seconds * 1_000),
        cluster: try EncryptionKey(hex: Cluster.key))
}

extension Live {
    @Suite("a closed cluster")
    struct AccessTests {
        private let cluster: Cluster

        init() throws {
            cluster = try Cluster(starts: false)
            for node in cluster.nodes {
                node.environment["CLUSTER_KEY"] = Cluster.key
                node.environment["ACCESS"] = "closed"
            }
            try cluster.start()
        }

        private func status(
            _ method: String, _ target: String, _ token: String? = nil, _ body: String = "",
            at node: Int = 0
        ) throws -> Int {
            let field = token.map { "Authorization: Bearer \($0)\r\n" } ?? ""
            return try sendRequest(method, cluster.nodes[node], target, body, field).status
        }

        @Test("an unauthenticated client learns only whether the node is healthy and ready")
        func unauthenticated() throws {
            for path in ["/health", "/ready", "/openapi.yaml", "/"] {
                #expect(try status("GET", path) == 200, "\(path)")
            }
            let closed = [
                ("GET", "/metrics"), ("GET", "/cluster"), ("GET", "/members"), ("GET", "/locks"),
                ("GET", "/cache/a"), ("GET", "/cache/a?consistency=stale"), ("GET", "/backup"),
                ("POST", "/lock/a"), ("POST", "/queue/a"), ("POST", "/batch"),
                ("POST", "/cluster/create"), ("POST", "/images"),
                ("GET", "/images"), ("GET", "/access/revoked"), ("GET", "/nothing"),
                ("GET", "/blocks"), ("POST", "/blocks/verify"), ("POST", "/blocks/give-up"),
            ]
            for (method, path) in closed {
                #expect(try status(method, path) == 401, "\(method) \(path)")
            }
            let greeting = try HTTPAnswer.get(cluster.nodes[0].ports.http, "/")
            #expect(greeting.json["peers"] == nil)
            let refused = try sendRequest("GET", cluster.nodes[0], "/locks")
            #expect(refused.field("WWW-Authenticate") == #"Bearer realm="parley""#)
            #expect(refused.field("Date") != nil)
        }

        @Test("each request is authorized by its own token")
        func requests() throws {
            #expect(try status("GET", "/metrics", token(read: ["node*:"])) == 200)
            #expect(try status("POST", "/lock/ab", token(write: ["lock*:a"])) == 200)
            #expect(try status("POST", "/lock/ab", token(write: ["lock:a"])) == 403)
            #expect(try status("GET", "/locks?after=a", token(write: ["lock*:a"])) == 403)
            #expect(try status("GET", "/locks", token(read: ["lock*:"])) == 200)
            #expect(
                try status("GET", "/cache/x?consistency=stale", token(write: ["lock*:"])) == 403)
            #expect(try status("GET", "/backup", token(write: ["node*:"])) == 403)
            #expect(try status("GET", "/backup", token(read: ["*"])) == 200)
            #expect(try status("DELETE", "/members/node3", token(read: ["*"])) == 403)
            #expect(try status("GET", "/lock/a", token(write: ["*"], seconds: -55)) == 200)
            #expect(try status("GET", "/lock/a", token(write: ["*"], seconds: -62)) == 401)
            let claims = #"{"iss":"web","exp":4102444800,"write":["*"]}"#
            func part(_ text: String) -> String {
                Base64.encode(Array(text.utf8)).filter { $0 != "=" }
            }
            let unsigned = part(#"{"alg":"none"}"#) + "." + part(claims) + "."
            #expect(try status("GET", "/lock/a", unsigned) == 401)
        }

        @Test("a batch has no effect if one of its operations is forbidden")
        func batches() throws {
            let batch =
                #"{"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}, "#
                + #"{"method": "POST", "path": "/cache/b", "body": {"data": 1}}]}"#
            #expect(try status("POST", "/batch", token(write: ["cache:a"]), batch) == 403)
            #expect(try status("GET", "/cache/a", token(read: ["*"])) == 404)
            #expect(try status("POST", "/batch", token(write: ["cache*:"]), batch) == 200)
        }

        @Test("callers do not share idempotency keys")
        func keys() throws {
            for user in ["ann", "ben"] {
                let field =
                    "Authorization: Bearer \(try token(user, write: ["cache:\(user)"]))\r\n"
                    + "Idempotency-Key: order-17\r\n"
                for _ in 0..<2 {
                    let answer = try sendRequest(
                        "POST", cluster.nodes[0], "/cache/\(user)", #"{"data": 1}"#, field)
                    #expect(answer.status == 200 && answer.field("ETag") != nil)
                }
            }
        }

        @Test(
            "any user can be revoked, whatever the name", .long,
            arguments: [
                ("bob ", "bob%20"), ("*", "%2A"), ("spiffe://a/b", "spiffe%3A%2F%2Fa%2Fb"),
            ])
        func unusualUsers(_ user: String, _ escaped: String) throws {
            let (access, admin) = (try token(user, read: ["*"]), try token(write: ["node*:"]))
            #expect(try status("GET", "/lock/a", access) == 200)
            #expect(try status("POST", "/access/revoked/web%2F\(escaped)", admin) == 200)
            #expect(try status("GET", "/lock/a", access) == 401)
        }

        @Test("an idempotency key in the body is also scoped to its caller")
        func keysInBodies() throws {
            let statuses = try ["ann", "ben", "ann"].map { user in
                try status(
                    "POST", "/lock/k", token(user, write: ["lock:k"]), #"{"idempotencyKey": "7"}"#)
            }
            #expect(statuses == [200, 423, 200])
            let field = "Authorization: Bearer \(try token(write: ["*"]))\r\n"
            let refusal = try sendRequest(
                "POST", cluster.nodes[0], "/lock/k", "",
                field + "Idempotency-Key: parley-slot/a/b\r\n")
            #expect(refusal.json["title"] as? String == "Invalid Idempotency-Key")
        }

        @Test("a reused connection does not keep the permissions of its previous caller")
        func proxies() throws {
            func request(_ path: String, _ token: String?, _ last: String = "") -> String {
                "GET \(path) HTTP/1.1\r\nHost: a\r\n\(last)"
                    + (token.map { "Authorization: Bearer \($0)\r\n" } ?? "") + "\r\n"
            }
            let answer = try HTTPAnswer.exchange(
                cluster.nodes[0].ports.http,
                request("/lock/a", token(read: ["*"])) + request("/lock/a", nil)
                    + request("/lock/a", token(read: ["*"]), "Connection: close\r\n"))
            let all = answer.head + String(decoding: answer.body, as: UTF8.self)
            let statuses = all.split(separator: "HTTP/1.1 ").map { $0.prefix(3) }
            #expect(statuses == ["200", "401", "200"])
        }

        @Test("every node rejects revoked tokens until the revocation is lifted")
        func revocations() throws {
            let admin = try token(write: ["node*:"], issuer: "ops")
            let ann = try token("ann", write: ["*"])
            #expect(try status("GET", "/lock/a", ann, at: 1) == 200)
            #expect(try status("POST", "/access/revoked/web%2Fann", admin) == 200)
            try eventually("node2 has applied the change") {
                try status("GET", "/lock/a", ann, at: 1) == 401
            }
            #expect(try status("GET", "/lock/a", token("ben", write: ["*"]), at: 1) == 200)
            #expect(try status("DELETE", "/access/revoked/web%2Fann", admin) == 200)
            try eventually("node2 has applied the change") {
                try status("GET", "/lock/a", ann, at: 1) == 200
            }
            #expect(try status("POST", "/access/revoked/web", admin) == 200)
            #expect(try status("GET", "/lock/a", ann) == 401)
        }

        @Test(
            "a query token must be short-lived and used for GET; an expired upload token gets 423")
        func queryTokens() throws {
            let short = try token(read: ["*"], seconds: 600)
            #expect(try status("GET", "/lock/a?access_token=\(short)") == 200)
            let long = try token(read: ["*"], seconds: 86_400)
            #expect(try status("GET", "/lock/a?access_token=\(long)") == 401)
            #expect(try status("POST", "/lock/a?access_token=\(try token(write: ["*"]))") == 401)
            let old = try token(write: ["*"], seconds: -100)
            let upload = try sendRequest(
                "HEAD", cluster.nodes[0], "/images/x", "",
                "Tus-Resumable: 1.0.0\r\nAuthorization: Bearer \(old)\r\n")
            #expect(upload.status == 423)
        }

        @Test("XML-RPC accepts the token as a Basic password")
        func calls() throws {
            let call =
                "<?xml version='1.0'?><methodCall><methodName>heartbeat</methodName><params/></methodCall>"
            func status(_ token: String?) throws -> Int {
                let pair = token.map { Base64.encode(Array("x:\($0)".utf8)) }
                let field = pair.map { "Authorization: Basic \($0)\r\n" } ?? ""
                return try HTTPAnswer.exchange(
                    cluster.nodes[0].ports.xmlRPC,
                    "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Type: text/xml\r\n"
                        + "\(field)Content-Length: \(call.utf8.count)\r\n\r\n\(call)"
                ).status
            }
            #expect(try status(nil) == 401)
            #expect(try status(token(write: ["room*:"])) == 403)
            #expect(try status(token(write: ["peer*:"])) == 200)
        }

        @Test("chat clients authenticate first, and can send only as the token's user")
        func chat() throws {
            let node = cluster.nodes[0]
            func connect(_ token: String) throws -> ChatSocket {
                let socket = try node.connect()
                let answer = try socket.request(
                    "authenticate", ["token": token], for: "authenticated", "authenticate_error")
                try #require(answer.type == "authenticated", "\(answer.data)")
                return socket
            }
            let anonymous = try node.connect()
            let refused = try anonymous.request(
                "create_room", ["room_name": "tea", "creator_id": "ann"], for: "room_created")
            #expect(refused.text("error_code") == "UNAUTHENTICATED")
            let bad = try anonymous.request(
                "authenticate", ["token": "a.b.c"], for: "authenticated", "authenticate_error")
            #expect(bad.text("error_code") == "UNAUTHENTICATED")

            let ann = try connect(token("ann", write: ["room:tea"]))
            let room = try ann.request(
                "create_room", ["room_name": "tea", "creator_id": "ann"], for: "room_created"
            ).text("room_id")
            // Join through another node, which may not know the room yet.
            let socket = try cluster.nodes[1].connect()
            _ = try socket.request(
                "authenticate", ["token": token("eve", write: ["room:tea"])], for: "authenticated")
            let joined = try socket.request(
                "join_room", ["room_id": room, "username": "eve"], for: "join_room_success",
                "join_room_error")
            #expect(joined.type == "join_room_success", "\(joined.data)")
            let other = try ann.request(
                "create_room", ["room_name": "other", "creator_id": "ann"], for: "room_created")
            #expect(other.text("error_code") == "UNAUTHORIZED")
            _ = try ann.request(
                "join_room", ["room_id": room, "username": "ann"], for: "join_room_success")
            let asBen = try ann.request(
                "send_message", ["room_id": room, "username": "ben", "content": "I am Ben"],
                for: "message_sent", "message_error")
            #expect(asBen.text("error_code") == "UNAUTHORIZED")
            // Ben may read only one room, and cannot discover the others.
            let ben = try connect(token("ben", read: ["room:coffee"]))
            let list = try ben.request("discover_rooms", [:], for: "global_rooms_list")
            #expect((list.data["rooms"] as? [Any])?.count == 0)
        }

        @Test(
            "a chat connection closes when its token expires, or if it never authenticates", .long)
        func expiry() throws {
            let node = cluster.nodes[0]
            let silent = try node.connect()
            let ann = try node.connect()
            _ = try ann.request(
                "authenticate", ["token": token("ann", seconds: -57)], for: "authenticated")
            #expect(try ann.waitForClose(within: 20) == 4401)
            #expect(try silent.waitForClose(within: 20) == 4401)
        }

        @Test("ACCESS=watch allows every request, and logs those that would be refused")
        func watch() throws {
            let other = try Cluster(1, starts: false)
            let node = other.nodes[0]
            node.environment["CLUSTER_KEY"] = Cluster.key
            node.environment["ACCESS"] = "watch"
            try node.startAndServe()
            #expect(try sendRequest("POST", node, "/lock/a").status == 200)
            try other.nodes[0].waitForLog("ACCESS=closed would refuse this")
        }

        @Test("the framed image protocol requires ENCRYPTION_KEY")
        func frames() throws {
            let node = cluster.nodes[0]
            node.environment["ENCRYPTION_KEY"] = nil
            try node.terminate()
            try node.startAndServe()
            let socket = try RawSocket(port: node.ports.tcp)
            socket.send([0, 0, 0, 20] + [UInt8](repeating: 1, count: 20))
            #expect(try socket.receiveAll() == [])
            try node.waitForLog("only with ENCRYPTION_KEY")
        }
    }
}
