import Protocols
import Testing

@testable import SimulationSupport

extension NodeNet {
    /// Lets a follower get the leader's heartbeats, but no entries.
    fileprivate mutating func starve(_ id: UInt32, for milliseconds: Int) {
        for _ in 0..<milliseconds / 50 {
            now = now + .milliseconds(50)
            tickDue()
            while !inFlight.isEmpty {
                let envelope = inFlight.removeFirst()
                if envelope.to == id, case .raft(let message) = envelope.message,
                    case .append = message.body
                {
                    continue
                }
                step(envelope.to, .peer(NodeID(envelope.from), envelope.message))
                tickDue()
            }
        }
    }

    /// Returns the seconds that the follower then takes to be ready again.
    fileprivate mutating func fallBehindAndRecover(_ id: UInt32) -> Int {
        let write = ServiceMessage.cache("k", .put(Array("1".utf8), ifVersion: nil, life: nil))
        let client = connectClient(id)
        step(id, .request(client, .service(write, request: nil)))
        starve(id, for: 2_500)
        #expect(self[id].isReady)
        starve(id, for: 2_000)
        #expect(self[id].notReady == .behind && self[leader].isReady)
        step(id, .request(client, .service(write, request: nil)))
        #expect(
            received(id, client)
                == [.reply(.serviceFailed(service: Cache.number, key: "k", .unavailable))])
        var seconds = 0
        while !self[id].isReady, seconds < 60 {
            run(1_000, by: 50)
            seconds += 1
        }
        return seconds
    }
}

@Suite("Readiness")
struct ReadinessTests {
    @Test("a follower is out before a request times out, and for longer after a relapse")
    func behind() {
        var net = NodeNet.ready(3)
        let id = net.followers[0]
        #expect((5...7).contains(net.fallBehindAndRecover(id)))
        #expect(net.marks.contains(.fellBehind))
        #expect((10...12).contains(net.fallBehindAndRecover(id)))
    }

    @Test("a full disk takes its node out only while a majority has space", arguments: [1, 2, 3])
    func fullDisks(count: Int) {
        var net = NodeNet.ready(3)
        let nodes = net.followers + [net.leader]
        for (position, id) in nodes.enumerated() {
            net.step(
                id, .diskUsage(DiskUsage(capacity: 1 << 30, free: position < count ? 0 : 1 << 30)))
            net.deliver()
        }
        #expect(nodes.map { net[$0].isReady } == [count > 1, true, true])
    }
}
