import Protocols
import SimNet
import Testing

@testable import SimChecks

@Suite("Reference model: early stops, and what a node owes")
struct ModelObligationTests {
    private static func acquire(wait: Interval = .zero) -> ClientRequest {
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(60), wait: wait)
        return .service(.lock("door", .acquire(options)), request: nil)
    }

    /// The message of the violation that `body` causes; empty if there is none.
    private func violation(_ body: () throws -> Void) throws -> String {
        do {
            try body()
            return ""
        } catch let violation as Violation {
            return violation.message
        }
    }

    @Test("the model follows an early stop only if it is permitted", arguments: [1, 2])
    func earlyStop(permittedAfter: Int) throws {
        var harness = try ModelHarness()
        for slot in UInt32(1)...4 {
            try harness.send(try harness.connect(slot), Self.acquire(wait: .seconds(30)))
        }
        var limits = StateLimits()
        limits.itemsPerSlice = 1
        var witness = Witness(limits: limits)
        limits.itemsPerSlice = permittedAfter
        var model = StateModel(limits: limits, connectionIDs: ConnectionIDMap(clientCount: 0))
        let state = harness.node.state
        while model.index < state.applied.index {
            model.apply(try #require(harness.node.raft.log.entry(at: model.index.next)), &witness)
        }
        let withdrawal = Command(
            session: SessionID(0), sequence: 0, acknowledgedBelow: 0,
            operation: .withdrawWaits(of: try #require(state.nodeSession(of: ModelHarness.id))))
        let entry = Entry(
            index: model.index.next, term: state.applied.term, stamp: state.stamp, kind: .command,
            payload: withdrawal.encoded())
        model.apply(entry, &witness)
        #expect(model.services.waiting.count == 3 - permittedAfter)
        #expect(model.services.choices.unexplainedStops.isEmpty == (permittedAfter == 1))
    }

    @Test("a lock that no client has received must be revoked", arguments: [true, false])
    func undeliveredGrant(nodeKnows: Bool) throws {
        var harness = try ModelHarness()
        let client = try harness.connect(1)
        harness.mutation = { if case .reply = $0 { [] } else { [$0] } }
        let message = try violation {
            try harness.step(.request(client, Self.acquire()))
            if nodeKnows {
                try harness.step(.disconnected(client))
            } else {
                harness.checker.willStep(ModelHarness.id, .disconnected(client), at: harness.now)
            }
            try harness.run(.seconds(3))
        }
        #expect(nodeKnows ? message.isEmpty : message.contains("does not revoke"), "\(message)")
    }

    @Test("a request past its timeout fails the run, unless it blocks", arguments: [false, true])
    func overdueRequest(blocks: Bool) {
        let pending = ModelChecker.PendingRequest(
            request: Self.acquire(), arrivedAt: .zero, maxWait: blocks ? .seconds(1) : .zero)
        let connection = ConnectionID(slot: 1, generation: 1)
        var clients = ModelChecker.ClientViews(
            connections: [.init(id: connection, pendingRequests: [pending])])
        let checker = ModelChecker(limits: StateLimits())
        let overdueCounts = [5, 7].map { (seconds: Int64) -> Int? in
            let step = ModelChecker.Step(
                id: NodeID(1), entries: .zero ... .zero, didInstallSnapshot: false,
                timing: .init(now: .zero + .seconds(seconds), timeout: .seconds(5)))
            return (try? checker.checkTimeouts(&clients, step)).map { clients.overdueCount }
        }
        #expect(overdueCounts == [0, blocks ? 1 : nil])
    }

    @Test("an expired value is remaining work until an entry removes it")
    func overdueExpiry() throws {
        var harness = try ModelHarness()
        let put = ServiceMessage.cache("page", .put([0x31], ifVersion: nil, life: .seconds(1)))
        try harness.send(try harness.connect(1), .service(put, request: nil))
        var checker = harness.checker
        func amounts() -> [Int] { checker.remainingWork(of: [ModelHarness.id]).map(\.amount) }
        #expect(amounts() == [])
        let later = Entry(
            index: checker.model.index.next, term: harness.node.state.applied.term,
            stamp: checker.model.stamp + .seconds(2), kind: .checkpoint, payload: [])
        var witness = checker.witness
        checker.model.apply(later, &witness)
        #expect(amounts() == [1])
        checker.model.services.expire()
        #expect(amounts() == [])
    }

    @Test("a node must tell an inbox of a new room", arguments: [true, false])
    func staleInbox(isTold: Bool) throws {
        var harness = try ModelHarness()
        let (ann, bob) = (try harness.connect(1), try harness.connect(2))
        try harness.send(bob, .chat(.listen(user: "bob", withInbox: true)))
        harness.mutation = {
            if !isTold, case .deliver(_, .chat(.inboxChanged)) = $0 { [] } else { [$0] }
        }
        let message = try violation {
            try harness.send(
                ann,
                .chat(
                    .createRoom(name: "tea", creator: "ann", description: "", users: ["bob"])
                ))
        }
        #expect(isTold ? message.isEmpty : message.contains("in its inbox"), "\(message)")
    }
}
