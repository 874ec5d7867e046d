import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("chat on three nodes")
    struct ClusterChat {
        /// 30 receivers and 3 senders, spread over the nodes.
        private func makeClients(_ cluster: Cluster, _ room: String, messages: Int) -> [RoomClient]
        {
            let receivers = (0..<30).map {
                RoomClient("receiver\($0)", room, nodes: cluster.nodes, at: $0 % 3)
            }
            let senders = (0..<3).map { index in
                let sender = RoomClient("sender\(index)", room, nodes: cluster.nodes, at: index)
                sender.queue = (0..<messages).map { "message \($0) of sender\(index)" }
                return sender
            }
            return senders + receivers
        }

        @Test(
            "every acknowledged message arrives once, in the same order, and survives kill -9"
        )
        func killedLeader() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let each = 300
            let clients = makeClients(cluster, room, messages: each)
            let senders = clients.prefix(3)
            var acknowledged: [RoomMessage] { senders.flatMap(\.acknowledged) }

            try RoomClient.run(clients, within: 60) {
                clients.allSatisfy(\.isJoined) && acknowledged.count >= each / 2
            }
            let leader = try cluster.leader()
            let before = acknowledged.count
            #expect(before < 3 * each, "the leader must die during the load")
            leader.kill()
            try RoomClient.run(clients, within: 60) { acknowledged.count >= before + each / 2 }
            try leader.start()
            try RoomClient.run(clients, within: 120) {
                senders.allSatisfy(\.isDone) && clients.allSatisfy { $0.lastSequence >= 3 * each }
            }

            #expect(clients.flatMap(\.faults) == [])
            let order = clients[3].received
            #expect(order.map(\.sequence) == Array(1...3 * each))
            #expect(Set(order.map(\.content)).count == 3 * each)
            for client in clients {
                #expect(client.received == order, "\(client.name) received a different order")
            }
            #expect(acknowledged.sorted { $0.sequence < $1.sequence } == order)
            #expect(clients.map(\.joins).reduce(0, +) >= clients.count + 10)

            cluster.killAll()
            try cluster.start()
            for node in cluster.nodes {
                #expect(try node.history(of: room, through: 3 * each) == order)
            }
            try cluster.waitUntilEqual()
        }

        @Test("the next message is acknowledged after kill -9 of the leader", .long)
        func failover() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            var times: [Double] = []
            for round in 1...3 {
                let leader = try cluster.leader()
                let survivor = cluster.others(than: leader)[round % 2]
                let sender = RoomClient("sender", room, nodes: [survivor])
                sender.queue = ["before \(round)"]
                try RoomClient.run([sender], within: 30) { sender.isDone }
                leader.kill()
                let start = Deadline.now
                sender.queue = ["after \(round)"]
                try RoomClient.run([sender], within: 15) { sender.isDone }
                times.append(Double(Deadline.now - start) / 1e6)
                #expect(sender.faults == [])
                sender.leave()
                try leader.startAndServe()
            }
            let formatted = times.sorted().map { "\(Int($0)) ms" }
            print("failover, kill -9 of the leader to the next acknowledged message: \(formatted)")
        }
    }
}
