import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("entries and snapshots that are only on disk", .long)
    struct ClusterStorage {
        /// Stores a value of 900 kB under each key.
        private func store(_ keys: Range<Int>, letter: Character, at node: NodeProcess) throws {
            let value = #"{"data": "\#(String(repeating: letter, count: 900_000))"}"#
            for key in keys {
                try eventually("key \(key) is stored") {
                    try sendRequest("POST", node, "/cache/\(key)", value).status / 100 == 2
                }
            }
        }

        private func files(of node: NodeProcess, containing text: String) -> [String] {
            ["log-", "snapshot-"].flatMap { names(in: node.dataDirectory, prefix: $0) }.filter {
                contents(of: "\(node.dataDirectory)/\($0)").firstRange(of: Array(text.utf8)) != nil
            }
        }

        @Test("a follower and a backup get the entries that the leader no longer has in memory")
        func catchUp() throws {
            let cluster = try Cluster()
            let follower = try cluster.follower()
            follower.kill()
            let leader = try cluster.leader()
            try store(0..<16, letter: "a", at: leader)
            let metrics = try HTTPAnswer.get(leader.ports.http, "/metrics").json
            #expect(try #require(metrics["log_memory_bytes"] as? Int) < 10 * 900_000)
            #expect(try #require(metrics["disk_free_bytes"] as? Int) > 0)

            try follower.startAndServe()
            try cluster.waitUntilEqual()
            #expect(!follower.logged("snapshot installed"))
            var backup = Backup()
            try eventually("no election is in progress") {
                let answer = try sendRequest("GET", leader, "/backup")
                guard answer.status != 503 else { return false }
                try backup.add(sections: answer.body)
                return true
            }
            #expect(try backup.state().services.state(of: Cache.self)?.count == 16)
        }

        @Test("a backup does not depend on the log, which may be damaged")
        func backupBesideDamagedLog() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            try store(0..<12, letter: "a", at: node)
            try write([0x62], to: "\(node.dataDirectory)/\(DataFile.logName(1))", at: 500_000)
            var backup = Backup()
            try backup.add(sections: try sendRequest("GET", node, "/backup").body)
            #expect(try backup.state().services.state(of: Cache.self)?.count == 12)
        }

        @Test("a follower with a large state loads the leader's snapshot in place of it")
        func reload() throws {
            let cluster = try Cluster(starts: false)
            for node in cluster.nodes { node.environment["STATE_LIMIT"] = "128M" }
            try cluster.start()
            try store(0..<76, letter: "a", at: try cluster.leader())
            try cluster.waitUntilEqual()
            let follower = try cluster.follower()
            let others = cluster.others(than: follower)
            let writer = others[0]
            follower.process?.signal(SIGSTOP)
            // A leader keeps its log for a follower that is still responding. Either may lead.
            try eventually("the links are down") {
                others.allSatisfy {
                    ($0.status?["connected"] as? [String])?.contains(follower.name) == false
                }
            }
            // Until the others have compacted the first of these.
            try store(0..<8, letter: "b", at: writer)
            let missed = try #require(writer.statusValue("applied_index"))
            try eventually("snapshots are taken", within: 120) {
                try store(8..<12, letter: "b", at: writer)
                return others.allSatisfy { $0.statusValue("snapshot_index") ?? 0 >= missed }
            }

            follower.process?.signal(SIGCONT)
            try follower.waitForLog("loads it from disk", within: 60)
            try follower.waitUntilReady()
            try cluster.waitUntilEqual()
            #expect(follower.isRunning)
            try eventually("the older snapshots are deleted") {
                names(in: follower.dataDirectory, prefix: "snapshot-").count == 1
            }
        }

        @Test("a deleted message disappears from the disk, at the latest after a restart")
        func purge() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            func publishAndDelete(_ text: String) throws {
                let path = "/rooms/\(room)/messages"
                let body = #"{"username": "ann", "content": "\#(text)"}"#
                let answer = try sendRequest("POST", node, path, body)
                let number = try #require(answer.json["sequence_number"] as? Int)
                #expect(files(of: node, containing: text) != [])
                #expect(
                    try sendRequest("DELETE", node, "\(path)/\(number)?username=ann").status == 200)
            }
            try publishAndDelete("first secret")
            try eventually("the text is gone") { files(of: node, containing: "first secret") == [] }

            // The next purge is not due for half an hour.
            try publishAndDelete("second secret")
            node.kill()
            try node.startAndServe()
            try eventually("the text is gone") {
                files(of: node, containing: "second secret") == []
            }
        }
    }
}
