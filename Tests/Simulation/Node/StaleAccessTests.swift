import Protocols
import Testing

@testable import SimulationSupport

/// Decisions that a node makes with an old state or an old clock.
@Suite struct StaleAccessTests {
    private let put = ServiceMessage(Registers.self, "a", command: .set(value: []))

    @Test("a restarted node does not execute what a revoked caller sent before the replay")
    func revokedBeforeReplay() {
        var net = NodeNet.closed()
        net.storeSnapshot(of: 1)
        let admin = net.connectUser("admin", write: ["*"])
        let revoke = ServiceMessage(Revocations.self, "web/eve", command: .revoke)
        #expect(net.error(of: revoke, admin) == nil)
        net.isolate(1)
        net.restart(1)
        let (eve, ann) = (
            net.connectUser("eve", write: ["*"]), net.connectUser("ann", write: ["*"])
        )
        for connection in [eve, ann] {
            net.step(1, .request(connection, .service(put, request: nil)))
        }
        #expect(net.received(1, eve) == [])
        net.heal()
        net.connectAll()
        net.run(3_000)
        let refusal = ServerMessage.serviceFailed(service: Registers.number, key: "a", .unavailable)
        #expect(net.received(1, eve) == [.reply(refusal)])
        #expect(net.received(1, ann).count == 1 && net.received(1, ann) != [.reply(refusal)])
    }

    @Test("a jump of the wall clock does not shorten the time to authenticate")
    func jumpBeforeAuthentication() {
        var net = NodeNet.closed(1)
        let connection = net.connectClient(1)
        net.step(1, .access(connection, nil, lasts: true))
        net.step(1, .wallClock(WallTime(milliseconds: NodeNet.wallStart * 2)))
        #expect(net.received(1, connection) == [])
    }

    /// With 500, the clock goes back by less than the second that counts as a jump.
    @Test(
        "a wait ends with a token that the wall clock has made valid again",
        arguments: [500, 2_000])
    func revivedToken(setback: Int64) {
        var net = NodeNet.closed(1)
        let (connection, start) = (net.connectClient(1), net.wall.milliseconds)
        let token = Access(
            issuer: "web",
            expires: WallTime(milliseconds: start - Access.leeway.milliseconds + 100),
            write: ["*"].compactMap(Scope.init))
        net.step(1, .access(connection, token, lasts: false))
        net.run(200)
        net.step(1, .wallClock(WallTime(milliseconds: start - setback)))
        var options = ReceiveOptions()
        options.wait = .seconds(50)
        let receive = ClientRequest.service(.queue("a", .receive(options)), request: nil)
        #expect(net.send(1, connection, receive, for: setback) == [])
        net.run(200)
        #expect(
            net.received(1, connection)
                == [.reply(.serviceFailed(service: Queues.number, key: "a", .unauthenticated))])
        let cause = net.explanations.last?.cause
        #expect(cause?.text == "The token has expired; get a new one.")
    }

    @Test("between steps, a node judges a token by its last reading of the wall clock")
    func expiryBetweenSteps() {
        var net = NodeNet.closed(1)
        net.run(100)
        net.step(1, .wallClock(WallTime(milliseconds: 5_060_001)))
        let token = Access(
            issuer: "web", expires: WallTime(milliseconds: 5_000_000),
            read: ["*"].compactMap(Scope.init))
        #expect(net.nodes[0].refusal(of: .cached("a"), by: token) == .unauthenticated)
    }
}
