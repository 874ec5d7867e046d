import Protocols
import TestTiers
import Testing

@testable import SimulationSupport

private func send(group: String = "") -> ServiceMessage {
    var message = NewMessage(Array("{}".utf8))
    (message.options.group, message.attempts) = (group, 1)
    return .queue("jobs", .send(message))
}

private func receive(_ count: Int, for seconds: Int64) -> ServiceMessage {
    var options = ReceiveOptions()
    (options.count, options.visibility) = (count, .seconds(seconds))
    return .queue("jobs", .receive(options))
}

private func batch(_ command: ServiceMessage, times count: Int) -> ServiceMessage {
    ServiceMessage(Batch(Array(repeating: command, count: count)))
}

private func bulk(_ operations: [ServiceMessage]) -> ServiceMessage {
    ServiceMessage(Bulk(operations.map(Bulk.Item.message)))
}

extension NodeNet {
    fileprivate func jobs(at id: UInt32 = 1) throws -> QueueView {
        let query = ServiceMessage.queues(.state, "jobs")
        let answer = try QueueAnswer(decoding: self[id].state.services.answer(query, at: .zero)!)
        guard case .state(let view) = answer else { throw DecodeError.malformed }
        return view
    }

    /// The error of each operation that a client has a result for.
    fileprivate func errors(_ client: ConnectionID, at id: UInt32 = 1) -> [RequestError?] {
        received(id, client).flatMap { item -> [RequestError?] in
            if case .reply(.serviceFailed(_, _, let error)) = item { return [error] }
            guard case .reply(.answered(let answer)) = item else { return [.outcomeUnknown] }
            guard case .results(let results)? = answer.bulkAnswer else { return [nil] }
            return results.items.map(\.error)
        }
    }

    fileprivate mutating func start(
        _ message: ServiceMessage, _ client: ConnectionID, at id: UInt32 = 1
    ) {
        step(id, .request(client, .service(message, request: nil)))
    }
}

@Suite("Work")
struct WorkTests {
    @Test("an expensive bulk takes several entries")
    func slices() throws {
        var net = NodeNet.ready {
            $0.state.workPerEntry = 10
        }
        let (client, before) = (net.connectClient(1), net[1].state.applied.index.rawValue)
        net.start(bulk(Array(repeating: send(), count: 20)), client)
        net.run(50)
        #expect(net.errors(client) == Array(repeating: nil, count: 20))
        #expect(net[1].state.applied.index.rawValue - before == 4)
        #expect(try net.jobs().ready == 20)
    }

    @Test(
        "each operation runs once, wherever the leader fails", .long,
        arguments: [1, 5, 9, 14, 22, 31])
    func failover(afterMessages count: Int) throws {
        var net = NodeNet.ready { $0.state.workPerEntry = 1 }
        let id = net.followers[0]
        let client = net.connectClient(id)
        net.start(bulk(Array(repeating: send(), count: 30)), client, at: id)
        for _ in 0..<count {
            net.tickDue()
            let next = net.inFlight.removeFirst()
            net.step(next.to, .peer(node(next.from), next.message))
        }
        try #require(net.errors(client, at: id).isEmpty)
        net.restart(net.leader)
        net.run(4_500)
        #expect(net.errors(client, at: id) == Array(repeating: nil, count: 30))
        #expect(try net.jobs(at: id).ready == 30)
    }

    @Test("the batches that a shared entry has no time for follow at once")
    func sharedEntry() throws {
        var net = NodeNet.ready { ($0.state.workPerEntry, $0.limits.commandsPerEntry) = (10, 64) }
        let (client, before) = (net.connectClient(1), net[1].state.applied.index.rawValue)
        for _ in 0..<3 { net.start(batch(send(), times: 2), client) }
        net.run(50)
        #expect(net.errors(client) == [nil, nil, nil])
        #expect(net[1].state.applied.index.rawValue - before == 3)
        #expect(try net.jobs().ready == 6)
    }

    @Test("a batch retries fewer dead letters once its work is spent")
    func deadLetters() throws {
        var net = NodeNet.ready(1) {
            ($0.state.workPerEntry, $0.state.queueWorkPerEntry) = (9, 30)
        }
        let client = net.connectClient(1)
        net.start(bulk([batch(send(), times: 64), receive(64, for: 1)]), client)
        net.run(2_000)
        try #require(try net.jobs().dead == 64)
        #expect(net.error(of: batch(.queue("jobs", .revive), times: 3), client) == nil)
        #expect(try net.jobs().ready == 30 + 10 + 10)
    }

    @Test("a watcher gets the result of a job that ends after the entry's work is spent")
    func watchers() throws {
        var net = NodeNet.ready(1) { $0.state.workPerEntry = 1 }
        let (worker, watcher) = (net.connectClient(1), net.connectClient(1))
        net.start(send(), worker)
        net.run(50)
        let answer = try net.result(of: receive(1, for: 9), worker).get().answer(of: Queues.self)
        guard case .received(let jobs)? = answer else { throw DecodeError.malformed }
        net.start(.queue("jobs", .awaitJob(jobs[0].receipt.message, wait: .seconds(9))), watcher)
        let complete = ServiceMessage.queue("jobs", .complete(jobs[0].receipt, result: [0x37]))
        #expect(net.error(of: ServiceMessage(Batch([send(), complete])), worker) == nil)
        guard case .reply(.answered(let late))? = net.received(1, watcher).first,
            case .job(let job, _)? = late.answer(of: Queues.self)
        else { throw DecodeError.malformed }
        #expect(job.state == .done && job.result == [0x37])
        #expect(try net.jobs().done == 0)
    }

