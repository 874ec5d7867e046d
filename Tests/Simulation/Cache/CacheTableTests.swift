import Testing

@testable import ParleyCache

@Suite("CacheTable")
struct CacheTableTests {
    @Test("small and large values behave like an ExpiringTable", arguments: UInt64(1)...3)
    func matchesModel(seed: UInt64) {
        var prng = Prng(seed: seed)
        var (table, model) = (CacheTable(), ExpiringTable<CachedValue>())
        for step in UInt64(1)...2_000 {
            let number = prng.int(in: 0..<150)
            let key = TextKey(String(repeating: "k", count: number < 5 ? 254 : 1) + "\(number * 5)")
            if prng.chance(1, in: 4) {
                table.remove(key)
                model.set(key, nil)
            } else {
                let size =
                    prng.chance(1, in: 3) ? prng.int(in: 1_000..<1_050) : prng.int(in: 0..<99)
                let end = ClusterTime(nanoseconds: Int64(prng.below(5)))
                let value = CachedValue(
                    Array(repeating: UInt8(step % 256), count: size), version: step,
                    end: prng.chance(1, in: 2) ? end : nil)
                table.set(key, value)
                model.set(key, value)
            }
            #expect(table[key] == model[key] && table.version(of: key) == model[key]?.version ?? 0)
            let answer = model[key].map { CacheAnswer.value($0, at: .zero) } ?? .absent
            #expect(table.encodedAnswer(for: key, at: .zero) == answer.encoded())
            #expect(table.count == model.count && table.nextExpiry == model.nextExpiry)
            #expect(table.nominalByteCount == model.byteCount)
        }
        var rebuilt = CacheTable()
        for (key, value) in table.elements(from: .lowest) {
            #expect(rebuilt.isAfterLast(key))
            rebuilt.set(key, value)
            #expect(!rebuilt.isAfterLast(key))
        }
        #expect(rebuilt == table && rebuilt.byteCount == table.byteCount)
        for (key, _) in model.expire(through: .zero + .seconds(1)) {
            #expect(table.nextExpiringKey == key)
            table.remove(key)
        }
        #expect(table.nextExpiringKey == nil)
        for (key, _) in model.values { table.remove(key) }
        #expect(table == CacheTable())
    }
}
