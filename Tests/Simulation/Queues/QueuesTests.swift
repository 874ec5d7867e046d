import Protocols
import Testing

@testable import ParleyNode
@testable import SimulationSupport

private typealias Table = ServiceLog<Queues>

extension ServiceLog<Queues> {
    @discardableResult
    mutating func send(
        _ text: String, _ change: (inout NewMessage) -> Void = { _ in }
    ) -> QueueAnswer? {
        var message = NewMessage(Array(text.utf8))
        change(&message)
        return apply(.send(message))
    }

    mutating func receive(_ count: Int = 1, wait: Int64 = 0, visible: Int64 = 10) -> QueueAnswer? {
        var options = ReceiveOptions()
        options.count = count
        options.wait = .seconds(wait)
        options.visibility = .seconds(visible)
        return apply(.receive(options))
    }

    /// The contents of the messages in an answer.
    func texts(_ answer: QueueAnswer?) -> [String] {
        guard let answer else { return [] }
        let message = ServiceMessage(Queues.self, "a", answer: answer, toQuery: false)
        guard
            case .received(let found)? = service.finalize(message, at: .zero).answer(
                of: Queues.self)
        else {
            return []
        }
        return found.map { String(decoding: $0.body ?? [], as: UTF8.self) }
    }

    func view() -> QueueView {
        let stamp = ClusterTime.zero + .seconds(now)
        guard case .state(let view) = service.answer(.state, of: "a", at: stamp) else {
            return QueueView()
        }
        return view
    }
}

private func delivery(_ message: UInt64, _ delivery: UInt64, count: Int = 1) -> Delivery {
    Delivery(
        receipt: QueueReceipt(message: message, delivery: delivery), count: count, body: nil)
}

