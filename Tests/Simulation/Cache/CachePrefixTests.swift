import Protocols
import Testing

@testable import SimulationSupport

@Suite("Cache: prefixes")
struct CachePrefixTests {
    private typealias Log = ServiceLog<Cache>
    private static let put = CacheCommand.put([0x31], ifVersion: nil, life: nil)
    private static let keys = ["o", "p", "p/1", "p/2", "p/3", "p/4", "p0"]

    private func filledLog() -> Log {
        var log = Log()
        log.limits.expiriesPerEntry = 1
        for key in Self.keys { _ = log.apply(Self.put, to: key) }
        return log
    }

    private func list(_ listing: KeyListing, of prefix: String, in log: Log) -> CacheAnswer {
        log.service.answer(.list(listing), of: prefix, at: .zero)
    }

    @Test("a removal hides its values at once, and a sweep spares later writes across snapshots")
    func sweep() throws {
        var log = filledLog()
        #expect(log.apply(.removePrefix, to: "p/") == .prefixRemoved)
        _ = log.apply(Self.put, to: "p/3")
        var counts: [Int] = []
        while log.service.nextExpiry != nil, counts.count < 9 {
            #expect(Self.keys.filter { log.service[$0] != nil } == ["o", "p", "p/3", "p0"])
            #expect(try log.service.restored() == log.service)
            log.expire(at: 0)
            counts.append(log.service.count)
        }
        #expect(counts == [6, 5, 5, 4])
    }

    @Test("a second removal also hides what was written behind the sweep")
    func repeatedRemoval() {
        var log = filledLog()
        _ = log.apply(.removePrefix, to: "p/")
        for _ in 0..<2 { log.expire(at: 0) }
        _ = log.apply(Self.put, to: "p/1")
        _ = log.apply(.removePrefix, to: "p/")
        #expect(log.service["p/1"] == nil)
        for _ in 0..<3 { log.expire(at: 0) }
        #expect(log.service.count == 3 && log.service.nextExpiry == nil)
    }

    @Test("a removal outdates the misses of its keys, even if it finds no value")
    func loads() throws {
        var log = Log()
        _ = log.apply(.removePrefix, to: "p/")
        #expect(log.service.nextExpiry == nil)
        log.service = try log.service.restored()
        let fill = CacheCommand.fill([0x31], missVersion: 0, life: nil)
        #expect(["p/", "p/1"].map { log.apply(fill, to: $0) } == [.outdated, .outdated])
        #expect(log.apply(fill, to: "p") == .written(version: 4))
    }

    @Test("a list has only the keys of its prefix, and a watched one must fit on a page")
    func pages() {
        var log = filledLog()
        log.limits.keysPerPrefixPage = 3
        log.service.configure(log.limits)
        let all = (1...4).map { CachedKey("p/\($0)", CachedValue([0x31], version: UInt64($0 + 2))) }
        #expect(
            list(KeyListing(), of: "p/", in: log) == .list(all.dropLast(), next: "p/4", at: .zero))
        #expect(
            list(KeyListing(after: "p/4"), of: "p/", in: log)
                == .list([all[3]], next: nil, at: .zero))
        #expect(list(KeyListing(isWatched: true), of: "p/", in: log) == .tooManyKeys)
    }

    @Test("a list is charged for the keys that it visits, and a watch waits for a sweep")
    func unlistedKeys() {
        var log = filledLog()
        log.limits.keysPerPrefixPage = 3
        log.service.configure(log.limits)
        func work(of listing: KeyListing) -> Int {
            var work = 0
            let query = ServiceMessage(Cache.self, "p/", query: .list(listing))
            _ = log.service.answer(encoded: query, at: .zero, work: &work)
            return work
        }
        #expect(work(of: KeyListing()) == 0)
        #expect(work(of: KeyListing(isWatched: true)) == 3)
        _ = log.apply(.removePrefix, to: "p/")
        #expect(work(of: KeyListing()) == 3)
        #expect(list(KeyListing(isWatched: true), of: "p/", in: log) == .sweeping)
    }

    @Test("a key finds exactly its prefixes, longest first", arguments: UInt64(1)...4)
    func prefixesOfKey(seed: UInt64) {
        var prng = Prng(seed: seed)
        // Some share their first byte, and some combine into one character.
        let letters = ["a", "b", "e", "\u{301}", "\u{E8}", "\u{E9}", "\u{1F642}"]
        func draw(_ prng: inout Prng) -> TextKey {
            let count = prng.int(in: 0..<5)
            return TextKey((0..<count).map { _ in letters[prng.int(in: letters.indices)] }.joined())
        }
        var map = OrderedMap<TextKey, Int>()
        for step in 0..<200 {
            map[draw(&prng)] = step
            let key = draw(&prng)
            let expected = map.map(\.key).filter { key.text.utf8.starts(with: $0.text.utf8) }
            #expect(key.prefixes(in: map) == expected.reversed())
            #expect(map.map(\.key).filter { key.begins(with: $0.text) } == expected)
        }
    }
}
