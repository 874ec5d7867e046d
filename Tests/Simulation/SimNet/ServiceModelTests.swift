import Protocols
import SimNet
import Testing

@testable import SimModels

extension ToldStage {
    /// Two clients use each service once or twice, and query it.
    mutating func useServices() throws(Violation) {
        let (ann, bob) = (try connect(1), try connect(2))
        let wish = LockWish(owner: "ann", isShared: false, lease: .seconds(9), wait: .zero)
        let patient = LockWish(owner: "bob", isShared: false, lease: .seconds(9), wait: .seconds(5))
        try use(ann, .lock("door", .acquire(wish)))
        try use(bob, .lock("door", .acquire(patient)))
        try use(ann, .locks(.list, ""))
        try use(ann, .lock("door", .release(fence: nil)))
        for text in [#"{"n":1}"#, #"{"n":2}"#] {
            try use(ann, .queue("jobs", .send(NewMessage(Array(text.utf8)))))
        }
        try use(bob, .queue("jobs", .receive(QueueWish())))
        try use(bob, .queues(.state, "jobs"))
        try use(ann, .cache("page", .put([0x31], ifVersion: nil, life: .seconds(2))))
        try use(bob, .cached("page"))
        try run(.seconds(60))
        try told.finished([node])
    }

    private mutating func use(
        _ connection: ConnectionID, _ message: ServiceMessage
    ) throws(Violation) {
        try ask(connection, .service(message, request: nil))
    }
}

@Suite("Model checker: service answers")
struct ServiceModelTests {
    @Test("correct answers pass, and all of them are checked")
    func truth() throws {
        var stage = try ToldStage()
        try stage.useServices()
        #expect(stage.told.deeds.count >= 7)
        #expect(stage.told.deeds.count { !$0.isTold } == 0)
    }

    /// A mutation of one service's answers.
    private static func word<S: Service>(
        _ name: String, _ service: S.Type, _ change: @escaping @Sendable (S.Answer) -> S.Answer
    ) -> Lie {
        .word(name) { message in
            guard case .answered(let answer) = message, let said = answer.answer(of: service) else {
                return message
            }
            return .answered(answer.answered(change(said).encoded()))
        }
    }

    static let lies: [Lie] = [
        word("another fence", Locks.self) { answer in
            guard case .granted(var grant) = answer else { return answer }
            grant.fence += 1
            return .granted(grant)
        },
        word("a longer lease", Locks.self) { answer in
            guard case .granted(var grant) = answer else { return answer }
            grant.lease = grant.lease + .seconds(1)
            return .granted(grant)
        },
        word("nobody waits", Locks.self) { answer in
            guard case .list(var locks, let next) = answer else { return answer }
            locks[0].view.waiterCount = 0
            return .list(locks, next: next)
        },
        word("another delivery", Queues.self) { answer in
            guard case .received(var messages) = answer else { return answer }
            messages[0].count += 1
            return .received(messages)
        },
        word("a wrong count", Queues.self) { answer in
            guard case .state(var view) = answer else { return answer }
            view.ready += 1
            return .state(view)
        },
        word("an older message", Queues.self) { answer in
            guard case .state(var view) = answer else { return answer }
            view.oldest = view.oldest + .seconds(1)
            return .state(view)
        },
        word("another version", Cache.self) { answer in
            guard case .value(var value) = answer else { return answer }
            value.version += 1
            return .value(value)
        },
    ]

    @Test("a mutated answer is detected", arguments: lies)
    func lie(_ lie: Lie) throws {
        var stage = try ToldStage()
        stage.lie = lie.tell
        #expect(throws: Violation.self) { try stage.useServices() }
    }
}

@Suite("Checkers: restored snapshots")
struct RestoredTests {
    private struct Table: Equatable {
        var values: [Int] = []
        var total = 0

        static func == (a: Table, b: Table) -> Bool { a.values == b.values }
    }

    @Test("a field that == ignores is still compared")
    func derivedFields() {
        let (a, b) = (Table(values: [1, 2], total: 3), Table(values: [1, 2], total: 2))
        #expect(a == b)
        #expect(Likeness.difference(a, a) == nil)
        #expect(Likeness.difference(a, b) == ".total: 3 and 2")
    }

    @Test("a map's block layout is ignored, but a missing deadline is not")
    func maps() {
        var (a, b) = (OrderedMap<Int, Int>(), OrderedMap<Int, Int>())
        for number in 0..<1_000 { a[number] = number }
        for number in (0..<1_000).reversed() { b[number] = number }
        #expect(Likeness.difference(a, b) == nil)
        var (early, late) = (TimerHeap<Int, Int>(), TimerHeap<Int, Int>())
        early.schedule(1, at: 5)
        #expect(Likeness.difference(early, late) != nil)
        late.schedule(1, at: 5)
        #expect(Likeness.difference(early, late) == nil)
    }
}