@Suite("Queues")
struct QueuesTests {
    @Test("a message is hidden until its visibility timeout; a late acknowledgment is refused")
    func visibility() {
        var table = Table()
        #expect(table.send("x") == .sent(1, isRepeated: false))
        let first = table.receive()
        #expect(first == .received([delivery(1, 2)]))
        #expect(table.texts(first) == ["x"])
        #expect(table.receive() == .empty)
        #expect(table.service.nextExpiry == .zero + .seconds(10))
        table.expire(at: 10)
        #expect(table.texts(first) == [])
        table.expire(at: 11)
        #expect(table.receive() == .received([delivery(1, 3, count: 2)]))
        #expect(table.apply(.acknowledge([QueueReceipt(message: 1, delivery: 2)])) == .stale)
        #expect(
            table.apply(.acknowledge([QueueReceipt(message: 1, delivery: 3)])) == .acknowledged)
        // The empty queue keeps its totals for a minute.
        table.expire(at: 71)
        #expect(table.service.byteCount == 0 && table.service.nextExpiry == nil)
    }

    @Test("messages are delivered by priority, then by age; a delayed one when it is due")
    func order() {
        var table = Table()
        table.send("one")
        table.send("two")
        table.send("late") { $0.delay = .seconds(5) }
        table.send("urgent") { $0.priority = 9 }
        let first = table.receive(10)
        #expect(table.texts(first) == ["urgent", "one", "two"])
        table.expire(at: 5)
        let second = table.receive(10)
        #expect(table.texts(second) == ["late"])
    }

    @Test("consumers wait in order, and each gets a different message")
    func waiting() {
        var table = Table()
        #expect(table.receive(wait: 5) == nil)
        #expect(table.receive(wait: 60) == nil)
        #expect(table.receive(wait: 60) == nil)
        table.cancel(2)
        table.expire(at: 5)
        #expect(table.lateAnswers == [1: .empty])
        table.send("x")
        #expect(table.texts(table.lateAnswers[3]) == ["x"])
        #expect(table.view().waiting == 0)
    }

    @Test("a canceled delivery does not count as an attempt")
    func canceledDelivery() {
        var table = Table()
        table.send("x") { $0.attempts = 1 }
        #expect(table.receive() == .received([delivery(1, 2)]))
        table.cancel(2)
        #expect(table.receive() == .received([delivery(1, 3)]))
    }

    @Test("a message whose visibility was extended stays with its consumer on cancellation")
    func extended() {
        var table = Table()
        table.send("x")
        _ = table.receive()
        let receipt = QueueReceipt(message: 1, delivery: 2)
        #expect(table.apply(.extend(receipt, .seconds(20))) == .extended)
        // The command may have been a batch that also received another message.
        table.cancel(3)
        #expect(table.view().taken == 1)
        #expect(table.apply(.acknowledge([receipt])) == .acknowledged)
    }

    @Test("a queue can be drained when the state is full, directly and in batches")
    func fullState() {
        var net = NodeNet.ready {
            if $0.id == NodeID(3) { $0.limits.stateBytes = 1 }
        }
        let (ann, bob) = (net.connectClient(1), net.connectClient(3))
        let send = ServiceMessage.queue("a", .send(NewMessage(Array("{}".utf8))))
        let session = net.openSession(1, ann)
        _ = net.send(1, ann, .service(send, request: nil))
        var options = ReceiveOptions()
        let received = net.send(3, bob, .service(.queue("a", .receive(options)), request: nil))
        guard case .reply(.answered(let answer))? = received.first,
            case .received(let found)? = answer.answer(of: Queues.self)
        else {
            Issue.record("no message: \(received)")
            return
        }
        func sendInBatch(_ command: ServiceMessage) -> [NodeNet.Received] {
            net.send(3, bob, .service(ServiceMessage(Batch([command], key: "k")), request: nil))
        }
        let full = ServerMessage.serviceFailed(service: 0, key: "", .stateFull)
        #expect(sendInBatch(send) == [.reply(full)])
        #expect(sendInBatch(.queue("a", .acknowledge(found.map(\.receipt)))) != [.reply(full)])
        let queues = net[3].state.services.state(of: Queues.self)
        #expect(queues?.contains(found[0].receipt.message, in: "a") == false)
        // A numbered request would keep waiting after its client disconnects, so it is refused.
        options.wait = .seconds(60)
        let wait = ServiceMessage.queue("a", .receive(options))
        let number = RequestNumbering(session: session, sequence: 1, acknowledgedBelow: 1)
        let refused = ServerMessage.serviceFailed(service: Queues.number, key: "a", .stateFull)
        #expect(net.send(3, bob, .service(wait, request: number)) == [.reply(refused)])
        #expect(net.send(3, bob, .service(wait, request: nil)) == [])
    }

    @Test("a message that exhausts its attempts is a dead letter until it is requeued")
    func deadLetters() {
        var table = Table()
        table.send("x") { $0.attempts = 2 }
        _ = table.receive()
        #expect(
            table.apply(.giveBack(QueueReceipt(message: 1, delivery: 2), delay: .zero))
                == .givenBack)
        table.expire(at: 1)
        _ = table.receive()
        table.expire(at: 11)
        #expect(table.receive() == .empty)
        #expect(table.view().dead == 1)
        var dead = delivery(1, 0, count: 2)
        dead.body = Array("x".utf8)
        #expect(
            table.service.answer(.dead(from: 0), of: "a", at: .zero) == .dead([dead], next: nil))
        #expect(table.apply(.revive) == .revived(1))
        let again = table.receive()
        #expect(table.texts(again) == ["x"])
    }

    @Test("dead letters are counted, and purged 1,000 at a time without the other messages")
    func deadPurged() throws {
        var table = Table()
        for _ in 0..<1_001 {
            _ = table.send("dies") { $0.attempts = 1 }
            _ = table.receive()
        }
        table.expire(at: 40)
        table.expire(at: 40)
        _ = table.send("lives")
        #expect(table.service.deadCount == 1_001)
        #expect(table.apply(.purgeDead) == .purged(1_000))
        #expect(try table.service.restored().deadCount == 1)
        #expect(table.apply(.purgeDead) == .purged(1))
        #expect(table.apply(.purgeDead) == .purged(0))
        #expect(table.service.deadCount == 0)
        let rest = table.receive()
        #expect(table.texts(rest) == ["lives"])
    }

    @Test("keys deduplicate for five minutes, a full queue refuses, and a purge keeps waiters")
    func bounds() {
        var table = Table()
        #expect(table.send("x") { $0.deduplicationID = "k" } == .sent(1, isRepeated: false))
        #expect(table.send("x") { $0.deduplicationID = "k" } == .sent(1, isRepeated: true))
        #expect(table.send("y") { $0.limit = 1 } == .full(1))
        #expect(table.apply(.purge) == .purged(1))
        #expect(table.receive(wait: 600) == nil)
        #expect(table.apply(.purge) == .purged(0))
        #expect(table.view().waiting == 1)
        table.expire(at: 300)
        #expect(table.send("x") { $0.deduplicationID = "k" } == .sent(3, isRepeated: false))
        #expect(table.texts(table.lateAnswers[5]) == ["x"])
        let invalidChanges: [(inout NewMessage) -> Void] = [
            { $0.priority = 10 }, { $0.attempts = 0 }, { $0.delay = .seconds(-1) },
            { $0.limit = 0 },
        ]
        for change in invalidChanges { #expect(table.send("x", change) == nil) }
    }

    @Test("a snapshot restores every message, consumer and key")
    func snapshot() throws {
        var table = Table()
        table.send("x") { $0.deduplicationID = "k" }
        table.send("y") { $0.delay = .seconds(50) }
        table.send("z") { $0.attempts = 1 }
        _ = table.receive(2)
        table.expire(at: 10)
        _ = table.receive(wait: 60)
        _ = table.receive(wait: 60)
        _ = table.apply(.send(NewMessage([1])), to: "b")
        let restored = try table.service.restored()
        #expect(restored == table.service)
        #expect(restored.byteCount == table.service.byteCount)
        #expect(restored.nextExpiry == table.service.nextExpiry)
        #expect(
            restored.answer(.list, of: "", at: .zero)
                == table.service.answer(.list, of: "", at: .zero))
    }

    @Test("a queue keeps its home node when another node leaves")
    func homes() {
        let members = (1...5).map { NodeID($0) }
        var counts: [NodeID: Int] = [:]
        for number in 0..<1_000 {
            let name = "queue \(number)"
            let home = NodeID.home(of: name, among: members)!
            counts[home, default: 0] += 1
            let rest = members.filter { $0 != NodeID(3) }
            if home != NodeID(3) { #expect(NodeID.home(of: name, among: rest) == home) }
        }
        #expect(counts.values.allSatisfy { (150..<250).contains($0) }, "\(counts)")
    }
}
