import Protocols
import Testing

@testable import SimulationSupport

@Suite("Cache: computed values")
struct CacheLoadTests {
    private typealias Log = ServiceLog<Cache>
    private static let remove = CacheCommand.remove(ifVersion: nil)
    private static let brief = CacheCommand.put([0x32], ifVersion: nil, life: .seconds(1))
    private static let limit = StateLimits().cacheRemovals

    /// Misses a key, and returns the command that stores its value.
    private func load(_ key: String = "a", in log: Log) throws -> CacheCommand {
        let answer = log.service.answer(.load, of: key, at: .zero)
        let version: UInt64? = if case .missed(let version) = answer { version } else { nil }
        return .fill([0x31], missVersion: try #require(version), life: nil)
    }

    @Test("changes of other keys, and deletions before the miss, do not stop a value")
    func stored() throws {
        var log = Log()
        _ = log.apply(Self.remove)
        let fill = try load(in: log)
        _ = log.apply(Self.remove, to: "b")
        #expect(log.apply(fill) == .written(version: 3))
        #expect(log.apply(fill) == .changed(version: 3))
        let value = CachedValue([0x31], version: 3)
        #expect(log.service.answer(.load, of: "a", at: .zero) == .value(value, at: .zero))
    }

    @Test("a deletion outdates a miss, although it finds no value and the node restarts")
    func deletion() throws {
        var log = Log()
        let fill = try load(in: log)
        #expect(log.apply(Self.remove) == .absent)
        #expect(try log.service.restored() == log.service)
        log.service = try log.service.restored()
        #expect(log.apply(fill) == .outdated)
        #expect(log.service.byteCount == 0)
        #expect(log.apply(try load(in: log)) == .written(version: 3))
    }

    @Test("a write outdates a miss, although its value is gone", arguments: [false, true])
    func write(isDeleted: Bool) throws {
        var log = Log()
        let fill = try load(in: log)
        _ = log.apply(Self.brief)
        if isDeleted { _ = log.apply(Self.remove) } else { log.expire(at: 1) }
        #expect(log.apply(fill) == .outdated)
    }

    @Test("beyond the limit of removals, the oldest misses are in doubt")
    func forgetting() throws {
        var log = Log()
        let (first, second) = (try load(in: log), try load("b", in: log))
        for number in 1...Self.limit { _ = log.apply(Self.remove, to: "k\(number)") }
        // A key counts once.
        _ = log.apply(Self.remove, to: "k2")
        let size = log.service.snapshotExcess
        #expect(log.apply(first) == .written(version: log.index))
        let later = try load("b", in: log)
        _ = log.apply(Self.remove, to: "c")
        log.service = try log.service.restored(damagingFirst: 0)
        #expect(log.apply(second, to: "b") == .outdated)
        #expect(log.apply(later, to: "b") == .written(version: log.index))
        #expect(log.service.snapshotExcess == size)
    }

    @Test("values from before the miss may expire in any number")
    func oldValues() throws {
        var log = Log()
        for number in 0...Self.limit { _ = log.apply(Self.brief, to: "k\(number)") }
        let fill = try load(in: log)
        for _ in 0...Self.limit / StateLimits().expiriesPerEntry { log.expire(at: 1) }
        #expect(log.service.count == 0)
        #expect(log.apply(fill) == .written(version: log.index))
    }

    @Test("a version that the cache has not issued stores nothing")
    func unknownVersion() {
        var log = Log()
        #expect(log.apply(.fill([0x31], missVersion: 1, life: nil)) == .outdated)
    }

    @Test("cluster version 28 records no removals, so its misses have no version")
    func previousVersion() {
        var log = Log(version: 28)
        #expect(log.apply(Self.remove) == .absent)
        #expect(log.service == Cache())
        let query = ServiceMessage(Cache.self, "a", query: CacheQuery.load)
        #expect(Cache.downgrade(query, to: 28) == .cached("a"))
        #expect(Cache.downgrade(query, to: 29) == query)
    }

    @Test("an increment gives its lifetime to a value without one, from cluster version 29 on")
    func resetCounter() {
        for version in [28, 29] as [UInt32] {
            var log = Log(version: version)
            _ = log.apply(.put([0x30], ifVersion: nil, life: nil))
            let life: Interval? = version == 28 ? nil : .seconds(2)
            for (sum, seconds) in [(1, 2), (2, 60)] as [(Int, Int64)] {
                let answer = log.apply(.increment(by: 1, life: .seconds(seconds)))
                #expect(answer == .incremented(sum, version: log.index, life: life))
            }
        }
    }
}
