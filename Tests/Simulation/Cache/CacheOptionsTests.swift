import Protocols
import Testing

@testable import SimulationSupport

@Suite("Cache: options and eviction")
struct CacheOptionsTests {
    private typealias Log = ServiceLog<Cache>

    private func put(_ options: CacheOptions, life: Interval? = nil) -> CacheCommand {
        .put([0x31], ifVersion: nil, life: life, options: options)
    }

    @Test("a write that keeps the lifetime sets one only if the value has none")
    func keptLifetime() {
        var log = Log()
        _ = log.apply(put(.keepsLifetime, life: .seconds(5)))
        _ = log.apply(put(.keepsLifetime, life: .seconds(9)))
        #expect(log.service["a"] == CachedValue([0x31], version: 2, end: .zero + .seconds(5)))
    }

    @Test("a command that requires a value creates none")
    func requiredValue() {
        var log = Log()
        #expect(log.apply(put(.mustExist)) == .changed(version: 0))
        #expect(log.apply(.increment(by: 1, life: nil, mustExist: true)) == .changed(version: 0))
        #expect(log.apply(.touch(life: .seconds(1))) == .absent)
        #expect(log.service == Cache())
    }

    @Test("bytes are no integer, and a sum stays evictable")
    func increments() {
        var log = Log()
        _ = log.apply(put(.binary))
        #expect(log.apply(.increment(by: 1, life: nil)) == .notInteger)
        _ = log.apply(put(.evictable))
        _ = log.apply(.increment(by: 1, life: nil))
        #expect(log.service["a"] == CachedValue([0x32], version: 4, options: .evictable))
    }

    @Test("an eviction drops the oldest evictable writes, which a new lifetime does not renew")
    func evictionOrder() throws {
        var log = Log()
        _ = log.apply(put([], life: .seconds(1)), to: "z")
        let durable = log.service.byteCount
        for key in ["d", "c", "b", "a", "d"] { _ = log.apply(put(.evictable), to: key) }
        #expect(log.apply(.touch(life: .seconds(9)), to: "c") == .touched(version: 3))
        #expect(log.service.byteCount == durable)
        log.service = try log.service.restored()
        let half = log.service.evictableBytes / 2
        #expect(log.apply(.evict(keeping: half), to: "") == .evicted(count: 2))
        #expect(["a", "b", "c", "d", "z"].filter { log.service[$0] != nil } == ["a", "d", "z"])
    }

    @Test("an eviction is bounded, and spares a value that has become durable")
    func boundedEviction() {
        var log = Log()
        log.limits.expiriesPerEntry = 2
        for key in ["a", "b", "c", "d"] { _ = log.apply(put(.evictable), to: key) }
        _ = log.apply(put([]), to: "a")
        let answers = (0..<3).map { _ in log.apply(.evict(keeping: 0), to: "") }
        #expect(answers == [.evicted(count: 2), .evicted(count: 1), .evicted(count: 0)])
        #expect(log.service.count == 1 && log.service["a"] != nil)
        #expect(log.service.evictableBytes == 0)
    }

    @Test("a write that was evicted still outdates an earlier miss")
    func evictedWrite() {
        var log = Log()
        _ = log.apply(put(.evictable))
        _ = log.apply(.evict(keeping: 0), to: "")
        #expect(log.apply(.fill([0x32], missVersion: 0, life: nil)) == .outdated)
        #expect(log.apply(.fill([0x32], missVersion: 1, life: nil)) == .written(version: 4))
    }

    @Test("a read of many keys ends after the value that reaches the limit")
    func manyKeys() {
        var log = Log()
        log.limits.valueBytesPerAnswer = 2
        log.service.configure(log.limits)
        _ = log.apply(put([]))
        let value = log.service["a"]
        #expect(
            log.service.answer(.values(["a", "b", "a", "a"]), of: "a", at: .zero)
                == .values([value, nil, value], at: .zero))
    }

    @Test("only the commands that use something new need the new cluster version")
    func versions() {
        let new: [CacheCommand] = [
            put(.evictable), put([], life: Cache.maxLifetime), .touch(life: nil), .removePrefix,
            .increment(by: 1, life: nil, mustExist: true), .evict(keeping: 0),
            .fill([], missVersion: 0, life: nil, options: .binary),
        ]
        for command in new {
            #expect(Cache.traits(of: command).since == ClusterFeature.cacheOptions.version)
            #expect((try? CacheCommand(decoding: command.encoded())) == command)
        }
        #expect(Cache.traits(of: put([], life: .seconds(366 * 24 * 3_600))).since == 0)
    }
}
