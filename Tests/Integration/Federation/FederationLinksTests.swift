import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols
import Testing

@testable import IntegrationSupport
@testable import LiveServer

/// A mock XML-RPC server that runs on the test's loop.
final class MockPeer {
    enum Behavior {
        case answers(RPCReply)
        /// Accepts calls and never answers.
        case hangs
        /// Sends these bytes and closes.
        case sendsRaw(String)
        /// Answers the first call on each connection, and closes it on the second.
        case closesOnSecondCall(RPCReply)
    }

    var behavior: Behavior
    private(set) var accepted = 0
    private(set) var requests: [HTTPRequest] = []
    private var listener: Listener?
    var port: UInt16 { listener?.port ?? 0 }

    init(_ loop: Loop, _ behavior: Behavior) throws {
        self.behavior = behavior
        listener = try Listener.listen(loop: loop, host: "127.0.0.1", port: 0) { [unowned self] in
            accepted += 1
            $0.start(Connection(self))
        }
    }

    func close() {
        listener?.close()
        listener = nil
    }

    private final class Connection: StreamHandler {
        let peer: MockPeer
        var parser = HTTP1Parser()
        var count = 0

        init(_ peer: MockPeer) { self.peer = peer }

        func stream(_ stream: Stream, received bytes: UnsafeRawBufferPointer) {
            parser.feed(Array(bytes))
            while case .request(let request)? = try? parser.next() {
                peer.requests.append(request)
                count += 1
                answer(stream)
            }
        }

        private func answer(_ stream: Stream) {
            func send(_ reply: RPCReply) {
                let response = HTTPResponse(.ok, body: RPCWriter.encode(reply))
                stream.write(response.encoded(keepsAlive: true))
            }
            switch peer.behavior {
            case .answers(let reply): send(reply)
            case .hangs: break
            case .sendsRaw(let text):
                stream.write(Array(text.utf8))
                stream.closeAfterFlush()
            case .closesOnSecondCall(let reply): count == 1 ? send(reply) : stream.close()
            }
        }

        func streamReachedEnd(_ stream: Stream) { stream.close() }
        func stream(_ stream: Stream, backlog bytes: Int) {}
        func stream(_ stream: Stream, closed end: StreamEnd) {}
    }
}

/// Wraps `FederationLinks` and collects the results of its calls.
final class FederationCalls {
    let loop = Loop()
    private(set) var links: FederationLinks!
    private(set) var results: [CallID: CallResult] = [:]
    private var last: UInt64 = 0

