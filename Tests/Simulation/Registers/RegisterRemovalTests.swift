import Protocols
import Testing

@testable import SimulationSupport

@Suite("Registers: removals and lists")
struct RegisterRemovalTests {
    private typealias Log = ServiceLog<Registers>

    private static func log(_ adjust: (inout StateLimits) -> Void) -> Log {
        var log = Log()
        adjust(&log.limits)
        log.service.configure(log.limits)
        return log
    }

    /// All pages of a list.
    private static func list(_ prefix: String, of registers: Registers) -> [NamedRegister] {
        var all: [NamedRegister] = []
        var after: String? = ""
        while let start = after,
            case .list(let page, let next) = registers.answer(
                .list(KeyListing(after: start)), of: prefix, at: .zero)
        {
            all += page
            after = next
        }
        return all
    }

    @Test("writes, removals and lists agree with a dictionary", arguments: 1...4)
    func model(seed: UInt64) throws {
        var prng = Prng(seed: seed)
        var log = Self.log {
            $0.registerBlockBytes = 120
            $0.cacheRemovals = seed % 2 == 0 ? 3 : 1_000
            $0.cacheKeysPerPage = 2
            $0.keysPerPrefixPage = 3
            $0.valueBytesPerAnswer = 40
        }
        var model: [String: RegisterValue] = [:]
        var highest: [String: UInt64] = [:]
        for step in 0..<600 {
            let key = String(prng.below(27), radix: 3)
            let known = model[key] ?? RegisterValue()
            // Phases that mostly remove empty the blocks.
            if prng.chance(step / 100 % 2 == 0 ? 2 : 9, in: 10) {
                let expected = [nil, known.version, known.version + 1][prng.int(in: 0..<3)]
                let answer = log.apply(.remove(ifVersion: expected), to: key)
                if expected == known.version + 1 {
                    #expect(answer == .mismatch(known))
                } else {
                    let wasPresent = model.removeValue(forKey: key) != nil
                    #expect(answer == (wasPresent ? .removed : .absent))
                }
            } else {
                let value = [UInt8](repeating: 120, count: prng.int(in: 0..<30))
                let answer = log.apply(.set(value: value), to: key)
                let version = log.service[key].version
                let next = highest[key, default: 0] + 1
                let maySkip = known.version == 0 && log.limits.cacheRemovals == 3
                #expect(answer == .written(version: version))
                #expect(maySkip ? version >= next : version == next)
                highest[key] = version
                model[key] = RegisterValue(value: value, version: version)
            }
            let prefix = String(key.prefix(prng.int(in: 0..<3)))
            let expected = model.filter { $0.key.hasPrefix(prefix) }.sorted { $0.key < $1.key }
            #expect(Self.list(prefix, of: log.service) == expected.map { NamedRegister($0, $1) })
            var invariants = Invariants()
            log.service.checkInvariants(&invariants)
            #expect(invariants.failure == nil)
            guard step % 20 == 0 else { continue }
            var restored = try log.service.restored(damagingFirst: 10)
            restored.configure(log.limits)
            #expect(restored == log.service)
        }
    }

    @Test("a register continues above its version even if its removal is forgotten")
    func forgottenRemoval() {
        var log = Self.log { $0.cacheRemovals = 1 }
        for (key, writes) in [("a", 2), ("b", 5)] {
            for _ in 0..<writes { _ = log.apply(.set(value: []), to: key) }
            #expect(log.apply(.remove(ifVersion: nil), to: key) == .removed)
        }
        #expect(log.service.byteCount == 0 && log.service.blocks.isEmpty)
        #expect(log.apply(.set(value: []), to: "a") == .written(version: 3))
        #expect(log.apply(.set(value: []), to: "b") == .written(version: 6))
        #expect(log.apply(.set(value: []), to: "new") == .written(version: 3))
    }

    @Test("the index of a list changes with the registers of its prefix, and with no others")
    func index() {
        var log = Self.log { $0.keysPerPrefixPage = 2 }
        func answer() -> RegisterAnswer {
            log.service.answer(.list(KeyListing(isWatched: true)), of: "a/", at: .zero)
        }
        var indexes = [answer().index]
        for key in ["a/1", "a/1", "a/2"] {
            _ = log.apply(.set(value: []), to: key)
            indexes.append(answer().index)
        }
        #expect(indexes[0] == 0 && Set(indexes).count == 4)
        _ = log.apply(.set(value: []), to: "a0")
        #expect(answer().index == indexes[3])
        _ = log.apply(.set(value: []), to: "a/3")
        #expect(answer() == .tooManyKeys)
    }
}
