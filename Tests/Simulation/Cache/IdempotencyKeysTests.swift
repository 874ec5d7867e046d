import Protocols
import TestTiers
import Testing

@testable import ParleyNodeBase
@testable import SimulationSupport

@Suite("Idempotency keys")
struct IdempotencyKeysTests {
    private func batch(_ text: String, _ key: String, ifVersion version: UInt64? = nil) -> Batch {
        Batch([.cache("a", .put(Array(text.utf8), ifVersion: version, life: nil))], key: key)
    }

    private func version(_ answer: BatchAnswer) -> UInt64? {
        guard case .done(let answers) = answer,
            case .written(let version)? = answers.first?.answer(of: Cache.self)
        else { return nil }
        return version
    }

    @Test(
        "a successful request is deduplicated for ten minutes, and a failed one can be retried")
    func repeated() throws {
        var services = Services.empty
        var entry = applied(5, seconds: 0)
        #expect(version(services.apply(batch("x", "k"), &entry)) == 5)
        entry = applied(6, seconds: 1)
        #expect(version(services.apply(batch("x", "k"), &entry)) == 5)
        #expect(services.apply(batch("y", "k"), &entry) == .keyReused)
        #expect(version(services.apply(batch("y", "other", ifVersion: 1), &entry)) == nil)
        #expect(version(services.apply(batch("y", "other", ifVersion: 5), &entry)) == 6)
        let keys = try #require(services.state(of: IdempotencyKeys.self))
        let restored = try keys.restored()
        #expect(restored == keys && restored.byteCount == keys.byteCount && keys.count == 2)
        #expect(restored.nextExpiry == .zero + .seconds(600))
        entry = applied(7, seconds: 600)
        services.expire(&entry)
        #expect(version(services.apply(batch("x", "k"), &entry)) == 7)
    }

    @Test(
        "a slot remembers its latest request, and refuses earlier ones", arguments: ["", "web/a:"])
    func slots(_ owner: String) {
        var services = Services.empty
        for number in UInt64(1)...12 {
            var entry = applied(number)
            let request = batch("x", "\(owner)parley-slot/s/\(number)")
            #expect(version(services.apply(request, &entry)) == number)
        }
        var entry = applied(13)
        #expect(version(services.apply(batch("x", "\(owner)parley-slot/s/12"), &entry)) == 12)
        #expect(services.apply(batch("x", "\(owner)parley-slot/s/9"), &entry) == .keyReused)
        #expect(version(services.apply(batch("x", "\(owner)parley-slot/s2/1"), &entry)) == 13)
        #expect(services.state(of: IdempotencyKeys.self)?.count == 2)
    }

    @Test(
        "keys that only look like slots are plain keys",
        arguments: ["parley-slot/s/0", "parley-slot/s/+", "parley-slot/s/t/", "my-parley-slot/s/"])
    func plainKeys(_ prefix: String) {
        var services = Services.empty
        var entry = applied(1)
        let answers = [2, 1].map { services.apply(batch("x", "\(prefix)\($0)"), &entry) }
        #expect(answers.map(version) == [1, 2])
    }

    @Test("slot keys are plain keys before version 11, and replace each other from then on")
    func slotsDuringUpdate() {
        var services = Services.empty
        var old = AppliedEntry(
            index: LogIndex(1), stamp: .zero, version: 10, ticket: .noCommand,
            limits: StateLimits())
        for number in [10, 9] {
            #expect(version(services.apply(batch("x", "parley-slot/s/\(number)"), &old)) == 1)
        }
        var entry = applied(2)
        #expect(version(services.apply(batch("x", "parley-slot/s/10"), &entry)) == 1)
        #expect(version(services.apply(batch("x", "parley-slot/s/11"), &entry)) == 2)
        #expect(services.state(of: IdempotencyKeys.self)?.count == 1)
    }

    @Test("the last tenth of the keys is reserved for callers that hold few", .long)
    func reserve() {
        var state = ReplicatedState()
        let greedy = "https://id/50%:x"
        state.services.change(IdempotencyKeys.self) { keys in
            let answer = StoredAnswer(commandsHash: 0, expiresAt: .zero + .seconds(9), answer: [])
            for number in 100_000..<190_000 {
                keys.table.set(TextKey(IdempotencyKeys.scope("\(number)", to: greedy)), answer)
            }
        }
        func submit(_ caller: String) -> BatchAnswer {
            var entry = applied(1)
            entry.caller = caller
            return state.services.apply(batch("x", IdempotencyKeys.scope("k", to: caller)), &entry)
        }
        #expect(submit(greedy) == .tooManyKeys)
        #expect(version(submit("https://id/50%")) == 1)
        #expect(state.idempotencyKeyUsage(hasOwners: true).caller == greedy)
    }
}
