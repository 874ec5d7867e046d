import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("queues over HTTP")
    struct QueueHTTP {
        @Test("a message is produced, consumed and acknowledged, each at a different node")
        func basicUsage() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let sent = try sendRequest(
                "POST", nodes[0], "/queue/test-queue", #"{"data": "Hello World"}"#)
            #expect(sent.status == 200)
            #expect(sent.json["status"] as? String == "message produced")
            #expect((sent.json["node"] as? String)?.hasPrefix("node") == true)
            #expect(try sendRequest("HEAD", nodes[1], "/queue/test-queue").status == 200)
            let taken = try sendRequest("GET", nodes[1], "/queue/test-queue")
            #expect(taken.json["status"] as? String == "message consumed")
            #expect(taken.json["message"] as? [String: String] == ["data": "Hello World"])
            #expect(taken.json["deliveries"] as? Int == 1)
            let empty = try sendRequest("GET", nodes[2], "/queue/test-queue")
            #expect(empty.status == 404 && empty.json["detail"] as? String == "Queue is empty")
            let token = try #require(taken.json["ack_token"] as? String)
            #expect(try sendRequest("POST", nodes[2], "/queue/ack/\(token)").status == 200)
            #expect(try sendRequest("POST", nodes[2], "/queue/ack/\(token)").status == 409)
            // Clients may percent-encode the token again, which must not change it.
            let name = pathSegment("orders: ~50% (eu)")
            _ = try sendRequest("POST", nodes[0], "/queue/\(name)", "{}")
            let order =
                try sendRequest("GET", nodes[1], "/queue/\(name)").json["ack_token"] as? String
            let encoded = pathSegment(try #require(order))
            #expect(encoded == order)
            #expect(try sendRequest("POST", nodes[2], "/queue/ack/\(encoded)").status == 200)
            #expect(try sendRequest("POST", nodes[0], "/queue/a", "[1]").status == 400)
            #expect(try sendRequest("POST", nodes[0], "/queue/a?priority=11", "{}").status == 400)
            #expect(try sendRequest("POST", nodes[0], "/queue/a/ack", "{}").status == 400)
            #expect(try sendRequest("PUT", nodes[0], "/queue/a").status == 405)
            // A parameter that the node would not read in that position is an error.
            for (path, body) in [
                ("/queue/a/ack", #"{"receipt": "8-9", "delay": 60}"#),
                ("/queue/a/receive", #"{"invisible": 60}"#), ("/lock/a", "ttl=3600"),
                ("/cache/a", #"{"data": 1, "expires_at": 60}"#),
            ] {
                #expect(try sendRequest("POST", nodes[0], path, body).status == 400, "\(path)")
            }
            // A DELETE that names one message must not purge the whole queue.
            #expect(
                try sendRequest("DELETE", nodes[0], "/queue/a", #"{"receipt": "8-9"}"#).status
                    == 400)
            let routes = try sendRequest("GET", nodes[0], "/openapi.yaml")
            #expect(String(decoding: routes.body, as: UTF8.self).contains("/queue/{name}/ack:"))
        }

        @Test(
            "across a leader's death, a schedule has one job per due time and groups keep order",
            .long)
        func schedulesAndGroups() throws {
            let cluster = try Cluster()
            let leader = try cluster.leader()
            let node = cluster.others(than: leader)[0]
            let schedule = "/queue/ticks/schedules/second"
            try eventually("the schedule is defined") {
                try sendRequest("PUT", node, schedule, #"{"data": {}, "every": 1}"#).status == 200
            }
            for number in 0..<6 {
                let path = "/queue/orders?group=\(number % 2)"
                #expect(try sendRequest("POST", node, path, "{\"n\": \(number)}").status == 200)
            }
            func runs() throws -> Int {
                try sendRequest("GET", node, schedule).json["runs"] as? Int ?? 0
            }
            func receive() throws -> [[String: Any]] {
                let answer = try sendRequest("GET", node, "/queue/orders?max=10&visibility=600")
                return answer.json["messages"] as? [[String: Any]] ?? []
            }
            var held = try receive()
            try eventually("the first leader runs the schedule") { try runs() > 0 }
            let before = try runs()
            leader.kill()
            try eventually("the next leader runs the schedule") { try runs() > before + 3 }

            #expect(try receive().isEmpty)
            for expected in [[0, 1], [2, 3], [4, 5]] {
                #expect(held.map { ($0["message"] as? [String: Int])?["n"] } == expected)
                for receipt in held.compactMap({ $0["receipt"] as? String }) {
                    let body = "{\"receipt\": \"\(receipt)\"}"
                    #expect(try sendRequest("POST", node, "/queue/orders/ack", body).status == 200)
                }
                held = try receive()
            }

            // Changing the timing stops the runs, and keeps their counts.
            let last = try sendRequest(
                "PUT", node, schedule, #"{"data": {}, "cron": "0 0 29 2 *"}"#)
            let page = try sendRequest("GET", node, "/queue/ticks/messages?limit=100").json
            let times = (page["messages"] as? [[String: Any]] ?? []).compactMap {
                CivilTime.parse($0["scheduled_at"] as? String ?? "")?.milliseconds
            }
            try #require(times.count == last.json["runs"] as? Int)
            #expect(zip(times, times.dropFirst()).allSatisfy(<))
            let dueTimes = Int(times[times.count - 1] - times[0]) / 1_000 + 1
            #expect(dueTimes - times.count == last.json["skipped"] as? Int)
        }

        @Test("a waiting consumer gets 504 when its node is cut off, and the next one 503", .long)
        func leaderless() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let socket = try RawSocket(port: nodes[0].ports.http)
            // The second request is pipelined behind the first. Its response closes the connection.
            for fields in ["Host: localhost", "Host: localhost\r\nConnection: close"] {
                socket.send(Array("GET /queue/jobs?wait=600 HTTP/1.1\r\n\(fields)\r\n\r\n".utf8))
            }
            try eventually("the worker waits") {
                try sendRequest("GET", nodes[1], "/queue/jobs/stats").json["waiting_consumers"]
                    as? Int == 1
            }
            for node in nodes[1...] { node.kill() }
            let answer = String(decoding: try socket.receiveAll(within: 60), as: UTF8.self)
            #expect(answer.hasPrefix("HTTP/1.1 504"), "\(answer)")
            #expect(answer.contains("HTTP/1.1 503"), "\(answer)")
        }

        @Test("unacknowledged messages are redelivered, and none is lost when the leader dies")
        func workers() throws {
            let cluster = try Cluster()
            let leader = try cluster.leader()
            let others = cluster.others(than: leader)
            for number in 0..<20 {
                let sent = try sendRequest("POST", others[0], "/queue/jobs", "{\"job\": \(number)}")
                #expect(sent.status == 200)
            }
            #expect(
                try sendRequest("GET", others[0], "/queue/jobs?visibility=2&max=5").status == 200)
            leader.kill()
            var jobs: Set<Int> = []
            try eventually("all jobs are done") {
                let taken = try sendRequest(
                    "POST", others[1], "/queue/jobs/receive?wait=5&visibility=20")
                if let job = taken.json["message"] as? [String: Int],
                    let receipt = taken.json["receipt"] as? String,
                    try sendRequest(
                        "POST", others[0], "/queue/jobs/ack", "{\"receipt\": \"\(receipt)\"}"
                    ).status == 200
                {
                    jobs.insert(job["job"] ?? -1)
                }
                return jobs == Set(0..<20)
            }
            let left = try sendRequest("GET", others[0], "/queue/jobs/stats")
            #expect(left.json["depth"] as? Int == 0 && left.json["in_flight"] as? Int == 0)
        }
    }
}
