import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("presence")
    struct ClusterPresence {
        private static func singleNode(_ settings: [String: String]) throws -> Cluster {
            let cluster = try Cluster(1, starts: false)
            cluster.nodes[0].environment.merge(settings) { $1 }
            try cluster.start()
            return cluster
        }

        @Test(
            "an idle user is notified of its removal and can rejoin on the same connection", .long)
        func idle() throws {
            let cluster = try Self.singleNode(["INACTIVITY_TIMEOUT": "1", "CLEANUP_INTERVAL": "1"])
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let ann = try node.join(room, as: "ann")
            let event = try ann.wait(for: "member_left")
            #expect(event.text("username") == "ann" && event.text("room_id") == room)
            #expect(event.text("reason") == "Inactivity" && event.number("member_count") == 0)
            let refusal = try ann.request(
                "send_message", ["room_id": room, "username": "ann", "content": "x"],
                for: "message_error")
            #expect(refusal.text("error_code") == "NOT_MEMBER")
            let rejoined = try ann.request(
                "join_room", ["room_id": room, "username": "ann"], for: "join_room_success")
            #expect(rejoined.data["members"] as? [String] == ["ann"])
            #expect(node.errors == [])
        }

        @Test("a connection that does not answer pings is closed and leaves its rooms", .long)
        func silent() throws {
            let cluster = try Self.singleNode(["PING_INTERVAL": "1", "PING_TIMEOUT": "1"])
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            // The test does not read ann's socket from here on, so no ping is answered.
            let ann = try node.join(room, as: "ann")
            let bob = try node.join(room, as: "bob")
            let event = try bob.wait(for: "member_left")
            #expect(event.text("username") == "ann" && event.text("reason") == "User disconnected")
            #expect(
                try bob.request("list_rooms", [:], for: "rooms_list").number("total_count") == 1)
            #expect(try ann.waitForClose() != 1000)
        }

        @Test("a rate-limited client gets an error that says when to retry")
        func rate() throws {
            let cluster = try Self.singleNode(["RATE_LIMIT": "1", "RATE_BURST": "4"])
            let node = cluster.nodes[0]
            let socket = try node.connect()
            for _ in 0..<5 { socket.send("list_rooms") }
            let refusal = try socket.wait(for: "error")
            #expect(refusal.text("error_code") == "RATE_LIMITED")
            #expect(refusal.text("message").contains("try again in a second"))
            try eventually("requests are accepted again") {
                let answer = try socket.request("list_rooms", [:], for: "rooms_list", "error")
                return answer.type == "rooms_list"
            }
        }

        @Test("broadcasting a thousand departures to 200 users takes little memory", .long)
        func crowd() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let crowd = try node.connect()
            for number in 0..<1_000 {
                crowd.send("join_room", ["room_id": room, "username": "user \(number)"])
            }
            for _ in 0..<1_000 { _ = try crowd.wait(for: "join_room_success") }
            let others = try (0..<200).map { try node.join(room, as: "other \($0)") }
            let before = try #require(node.process?.memory("VmHWM"))
            crowd.close()
            for other in [others[0], others[199]] {
                let gone = try (0..<1_000).map { _ in
                    try other.wait(for: "member_left").text("username")
                }
                #expect(Set(gone).count == 1_000)
            }
            let after = try #require(node.process?.memory("VmHWM"))
            #expect(after - before < 15 << 20, "\(after - before) bytes more")
        }

        @Test("when a node dies, its users leave and a live node takes over its rooms", .long)
        func deadNode() throws {
            let cluster = try Cluster()
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let room = try first.createRoom()
            let ann = try first.join(room, as: "ann")
            let bob = try second.join(room, as: "bob")
            func admin() throws -> String? {
                let list = try bob.request("discover_rooms", [:], for: "global_rooms_list")
                return (list.data["rooms"] as? [[String: Any]])?.first?["admin_node"] as? String
            }
            #expect(try admin() == "node1")
            first.kill()
            #expect(try ann.waitForClose() == 1006)
            let event = try bob.wait(for: "member_left", within: 60)
            #expect(event.text("username") == "ann" && event.text("reason") == "Node unreachable")
            #expect(try admin() == "node2")
            try second.waitForLog("rooms taken over")
            #expect(!cluster.nodes[2].logged("rooms taken over"))
            try first.startAndServe()
            try eventually("node1 has its room again") { try admin() == "node1" }
        }

        @Test(
            "a rolling restart under load loses and duplicates nothing, and every client catches up",
            .long
        )
        func rollingRestart() throws {
            let cluster = try Cluster()
            let room = try cluster.nodes[0].createRoom()
            let clients = (0..<9).map {
                RoomClient("m\($0)", room, nodes: cluster.nodes, at: $0, window: 2)
            }
            var sentCount = 0
            var nextSend = Deadline(seconds: 0)
            /// Lets each client send up to 20 messages per second.
            func enqueueMessages() {
                guard nextSend.hasPassed else { return }
                nextSend = Deadline(seconds: 0.05)
                for client in clients where client.queue.isEmpty {
                    sentCount += 1
                    client.queue.append("\(client.name) says \(sentCount)")
                }
            }
            try RoomClient.run(clients, within: 30) {
                enqueueMessages()
                return clients.allSatisfy(\.isJoined) && sentCount > 50
            }
            for node in cluster.nodes {
                node.process?.signal(SIGTERM)
                try RoomClient.run(clients, within: 60) {
                    enqueueMessages()
                    return !node.isRunning
                }
                #expect(try node.waitForExit() == .exited(0))
                try node.start()
                try RoomClient.run(clients, within: 60) {
                    enqueueMessages()
                    return (try? HTTPAnswer.get(node.ports.http, "/ready"))?.status == 200
                }
                let last = sentCount
                try RoomClient.run(clients, within: 60) {
                    enqueueMessages()
                    return sentCount > last + 20
                }
            }
            try RoomClient.run(clients, within: 60) {
                clients.allSatisfy { $0.isDone && $0.lastSequence == sentCount }
            }
            #expect(clients.flatMap(\.faults) == [])
            #expect(clients.allSatisfy { $0.joins >= 2 })
            let received = clients[0].received
            #expect(clients.allSatisfy { $0.received == received })
            #expect(
                clients.flatMap(\.acknowledged).sorted { $0.sequence < $1.sequence } == received)
            #expect(Set(received.map(\.content)).count == sentCount)
            for node in cluster.nodes { #expect(node.errors == []) }
        }
    }
}
