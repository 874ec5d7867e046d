import Protocols
import SimQueues
import TestTiers
import Testing

@testable import ParleyQueues
@testable import SimulationSupport

/// Three nodes that copy one set of queues to Redis, over connections that may break at any reply.
private struct CopyHarness {
    var redis = SimRedis()
    var queues = Queues()
    var copies = (1...3).map { QueueCopy(node: NodeID($0)) }
    var live = [NodeID(1), NodeID(2), NodeID(3)]
    var index: UInt64 = 0
    var now = Instant.zero
    var prng: Prng
    /// One reply in this many is lost and breaks the connection; 0 for never.
    var breaks = 0
    var hasOlderWriters = false

    init(seed: UInt64) { prng = Prng(seed: seed) }

    mutating func apply(_ command: QueueCommand, to name: String) -> QueueAnswer? {
        index += 1
        var entry = applied(index, seconds: now.nanoseconds / 1_000_000_000)
        guard case .done(let answer)? = try? queues.apply(command, to: name, &entry) else {
            return nil
        }
        return answer
    }

    mutating func change() {
        let name = "q\(prng.int(in: 0..<4))"
        switch prng.int(in: 0..<8) {
        case 0..<5:
            // Messages with equal contents must not be confused.
            _ = apply(.send(NewMessage(Array("m\(prng.int(in: 0..<3))".utf8))), to: name)
        case 5, 6:
            var options = ReceiveOptions()
            options.count = prng.int(in: 1..<5)
            guard case .received(let found)? = apply(.receive(options), to: name) else { return }
            let done = found.map(\.receipt).filter { _ in prng.chance(2, in: 3) }
            if !done.isEmpty { _ = apply(.acknowledge(done), to: name) }
        default: if prng.chance(1, in: 8) { _ = apply(.purge, to: name) }
        }
    }

    mutating func tick() {
        now = now + .milliseconds(50)
        for position in copies.indices where live.contains(NodeID(UInt32(position + 1))) {
            let input = QueueCopyInput(queues, live: live, hasOlderWriters: hasOlderWriters)
            step(position, .tick(input))
        }
    }

    private mutating func step(_ position: Int, _ event: QueueCopy.Event) {
        var events = [event]
        while !events.isEmpty {
            var out = Outbox<QueueCopy.Effect>()
            copies[position].step(events.removeFirst(), at: now, into: &out)
            sending: for effect in out.effects {
                switch effect {
                case .connect: events.append(.connected)
                case .close: events = []
                case .send(let command):
                    let answer = redis.answer(command)
                    if breaks > 0, prng.chance(1, in: UInt64(breaks)) {
                        events = [.closed]
                        break sending
                    }
                    events.append(.answered(answer))
                }
            }
        }
    }

    /// Sends a job, and gives the copy time to follow.
    mutating func send(_ byte: UInt8) {
        _ = apply(.send(NewMessage([byte])), to: "jobs")
        for _ in 0..<10 { tick() }
    }

    var jobs: [[UInt8]]? {
        get { redis.lists[TextKey("jobs")] }
        set { redis.lists[TextKey("jobs")] = newValue }
    }

    var expected: SortedMap<TextKey, [[UInt8]]> {
        var lists = SortedMap<TextKey, [[UInt8]]>()
        for (name, queue) in queues.table where !queue.messages.isEmpty {
            var reader = PayloadReader(queues.payloads)
            lists[name] = queue.messages.compactMap { reader.read($0.value.body) }.reversed()
        }
        return lists
    }
}

@Suite("Redis copy of queues")
struct QueueCopyTests {
    @Test("a list holds the messages of its queue, newest on the left")
    func followsTheQueue() {
        var harness = CopyHarness(seed: 1)
        for text in ["a", "b", "c", "d"] {
            _ = harness.apply(.send(NewMessage(Array(text.utf8))), to: "jobs")
        }
        for _ in 0..<5 { harness.tick() }
        #expect(harness.jobs == ["d", "c", "b", "a"].map { Array($0.utf8) })
        var options = ReceiveOptions()
        options.count = 2
        guard case .received(let found)? = harness.apply(.receive(options), to: "jobs") else {
            Issue.record("nothing to take")
            return
        }
        _ = harness.apply(.acknowledge([found[1].receipt]), to: "jobs")
        for _ in 0..<5 { harness.tick() }
        #expect(harness.jobs == ["d", "c", "a"].map { Array($0.utf8) })
        _ = harness.apply(.purge, to: "jobs")
        for _ in 0..<5 { harness.tick() }
        #expect(harness.redis.lists.isEmpty)
        #expect(harness.redis.members.isEmpty)
    }

    @Test(
        "the copy converges after random changes, broken connections and node failures",
        arguments: 0..<Tier.choose(quick: 10, all: 60))
    func converges(seed: UInt64) {
        var harness = CopyHarness(seed: seed)
        harness.breaks = seed % 3 == 0 ? 0 : 40
        for round in 0..<400 {
            harness.change()
            if round % 3 == 0 { harness.tick() }
            if round == 200 { harness.live = [NodeID(1), NodeID(3)] }
            if round == 300 { harness.live = [NodeID(1), NodeID(2), NodeID(3)] }
        }
        harness.breaks = 0
        for _ in 0..<60 { harness.tick() }
        #expect(harness.redis.lists == harness.expected)
        #expect(harness.copies.allSatisfy { $0.lastError == nil && $0.completeAt != nil })
    }

