import Foundation
import Glibc
import LiveLoop
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport
@testable import LiveServer

extension Live {
    @Suite("many connections", .long)
    struct Idle {
        @Test("an idle connection costs less than 12 KiB, as measured by parley-bench idle")
        func memory() throws {
            let cluster = try Cluster(1)
            let node = cluster.nodes[0]
            let (end, text) = try runToEnd(
                try program("parley-bench"),
                [
                    "idle", "--node", "127.0.0.1:\(node.ports.webSocket)", "--connections", "600",
                    "--seconds", "1", "--probes", "20", "--rooms", "20", "--deflate", "--pid",
                    "\(try #require(node.process).id)",
                ], within: 120)
            #expect(end == .exited(0), "\(text)")
            let last = text.split(separator: "\n").last.map(String.init) ?? ""
            let found = try JSONSerialization.jsonObject(with: Data(last.utf8))
            let report = try #require(found as? [String: Any])
            #expect(report["ok"] as? Bool == true)
            #expect(report["connections"] as? Int == 600)
            #expect(try #require(report["user_anonymous_bytes"] as? Int) < 12 << 10)
        }

        @Test("clients get only a share of the file descriptors, so the node never runs out")
        func fewDescriptors() throws {
            let cluster = try Cluster(1, starts: false)
            let node = cluster.nodes[0]
            node.openFiles = 150
            try cluster.start()
            #expect(node.logged("few files may be open"))
            let room = try node.createRoom()
            let member = try node.join(room, as: "member")
            var idleSockets: [RawSocket] = []
            for _ in 0..<200 { idleSockets.append(try RawSocket(port: node.ports.webSocket)) }
            try node.waitForLog("connections are refused")
            // HTTP clients and established chat connections are still served.
            #expect(try HTTPAnswer.get(node.ports.http, "/ready").status == 200)
            member.send("send_message", ["room_id": room, "username": "member", "content": "on"])
            #expect(try member.wait(for: "new_message").text("content") == "on")
            let metrics = try HTTPAnswer.get(node.ports.http, "/metrics").json
            #expect(try #require(metrics["connections_refused_total"] as? Int) >= 200 - 75)
            idleSockets = []
            try eventually("the node has capacity again") {
                (try? node.expectService(in: room)) != nil
            }
        }
    }

    @Suite("admission")
    struct AdmissionTests {
        @Test("the node reserves 128 descriptors, or half of them if there are few")
        func maximum() {
            let usual = DescriptorLimit(descriptors: 20_000)
            #expect(usual.maximum(.webSocket) == 19_872)
            #expect(usual.maximum(.http) == 19_936)
            let few = DescriptorLimit(descriptors: 100)
            #expect(few.maximum(.webSocket) == 50)
            #expect(few.maximum(.http) == 75)
        }

        @Test("refusals are counted, and logged at most every ten seconds")
        func refusalLogging() {
            var lines = LogRateLimiter()
            let counts = [0, 1, 9_999, 10_000, 10_001, 30_000].map {
                lines.admit("refused", Instant.zero + Interval.milliseconds($0))?.count
            }
            #expect(counts == [1, nil, nil, 4, nil, 6])
        }
    }
}