    /// Creates links to the named peers. Each peer's ports are tried in order.
    func setUp(_ peers: [(name: String, ports: [UInt16])]) throws {
        let peers = try peers.map { name, ports in
            FederationPeer(
                name: ClusterName(name),
                addresses: try ports.map { try #require(RPCAddress("http://127.0.0.1:\($0)")) })
        }
        links = FederationLinks(
            loop: loop, log: Log(level: .error, format: .text), peers: peers,
            trust: try .forFederation(with: [], authorities: nil),
            onResult: { [unowned self] in
                #expect(results[$0] == nil, "a second result of one call")
                results[$0] = $1
            })
    }

    @discardableResult
    func start(_ name: String = "a", _ call: FederationCall = .hostedRooms) -> CallID {
        last += 1
        links.call(CallID(last), ClusterName(name), call, CallContext())
        return CallID(last)
    }

    /// Makes a call and waits for its result.
    func call(_ name: String = "a", _ call: FederationCall = .hostedRooms) -> CallResult? {
        let id = start(name, call)
        _ = run(loop) { results[id] != nil }
        return results[id]
    }

    func load(_ name: String = "a") -> [Int] {
        let load = links.load(ClusterName(name))
        return [load.connections, load.waiting]
    }

    func shutDown() {
        links.close()
        loop.shutDown()
    }
}

private let noRooms = RPCReply.value(.array([]))

@Suite("calls to other clusters")
struct FederationLinksTests {
    @Test("a connection is reused for the next call")
    func keepAlive() throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .answers(noRooms))
        try calls.setUp([("a", [peer.port])])
        for _ in 0..<3 { #expect(calls.call() == .answered(.hostedRooms([]))) }
        #expect(peer.accepted == 1)
        #expect(peer.requests.map(\.method) == [.post, .post, .post])
        #expect(peer.requests[0].fields["content-type"] == "text/xml")
        #expect(peer.requests[0].host == "127.0.0.1:\(peer.port)")
        #expect(try XMLRPCReader.call(peer.requests[0].body) == RPCCall("get_hosted_rooms"))
        #expect(calls.load() == [1, 0])
        calls.shutDown()
    }

    @Test("each call to an HTTP/1.0 server that closes after its response opens a new connection")
    func closing() throws {
        let calls = FederationCalls()
        let body = String(decoding: RPCWriter.encode(noRooms), as: UTF8.self)
        let peer = try MockPeer(calls.loop, .sendsRaw("HTTP/1.0 200 OK\r\n\r\n" + body))
        try calls.setUp([("a", [peer.port])])
        for _ in 0..<2 { #expect(calls.call() == .answered(.hostedRooms([]))) }
        #expect(peer.accepted == 2)
        #expect(calls.load() == [0, 0])
        calls.shutDown()
    }

    @Test("a call to a closed port or an unknown peer fails as not sent")
    func refused() throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .hangs)
        let port = peer.port
        peer.close()
        try calls.setUp([("a", [port])])
        #expect(calls.call() == .failed(wasSent: false))
        #expect(calls.call("b") == .failed(wasSent: false))
        calls.shutDown()
    }

    @Test("a peer's other addresses are tried, and the working one is remembered")
    func alternatives() throws {
        let calls = FederationCalls()
        let dead = try MockPeer(calls.loop, .hangs)
        let live = try MockPeer(calls.loop, .closesOnSecondCall(noRooms))
        let deadPort = dead.port
        dead.close()
        try calls.setUp([("a", [deadPort, live.port, deadPort])])
        for _ in 0..<3 { #expect(calls.call() == .answered(.hostedRooms([]))) }
        live.close()
        calls.links.close()
        try calls.setUp([("a", [deadPort, deadPort])])
        #expect(calls.call() == .failed(wasSent: false))
        calls.shutDown()
    }

    @Test("a call on a connection that the server has closed is retried once")
    func stale() throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .closesOnSecondCall(noRooms))
        try calls.setUp([("a", [peer.port])])
        for _ in 0..<3 { #expect(calls.call() == .answered(.hostedRooms([]))) }
        // One request for the first call and two for each later call: on the stale connection, then
        // on a new one.
        #expect(peer.requests.count == 5)
        #expect(peer.accepted == 3)
        calls.shutDown()
    }

