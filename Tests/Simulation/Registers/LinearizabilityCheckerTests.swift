import Protocols
import SimNet
import Testing

@testable import SimRegisters

/// Shorthand for building a history and checking it.
private struct OperationHistory {
    var checker = LinearizabilityChecker()

    mutating func begin(_ client: Int, _ operation: Int, _ write: RegisterOperation? = nil) {
        record(
            client,
            .invoked(
                operation: operation,
                write.map { ServiceMessage(Registers.self, "r", command: $0) }
                    ?? ServiceMessage(Registers.self, "r", query: .value)))
    }

    /// A nil answer means that the operation definitely failed.
    mutating func end(_ client: Int, _ operation: Int, _ answer: RegisterAnswer?) {
        let message = answer.map { ServiceMessage(Registers.self, "r", answer: $0, toQuery: false) }
        record(client, .returned(operation: operation, message))
    }

    /// An operation that returns before anything else happens.
    mutating func perform(
        _ client: Int, _ operation: Int, _ write: RegisterOperation?, _ answer: RegisterAnswer?
    ) {
        begin(client, operation, write)
        end(client, operation, answer)
    }

    mutating func abandon(_ client: Int, _ operation: Int) {
        record(client, .abandoned(operation: operation))
    }

    mutating func record(_ client: Int, _ observation: Observation) {
        do {
            try checker.observed(ClientID(client), observation, at: .zero)
        } catch {
            Issue.record("\(error)")
        }
    }

    /// Whether the checker finds a linearization.
    var isLinearizable: Bool {
        var copy = checker
        do {
            try copy.search()
            return true
        } catch {
            return false
        }
    }
}

private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
private func set(_ text: String) -> RegisterOperation { .set(value: bytes(text)) }
private func swap(_ version: UInt64, _ text: String) -> RegisterOperation {
    .compareAndSet(expectedVersion: version, value: bytes(text))
}
private func removal(of key: String) -> ServiceMessage {
    ServiceMessage(Registers.self, key, command: .remove(ifVersion: nil))
}
private func at(_ version: UInt64, _ text: String) -> RegisterValue {
    RegisterValue(value: bytes(text), version: version)
}

@Suite("Linearizability of registers")
struct LinearizabilityCheckerTests {
    @Test("a sequential history is linearizable")
    func sequential() {
        var history = OperationHistory()
        history.perform(0, 0, nil, .value(RegisterValue()))
        history.perform(0, 1, set("a"), .written(version: 1))
        history.perform(1, 0, swap(1, "b"), .written(version: 2))
        history.perform(1, 1, swap(1, "c"), .mismatch(at(2, "b")))
        history.perform(0, 2, nil, .value(at(2, "b")))
        #expect(history.isLinearizable)
    }

