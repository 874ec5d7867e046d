import Protocols
import SimNet
import Testing

@testable import SimServices

@Suite("Cache checker")
struct FreshnessTests {
    private struct Story {
        var checker = Freshness()
        private var operation = 0

        mutating func ask(_ client: Int, _ command: CacheCommand?) throws -> Int {
            operation += 1
            let request: ServiceMessage = command.map { .cache("a", $0) } ?? .cached("a")
            try checker.observed(
                ClientID(client), .invoked(operation: operation, request), at: .zero)
            return operation
        }

        mutating func tell(_ client: Int, _ operation: Int, _ answer: CacheAnswer) throws {
            try checker.observed(
                ClientID(client),
                .returned(
                    operation: operation,
                    ServiceMessage(Cache.self, "a", answer: answer, toQuery: false)), at: .zero)
        }

        mutating func write(_ text: String, _ version: UInt64) throws {
            let name = try ask(1, .put(Array(text.utf8), ifVersion: nil, life: nil))
            try tell(1, name, .written(version: version))
        }
    }

    private func value(_ text: String, _ version: UInt64) -> CacheAnswer {
        .value(CachedValue(Array(text.utf8), version: version))
    }

    @Test("an old value may be read during a newer write, but not after it")
    func stale() throws {
        var story = Story()
        try story.write("x", 5)
        let early = try story.ask(2, nil)
        try story.write("y", 7)
        try story.tell(2, early, value("x", 5))
        let late = try story.ask(2, nil)
        #expect(throws: Violation.self) { try story.tell(2, late, value("x", 5)) }
    }

    @Test("reading a removed or unwritten value, or missing a live one, is a violation")
    func wrong() throws {
        var story = Story()
        try story.write("x", 5)
        let first = try story.ask(2, nil)
        #expect(throws: Violation.self) { try story.tell(2, first, .absent) }
        let second = try story.ask(2, nil)
        #expect(throws: Violation.self) { try story.tell(2, second, value("z", 9)) }
        let removal = try story.ask(1, .remove(ifVersion: nil))
        try story.tell(1, removal, .removed(version: 8))
        let third = try story.ask(2, nil)
        #expect(throws: Violation.self) { try story.tell(2, third, value("x", 5)) }
        try story.tell(2, try story.ask(2, nil), .absent)
    }

    @Test("a conditional write that succeeds on a stale version is a violation")
    func lostUpdate() throws {
        var story = Story()
        try story.write("x", 5)
        try story.write("y", 7)
        let name = try story.ask(2, .put([1], ifVersion: 5, life: nil))
        #expect(throws: Violation.self) { try story.tell(2, name, .written(version: 8)) }
    }
}
