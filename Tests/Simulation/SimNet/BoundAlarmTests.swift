import Protocols
import SimCodecs
import SimNet
import Testing

@testable import SimChecks
@testable import SimWorld
@testable import SimulationSupport

@Suite("Limits and refusals that a checker must allow")
struct BoundAlarmTests {
    @Test(
        "pending bytes may exceed their limit by one request, if a client has sent it",
        arguments: [1, 200])
    func largeRequest(operations: Int) {
        var net = NodeNet.ready(3) { $0.limits.pendingBytes = 512 }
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
            (try? checker.check(NodeID(leader), stepped)) != nil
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
}