    @Test("the estimate of a snapshot covers tiny jobs in a queue with a long name")
    func snapshotSize() {
        var net = NodeNet.ready(1)
        let (client, name) = (net.connectClient(1), String(repeating: "q", count: 250))
        let job = ServiceMessage.queue(name, .send(NewMessage(Array("{}".utf8))))
        for _ in 0..<8 { net.start(batch(job, times: 64), client) }
        net.run(6_000)
        let size = net[1].state.snapshotChunks().reduce(0) { $0 + $1.count }
        #expect(size > 2 * net[1].state.byteCount && size <= net[1].base.storage.nextSnapshotBytes)
    }

    @Test("repeated purges keep the groups of running jobs blocked until their leases end")
    func purges() throws {
        var net = NodeNet.ready(1)
        let client = net.connectClient(1)
        let sends = (0..<50).map { send(group: "g\($0)") }
        let purges = batch(.queue("jobs", .purge), times: 3)
        net.start(
            bulk(sends + [receive(40, for: 2), purges] + sends + [receive(50, for: 9)]), client)
        net.run(3_000)
        #expect(try net.jobs().taken == 10)
        #expect(net.error(of: receive(50, for: 9), client) == nil)
        #expect(try net.jobs().taken == 50)
    }

    @Test(
        "a caller gets its share of work through all nodes together, and others do not wait", .long)
    func share() throws {
        var net = NodeNet.closed { $0.limits.callerWork = 1 }
        let nodes: [UInt32] = [1, 2, 3]
        let ann = nodes.map { net.connectUser("ann", at: $0, write: ["*"]) }
        let ben = net.connectUser("ben", write: ["*"])
        let purges = batch(.queue("other", .purge), times: 64)
        for _ in 0..<70 {
            for (id, client) in zip(nodes, ann) { net.start(purges, client, at: id) }
        }
        for _ in 0..<70 { #expect(net.error(of: send(), ben) == nil) }
        let errors = zip(nodes, ann).flatMap { net.errors($1, at: $0) }
        // One percent of the burst and of the longest delay is 50 ms, and a batch costs 0.64 ms.
        #expect((60...90).contains(errors.count { $0 == nil }))
        #expect(errors.count == 210 && errors.allSatisfy { $0 == nil || $0 == .rateLimited })
        net.run(3_000)
        net.restart(1)
        net.run(2_000)
        #expect(net.error(of: purges, net.connectUser("ann", write: ["*"])) == nil)
    }

    @Test("a bulk ends when its caller's budget is overdrawn, and says what was done")
    func overdrawn() throws {
        var net = NodeNet.closed(1) { $0.limits.callerWork = 1 }
        let ann = net.connectUser("ann", write: ["*"])
        net.start(bulk(Array(repeating: batch(send(), times: 64), count: 60)), ann)
        net.run(50)
        let errors = net.errors(ann)
        let done = errors.prefix { $0 == nil }.count
        #expect((1..<60).contains(done))
        #expect(Array(errors[done...]) == Array(repeating: .rateLimited, count: 60 - done))
        #expect(try net.jobs().ready == done * 64)
        let renewal = QueueCommand.extend(QueueReceipt(message: 1, delivery: 1), .seconds(1))
        #expect(net.send(1, ann, .service(send(), request: nil)).isEmpty)
        #expect(net.error(of: .queue("jobs", renewal), ann) == nil)
    }

    @Test("a sender is held back for the deliveries of another node", arguments: [0, 100])
    func remoteDeliveries(watchers: Int) throws {
        var net = NodeNet.closed { $0.limits.callerWork = 1 }
        let ann = net.connectUser("ann", write: ["*"])
        let create = RoomCommand(.create(description: "", users: nil), by: nil)
        #expect(net.error(of: .room("hall", create), ann) == nil)
        let room = try #require(net[2].state.rooms.room(named: "hall"))
        for number in 0..<watchers {
            let watcher = net.connectUser("u\(number)", at: 2, write: ["*"])
            _ = net.send(2, watcher, .watchRoom(room: room, user: nil, DeliveryStart()), for: 5)
        }
        let text = String(repeating: "a", count: 4_000)
        let post = RoomCommand(.publish(content: text, data: nil, clientMessageID: nil), by: nil)
        for _ in 0..<3 {
            net.start(batch(.room("\(room)", post), times: 64), ann)
            net.run(100)
        }
        #expect(net[1].state.lastSequence(in: room) == (watchers == 0 ? 192 : 128))
    }

    @Test("a small inbox costs the same among many rooms", .long)
    func smallInbox() {
        var net = NodeNet.closed(1) { $0.limits.callerWork = 1 }
        for number in 0..<2_000 {
            let users = number < 3 ? ["ann"] : []
            let create = RoomCommand(.create(description: "", users: users), by: nil)
            net.start(.room("r\(number)", create), net.connectUser("u\(number)", write: ["*"]))
            net.run(1, by: 1)
        }
        #expect(net[1].state.rooms.table.count == 2_000)
        let ann = net.connectUser("ann", read: ["lock:a"])
        let inbox = ChatQuery(.inbox(prefix: "", Paging(limit: 50)), by: nil)
        for _ in 0..<200 { net.start(ServiceMessage(Chat.self, "", query: inbox), ann) }
        net.run(100)
        #expect(net.errors(ann) == Array(repeating: nil, count: 200))
    }

    @Test("a request during an outage does not use up the budget for the time after it")
    func outage() {
        var net = NodeNet.closed { $0.limits.callerWork = 20 }
        for id: UInt32 in [1, 2] { net.isolate(id) }
        net.run(20_000)
        net.start(batch(send(), times: 9), net.connectUser("ann", write: ["*"]))
        net.heal()
        net.run(4_000)
        #expect(net.error(of: send(), net.connectUser("ann", write: ["*"])) == nil)
    }
}
