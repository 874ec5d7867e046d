import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("shutdown and restart")
    struct ClusterRestart {
        @Test("on SIGTERM a node closes its clients with 1012 and exits with 0, and they fail over")
        func drain() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let leader = try cluster.leader()
            let others = cluster.others(than: leader)
            // An idle HTTP connection must not delay shutdown.
            let idle = try RawSocket(port: leader.ports.http)
            let witness = try leader.join(room, as: "witness")
            let sender = RoomClient("sender", room, nodes: [leader] + others)
            let receiver = RoomClient("receiver", room, nodes: others)
            sender.queue = (1...200).map { "message \($0)" }
            let both = [sender, receiver]
            try RoomClient.run(both, within: 30) {
                receiver.isJoined && sender.acknowledged.count >= 50
            }
            leader.process?.signal(SIGTERM)
            try RoomClient.run(both, within: 60) {
                sender.isDone && both.allSatisfy { $0.lastSequence >= 200 }
            }
            #expect(try leader.waitForExit() == .exited(0))
            #expect(try witness.waitForClose() == 1012)
            #expect(both.flatMap(\.faults) == [])
            #expect(receiver.received == sender.received)
            #expect(sender.acknowledged.sorted { $0.sequence < $1.sequence } == sender.received)
            #expect(leader.logged("draining"))
            #expect(leader.errors == [])
            idle.close()
        }

        @Test(
            "members that are stopped one after another all exit with 0", .long,
            arguments: [SIGTERM, SIGINT])
        func stopAll(signal: Int32) throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let sent = try cluster.nodes[1].sendMessage("before", in: room)
            for node in cluster.nodes { #expect(try node.terminate(signal) == .exited(0)) }
            try cluster.start()
            #expect(try cluster.nodes[2].history(of: room, through: sent.sequence) == [sent])
            for node in cluster.nodes { #expect(node.errors == []) }
        }

        @Test("SIGINT and a second SIGTERM both exit immediately with 0")
        func interrupt() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            #expect(try node.terminate(SIGINT) == .exited(0))
            try node.startAndServe()
            node.process?.signal(SIGTERM)
            node.process?.signal(SIGTERM)
            #expect(try node.waitForExit() == .exited(0))
        }

        @Test("a follower that missed messages catches up from the log")
        func catchUpFromLog() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let follower = try cluster.follower()
            try cluster.others(than: follower)[0].sendMessage("first", in: room)
            follower.kill()
            let sender = RoomClient(
                "sender", room, nodes: cluster.others(than: follower), window: 32)
            sender.queue = (1...500).map { "message \($0)" }
            try RoomClient.run([sender], within: 60) { sender.isDone && sender.lastSequence == 501 }
            sender.leave()
            try follower.startAndServe()
            try cluster.waitUntilEqual()
            #expect(!follower.logged("snapshot installed"))
            #expect(try follower.history(of: room, through: 501) == sender.received)
        }

        @Test("a follower that is behind the compacted log catches up from a snapshot", .long)
        func catchUpBySnapshot() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let follower = try cluster.follower()
            try cluster.others(than: follower)[0].sendMessage("first", in: room)
            follower.kill()
            let others = cluster.others(than: follower)
            // 2,000 messages of 4,900 four-byte characters are 39 MB, above the snapshot threshold
            // of 32 MiB.
            let payload = String(repeating: "😀", count: 4_900)
            let sender = RoomClient("sender", room, nodes: others, window: 16)
            sender.queue = (1...2_000).map { "message \($0) \(payload)" }
            try RoomClient.run([sender], within: 120) {
                sender.isDone && sender.lastSequence == 2_001
            }
            #expect(sender.faults == [])
            sender.leave()
            for node in others { try node.waitForLog("snapshot taken") }
            try follower.startAndServe()
            try follower.waitForLog("snapshot installed")
            try cluster.waitUntilEqual()
            #expect(try follower.history(of: room, through: 2_001) == sender.received)
            // The node must be able to restart from the installed snapshot.
            follower.kill()
            try follower.startAndServe()
            try cluster.waitUntilEqual()
        }
    }
}
