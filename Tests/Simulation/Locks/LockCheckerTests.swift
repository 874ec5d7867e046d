import Protocols
import SimNet
import Testing

@testable import SimLocks
@testable import SimulationSupport

@Suite("Lock checker")
struct LockCheckerTests {
    private struct OperationHistory {
        var checker = LockChecker()

        func at(_ seconds: Int64) -> Instant { .zero + .seconds(seconds) }

        mutating func acquire(
            _ client: Int, _ operation: Int, shared: Bool = false, at seconds: Int64
        ) throws {
            let options = AcquireOptions(
                owner: "", isShared: shared, lease: .seconds(10), wait: .zero)
            try checker.observed(
                ClientID(client),
                .invoked(
                    operation: operation,
                    ServiceMessage(Locks.self, "a", command: .acquire(options))),
                at: at(seconds))
        }

        mutating func grant(
            _ client: Int, _ operation: Int, _ fence: UInt64, shared: Bool = false,
            at seconds: Int64
        ) throws {
            let grant = LockGrant(
                owner: "", isShared: shared, fence: fence, lease: .seconds(10))
            try checker.observed(
                ClientID(client),
                .returned(
                    operation: operation,
                    ServiceMessage(Locks.self, "a", answer: .granted(grant), toQuery: false)),
                at: at(seconds))
        }
    }

    @Test("overlapping holders are a violation, unless they share or a lease may have expired")
    func overlap() throws {
        var history = OperationHistory()
        try history.acquire(1, 0, at: 0)
        try history.grant(1, 0, 1, at: 1)
        try history.acquire(2, 0, at: 2)
        var second = history
        #expect(throws: Violation.self) { try second.grant(2, 0, 2, at: 9) }
        try history.grant(2, 0, 2, at: 10)
        #expect(history.checker.exercised == 2)
        var shared = OperationHistory()
        for client in 1...2 {
            try shared.acquire(client, 0, shared: true, at: 0)
            try shared.grant(client, 0, UInt64(client), shared: true, at: 1)
        }
    }

    @Test("a fence that does not increase is a violation")
    func fences() throws {
        var history = OperationHistory()
        try history.acquire(1, 0, at: 0)
        try history.grant(1, 0, 5, at: 1)
        try history.acquire(2, 0, at: 20)
        #expect(throws: Violation.self) { try history.grant(2, 0, 5, at: 21) }
    }

    @Test("a lease overstated because of a node's stale cluster time is a violation")
    func overstatedLease() throws {
        var net = NodeNet.ready()
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(10), wait: .zero)
        let lock = ServiceMessage(Locks.self, "a", command: .acquire(options))
        let replies = net.send(1, net.connectClient(1), .service(lock, request: nil))
        guard case .reply(.answered(let answer))? = replies.first else {
            Issue.record("\(replies)")
            return
        }
        let old = net[1]
        net.run(8_000)
        var checker = LockChecker()
        func checkAnswer(_ node: Node) throws {
            try checker.answered(NodeID(1), answer, node)
        }
        try checkAnswer(old)
        #expect(checker.exercised == 1)
        try checker.stepped(NodeID(1), net[1])
        #expect(throws: Violation.self) { try checkAnswer(old) }
    }
}