    @Test("a stale read is detected")
    func staleRead() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), .written(version: 1))
        history.perform(1, 0, set("b"), .written(version: 2))
        history.perform(0, 1, nil, .value(at(1, "a")))
        #expect(!history.isLinearizable)
    }

    @Test("reads concurrent with a write may see either value, but not new and then old")
    func readsDuringWrite() {
        for order in [[0, 1], [1, 0]] {
            var history = OperationHistory()
            history.begin(0, 0, set("a"))
            for (index, seen) in order.enumerated() {
                history.perform(1, index, nil, .value(seen == 1 ? at(1, "a") : RegisterValue()))
            }
            history.end(0, 0, .written(version: 1))
            #expect(history.isLinearizable == (order == [0, 1]))
        }
    }

    @Test("a lost update is detected: two writers get the same version")
    func lostUpdate() {
        var history = OperationHistory()
        history.begin(0, 0, swap(0, "a"))
        history.begin(1, 0, swap(0, "b"))
        history.end(0, 0, .written(version: 1))
        history.end(1, 0, .written(version: 1))
        #expect(!history.isLinearizable)
    }

    @Test("a read of the wrong value under the right version is detected")
    func wrongValue() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), .written(version: 1))
        history.perform(1, 0, nil, .value(at(1, "b")))
        #expect(!history.isLinearizable)
    }

    @Test("a write with unknown outcome may take effect early, late or never, but not twice")
    func unknownWrite() {
        func history(_ reads: [RegisterValue]) -> Bool {
            var history = OperationHistory()
            history.begin(0, 0, set("a"))
            history.abandon(0, 0)
            for (index, value) in reads.enumerated() {
                history.perform(1, index, nil, .value(value))
            }
            return history.isLinearizable
        }
        #expect(history([at(0, ""), at(0, "")]))
        #expect(history([at(1, "a"), at(1, "a")]))
        #expect(history([at(0, ""), at(1, "a")]))
        #expect(!history([at(1, "a"), at(0, "")]))
        #expect(!history([at(1, "a"), at(2, "a")]))
    }

    @Test("an operation applied twice is detected by its version")
    func appliedTwice() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), .written(version: 1))
        history.perform(1, 0, nil, .value(at(2, "a")))
        #expect(!history.isLinearizable)
    }

    @Test("a write that definitely failed must not be visible")
    func failedWrite() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), nil)
        #expect(history.isLinearizable)
        history.perform(1, 0, nil, .value(at(1, "a")))
        #expect(!history.isLinearizable)
    }

    @Test("unobserved writes with unknown outcome can account for skipped versions")
    func unknownFillers() {
        var history = OperationHistory()
        history.begin(0, 0, set("a"))
        history.abandon(0, 0)
        history.begin(1, 0, swap(1, "b"))
        history.abandon(1, 0)
        history.perform(2, 0, set("c"), .written(version: 3))
        #expect(history.isLinearizable)
        history.perform(2, 1, set("d"), .written(version: 5))
        #expect(!history.isLinearizable)
        history.begin(3, 0, set("e"))
        #expect(!history.isLinearizable, "a later write cannot explain an earlier version")
    }

    @Test("the order of writes with unknown outcome is found by backtracking")
    func backtracking() {
        var history = OperationHistory()
        history.begin(0, 0, swap(0, "a"))
        history.abandon(0, 0)
        history.begin(1, 0, set("b"))
        history.abandon(1, 0)
        history.begin(2, 0, set("c"))
        history.abandon(2, 0)
        history.perform(3, 0, nil, .value(at(2, "c")))
        history.perform(3, 1, set("d"), .written(version: 4))
        #expect(history.isLinearizable)
    }

    @Test("versions that either of two unanswered writes explains do not multiply the search")
    func ambiguousGaps() throws {
        var history = OperationHistory()
        for round in 0..<40 {
            let version = UInt64(2 * round)
            history.begin(0, round, swap(version, "a\(round)"))
            history.abandon(0, round)
            history.begin(1, round, set("b\(round)"))
            history.abandon(1, round)
            history.perform(2, round, set("c\(round)"), .written(version: version + 2))
        }
        // This needs all 40 unconditional writes.
        history.perform(2, 40, set("d"), .written(version: 121))
        try history.checker.search()
        #expect(history.checker.undecided == 0)
    }

    @Test("a register that is created again continues above its former versions")
    func createdAgain() {
        for version: UInt64 in 1...3 {
            var history = OperationHistory()
            history.perform(0, 0, set("a"), .written(version: 1))
            history.perform(0, 1, .remove(ifVersion: 1), .removed)
            history.perform(1, 0, .remove(ifVersion: nil), .absent)
            history.perform(1, 1, swap(0, "b"), .written(version: version))
            #expect(history.isLinearizable == (version == 2))
        }
    }

    @Test("a new register may skip versions once the cluster can have forgotten a removal")
    func skippedVersions() {
        for (version, isLinearizable) in [(2, false), (3, true), (9, true)] {
            var history = OperationHistory()
            history.record(2, .invoked(operation: 0, removal(of: "other")))
            history.perform(0, 0, set("a"), .written(version: 1))
            history.perform(0, 1, .remove(ifVersion: nil), .removed)
            // Only the unanswered write explains that the second removal finds a register.
            history.begin(1, 0, set("b"))
            history.perform(0, 2, .remove(ifVersion: nil), .removed)
            history.perform(0, 3, set("c"), .written(version: UInt64(version)))
            #expect(history.isLinearizable == isLinearizable)
        }
    }

    @Test("only a removal makes a register absent, and it does not come back")
    func absence() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), .written(version: 1))
        var withoutRemoval = history
        withoutRemoval.perform(0, 1, nil, .value(RegisterValue()))
        #expect(!withoutRemoval.isLinearizable)
        history.begin(1, 0, .remove(ifVersion: nil))
        history.perform(0, 1, nil, .value(RegisterValue()))
        #expect(history.isLinearizable)
        history.perform(0, 2, nil, .value(at(1, "a")))
        #expect(!history.isLinearizable)
    }

    @Test("a list must have the current content of each register that its page spans")
    func lists() {
        func isLinearizable(_ page: [RegisterValue], next: String? = nil) -> Bool {
            var history = OperationHistory()
            history.perform(0, 0, set("a"), .written(version: 1))
            history.perform(0, 1, set("b"), .written(version: 2))
            let query = ServiceMessage(Registers.self, "", query: .list(KeyListing()))
            history.record(1, .invoked(operation: 0, query))
            history.end(1, 0, .list(page.map { NamedRegister("r", $0) }, next: next))
            return history.isLinearizable
        }
        #expect(isLinearizable([at(2, "b")]))
        #expect(isLinearizable([], next: "r"))
        #expect(!isLinearizable([at(1, "a")]))
        #expect(!isLinearizable([]))
    }

    @Test("a violation names the operation that no order explains")
    func explanation() {
        var history = OperationHistory()
        history.perform(0, 0, set("a"), .written(version: 1))
        history.perform(1, 0, set("b"), .written(version: 2))
        history.perform(0, 1, nil, .value(at(1, "a")))
        let violation = #expect(throws: Violation.self) { try history.checker.search() }
        let expected =
            #"register r: client 0, operation 1: get -> "a" at version 1 cannot be linearized; "#
            + "the register had reached version 2 by then"
        #expect(violation?.message == expected)
    }

    @Test("an answer without a pending operation is a violation")
    func answerToNothing() {
        var checker = LinearizabilityChecker()
        let answer = ServiceMessage(
            Registers.self, "r", answer: .written(version: 1), toQuery: false)
        #expect(throws: Violation.self) {
            try checker.observed(ClientID(0), .returned(operation: 3, answer), at: .zero)
        }
    }

    @Test("random histories of one replica are linearizable, and stale reads are detected")
    func randomHistories() {
        for seed in 0..<200 as Range<UInt64> {
            let honest = simulate(seed: seed, operations: 60, stale: false)
            #expect(honest.isLinearizable, "seed \(seed)")
        }
        var found = 0
        for seed in 0..<100 as Range<UInt64> {
            if !simulate(seed: seed, operations: 60, stale: true).isLinearizable { found += 1 }
        }
        #expect(found > 50, "most histories with stale reads must be rejected")
    }

    @Test("a history of 1,000 operations by eight clients is searched completely")
    func longHistory() throws {
        var history = simulate(seed: 5, operations: 1_000, stale: false)
        try history.checker.search()
        #expect(history.checker.undecided == 0)
        #expect(history.checker.exercised > 700)
    }
}

