import Protocols
import SimNet
import TestTiers
import Testing

@testable import SimulationSupport

/// A node that producers have filled with the queues `a` and `b`, whose results are kept, and `c`.
private struct FullNode {
    enum Kind: CaseIterable { case open, closed, disk }

    var net: NodeNet
    private let kind: Kind

    init(_ kind: Kind) {
        self.kind = kind
        net = NodeNet.ready(1) {
            if kind != .disk { $0.limits.stateBytes = 100_000 }
            if kind == .closed { $0.access = .closed }
        }
        fill()
    }

    static func json(_ bytes: Int) -> [UInt8] { Array("{}".utf8) + repeatElement(32, count: bytes) }
    static func send(_ bytes: Int, to queue: String) -> ServiceMessage {
        var job = NewMessage(json(bytes))
        if queue < "c" { job.options.keep = .seconds(3_600) }
        return .queue(queue, .send(job))
    }

    mutating func fill() {
        while ["a", "b", "c"].allSatisfy({ error(Self.send(1_000, to: $0)) == nil }) {}
    }

    mutating func result(
        _ message: ServiceMessage, by user: String = "ann", for job: JobLease? = nil
    )
        -> Result<ServiceMessage, RequestError>
    {
        if kind == .disk {
            net.step(1, .diskUsage(DiskUsage(capacity: 6 << 20, free: 1_400_000)))
        }
        let client = net.connectUser(user, write: user == "eve" ? ["queue:d"] : ["*"])
        net.step(1, .job(client, job))
        return net.result(of: message, client)
    }

    mutating func error(
        _ message: ServiceMessage, by user: String = "ann", for job: JobLease? = nil
    )
        -> RequestError?
    {
        if case .failure(let error) = result(message, by: user, for: job) { error } else { nil }
    }

    mutating func answer(_ command: QueueCommand, to queue: String) throws -> QueueAnswer? {
        try result(.queue(queue, command)).get().answer(of: Queues.self)
    }

    mutating func receive(_ queue: String) throws -> JobLease {
        guard case .received(let jobs)? = try answer(.receive(ReceiveOptions()), to: queue) else {
            throw RequestError.messageNotFound
        }
        let receipt = jobs[0].receipt
        return JobLease(queue: queue, message: receipt.message, delivery: receipt.delivery)
    }

    mutating func job(_ id: UInt64, in queue: String) throws -> JobView? {
        let answer = try result(.queues(.job(id), queue)).get().answer(of: Queues.self)
        return if case .job(let job, _)? = answer { job } else { nil }
    }

    /// Stores results until one is refused. Returns their number, and the refused job.
    mutating func storeResults(in queue: String) throws -> (count: Int, refused: JobLease) {
        var count = 0
        while true {
            let job = try receive(queue)
            let command = QueueCommand.complete(job.receipt, result: Self.json(4_000))
            guard error(.queue(queue, command)) == nil else { return (count, job) }
            count += 1
        }
    }
}

extension JobLease {
    fileprivate var receipt: QueueReceipt { QueueReceipt(message: message, delivery: delivery) }
}

@Suite("The headroom of a full cluster")
private struct HeadroomTests {
    @Test("the slots of calls on a full disk leave the headroom to workers", .long)
    func calls() throws {
        var node = FullNode(.disk)
        for slot in 1...600 as ClosedRange<UInt64> {
            var removal = ServiceMessage.cache("absent", .remove(ifVersion: nil))
            removal.call = Call(slot: slot, number: 1, position: 1)
            #expect(node.error(removal) == nil)
        }
        #expect(try node.storeResults(in: "a").count > 2)
    }

