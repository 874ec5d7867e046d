import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("bulks over HTTP")
    struct BulkHTTP {
        /// Sends a bulk, and returns the status and the body of each response.
        private func bulk(
            _ node: NodeProcess, _ operations: String...
        ) throws -> (statuses: [Int?], bodies: [[String: Any]]) {
            let body = "{\"operations\": [\(operations.joined(separator: ", "))]}"
            let response = try sendRequest("POST", node, "/bulk", body)
            let responses = try #require(response.json["responses"] as? [[String: Any]])
            return (
                responses.map { $0["status"] as? Int },
                responses.map { $0["body"] as? [String: Any] ?? [:] }
            )
        }

        @Test("each operation is answered as the separate request would be")
        func session() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let first = try bulk(
                nodes[0],
                #"{"method": "POST", "path": "/queue/q", "body": {"n": 1}, "idempotency_key": "k"}"#,
                #"{"method": "POST", "path": "/cache/a", "body": {"data": 1}, "if_match": 99}"#,
                #"{"method": "POST", "path": "/lock/l?wait=1"}"#,
                #"{"method": "POST", "path": "/lock/l"}"#,
                #"{"method": "DELETE", "path": "/members/node3"}"#,
                #"{"method": "POST", "path": "/queue/q/receive"}"#)
            try #require(first.statuses == [200, 412, 400, 200, 400, 200])
            let again = try sendRequest(
                "POST", nodes[1], "/queue/q", #"{"n": 1}"#, "Idempotency-Key: k\r\n")
            #expect(again.json["id"] as? String == first.bodies[0]["id"] as? String)
            #expect(first.bodies[5]["message"] as? [String: Int] == ["n": 1])

            let receipt = try #require(first.bodies[5]["receipt"] as? String)
            let write = #"{"method": "POST", "path": "/cache/a", "body": {"data": 2}}"#
            let second = try bulk(
                nodes[2],
                #"{"method": "POST", "path": "/queue/q/ack", "body": {"receipt": "\#(receipt)"}}"#,
                #"{"method": "POST", "path": "/batch", "body": {"operations": [\#(write)]}}"#,
                #"{"method": "POST", "path": "/queue/q/receive"}"#)
            #expect(second.statuses == [200, 200, 404])

            let reads = try bulk(
                nodes[1], #"{"method": "GET", "path": "/cache/a"}"#,
                #"{"method": "GET", "path": "/cache/b"}"#, #"{"method": "GET", "path": "/lock/l"}"#)
            try #require(reads.statuses == [200, 404, 200])
            #expect(reads.bodies[0]["data"] as? Int == 2)
            let index = try #require(
                try sendRequest("GET", nodes[1], "/lock/l").json["index"] as? Int)
            #expect(reads.bodies[2]["index"] as? Int == index)

            let foreign = try sendRequest(
                "POST", nodes[0], "/bulk", #"{"operations": [\#(write)]}"#,
                "Origin: https://other.example\r\n")
            #expect(foreign.status == 403)
        }

        @Test("messages can be published and read, but rooms are created separately")
        func chat() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let creation = #"{"room_name": "team", "creator_id": "ann"}"#
            let id = try #require(
                try sendRequest("POST", node, "/rooms", creation).json["room_id"] as? String)
            let publish = #"""
                {"method": "POST", "path": "/rooms/\#(id)/messages", "idempotency_key": "k",
                 "body": {"username": "ann", "content": "hello"}}
                """#
            let changes = try bulk(
                node, publish, publish,
                #"{"method": "POST", "path": "/rooms", "body": \#(creation)}"#,
                #"{"method": "DELETE", "path": "/rooms/\#(id)"}"#)
            #expect(changes.statuses == [201, 201, 400, 400])
            let reads = try bulk(node, #"{"method": "GET", "path": "/rooms/\#(id)/messages"}"#)
            #expect((reads.bodies.first?["messages"] as? [Any])?.count == 1)
            let lists = try bulk(
                node, #"{"method": "GET", "path": "/rooms?name=team"}"#,
                #"{"method": "GET", "path": "/rooms?limit=1"}"#)
            #expect(lists.statuses == [200, 400])
            let invalid = try bulk(
                node, #"{"method": "GET", "path": "/rooms/\#(id)/messages?limit=0"}"#)
            #expect(invalid.bodies.first?["error_code"] as? String == "INVALID_REQUEST")
        }
    }
}