    @Test("a list of another program stays as it is, and the queue is copied once it is gone")
    func foreignList() {
        var harness = CopyHarness(seed: 1)
        harness.jobs = [[1], [2]]
        harness.send(3)
        _ = harness.apply(.purge, to: "jobs")
        harness.send(4)
        for _ in 0..<1_200 { harness.tick() }
        #expect(harness.jobs == [[1], [2]] && harness.redis.lists.count == 1)
        #expect(harness.copies.map(\.foreignKeyCount).sorted() == [0, 0, 1])
        #expect(harness.copies.allSatisfy { $0.lastError == nil })
        harness.jobs = nil
        for _ in 0..<1_200 { harness.tick() }
        #expect(harness.jobs == [[4]] && harness.copies.allSatisfy { $0.foreignKeyCount == 0 })
    }

    @Test(
        "a list that another program has added to, or made anew, is neither rewritten nor deleted",
        arguments: [[[9], [1]], [[9]]] as [[[UInt8]]], [false, true])
    func takenOver(list: [[UInt8]], isPurged: Bool) {
        var harness = CopyHarness(seed: 1)
        harness.send(1)
        harness.jobs = list
        if isPurged { _ = harness.apply(.purge, to: "jobs") } else { harness.send(2) }
        for _ in 0..<1_200 { harness.tick() }
        #expect(harness.jobs == list)
    }

    @Test("a list of the previous release is continued, also if that changes it during an update")
    func previousRelease() {
        var harness = CopyHarness(seed: 1)
        harness.jobs = [[7]]
        harness.redis.members = [TextKey("jobs")]
        harness.send(1)
        #expect(harness.jobs == [[1]])
        harness.hasOlderWriters = true
        harness.jobs = [[2], [1]]
        harness.send(2)
        harness.hasOlderWriters = false
        harness.send(3)
        #expect(harness.jobs == [[3], [2], [1]])
    }

    @Test("nothing is copied while another program uses the key of the names")
    func foreignNames() {
        var harness = CopyHarness(seed: 1)
        harness.redis.lists[TextKey("parley:queues")] = [[4]]
        harness.send(1)
        #expect(harness.redis.lists.values == [[[4]]])
        #expect(harness.copies.allSatisfy { $0.lastError?.hasPrefix("WRONGTYPE") == true })
    }

    @Test("a list deleted by another client is repaired within a minute")
    func repairsDeletedList() {
        var harness = CopyHarness(seed: 1)
        _ = harness.apply(.send(NewMessage(Array("a".utf8))), to: "jobs")
        for _ in 0..<5 { harness.tick() }
        harness.jobs = nil
        for _ in 0..<1_200 { harness.tick() }
        #expect(harness.redis.lists == harness.expected)
    }

    @Test("wrong contents are repaired, even deep in a long list")
    func repairsContents() {
        var harness = CopyHarness(seed: 1)
        for byte in UInt8(1)...5 {
            let body = [UInt8](repeating: byte, count: 500_000)
            _ = harness.apply(.send(NewMessage(body)), to: "long")
        }
        _ = harness.apply(.send(NewMessage(Array("a".utf8))), to: "short")
        for _ in 0..<20 { harness.tick() }
        #expect(harness.redis.lists == harness.expected)
        harness.redis.lists[TextKey("long")]?.swapAt(1, 2)
        // The copy verifies one part after 5 s, and then one every 30 s.
        for _ in 0..<2_000 { harness.tick() }
        #expect(harness.redis.lists == harness.expected)
    }

    @Test("a reply timeout closes the connection, and the copy reconnects")
    func replyTimeout() {
        var copy = QueueCopy(node: NodeID(1), password: "secret")
        let input = QueueCopyInput(Queues(), live: [NodeID(1)])
        func step(_ event: QueueCopy.Event, _ seconds: Int64) -> [QueueCopy.Effect] {
            var out = Outbox<QueueCopy.Effect>()
            copy.step(event, at: .zero + .seconds(seconds), into: &out)
            return out.effects
        }
        #expect(step(.tick(input), 0) == [.connect])
        let text = { (arguments: [String]) in
            QueueCopy.Effect.send(arguments.map { Array($0.utf8) })
        }
        #expect(
            step(.connected, 0) == [
                text(["AUTH", "secret"]), text(["SMEMBERS", "parley:queues"]),
            ])
        #expect(step(.tick(input), 6) == [.close])
        #expect(copy.lastError == "no answer in time" && !copy.isConnected)
        #expect(step(.tick(input), 8) == [.connect])
        #expect(step(.connected, 8).count == 2)
        #expect(step(.answered(.error("WRONGPASS")), 8) == [.close])
        #expect(copy.lastError == "WRONGPASS")
    }

    @Test("the copy disconnects from a replica, since the name may lead to the new master")
    func leavesReplica() {
        var copy = QueueCopy(node: NodeID(1), user: "parley", password: "secret")
        var out = Outbox<QueueCopy.Effect>()
        copy.step(.tick(QueueCopyInput(Queues(), live: [NodeID(1)])), at: .zero, into: &out)
        copy.step(.connected, at: .zero, into: &out)
        let login = ["AUTH", "parley", "secret"].map { Array($0.utf8) }
        #expect(out.effects.prefix(2) == [.connect, .send(login)])
        out.removeAll()
        let refusal = "READONLY You can't write against a read only replica."
        copy.step(.answered(.error(refusal)), at: .zero, into: &out)
        #expect(out.effects == [.close])
        #expect(copy.lastError == refusal && !copy.isConnected)
    }
}
