import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Reads the copies of the queues in a real Redis, as another program would.
    @Suite("queue copies in Redis", .long)
    struct RedisCopy {
        private let directory = TemporaryDirectory()
        private let port = FreePorts.take(1)[0]

        private func startRedis() throws -> ChildProcess {
            try ChildProcess(
                "/usr/bin/redis-server",
                [
                    "--port", "\(port)", "--bind", "127.0.0.1", "--dir", directory.path,
                    "--requirepass", "secret", "--save", "", "--appendonly", "no",
                ], environment: [:], output: directory.path + "/redis.log")
        }

        /// The lines that redis-cli prints.
        private func redis(_ arguments: String...) throws -> [String] {
            let arguments = ["-p", "\(port)", "-a", "secret", "--no-auth-warning"] + arguments
            return try runToEnd("/usr/bin/redis-cli", arguments).text.split(separator: "\n")
                .map(String.init)
        }

        @Test("a node with an open Redis connection exits with 0 when it is stopped")
        func stops() throws {
            // The kernel accepts the connection, but nothing ever responds.
            let listener = try FreePorts.listen(on: port)
            defer { close(listener) }
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.environment["REDIS_HOST"] = "127.0.0.1"
            node.environment["REDIS_PORT"] = "\(port)"
            try cluster.start()
            let connection = accept(listener, nil, nil)
            defer { close(connection) }
            #expect(try node.terminate() == .exited(0))
            #expect(!node.logged("queues are copied to Redis"))
        }

        @Test(
            "keys of other programs stay as they are, and the lists of the previous release go on",
            .enabled(if: access("/usr/bin/redis-server", X_OK) == 0))
        func foreignKeys() throws {
            let server = try startRedis()
            defer { server.kill() }
            try eventually("Redis answers") { try redis("PING") == ["PONG"] }
            _ = try redis("LPUSH", "list", "theirs")
            _ = try redis("SET", "string", "theirs")
            _ = try redis("LPUSH", "previous", "outdated")
            _ = try redis("SADD", "parley:queues", "previous", "string")
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.environment["REDIS_HOST"] = "127.0.0.1"
            node.environment["REDIS_PORT"] = "\(port)"
            node.environment["REDIS_PASSWORD"] = "secret"
            try cluster.start()
            func send(_ body: String, to names: String...) throws {
                for name in names {
                    #expect(try sendRequest("POST", node, "/queue/\(name)", body).status == 200)
                }
            }
            func waitForList(_ name: String, _ list: [String]) throws {
                try eventually("\(name) is \(list)") {
                    try redis("LRANGE", name, "0", "-1") == list
                }
            }
            let (one, two) = (#"{"n":1}"#, #"{"n":2}"#)
            // A new cluster begins at an older version, at which recorded names are trusted.
            try eventually("the version is raised") {
                try HTTPAnswer.get(node.ports.http, "/cluster").json["cluster_version"] as? Int
                    == Int(NodeConfiguration.newestVersion)
            }
            try send(one, to: "list", "string", "previous", "shared", "replaced")
            for name in ["previous", "shared", "replaced"] { try waitForList(name, [one]) }
            _ = try redis("LPUSH", "shared", "theirs")
            _ = try redis("LSET", "replaced", "0", "theirs")
            try send(two, to: "list", "string", "previous", "shared", "replaced")
            try waitForList("previous", [two, one])
            try eventually("four keys are left alone\n\(cluster.logTails)") {
                try HTTPAnswer.get(node.ports.http, "/metrics").json["redis_foreign_keys"] as? Int
                    == 4
            }
            #expect(try redis("GET", "string") == ["theirs"])
            #expect(try redis("LRANGE", "list", "0", "-1") == ["theirs"])
            #expect(try redis("LRANGE", "replaced", "0", "-1") == ["theirs"])
            #expect(try redis("LRANGE", "shared", "0", "-1") == ["theirs", one])
            #expect(try redis("SMEMBERS", "parley:queues") == ["previous"])
            try node.waitForLog("another program uses its key")

            // A job in the middle of a list is removed by its index.
            let middle = try sendRequest("POST", node, "/queue/previous", one).json["id"] as? String
            try send(two, to: "previous")
            try waitForList("previous", [two, one, two, one])
            _ = try sendRequest("DELETE", node, "/queue/previous/messages/\(middle ?? "")")
            try waitForList("previous", [two, two, one])
        }

        @Test(
            "each queue is copied to a list, even after Redis and a node are killed",
            .enabled(
                if: access("/usr/bin/redis-server", X_OK) == 0,
                "redis-server is not installed: make test-all installs it"))
        func follows() throws {
            let cluster = try Cluster(starts: false)
            for node in cluster.nodes {
                node.environment["REDIS_HOST"] = "127.0.0.1"
                node.environment["REDIS_PORT"] = "\(port)"
                node.environment["REDIS_PASSWORD"] = "secret"
            }
            try cluster.start()
            let nodes = cluster.nodes
            try nodes[0].waitForLog("the queues are not copied to Redis")
            var server = try startRedis()
            try nodes[0].waitForLog("queues are copied to Redis")
            let names = (0..<6).map { "jobs\($0)" }
            func send(_ number: Int, from index: Int) throws {
                for name in names {
                    let answer = try sendRequest(
                        "POST", nodes[index], "/queue/\(name)", "{\"n\": \(number)}")
                    #expect(answer.status == 200)
                }
            }
            func waitForCopy(_ numbers: [Int]) throws {
                for name in names {
                    let expected = numbers.reversed().map { "{\"n\": \($0)}" }
                    try eventually("\(name) is \(expected)\n\(cluster.logTails)") {
                        try redis("LRANGE", name, "0", "-1") == expected
                    }
                }
            }
            for number in 1...3 { try send(number, from: number - 1) }
            try waitForCopy([1, 2, 3])
            for name in names {
                #expect(try sendRequest("GET", nodes[0], "/queue/\(name)?ack=auto").status == 200)
            }
            try waitForCopy([2, 3])

            // Clients never wait for Redis. It catches up on missed changes later.
            server.kill()
            try send(4, from: 0)
            server = try startRedis()
            try waitForCopy([2, 3, 4])

            // The other nodes take over the queues of a dead node, and copy them.
            nodes[1].kill()
            try send(5, from: 0)
            try waitForCopy([2, 3, 4, 5])

            // After a failover the old master refuses writes. The node reconnects until a server accepts them.
            _ = try redis("REPLICAOF", "127.0.0.1", "1")
            try send(6, from: 0)
            try eventually("the refusal is logged\n\(cluster.logTails)") {
                nodes.contains { $0.logged("READONLY") }
            }
            _ = try redis("REPLICAOF", "NO", "ONE")
            try waitForCopy([2, 3, 4, 5, 6])
            let metrics = try HTTPAnswer.get(nodes[0].ports.http, "/metrics").json
            #expect(metrics["redis_connected"] as? Int == 1)
            #expect(metrics["redis_copy_age_seconds"] as? Int ?? 99 < 5)
            server.kill()
        }
    }
}
