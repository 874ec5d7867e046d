import Protocols
import SimNet
import Testing

@testable import SimQueues

@Suite("Queue checker")
struct QueueCheckerTests {
    private struct OperationHistory {
        var checker = QueueChecker()
        private var operation = 0

        mutating func perform(
            _ client: Int, _ command: QueueCommand, _ answer: QueueAnswer, from: Int64,
            to end: Int64
        ) throws {
            operation += 1
            try checker.observed(
                ClientID(client),
                .invoked(
                    operation: operation, ServiceMessage(Queues.self, "a", command: command)),
                at: .zero + .seconds(from))
            try checker.observed(
                ClientID(client),
                .returned(
                    operation: operation,
                    ServiceMessage(Queues.self, "a", answer: answer, toQuery: false)),
                at: .zero + .seconds(end))
        }

        mutating func receive(_ client: Int, _ number: UInt64, from: Int64, to end: Int64) throws {
            let delivery = Delivery(
                receipt: QueueReceipt(message: 1, delivery: number), count: 1,
                body: Array("x".utf8))
            var options = ReceiveOptions()
            options.visibility = .seconds(10)
            try perform(client, .receive(options), .received([delivery]), from: from, to: end)
        }
    }

    private func sent() throws -> OperationHistory {
        var history = OperationHistory()
        try history.perform(
            1, .send(NewMessage(Array("x".utf8))), .sent(1, isRepeated: false), from: 0, to: 1)
        return history
    }

    @Test("overlapping deliveries are a violation, unless the first may have timed out")
    func overlap() throws {
        var history = try sent()
        try history.receive(1, 2, from: 1, to: 2)
        var early = history
        #expect(throws: Violation.self) { try early.receive(2, 3, from: 2, to: 9) }
        try history.receive(2, 3, from: 2, to: 11)
    }

    @Test("redelivery after an acknowledgment is a violation")
    func redelivered() throws {
        var history = try sent()
        try history.receive(1, 2, from: 1, to: 2)
        let receipt = QueueReceipt(message: 1, delivery: 2)
        try history.perform(1, .acknowledge([receipt]), .acknowledged, from: 3, to: 4)
        #expect(throws: Violation.self) { try history.receive(2, 3, from: 20, to: 21) }
    }

    @Test("delivery of a message that was never sent is a violation")
    func invented() throws {
        var history = OperationHistory()
        #expect(throws: Violation.self) { try history.receive(1, 2, from: 1, to: 2) }
    }
}
