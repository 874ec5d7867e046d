import Protocols
import SimNet
import Testing

@testable import SimCache

@Suite("Cache checker")
struct CacheCheckerTests {
    private struct OperationHistory {
        var checker = CacheChecker()
        private var operation = 0

        mutating func invoke(_ client: Int, _ command: CacheCommand?) throws -> Int {
            operation += 1
            let request: ServiceMessage = command.map { .cache("a", $0) } ?? .cached("a")
            try checker.observed(
                ClientID(client), .invoked(operation: operation, request), at: .zero)
            return operation
        }

        mutating func respond(_ client: Int, _ operation: Int, _ answer: CacheAnswer) throws {
            try checker.observed(
                ClientID(client),
                .returned(
                    operation: operation,
                    ServiceMessage(Cache.self, "a", answer: answer, toQuery: false)), at: .zero)
        }

        mutating func write(_ text: String, _ version: UInt64) throws {
            let id = try invoke(1, .put(Array(text.utf8), ifVersion: nil, life: nil))
            try respond(1, id, .written(version: version))
        }
    }

    private func value(_ text: String, _ version: UInt64) -> CacheAnswer {
        .value(CachedValue(Array(text.utf8), version: version), at: .zero)
    }

    @Test("an old value may be read during a newer write, but not after it")
    func stale() throws {
        var history = OperationHistory()
        try history.write("x", 5)
        let early = try history.invoke(2, nil)
        try history.write("y", 7)
        try history.respond(2, early, value("x", 5))
        let late = try history.invoke(2, nil)
        #expect(throws: Violation.self) { try history.respond(2, late, value("x", 5)) }
    }

    @Test("reading a removed or unwritten value, or missing a live one, is a violation")
    func wrong() throws {
        var history = OperationHistory()
        try history.write("x", 5)
        let first = try history.invoke(2, nil)
        #expect(throws: Violation.self) { try history.respond(2, first, .absent) }
        let second = try history.invoke(2, nil)
        #expect(throws: Violation.self) { try history.respond(2, second, value("z", 6)) }
        let removal = try history.invoke(1, .remove(ifVersion: nil))
        try history.respond(1, removal, .removed(version: 8))
        let third = try history.invoke(2, nil)
        #expect(throws: Violation.self) { try history.respond(2, third, value("x", 5)) }
        try history.respond(2, try history.invoke(2, nil), .absent)
    }

    @Test("storing a value is a violation only if a change came between its miss and its request")
    func staleLoad() throws {
        var checker = LoadChecker()
        var operation = 0
        func perform(_ request: ServiceMessage, _ answer: CacheAnswer) throws {
            operation += 1
            let reply = ServiceMessage(Cache.self, "a", answer: answer, toQuery: request.isQuery)
            try checker.observed(ClientID(1), .invoked(operation: operation, request), at: .zero)
            try checker.observed(ClientID(1), .returned(operation: operation, reply), at: .zero)
        }
        func fill(_ version: UInt64) -> ServiceMessage {
            .cache("a", .fill([0x31], missVersion: version, life: nil))
        }
        let load = ServiceMessage(Cache.self, "a", query: CacheQuery.load)
        try perform(load, .missed(version: 1))
        try perform(.cache("a", .remove(ifVersion: nil)), .absent)
        try perform(fill(1), .outdated)
        #expect(throws: Violation.self) { try perform(fill(1), .written(version: 3)) }
        try perform(load, .missed(version: 2))
        try perform(fill(2), .written(version: 3))
    }

    @Test("a conditional write that succeeds on a stale version is a violation")
    func lostUpdate() throws {
        var history = OperationHistory()
        try history.write("x", 5)
        try history.write("y", 7)
        let id = try history.invoke(2, .put([1], ifVersion: 5, life: nil))
        #expect(throws: Violation.self) { try history.respond(2, id, .written(version: 8)) }
    }
}