    @Test("kept results stop only their own queue", .long, arguments: FullNode.Kind.allCases)
    func shares(kind: FullNode.Kind) throws {
        var node = FullNode(kind)
        let (count, refused) = try node.storeResults(in: "a")
        #expect(count > 2)
        #expect(
            node.net.notes[0].last
                == .workerBlocked(queue: "a", kind == .disk ? .jobDisk : .jobMemory))
        #expect(try node.answer(.extend(refused.receipt, .seconds(9)), to: "a") == .extended)
        #expect(try node.storeResults(in: "b").count > 1)
        #expect(node.error(FullNode.send(1_000, to: "d")) == .stateFull)
        for _ in 0..<20 {
            let done = ServiceMessage.queue("c", .acknowledge([try node.receive("c").receipt]))
            #expect(node.error(ServiceMessage(Batch([done, FullNode.send(900, to: "a")]))) == nil)
        }
    }

    @Test("without room for its result, a kept job stays leased, also in a batch")
    func acknowledgments() throws {
        var node = FullNode(.open)
        let receipt = try node.storeResults(in: "a").refused.receipt
        let ack = ServiceMessage.queue("a", .complete(receipt, result: FullNode.json(40_000)))
        let removal = ServiceMessage.queue("b", .purgeDead)
        for request in [ack, ServiceMessage(Batch([removal, ack]))] {
            #expect(node.error(request) == .stateFull)
        }
        #expect(try node.job(receipt.message, in: "a")?.state == .active)
        #expect(try node.answer(.acknowledge([receipt]), to: "a") == .acknowledged)
        #expect(try node.result(ack).get().answer(of: Queues.self) == .stale)
    }

    @Test(
        "a job without keep needs no room for its result, and only full disks drop that",
        arguments: FullNode.Kind.allCases)
    func unkeptResults(kind: FullNode.Kind) throws {
        var node = FullNode(kind)
        let result = FullNode.json(200_000)
        for _ in 0..<3 {
            let job = try node.receive("c")
            #expect(
                try node.answer(.complete(job.receipt, result: result), to: "c") == .acknowledged)
            #expect(try node.job(job.message, in: "c")?.result == (kind == .disk ? nil : result))
        }
        if kind == .open { #expect(node.error(FullNode.send(10, to: "c")) == nil) }
    }

    @Test("a result that is larger than a share does not stop its queue for good")
    func largeResult() throws {
        var node = FullNode(.open)
        let job = try node.receive("a")
        let result = FullNode.json(50_000)
        #expect(try node.answer(.complete(job.receipt, result: result), to: "a") == .acknowledged)
        #expect(try node.job(job.message, in: "a")?.result == result)
        let next = try node.receive("a").receipt
        #expect(node.error(.queue("a", .complete(next, result: result))) == .stateFull)
        #expect(try node.storeResults(in: "b").count > 0)
    }

    @Test(
        "a handler may write while it has its job or has finished it, but not after it has lost it")
    func leases() throws {
        var node = FullNode(.closed)
        let (job, write) = (try node.receive("c"), FullNode.send(5_000, to: "d"))
        #expect(node.error(write, for: job) == nil)
        #expect(node.error(write, by: "eve", for: job) == .stateFull)
        _ = try node.answer(.refund(job.receipt, delay: .zero), to: "c")
        #expect(node.error(write, for: job) == .stateFull)
        let again = try node.receive("c")
        _ = try node.answer(.acknowledge([again.receipt]), to: "c")
        #expect(node.error(write, for: again) == nil)
    }

    @Test("one caller's workers leave room for another's workers, and for a modest caller")
    func callers() throws {
        var node = FullNode(.closed)
        let job = try node.receive("c")
        let errors = (0..<40).map { node.error(FullNode.send(2_000, to: "d\($0)"), for: job) }
        #expect(errors[0] == nil && errors[39] == .stateFull)
        #expect(node.error(FullNode.send(10_000, to: "e"), by: "ben", for: job) == nil)
        for number in 0..<80 {
            _ = node.error(FullNode.send(3_000, to: "f\(number)"), by: "u\(number / 16)", for: job)
        }
        #expect(node.error(FullNode.send(10, to: "e"), by: "cem") == nil)
    }

    @Test("the caller who filled the cluster may send many waiting receives at once")
    func waitingReceives() {
        var net = NodeNet.closed(3) { $0.limits.stateBytes = 100_000 }
        let client = net.connectUser("ann", write: ["*"])
        while net.error(of: FullNode.send(1_000, to: "a"), client) == nil {}
        let refusals = net.reachedLimits
        var options = ReceiveOptions()
        options.wait = .seconds(1)
        for queue in ["a", "empty"] {
            for _ in 0..<60 {
                net.step(
                    1, .request(client, .service(.queue(queue, .receive(options)), request: nil)))
            }
            net.run(1_500, by: 50)
        }
        #expect(net.reachedLimits == refusals)
    }

    @Test("a worker that waits for room is told what holds it")
    func holders() throws {
        var node = FullNode(.open)
        let (count, refused) = try node.storeResults(in: "a")
        var job = NewMessage(FullNode.json(1))
        job.deduplicationID = "once"
        let send = ServiceMessage.queue("d", .send(job))
        #expect(node.error(send, for: refused) == nil)
        let complete = QueueCommand.complete(refused.receipt, result: FullNode.json(1))
        let batch = ServiceMessage(Batch([.queue("a", complete), send]))
        #expect(node.error(batch, for: refused) == Limit.jobMemory.info.error)
        let text = try #require(node.net.explanations.last?.cause.text)
        #expect(text.contains("\(count) finished jobs that are kept. The queue d holds"))
        #expect(text.hasSuffix("1 dedup IDs, of which the first expires in 300 s"))
    }

    @Test("a pipeline drains a disk whose headroom another program has taken")
    func shrunkDisk() throws {
        var net = NodeNet.ready(1) {
            ($0.limits.stateBytes, $0.state.jobBlockBytes) = (.max, 1_024)
        }
        let client = net.connectClient(1)
        for _ in 0..<4 { _ = try net.result(of: FullNode.send(4_000, to: "c"), client).get() }
        _ = try net.result(of: .queue("c", .receive(ReceiveOptions())), client).get()
        net.step(1, .diskUsage(DiskUsage(capacity: 64 << 20, free: 7 << 20)))
        let done = ServiceMessage.queue("c", .acknowledge([QueueReceipt(message: 1, delivery: 5)]))
        let errors = [5_000, 1_000].map {
            net.error(of: ServiceMessage(Batch([done, FullNode.send($0, to: "d")])), client)
        }
        #expect(errors == [.stateFull, nil])
    }

    @Test("the producers' requests in flight leave most of the headroom")
    func overshoot() throws {
        var node = FullNode(.open)
        for _ in 0..<3 { _ = try node.answer(.acknowledge([node.receive("c").receipt]), to: "c") }
        let sends = [Bulk.Item](repeating: .message(FullNode.send(1_000, to: "a")), count: 100)
        #expect(node.error(ServiceMessage(Bulk(sends))) == nil)
        #expect(try node.storeResults(in: "a").count > 2)
    }

    @Test("a backlog that is replayed under a lower limit is not charged to its workers")
    func loweredLimit() throws {
        var node = FullNode(.open)
        node.net = NodeNet.ready(1) {
            $0.limits.stateBytes = $0.boot == Boot(1) ? 150_000 : 100_000
        }
        while node.error(FullNode.send(4_000, to: "a")) == nil {}
        node.net.restart(1)
        node.net.run(2_000, by: 20)
        #expect(try node.storeResults(in: "a").count > 1)
    }

    @Test("a node restarts while the headroom is in use, and its workers go on")
    func restart() throws {
        var node = FullNode(.open)
        _ = try node.storeResults(in: "a")
        node.net.restart(1)
        node.net.run(2_000, by: 20)
        #expect(try node.storeResults(in: "b").count > 1)
    }
}
