import Protocols
import SimNet
import Testing

@testable import SimulationSupport

@Suite("Receives with ack=auto from blocks")
struct FinalReceiveTests {
    /// Each job has a block of its own.
    private func backlog(delay: Interval = .zero) -> NodeNet {
        var net = NodeNet.ready { $0.state.jobBlockBytes = 1 }
        var job = NewMessage(Array(#"{"a":1}"#.utf8))
        job.delay = delay
        let batch = Batch(Array(repeating: .queue("a", .send(job)), count: 9))
        #expect(net.error(of: ServiceMessage(batch), net.connectClient(1)) == nil)
        return net
    }

    private func receive(wait: Interval = .zero) -> ServiceMessage {
        var options = ReceiveOptions()
        (options.isFinal, options.wait) = (true, wait)
        return .queue("a", .receive(options))
    }

    private func jobs(in replies: [NodeNet.Received]) -> [UInt64] {
        guard case .reply(.answered(var answer))? = replies.first else { return [] }
        if case .done(let parts)? = answer.batchAnswer { answer = parts[0] }
        guard case .received(let found)? = answer.answer(of: Queues.self) else { return [] }
        return found.map(\.receipt.message)
    }

    @Test(
        "receives that overtake the blocks that their nodes have read all get a job",
        arguments: [false, true])
    func race(hasKeys: Bool) {
        var net = backlog()
        let clients = (UInt32(0)..<9).map {
            (id: $0 % 3 + 1, connection: net.connectClient($0 % 3 + 1))
        }
        for (id, connection) in clients {
            let message =
                hasKeys ? ServiceMessage(Batch([receive()], key: "\(connection.slot)")) : receive()
            net.step(id, .request(connection, .service(message, request: nil)))
        }
        net.run(200)
        let received = clients.flatMap { jobs(in: net.received($0.id, $0.connection)) }
        #expect(received.sorted() == Array(1...9))
        #expect(net.marks.contains(.answerAwaitedBlocks))
    }

    @Test("the receives of a batch or bulk read the blocks of all their jobs")
    func combined() throws {
        var (net, other) = (backlog(), backlog())
        let receives = Array(repeating: receive(), count: 8)
        _ = try net.result(of: ServiceMessage(Batch(receives)), net.connectClient(1)).get()
        let bulk = Bulk(receives.map(Bulk.Item.message))
        _ = try other.result(of: ServiceMessage(bulk), other.connectClient(1)).get()
        for state in [net[1].state, other[1].state] {
            let queues = try #require(state.services.state(of: Queues.self))
            #expect((1...9).filter { queues.contains($0, in: "a") } == [9])
        }
    }

    @Test("a waiting receive reads the block of a job that becomes ready, before it takes it")
    func delayedJob() {
        var net = backlog(delay: .seconds(1))
        let request = ClientRequest.service(receive(wait: .seconds(5)), request: nil)
        #expect(jobs(in: net.send(2, net.connectClient(2), request, for: 1_500)) == [1])
        #expect(net.marks.contains(.answerAwaitedBlocks))
    }
}
