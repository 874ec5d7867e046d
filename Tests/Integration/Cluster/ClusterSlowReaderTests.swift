import Foundation
import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("slow readers", .long)
    struct ClusterSlowReader {
        @Test(
            "slow readers are dropped, other clients receive everything, and memory stays bounded")
        func slowReaders() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let slow = try (1...20).map {
                try node.join(room, as: "slow\($0)", receiveBuffer: 4_096)
            }
            let before = node.process?.memory("VmRSS") ?? 0
            let receivers = (1...3).map { RoomClient("receiver\($0)", room, nodes: [node]) }
            let sender = RoomClient("sender", room, nodes: [node], window: 64)
            // Short enough to be copied rather than shared: 20 MB per slow reader, 400 MB in total.
            let payload = String(repeating: "x", count: 1_500)
            sender.queue = (1...13_000).map { "message \($0) \(payload)" }
            try RoomClient.run([sender] + receivers, within: 120) {
                sender.isDone && ([sender] + receivers).allSatisfy { $0.lastSequence == 13_000 }
            }
            #expect(([sender] + receivers).flatMap(\.faults) == [])
            for receiver in receivers { #expect(receiver.received == sender.received) }
            #expect(receivers.map(\.joins) == [1, 1, 1])
            #expect(node.logged("slow client dropped with 1013"))
            // This comes first: the other clients no longer answer pings, and the node drops them too
            // if the wait below takes 45 seconds.
            try eventually("the slow readers have left the room") {
                try members(of: room, at: node)
                    == ["late", "receiver1", "receiver2", "receiver3", "sender"]
            }
            // The close frame follows the data in the socket buffers, unless the node has already
            // dropped the connection.
            let codes = try slow.map { client in
                // Enlarge the buffer: after a tiny one has been full for long, the kernel sends
                // only a few bytes per second.
                var size: Int32 = 1 << 20
                setsockopt(client.socket.descriptor, SOL_SOCKET, SO_RCVBUF, &size, 4)
                return try client.waitForClose(within: 60)
            }
            #expect(codes.allSatisfy { $0 == 1013 || $0 == 1006 }, "\(codes)")
            print("close codes of clients that did not read: \(codes)")
            let peak = node.process?.memory("VmHWM") ?? .max
            print(
                "memory with 20 clients that do not read:",
                "\(before >> 20) MiB before, peak \(peak >> 20) MiB"
            )
            // The limit allows 4 MiB per slow reader, plus the log and the history. It is far below
            // 400 MB.
            #expect(peak - before < 250 << 20)
            try node.expectService(in: room)
        }

        private func members(of room: String, at node: NodeProcess) throws -> [String] {
            let socket = try node.connect()
            defer { socket.close() }
            let answer = try socket.request(
                "join_room", ["room_id": room, "username": "late"], for: "join_room_success")
            return answer.data["members"] as? [String] ?? []
        }

        @Test("a client that sends requests and never reads is throttled or dropped")
        func requestsWithoutReading() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let room = try node.createRoom(String(repeating: "long-name-", count: 20))
            let greedy = try node.connect(receiveBuffer: 4_096)
            let request = WebSocketFrame.encoded(
                .text, Array(#"{"type":"list_rooms"}"#.utf8), mask: WebSocketMask(0x0102_0304))
            var isAccepted = true
            let deadline = Deadline(seconds: 60)
            while isAccepted, !deadline.hasPassed {
                for _ in 0..<500 where isAccepted {
                    isAccepted = greedy.socket.send(request, within: 2)
                }
            }
            #expect(!isAccepted)
            #expect((node.process?.memory("VmRSS") ?? .max) < 150 << 20)
            try node.expectService(in: room)
        }
    }
}
