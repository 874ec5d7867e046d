import Protocols
import SimNet
import Testing

@testable import SimChecks

extension ModelHarness {
    /// Two clients use each service once or twice, and query it.
    mutating func useServices() throws(Violation) {
        let (ann, bob) = (try connect(1), try connect(2))
        let options = AcquireOptions(owner: "ann", isShared: false, lease: .seconds(9), wait: .zero)
        let waiting = AcquireOptions(
            owner: "bob", isShared: false, lease: .seconds(9), wait: .seconds(5))
        try call(ann, .lock("door", .acquire(options)))
        try call(bob, .lock("door", .acquire(waiting)))
        try call(ann, .locks(.list, ""))
        try call(ann, .lock("door", .release(fence: nil)))
        for text in [#"{"n":1}"#, #"{"n":2}"#] {
            try call(ann, .queue("jobs", .send(NewMessage(Array(text.utf8)))))
        }
        try call(bob, .queue("jobs", .receive(ReceiveOptions())))
        try call(bob, .queues(.state, "jobs"))
        try call(ann, .cache("page", .put([0x31], ifVersion: nil, life: .seconds(2))))
        try call(bob, .cached("page"))
        try run(.seconds(60))
        try checker.finished([node])
    }

    private mutating func call(
        _ connection: ConnectionID, _ message: ServiceMessage
    ) throws(Violation) {
        try send(connection, .service(message, request: nil))
    }
}

@Suite("Model checker: service answers")
struct ServiceModelTests {
    @Test("correct answers pass, and all of them are checked")
    func correctAnswers() throws {
        var harness = try ModelHarness()
        try harness.useServices()
        #expect(harness.checker.outcomes.count >= 7)
        // No client waits for the command with which the node appoints itself image coordinator.
        let undelivered = harness.checker.outcomes.filter { !$0.wasDelivered }.map(\.command)
        #expect(undelivered == [.image("coordinator", .appoint(ModelHarness.id))])
    }

    /// A mutation of one service's answers.
    private static func changeAnswer<S: Service>(
        _ name: String, _ service: S.Type, _ change: @escaping @Sendable (S.Answer) -> S.Answer
    ) -> Mutation {
        .changeMessage(name) { message in
            guard case .answered(let answer) = message, let original = answer.answer(of: service)
            else {
                return message
            }
            return .answered(answer.answered(change(original).encoded()))
        }
    }

    static let mutations: [Mutation] = [
        changeAnswer("another fence", Locks.self) { answer in
            guard case .granted(var grant) = answer else { return answer }
            grant.fence += 1
            return .granted(grant)
        },
        changeAnswer("a longer lease", Locks.self) { answer in
            guard case .granted(var grant) = answer else { return answer }
            grant.lease = grant.lease + .seconds(1)
            return .granted(grant)
        },
        changeAnswer("nobody waits", Locks.self) { answer in
            guard case .list(var locks, let next) = answer else { return answer }
            locks[0].view.waiterCount = 0
            return .list(locks, next: next)
        },
        changeAnswer("another delivery", Queues.self) { answer in
            guard case .received(var messages) = answer else { return answer }
            messages[0].count += 1
            return .received(messages)
        },
        changeAnswer("a wrong count", Queues.self) { answer in
            guard case .state(var view) = answer else { return answer }
            view.ready += 1
            return .state(view)
        },
        changeAnswer("an older message", Queues.self) { answer in
            guard case .state(var view) = answer else { return answer }
            view.oldest = view.oldest + .seconds(1)
            return .state(view)
        },
        changeAnswer("another version", Cache.self) { answer in
            guard case .value(var value, let time) = answer else { return answer }
            value.version += 1
            return .value(value, at: time)
        },
    ]

    @Test("a mutated answer is detected", arguments: mutations)
    func mutation(_ mutation: Mutation) throws {
        var harness = try ModelHarness()
        harness.mutation = mutation.apply
        #expect(throws: Violation.self) { try harness.useServices() }
    }

    @Test("a wrong lease is reported with the one that the comparison demands")
    func leaseMessage() throws {
        var harness = try ModelHarness()
        harness.mutation =
            Self.changeAnswer("a shorter lease", Locks.self) { answer in
                guard case .granted(var grant) = answer else { return answer }
                grant.lease = grant.lease - .milliseconds(1)
                return .granted(grant)
            }.apply
        let violation = try #require(throws: Violation.self) { try harness.useServices() }
        let form = /a lease of 8\.989s for lock door, but exactly 8\.99s remain/
        #expect(ReadableText.of(violation.message).contains(form), "\(violation.message)")
    }

    @Test("the model names what expires next")
    func nextExpiry() throws {
        var harness = try ModelHarness()
        let client = try harness.connect(1)
        let options = AcquireOptions(owner: "", isShared: false, lease: .seconds(9), wait: .zero)
        let requests: [(ServiceMessage, String)] = [
            (.lock("door", .acquire(options)), "lock door"),
            (.cache("page", .put([0x31], ifVersion: nil, life: .seconds(2))), "cache page"),
        ]
        for (request, name) in requests {
            try harness.send(client, .service(request, request: nil))
            let services = harness.checker.model.services
            #expect(services.item(expiringAt: try #require(services.nextExpiry)) == name)
        }
    }
}

@Suite("Checkers: restored snapshots")
struct RestoreCheckerTests {
    private struct Table: Equatable {
        var values: [Int] = []
        var total = 0

        static func == (a: Table, b: Table) -> Bool { a.values == b.values }
    }

    @Test("a field that == ignores is still compared")
    func derivedFields() {
        let (a, b) = (Table(values: [1, 2], total: 3), Table(values: [1, 2], total: 2))
        #expect(a == b)
        #expect(StructuralDiff.difference(a, a) == nil)
        #expect(StructuralDiff.difference(a, b) == ".total: 3 and 2")
    }

    @Test("a map's block layout is ignored, but a missing deadline is not")
    func maps() {
        var (a, b) = (OrderedMap<Int, Int>(), OrderedMap<Int, Int>())
        for number in 0..<1_000 { a[number] = number }
        for number in (0..<1_000).reversed() { b[number] = number }
        #expect(StructuralDiff.difference(a, b) == nil)
        var (early, late) = (TimerHeap<Int, Int>(), TimerHeap<Int, Int>())
        early.schedule(1, at: 5)
        #expect(StructuralDiff.difference(early, late) != nil)
        late.schedule(1, at: 5)
        #expect(StructuralDiff.difference(early, late) == nil)
    }
}