    @Test(
        "an invalid response fails the call as sent",
        arguments: [
            "", "garbage", "SSH-2.0-x\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nab",
            "HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n",
            "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
            "HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 1\r\n\r\nx",
            "HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\n",
            "HTTP/1.1 200 OK\r\n\r\n<!DOCTYPE a><methodResponse/>",
        ])
    func garbage(text: String) throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .sendsRaw(text))
        let live = try MockPeer(calls.loop, .answers(noRooms))
        try calls.setUp([("a", [peer.port, live.port])])
        #expect(calls.call() == .failed(wasSent: true))
        #expect(peer.requests.count == 1)
        #expect(calls.load() == [0, 0])
        #expect(calls.call() == .answered(.hostedRooms([])), "the next call uses the other address")
        calls.shutDown()
    }

    @Test("an XML-RPC fault is reported as a fault")
    func fault() throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .answers(.fault(RPCFault(7, "no"))))
        try calls.setUp([("a", [peer.port])])
        #expect(calls.call() == .fault(code: 7, "no"))
        #expect(calls.load() == [1, 0])
        calls.shutDown()
    }

    @Test("a hung peer uses only its own few connections and does not block other peers")
    func hung() throws {
        let calls = FederationCalls()
        let hung = try MockPeer(calls.loop, .hangs)
        let live = try MockPeer(calls.loop, .answers(noRooms))
        try calls.setUp([("a", [hung.port]), ("b", [live.port])])
        let ids = (0..<12).map { _ in calls.start() }
        #expect(calls.load() == [8, 4])
        let heartbeat = calls.start("a", .heartbeat)
        #expect(calls.load() == [9, 4])
        #expect(calls.call("b") == .answered(.hostedRooms([])))
        #expect(run(calls.loop) { hung.requests.count == 9 })
        calls.links.abandon(ids[11])
        #expect(calls.load() == [9, 3])
        for id in [heartbeat] + ids[..<8] { calls.links.abandon(id) }
        #expect(calls.load() == [3, 0])
        #expect(run(calls.loop) { hung.requests.count == 12 })
        for id in ids { calls.links.abandon(id) }
        #expect(calls.load() == [0, 0])
        #expect(calls.results.count == 1)
        #expect(hung.accepted == 12)
        calls.shutDown()
    }

    @Test("calls fail immediately when the queue is full")
    func queue() throws {
        let calls = FederationCalls()
        let hung = try MockPeer(calls.loop, .hangs)
        try calls.setUp([("a", [hung.port])])
        for _ in 0..<1_032 { calls.start() }
        #expect(calls.results.isEmpty)
        let one = calls.start()
        #expect(calls.results == [one: .failed(wasSent: false)])
        #expect(calls.load() == [8, 1_024])
        calls.shutDown()
    }

    @Test("a call can be abandoned while it is connecting")
    func abandonedEarly() throws {
        let calls = FederationCalls()
        let peer = try MockPeer(calls.loop, .answers(noRooms))
        try calls.setUp([("a", [peer.port])])
        calls.links.abandon(calls.start())
        #expect(calls.load() == [0, 0])
        #expect(calls.call() == .answered(.hostedRooms([])))
        #expect(calls.results.count == 1)
        calls.shutDown()
    }
}

@Suite("the XML-RPC edge")
struct RPCRequestTests {
    private static func request(_ call: RPCCall) -> RPCRequest { request(RPCWriter.encode(call)) }

    private static func request(_ body: [UInt8]) -> RPCRequest {
        RPCRequest(RPCPlan(context: body), to: ClusterName("node1"), at: nil)
    }

    private static func next(_ request: RPCRequest) -> FederationCall? {
        guard case .chat(.call(let call, _))? = request.next else { return nil }
        return call
    }

    @Test("the calls of a multicall run in sequence and are answered together")
    func several() throws {
        let calls = RPCValue.array(
            ["heartbeat", "get_hosted_rooms"].map {
                .structure([
                    RPCMember("methodName", .string($0)), RPCMember("params", .array([])),
                ])
            })
        var request = Self.request(RPCCall("system.multicall", [calls]))
        #expect(Self.next(request) == .heartbeat && request.response == nil)
        request.record(.refused(.unavailable, "no leader"), toAll: false)
        #expect(Self.next(request) == .hostedRooms && request.response == nil)
        request.record(.hostedRooms([]), toAll: false)
        #expect(Self.next(request) == nil)
        let response = try #require(request.response)
        guard case .value(let value) = try XMLRPCReader.reply(response.body) else {
            Issue.record("a fault")
            return
        }
        #expect(value.elements?.count == 2 && value.elements?[1] == .array([.array([])]))
    }

    @Test("a request that does not need the node is answered immediately")
    func introspection() throws {
        let request = Self.request(RPCCall("system.listMethods"))
        #expect(request.next == nil && request.response?.status == .ok)
        let garbage = Self.request(Array("<html>".utf8))
        #expect(garbage.next == nil)
        guard case .fault = try XMLRPCReader.reply(garbage.response?.body ?? []) else {
            Issue.record("no fault")
            return
        }
    }
}
