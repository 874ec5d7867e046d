import Protocols
import Testing

@testable import SimulationSupport

/// Not the one that clients wait for, whose state changes with each waiter.
private let lock = ServiceMessage.locks(.state, "b")

private func acquire(wait: Int64) -> ClientRequest {
    let options = AcquireOptions(
        owner: "", isShared: false, lease: .seconds(600), wait: .seconds(wait))
    return .service(.lock("a", .acquire(options)), request: nil)
}

extension NodeNet {
    /// A wait of each kind, with the error that ends it if it has begun before a cut.
    fileprivate mutating func prepareWaits() -> [(request: ClientRequest, error: RequestError)] {
        let client = connectClient(leader)
        _ = send(leader, client, acquire(wait: 0))
        let job = NewMessage(Array("{}".utf8))
        _ = send(leader, client, .service(.queue("jobs", .send(job)), request: nil))
        var options = ReceiveOptions()
        options.wait = .seconds(600)
        let value = ServiceMessage.cached("k")
        func watch(_ query: ServiceMessage, for seconds: Int64) -> ClientRequest {
            .watch(query, known: self[leader].state.fingerprint(of: query), wait: .seconds(seconds))
        }
        return [
            (acquire(wait: 600), .outcomeUnknown),
            (.service(.queue("empty", .receive(options)), request: nil), .outcomeUnknown),
            (
                .service(.queue("jobs", .awaitJob(1, wait: .seconds(600))), request: nil),
                .unavailable
            ),
            (watch(lock, for: 600), .unavailable),
            (watch(value, for: 600), .unavailable),
            // It runs out during the cut, and then needs the leader for its answer.
            (watch(lock, for: 1), .unavailable),
        ]
    }

    fileprivate mutating func begin(_ request: ClientRequest, at id: UInt32) -> ConnectionID {
        let client = connectClient(id)
        #expect(send(id, client, request, for: 20) == [])
        return client
    }

    /// The errors that a client has received. Anything else is nil.
    fileprivate mutating func errors(_ id: UInt32, _ client: ConnectionID) -> [RequestError?] {
        received(id, client).map {
            if case .reply(let reply) = $0 { reply.reportedError } else { nil }
        }
    }
}

@Suite("Waits at a node that is cut off")
struct CutOffTests {
    @Test(
        "every wait ends within three seconds, and only a grant is unknown",
        arguments: [(3 as UInt32, false), (3, true), (5, false)])
    func waitsEnd(size: UInt32, isLeader: Bool) {
        var net = NodeNet.ready(size)
        let waits = net.prepareWaits()
        let cut = isLeader ? net.leader : net.followers[0]
        let clients = waits.map { net.begin($0.request, at: cut) }
        // Of five nodes, the leader stays with this one, and leads for a while.
        for id in size == 5 ? Array(net.followers.dropFirst()) : [cut] { net.isolate(id) }
        net.run(3_000)
        #expect(clients.map { net.errors(cut, $0) } == waits.map { [$0.error] })
        net.heal()
        net.run(4_000)
        #expect(net[net.leader].state.waiting.isEmpty && !net.hasSpun)
    }

    @Test("a wait that begins after the cut ends as soon, and is refused once the node knows")
    func newWaits() {
        var net = NodeNet.ready()
        let waits = net.prepareWaits()
        let cut = net.followers[0]
        net.isolate(cut)
        let proposed = waits.map { net.begin($0.request, at: cut) }
        net.run(800)
        let unproposed = waits.map { net.begin($0.request, at: cut) }
        let plain = net.begin(acquire(wait: 0), at: cut)
        net.run(1_900)
        #expect(proposed.map { net.errors(cut, $0) } == waits.map { [$0.error] })
        #expect(unproposed.allSatisfy { net.errors(cut, $0) == [.unavailable] })
        #expect(net.errors(cut, plain).isEmpty)
        for (request, _) in waits {
            let reply = net.send(cut, net.connectClient(cut), request, for: 1)
            #expect(reply == [.reply(request.failure(.unavailable))])
        }
    }

    @Test("waits survive the election of another leader")
    func election() {
        var net = NodeNet.ready()
        let waits = net.prepareWaits().dropLast()
        let id = net.followers[0]
        let clients = waits.map { net.begin($0.request, at: id) }
        net.isolate(net.leader)
        net.run(5_000)
        #expect(clients.allSatisfy { net.errors(id, $0).isEmpty })
    }
}
