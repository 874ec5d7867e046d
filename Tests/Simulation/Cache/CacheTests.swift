import Protocols
import Testing

@testable import SimulationSupport

@Suite("Cache")
struct CacheTests {
    private func put(
        _ text: String, ifVersion version: UInt64? = nil, lifetime: Interval? = nil
    ) -> CacheCommand { .put(Array(text.utf8), ifVersion: version, life: lifetime) }

    private func apply(
        _ command: CacheCommand, to cache: inout Cache, _ index: UInt64, seconds: Int64 = 0
    ) -> CacheAnswer? {
        var entry = applied(index, seconds: seconds)
        guard case .done(let answer)? = try? cache.apply(command, to: "a", &entry) else {
            return nil
        }
        return answer
    }

    @Test("an increment adds to an integer, and only the first of a window sets the lifetime")
    func increments() {
        var cache = Cache()
        func add(_ amount: Int, _ index: UInt64, seconds: Int64) -> CacheAnswer? {
            apply(.increment(by: amount, life: .seconds(60)), to: &cache, index, seconds: seconds)
        }
        #expect(add(5, 1, seconds: 0) == .incremented(5, version: 1, life: .seconds(60)))
        #expect(add(-7, 2, seconds: 59) == .incremented(-2, version: 2, life: .seconds(1)))
        #expect(add(.min, 3, seconds: 59) == .overflow)
        #expect(cache["a"]?.bytes == Array("-2".utf8))
        // No entry has removed the expired value yet.
        #expect(add(1, 4, seconds: 60) == .incremented(1, version: 4, life: .seconds(60)))
        for text in ["1.0", "\"1\"", "9223372036854775808"] {
            _ = apply(put(text), to: &cache, 5)
            #expect(add(1, 6, seconds: 60) == .notInteger)
        }
    }

    @Test("conditional writes need the current version, and versions are never reused")
    func versions() {
        var cache = Cache()
        #expect(apply(put("x", ifVersion: 5), to: &cache, 10) == .changed(version: 0))
        #expect(apply(put("x", ifVersion: 0), to: &cache, 11) == .written(version: 11))
        #expect(apply(put("y", ifVersion: 0), to: &cache, 12) == .changed(version: 11))
        #expect(apply(.remove(ifVersion: 3), to: &cache, 13) == .changed(version: 11))
        #expect(apply(.remove(ifVersion: 11), to: &cache, 14) == .removed(version: 14))
        #expect(apply(.remove(ifVersion: nil), to: &cache, 15) == .absent)
        #expect(cache.byteCount == 0)
        #expect(apply(put("z"), to: &cache, 16) == .written(version: 16))
        #expect(
            cache.answer(.value, of: "a", at: .zero)
                == .value(CachedValue([122], version: 16), at: .zero))
        #expect(cache.answer(.value, of: "b", at: .zero) == .absent)
    }

    @Test("the writes of one entry get different versions, also after a restart")
    func versionsInOneEntry() throws {
        var cache = Cache()
        #expect(apply(put("x"), to: &cache, 7) == .written(version: 7))
        #expect(apply(.remove(ifVersion: 7), to: &cache, 7) == .removed(version: 8))
        cache = try cache.restored()
        #expect(apply(put("y"), to: &cache, 8) == .written(version: 9))
        var (older, entry) = (Cache(), applied(7, version: 12))
        for _ in 0..<2 {
            #expect(try older.apply(put("x"), to: "a", &entry) == .done(.written(version: 7)))
        }
    }

    @Test("keys are listed in order, 100 at a time, without their values")
    func list() throws {
        var cache = Cache()
        for number in 100...200 {
            var entry = applied(UInt64(number))
            _ = try cache.apply(put("xy"), to: "k\(number)", &entry)
        }
        let keys = (100...200).map {
            CachedKey("k\($0)", CachedValue([0, 0], version: UInt64($0)))
        }
        #expect(
            cache.answer(.list(KeyListing()), of: "", at: .zero)
                == .list(keys.dropLast(), next: "k200", at: .zero))
        #expect(
            cache.answer(.list(KeyListing(after: "k2")), of: "", at: .zero)
                == .list([keys[100]], next: nil, at: .zero))
    }

    @Test("a value expires after its lifetime unless it is overwritten")
    func expiry() throws {
        var cache = Cache()
        _ = apply(put("x", lifetime: .seconds(5)), to: &cache, 1, seconds: 1)
        #expect(cache.nextExpiry == .zero + .seconds(6))
        let restored = try cache.restored()
        #expect(restored == cache && restored.byteCount == cache.byteCount)
        #expect(restored.nextExpiry == cache.nextExpiry)
        var other = cache
        _ = apply(put("y"), to: &other, 2, seconds: 2)
        #expect(other.nextExpiry == nil)
        var entry = applied(3, seconds: 6)
        cache.expire(&entry)
        other.expire(&entry)
        #expect(cache["a"] == nil && cache.byteCount == 0)
        #expect(other["a"]?.bytes == [121])
        #expect(apply(put("z", lifetime: .zero), to: &other, 4) == nil)
    }

    @Test("an isolated node serves local reads until its lease expires")
    func localReads() {
        var net = NodeNet.ready {
            $0.raft.readLease = .milliseconds(200)
        }
        let id = net.followers[0]
        let client = net.connectClient(id)
        let query = ClientRequest.service(.cached("a"), request: nil)
        _ = net.send(id, client, .service(.cache("a", put("7")), request: nil))
        func bytes(in received: [NodeNet.Received]) -> [UInt8]? {
            guard case .reply(.answered(let answer))? = received.first,
                case .value(let value, _)? = answer.answer(of: Cache.self)
            else { return nil }
            return value.bytes
        }
        #expect(bytes(in: net.send(id, client, query)) == [0x37])
        net.isolate(id)
        #expect(bytes(in: net.send(id, client, query, for: 5)) == [0x37])
        #expect(net.marks.contains(.readAlone) && net.marks.contains(.readAsked))
        net.run(200)
        #expect(net.send(id, client, query, for: 100) == [])
    }
}
