import Protocols
import Testing

@testable import ParleyKernel

@Suite("OrderedMap")
struct OrderedMapTests {
    @Test(
        "an ordered map behaves like a sorted list of pairs",
        arguments: [(1, 40), (2, 1_000), (3, 60_000), (4, 2), (6, 40), (7, 300), (16, 300)])
    func model(seed: Int, keySpace: UInt64) {
        var prng = Prng(seed: UInt64(seed))
        var map = OrderedMap<UInt64, UInt64>()
        if seed > 4 { map.shrinkBlocks(to: seed - 4) }
        var model: [UInt64: UInt64] = [:]
        var copies: [(OrderedMap<UInt64, UInt64>, [UInt64: UInt64])] = []
        for round in 0..<12_000 {
            // Alternate between growing and shrinking, so that blocks split and merge.
            let growing = (round / 3_000) % 2 == 0
            let key = prng.below(keySpace)
            switch prng.below(10) {
            case 0..<(growing ? 6 : 2):
                map[key] = prng.next()
                model[key] = map[key]
            case 2..<7 where !growing:
                #expect(map.removeValue(forKey: key) == model.removeValue(forKey: key))
            case 6:
                let seen = map.update(key) { value -> UInt64 in
                    value &+= 1
                    return value
                }
                if let old = model[key] { model[key] = old &+ 1 }
                #expect(seen == model[key])
            case 7:
                map.update(key, default: 5) { $0 &*= 3 }
                model[key] = (model[key] ?? 5) &* 3
            case 8:
                let lowest = map.popFirst()
                #expect(lowest?.key == model.keys.min())
                if let lowest { #expect(model.removeValue(forKey: lowest.key) == lowest.value) }
            default:
                #expect(map[key] == model[key])
                #expect(map.contains(key) == (model[key] != nil))
            }
            if round % 1_500 == 0 { copies.append((map, model)) }
        }
        copies.append((map, model))
        for (map, model) in copies { expectSame(map, model, &prng) }
    }

    private func expectSame(
        _ map: OrderedMap<UInt64, UInt64>, _ model: [UInt64: UInt64], _ prng: inout Prng
    ) {
        let keys = model.keys.sorted()
        #expect(map.count == keys.count)
        #expect(map.map(\.key) == keys)
        #expect(map.map(\.value) == keys.map { model[$0] })
        #expect(map.first?.key == keys.first)
        #expect(map.last?.key == keys.last)
        for _ in 0..<20 {
            let start = prng.below(keys.last.map { $0 + 2 } ?? 2)
            #expect(map.elements(from: start).map(\.key) == keys.filter { $0 >= start })
        }
        var rebuilt = OrderedMap<UInt64, UInt64>()
        for key in keys.reversed() { rebuilt[key] = model[key] }
        #expect(rebuilt == map)
        if let last = keys.last {
            rebuilt[last] = nil
            #expect(rebuilt != map)
        }
    }

    @Test("100,000 keys stay sorted, whether inserted in ascending or descending order")
    func large() {
        var ascending = OrderedMap<Int, Int>()
        var descending = OrderedMap<Int, Int>()
        for key in 0..<100_000 {
            ascending[key] = key
            descending[99_999 - key] = 99_999 - key
        }
        #expect(ascending == descending)
        #expect(ascending.map(\.key) == Array(0..<100_000))
        for key in 0..<100_000 { #expect(ascending.popFirst()?.key == key) }
        #expect(ascending.isEmpty)
        descending.removeAll()
        #expect(ascending == descending)
    }

    @Test("removals in ascending order do not leave a block for each survivor")
    func survivorsAreMerged() {
        var map = OrderedMap<Int, Int>()
        for key in 0..<5_120 { map[key] = key }
        for key in 0..<5_120 where key % 256 != 0 { map[key] = nil }
        #expect(map.map(\.key) == (0..<20).map { $0 * 256 } && map.blocks.count == 1)
    }

    @Test(
        "a map keeps exactly its own values alive, while copies come and go",
        arguments: [2, 5, 256])
    func ownership(blockLength: Int) {
        final class Object {}
        var objects = (0..<40).map { _ in Object() }
        var prng = Prng(seed: 1)
        var map = OrderedMap<UInt8, Object>()
        map.shrinkBlocks(to: blockLength)
        for round in 0..<1_000 {
            let key = Int(prng.below(40))
            withExtendedLifetime(round % 3 == 0 ? map : nil) {
                map[UInt8(key)] = round % 5 == 0 ? nil : objects[key]
                if round % 4 == 0 { map.popFirst() }
            }
            let shared = (0..<40).filter { !isKnownUniquelyReferenced(&objects[$0]) }
            #expect(shared == map.map { Int($0.key) })
        }
    }
}
