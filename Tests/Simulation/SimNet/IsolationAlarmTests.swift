import Protocols
import SimNet
import Testing

@testable import SimChecks
@testable import SimKit
@testable import SimulationSupport

@Suite("Refusals of a modest caller")
struct IsolationAlarmTests {
    @Test("a refusal in a bulk is judged by the disk at that time, and not at the bulk's answer")
    func lateAnswer() throws {
        var net = NodeNet.closed(1)
        let client = net.connectClient(1)
        let access = Access(
            issuer: "web", user: SimUsers.modestUser, expires: WallTime(milliseconds: .max),
            write: ["*"].compactMap(Scope.init))
        let bulk = Bulk([
            .message(.cache("a", .put([UInt8(ascii: "1")], ifVersion: nil, life: nil))),
            .message(.cache("b", .remove(ifVersion: nil))),
        ])
        var checker = IsolationChecker()
        let events: [NodeEvent] = [
            .access(client, access, lasts: true),
            .diskUsage(DiskUsage(capacity: 1 << 30, free: 1 << 25)),
            .request(client, .service(ServiceMessage(bulk), request: nil)),
        ]
        net.slowDisk = 1
        for event in events {
            checker.willStep(NodeID(1), event)
            net.step(1, event)
        }
        func passes(_ checker: inout IsolationChecker, _ effects: [NodeEffect]) -> Bool {
            (try? checker.stepped(NodeID(1), net[1], effects)) != nil
        }
        // This one misses the step of the refusal, so it knows of no excuse.
        var unaware = checker
        let passesRefusal = passes(&checker, [])

        net.step(1, .diskUsage(DiskUsage(capacity: 1 << 40, free: 1 << 40)))
        net.finishWrites()
        net.run(50)
        let replies = net.received(1, client).compactMap { received -> NodeEffect? in
            if case .reply(let message) = received { .reply(client, message) } else { nil }
        }
        let results = [passesRefusal, passes(&checker, replies), passes(&unaware, replies)]
        #expect(results == [true, true, false])
    }
}
