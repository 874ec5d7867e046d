import ParleyServiceKit
import TestTiers
import Testing

@Suite("PackedMap")
struct PackedMapTests {
    private struct Item: Equatable {
        var bytes: [UInt8]
        var expiry: ClusterTime?
    }

    private static func item(_ value: PackedValue) -> Item {
        Item(bytes: Array(value.bytes), expiry: value.expiry)
    }

    @discardableResult
    private func set<Key>(_ key: Key, _ item: Item, in map: inout PackedMap<Key>) -> Item? {
        map.set(
            key, expiry: item.expiry, capacity: 0, write: { $0.bytes += item.bytes }, old: Self.item
        )
    }

    private func compare(_ map: PackedMap<TextKey>, _ model: [String: Item], from start: String) {
        let keys = model.keys.sorted()
        #expect(map.count == model.count && map.lastKey?.text == keys.last)
        #expect(map.map(\.key.text) == keys)
        #expect(map.allSatisfy { Self.item($0.value) == model[$0.key.text] })
        #expect(map.elements(from: TextKey(start)).map(\.key.text) == keys.filter { $0 >= start })
        let next = model.values.compactMap(\.expiry).min()
        #expect(map.nextExpiry == next)
        #expect(
            map.nextExpiringKey?.text == keys.first { next != nil && model[$0]?.expiry == next })
    }

    @Test(
        "random changes match a dictionary, and leave copies alone", .long,
        arguments: [8, 300, 1_500],
        [false, true])
    func matchesModel(maxBytes: Int, isTiny: Bool) {
        var prng = Prng(seed: UInt64(maxBytes))
        var (map, model) = (PackedMap<TextKey>(), [String: Item]())
        if isTiny { map.shrinkBlocks(to: 3) }
        var (copy, copiedModel) = (map, model)
        for step in 0..<6_000 {
            let number = prng.below(400)
            let key =
                number == 0 ? "" : (number % 2 == 0 ? "k" : "a long common prefix/") + "\(number)"
            #expect(map[TextKey(key)].map(Self.item) == model[key])
            // The map grows and shrinks in turns.
            if prng.chance(step / 1_500 % 2 == 0 ? 1 : 19, in: 20) {
                #expect(map.remove(TextKey(key), old: Self.item) == model.removeValue(forKey: key))
            } else {
                let bytes = [UInt8](repeating: UInt8(step % 256), count: prng.int(in: 0..<maxBytes))
                let time = ClusterTime(nanoseconds: Int64(prng.below(30)))
                let item = Item(bytes: bytes, expiry: prng.chance(1, in: 8) ? time : nil)
                #expect(set(TextKey(key), item, in: &map) == model.updateValue(item, forKey: key))
            }
            guard step % 200 == 0 else { continue }
            compare(map, model, from: key)
            compare(copy, copiedModel, from: key)
            (copy, copiedModel) = (map, model)
        }
    }

    @Test("equality does not depend on the order of insertion")
    func equality() {
        var (ascending, descending) = (PackedMap<UInt64>(), PackedMap<UInt64>())
        let item = Item(bytes: [1, 2, 3])
        for key in UInt64(0)..<500 {
            set(key, item, in: &ascending)
            set(499 - key, item, in: &descending)
        }
        #expect(ascending == descending)
        for other in [Item(bytes: [1, 2, 4]), Item(bytes: item.bytes, expiry: .zero)] {
            set(250, other, in: &descending)
            #expect(ascending != descending)
        }
    }

    @Test(
        "memory follows the content, whatever is removed or overwritten", arguments: [1, -1, 613])
    func boundedMemory(stride: Int) {
        var map = PackedMap<UInt64>()
        let keys = (0..<2_000).map { UInt64(($0 * stride + 2_000) % 2_000) }
        func expectCompact(_ comment: Comment) {
            let content = map.reduce(0) { $0 + 8 + $1.value.bytes.count }
            #expect(map.allocatedBytes < content * 5 / 4 + 40 * map.count + 8_500, comment)
        }
        for size in [200, 1_000, 10, 200] {
            let item = Item(bytes: Array(repeating: 0, count: size), expiry: .zero)
            for key in keys { set(key, item, in: &map) }
            expectCompact("after writing \(size) bytes")
        }
        for key in keys where key % 40 != 0 { map.remove(key) { _ in } }
        #expect(map.count == 50)
        expectCompact("with one survivor per block")
    }
}
