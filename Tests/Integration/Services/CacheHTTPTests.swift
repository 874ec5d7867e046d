import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("cache and batches over HTTP")
    struct CacheHTTP {
        @Test(
            "a value written at one node is readable at all, with versions, conditions and expiry")
        func session() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            #expect(try sendRequest("GET", nodes[0], "/cache/item:999").status == 404)
            let written = try sendRequest(
                "POST", nodes[0], "/cache/item:999", #"{"data": "New cached value"}"#)
            #expect(written.status == 200 && written.json["status"] as? String == "data updated")
            #expect(written.json["new_data"] as? String == "New cached value")
            #expect(written.json["cache_state"] as? String == "M")
            let version = try #require(written.json["version"] as? Int)
            for node in nodes {
                let read = try sendRequest("GET", node, "/cache/item:999")
                #expect(read.json["data"] as? String == "New cached value")
                #expect(read.json["version"] as? Int == version)
                let local = try sendRequest("GET", node, "/cache/item:999?consistency=stale")
                #expect(local.json["source"] as? String == "cache (LRU)")
            }
            let stale = "If-Match: \"\(version - 1)\"\r\n"
            #expect(
                try sendRequest("POST", nodes[1], "/cache/item:999", #"{"data": 1}"#, stale).status
                    == 412)
            #expect(try sendRequest("DELETE", nodes[1], "/cache/item:999", "", stale).status == 412)
            #expect(
                try sendRequest("POST", nodes[1], "/cache/item:999", "{}").json["detail"] as? String
                    == "data is missing. It must be a JSON value.")
            #expect(try sendRequest("DELETE", nodes[2], "/cache/item:999").status == 200)
            #expect(try sendRequest("GET", nodes[0], "/cache/item:999").status == 404)
            _ = try sendRequest(
                "POST", nodes[0], "/cache/short?ttl=0.5", #"{"data": [1, {"a": null}]}"#)
            try eventually("the value expires") {
                try sendRequest("GET", nodes[1], "/cache/short").status == 404
            }
        }

        @Test("a read at any node sees the latest acknowledged write", .long)
        func coherent() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            // Nodes serve reads locally under a lease. They must stay fresh when the leader dies.
            let leader = try cluster.leader()
            var localReads = 0
            for number in 0..<600 {
                if number == 300 { leader.kill() }
                let running = nodes.filter { $0.isRunning }
                let writer = running[number % running.count]
                guard
                    try sendRequest("POST", writer, "/cache/k", "{\"data\": \(number)}").status
                        == 200
                else { continue }
                for reader in running {
                    let read = try sendRequest("GET", reader, "/cache/k")
                    guard read.status == 200 else { continue }
                    #expect(read.json["data"] as? Int == number)
                    if read.json["source"] as? String == "cache (LRU)" { localReads += 1 }
                }
            }
            #expect(localReads > 100)
        }

        @Test(
            "a worker renews, writes and acknowledges atomically, and a stale worker changes nothing"
        )
        func batch() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            func work(_ node: NodeProcess, token: String, receipt: String) throws -> HTTPAnswer {
                try sendRequest(
                    "POST", node, "/batch",
                    """
                    {"operations": [
                        {"method": "PUT", "path": "/lock/job?token=\(token)", "if_match": null},
                        {"method": "POST", "path": "/cache/result", "body": {"data": {"by": \(token)}}},
                        {"method": "POST", "path": "/queue/jobs/ack", "body": {"receipt": "\(receipt)"}}]}
                    """)
            }
            _ = try sendRequest("POST", nodes[0], "/queue/jobs", #"{"job": 1}"#)
            let early = try sendRequest("POST", nodes[0], "/lock/job?ttl=1")
            let taken = try sendRequest("GET", nodes[0], "/queue/jobs?visibility=60")
            let receipt = try #require(taken.json["receipt"] as? String)
            let late = try sendRequest("POST", nodes[1], "/lock/job?ttl=60&wait=20")
            let (old, new) = (
                try #require(early.json["token"] as? String),
                try #require(late.json["token"] as? String)
            )
            let refused = try work(nodes[2], token: old, receipt: receipt)
            #expect(refused.status == 409 && refused.json["operation"] as? Int == 0)
            #expect(try sendRequest("GET", nodes[0], "/cache/result").status == 404)
            let done = try work(nodes[2], token: new, receipt: receipt)
            #expect(done.status == 200 && (done.json["answers"] as? [Any])?.count == 3)
            #expect(
                try sendRequest("GET", nodes[1], "/cache/result").json["data"] as? [String: Int]
                    == ["by": Int(new)!])
            #expect(
                try sendRequest("GET", nodes[1], "/queue/jobs/stats").json["in_flight"] as? Int == 0
            )
            for body in [
                "{}", #"{"operations": []}"#,
                #"{"operations": [{"method": "GET", "path": "/cache/a"}]}"#,
                #"{"operations": [{"method": "POST", "path": "/lock/a?wait=5"}]}"#,
            ] {
                #expect(try sendRequest("POST", nodes[0], "/batch", body).status == 400)
            }
        }

        @Test("a request with an idempotency key is applied once, whichever nodes get the retries")
        func idempotency() throws {
            let cluster = try Cluster()
            let nodes = cluster.nodes
            let invalidKey = "Idempotency-Key: \u{FFFD}\r\n"
            #expect(
                try sendRequest("POST", cluster.nodes[0], "/queue/a", "{}", invalidKey).status
                    == 400)
            let key = "Idempotency-Key: order-17\r\n"
            let first = try sendRequest("POST", nodes[0], "/queue/orders", #"{"order": 17}"#, key)
            #expect(first.status == 200 && first.json["status"] as? String == "message produced")
            let again = try sendRequest("POST", nodes[1], "/queue/orders", #"{"order": 17}"#, key)
            #expect(again.json["id"] as? String == first.json["id"] as? String)
            #expect(
                try sendRequest("GET", nodes[2], "/queue/orders/stats").json["depth"] as? Int == 1)
            #expect(
                try sendRequest("POST", nodes[1], "/queue/orders", #"{"order": 18}"#, key).status
                    == 422)
            #expect(try sendRequest("POST", nodes[1], "/lock/a?wait=5", "", key).status == 400)
            // The outcome of a request that changed nothing is not remembered, so a retry may succeed.
            let lock = "Idempotency-Key: lock\r\n"
            let holder = try sendRequest("POST", nodes[0], "/lock/a?owner=ann")
            #expect(try sendRequest("POST", nodes[0], "/lock/a?owner=bob", "", lock).status == 423)
            _ = try sendRequest("DELETE", nodes[0], "/lock/a?token=\(holder.json["token"]!)")
            let taken = try sendRequest("POST", nodes[0], "/lock/a?owner=bob", "", lock)
            let repeated = try sendRequest("POST", nodes[2], "/lock/a?owner=bob", "", lock)
            #expect(taken.status == 200 && repeated.status == 200)
            #expect(repeated.json["token"] as? String == taken.json["token"] as? String)
            // A retry does not replay a grant that has ended.
            _ = try sendRequest("DELETE", nodes[0], "/lock/a?token=\(taken.json["token"]!)")
            let late = try sendRequest("POST", nodes[0], "/lock/a?owner=bob", "", lock)
            #expect(late.status == 409)
            #expect(
                late.json["detail"] as? String
                    == "a was granted, but the lease has already expired. Try again.")
        }

        @Test("service metrics are available as JSON and in the Prometheus format")
        func metrics() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            _ = try sendRequest("POST", node, "/cache/a", #"{"data": 1}"#)
            for _ in 0..<20 { _ = try sendRequest("GET", node, "/cache/a") }
            let metrics = try sendRequest("GET", node, "/metrics").json
            #expect((metrics["cache_hits"] as? Int ?? 0) > 0)
            #expect((metrics["cache_stats"] as? [String: Any])?["size"] as? Int == 1)
            let text = try sendRequest("GET", node, "/metrics", "", "Accept: text/plain\r\n")
            let lines = String(decoding: text.body, as: UTF8.self).split(separator: "\n")
            #expect(lines.contains("parley_service_items{service=\"cache\"} 1"))
            for line in lines where !line.hasPrefix("#") {
                #expect(line.split(separator: " ").count == 2 && line.hasPrefix("parley_"))
            }
        }
    }
}