/// Runs clients against one replica. Each operation takes effect at a random moment between its
/// request and its answer. Some are never answered, and some of those never take effect.
private func simulate(seed: UInt64, operations: Int, stale: Bool) -> OperationHistory {
    struct PendingOperation {
        var operation: Int
        var write: RegisterOperation?
        var result: RegisterAnswer?
        var isLost: Bool
    }
    var prng = Prng(seed: seed)
    var history = OperationHistory()
    var content = RegisterValue()
    var past = RegisterValue()
    var clients = [PendingOperation?](repeating: nil, count: 8)
    var begun = 0
    var orphans: [PendingOperation] = []
    func apply(_ pending: inout PendingOperation) {
        switch pending.write {
        case .remove: preconditionFailure("these clients delete nothing")
        case nil: pending.result = .value(stale && begun > operations / 2 ? past : content)
        case .set(let value):
            past = content
            content = RegisterValue(value: value, version: content.version + 1)
            pending.result = .written(version: content.version)
        case .compareAndSet(let expected, let value):
            guard expected == content.version else {
                pending.result = .mismatch(content)
                return
            }
            past = content
            content = RegisterValue(value: value, version: content.version + 1)
            pending.result = .written(version: content.version)
        }
    }
    while begun < operations {
        let client = prng.int(in: 0..<8)
        if !orphans.isEmpty, prng.chance(1, in: 20) {
            var orphan = orphans.remove(at: prng.int(in: 0..<orphans.count))
            apply(&orphan)
        }
        guard var pending = clients[client] else {
            let value = bytes("c\(client).\(begun)")
            let writes: [RegisterOperation?] = [
                nil, .set(value: value),
                .compareAndSet(expectedVersion: content.version, value: value),
            ]
            let write = writes[prng.int(in: 0..<3)]
            clients[client] = PendingOperation(
                operation: begun, write: write, isLost: prng.chance(1, in: 30))
            history.begin(client, begun, write)
            begun += 1
            continue
        }
        if let result = pending.result {
            if pending.isLost {
                history.abandon(client, pending.operation)
            } else {
                history.end(client, pending.operation, result)
            }
            clients[client] = nil
        } else if pending.isLost, prng.chance(1, in: 2) {
            history.abandon(client, pending.operation)
            orphans.append(pending)
            clients[client] = nil
        } else {
            apply(&pending)
            clients[client] = pending
        }
    }
    return history
}
