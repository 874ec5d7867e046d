import Protocols
import SimCodecs
import SimNet
import Testing

@testable import SimModels
@testable import SimWorld
@testable import SimulationSupport

@Suite("Limits and refusals that a checker must allow")
struct BoundAlarmTests {
    @Test(
        "pending bytes may exceed their limit by one request, if a client has sent it",
        arguments: [1, 200])
    func largeRequest(operations: Int) {
        var net = NodeNet.newest(3) { $0.limits.pendingBytes = 512 }
        let leader = net.leader
        let client = net.connectClient(leader)
        // One operation is large because of its value, and 200 are because of their overhead.
        let value = [UInt8](repeating: UInt8(ascii: "1"), count: operations == 1 ? 100_000 : 1)
        let put = ServiceMessage.cache("a", .put(value, ifVersion: nil, life: nil))
        let bulk = Bulk([Bulk.Item](repeating: .message(put), count: operations))
        let event = NodeEvent.request(client, .service(ServiceMessage(bulk), request: nil))
        net.step(leader, event)

        let stepped = net[leader]
        var checker = MemoryChecker()
        func passes() -> Bool {
            withUnsafePointer(to: stepped) { (try? checker.check(NodeID(leader), $0)) != nil }
        }
        let passesWithoutRequest = passes()
        checker.willStep(event)
        let results = [passesWithoutRequest, passes()]
        #expect(results == [false, true])
    }

    @Test("a deletion that a token forbids is read as unauthorized, and as no other error")
    func forbiddenDeletion() throws {
        let codecs = try #require(chatCodecs)
        let room = UniqueID(high: 1, low: 1)
        func failure(_ error: RequestError) -> ServerMessage {
            .chat(.deletionFailed(room: room, transaction: nil, error, reason: nil))
        }
        let read = codecs.decodeMessage(codecs.encodeMessage(failure(.forbidden)))
        #expect(read?.normalized == failure(.forbidden).normalized)
        #expect(read?.normalized != failure(.invalidState).normalized)
    }

    @Test("a leave that a token forbids is read as unauthorized")
    func forbiddenLeave() throws {
        let codecs = try #require(chatCodecs)
        let sent = ServerMessage.chat(.leaveFailed(room: UniqueID(high: 1, low: 1), .forbidden))
        let read = codecs.decodeMessage(codecs.encodeMessage(sent))
        #expect(read?.normalized == sent.normalized)
    }

    @Test("only a wait that spans a disturbance may time out", arguments: [1, 11])
    func waitAcrossElection(arrival: Int64) {
        let stepped = NodeNet.newest(1)[1]
        var checker = CalmChecker(CalmChecker.Bounds())
        checker.disturbed(until: .zero + .seconds(10), isDisturbedIndefinitely: false)
        func passes(_ event: NodeEvent, _ effects: [NodeEffect], at seconds: Int64) -> Bool {
            let now = Instant.zero + .seconds(seconds)
            return withUnsafePointer(to: stepped) {
                (try? checker.stepped(
                    NodeID(1), NodeRef(pointer: $0), event, effects, before: nil, localTime: now,
                    at: now))
                    != nil
            }
        }
        let client = ConnectionID(slot: 1, generation: 1)
        let options = AcquireOptions(
            owner: "", isShared: false, lease: .seconds(9), wait: .seconds(9))
        let acquire = ServiceMessage(Locks.self, "door", command: .acquire(options))
        let timeout = ServerMessage.serviceFailed(
            service: Locks.number, key: "door", .outcomeUnknown)
        let results = [
            passes(.request(client, .service(acquire, request: nil)), [], at: arrival),
            passes(.tick, [.reply(client, timeout)], at: 20),
        ]
        #expect(results == [true, arrival == 1])
    }

    @Test("a calm closed node may refuse a burst of requests near its state limit")
    func burstNearStateLimit() throws {
        let scenario = try Scenario.parse(
            """
            nodes 1
            seed 20104290
            for 8s
            clients 0 1 2 3 9 11
            settling 1s
            cramped 8192
            operations 16
            tokens yes
            """)
        var world = scenario.world()
        #expect(world.run().verdict == .held)

        // Neither tokens nor a small limit alone excuse the refusal.
        for option in ["tokens yes", "cramped 8192"] {
            let bounds = try Scenario.parse(option).options.calm
            #expect(!bounds.allowedErrors.contains(.overloaded))
        }
    }
}
