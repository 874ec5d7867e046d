import Foundation
import Glibc
import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import LiveServer

extension Live {
    @Suite("clients on several threads")
    struct Threads {
        private func node(threads: Int) throws -> Cluster {
            let cluster = try Cluster(1, starts: false)
            cluster.nodes[0].environment["THREADS"] = "\(threads)"
            try cluster.start()
            return cluster
        }

        @Test("the default thread count leaves one core for the node and is at most eight")
        func defaultCount() {
            #expect([1, 2, 3, 4, 9, 64].map(NodeSettings.threads) == [1, 1, 2, 3, 8, 8])
        }

        @Test(
            "all users get the same messages, and /metrics sums all threads", .long,
            arguments: [1, 4])
        func room(threads: Int) throws {
            let cluster = try node(threads: threads)
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let clients = (1...9).map { RoomClient("member\($0)", room, nodes: [node], window: 16) }
            for client in clients { client.queue = (1...200).map { "message \($0)" } }
            try RoomClient.run(clients, within: 60) {
                clients.allSatisfy { $0.isDone && $0.lastSequence == 1_800 }
            }
            #expect(clients.flatMap(\.faults) == [])
            for client in clients { #expect(client.received == clients[0].received) }
            let metrics = try HTTPAnswer.get(node.ports.http, "/metrics").json
            #expect(metrics["connections_total"] as? Int == 10)
            #expect(metrics["client_requests_total"] as? Int == 1 + 9 + 1_800)
            #expect(try node.terminate() == .exited(0))
        }

        @Test(
            "a sender gets the acknowledgement before the broadcast of its message", .long,
            arguments: [1, 4])
        func order(threads: Int) throws {
            let cluster = try node(threads: threads)
            let room = try cluster.nodes[0].createRoom()
            let senders = try ["ann", "ben"].map { ($0, try cluster.nodes[0].join(room, as: $0)) }
            for number in 1...100 {
                for (user, socket) in senders {
                    socket.send(
                        "send_message", ["room_id": room, "username": user, "content": "\(number)"])
                }
            }
            for (user, socket) in senders {
                var (sent, received) = (0, 0)
                while received < 200 {
                    let message = try socket.take(["message_sent", "new_message"], within: 20)
                    #expect(message.number("sequence_number") == received + 1)
                    if message.type == "message_sent" {
                        sent = received + 1
                    } else {
                        received += 1
                        #expect((message.text("username") == user) == (sent == received))
                    }
                }
            }
        }

        @Test(
            "large unread responses do not pile up between the threads", .long, arguments: [1, 4])
        func unreadResponses(threads: Int) throws {
            let cluster = try node(threads: threads)
            let node = cluster.nodes[0]
            let value = "{\"data\": \"\(String(repeating: "x", count: 500_000))\"}"
            try eventually("the value is written") {
                try sendRequest("POST", node, "/cache/large", value).status == 200
            }
            // The responses add up to 1 GB.
            var text: [UInt8] = []
            ChatJSON.encode(.service(.cached("large"), request: nil), into: &text)
            let request = WebSocketFrame.encoded(.text, text, mask: WebSocketMask(0x0102_0304))
            let greedy = try node.connect(receiveBuffer: 4_096)
            greedy.send(Array(repeatElement(request, count: 2_000).joined()))
            try eventually("the client is dropped", within: 90) {
                (try? HTTPAnswer.get(node.ports.http, "/metrics"))?.json["connections"] as? Int == 1
            }
            greedy.socket.close()
            #expect((node.process?.memory("VmHWM") ?? .max) < 250 << 20)
            #expect(try sendRequest("GET", node, "/cache/large").status == 200)
        }

        @Test("requests sent before a half-close are all answered", .long, arguments: [1, 4])
        func halfClosed(threads: Int) throws {
            let cluster = try node(threads: threads)
            for _ in 1...20 {
                let socket = try RawSocket(port: cluster.nodes[0].ports.http)
                let request = "GET /health HTTP/1.1\r\nHost: a\r\n\r\n"
                socket.send(Array(String(repeating: request, count: 5).utf8))
                socket.endSending()
                let answers = String(decoding: try socket.receiveAll(), as: UTF8.self)
                #expect(answers.ranges(of: "HTTP/1.1 200").count == 5)
            }
        }

        @Test("errors arrive in request order", .long, arguments: [1, 4])
        func refusals(threads: Int) throws {
            let cluster = try node(threads: threads)
            let room = try cluster.nodes[0].createRoom()
            let socket = try cluster.nodes[0].join(room, as: "ann")
            let empty =
                #"{"type":"send_message","data":{"room_id":"\#(room)","username":"ann","content":""}}"#
            socket.send(
                [empty, "nonsense", empty].flatMap {
                    WebSocketFrame.encoded(.text, Array($0.utf8), mask: WebSocketMask(1))
                })
            let types = try (1...3).map { _ in try socket.wait(for: "message_error", "error").type }
            #expect(types == ["message_error", "error", "message_error"])
        }

        @Test("clients cannot take the descriptors that the threads need")
        func descriptors() throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.environment["THREADS"] = "24"
            node.openFiles = 400
            try cluster.start()
            let sockets = try (1...400).map { _ in try RawSocket(port: node.ports.http) }
            try node.waitForLog("connections are refused")
            // Once the last connection is refused, the number of open descriptors is stable.
            #expect(try sockets.last?.receiveAll() == [])
            let open = try FileManager.default.contentsOfDirectory(
                atPath: "/proc/\(node.process!.id)/fd")
            #expect(open.count < 400 - 32)
            for socket in sockets { socket.close() }
        }

        @Test("a starting node is healthy but not ready, and then releases the port")
        func starting() throws {
            let port = NodeProcess.Ports().http
            let settings = try NodeSettings(
                arguments: [], environment: ["BIND": "127.0.0.1", "PORT": "\(port)"])
            let starting = StartupServer(settings)
            try eventually("it answers") { (try? HTTPAnswer.get(port, "/health"))?.status == 200 }
            for path in ["/ready", "/cache/page"] {
                let answer = try HTTPAnswer.get(port, path, retries: false)
                #expect(answer.status == 503 && answer.field("Retry-After") == "1")
            }
            starting.stop()
            #expect((try? HTTPAnswer.get(port, "/health")) == nil)
        }
    }
}
