import Protocols
import Testing

@testable import ParleyChat

@Suite("The index of message keys")
struct FingerprintIndexTests {
    @Test("items are found while the index grows and shrinks", arguments: [0, 56])
    func resizing(shift: Int) {
        var prng = Prng(seed: 1)
        var index = FingerprintIndex()
        // With a shift, all fingerprints share one bucket, and many collide.
        let items = (1...600).map {
            FingerprintIndex.Item(fingerprint: prng.next() >> shift, sequence: UInt64($0))
        }
        func expect(_ present: ArraySlice<FingerprintIndex.Item>) {
            #expect(index.count == present.count && Array(index) == present.sorted())
            for item in items {
                let expected = present.filter { $0.fingerprint == item.fingerprint }
                #expect(Array(index.items(with: item.fingerprint)) == expected)
            }
        }
        for item in items { index.insert(item) }
        expect(items[...])
        for item in items.dropLast(5) { index.remove(item) }
        index.remove(items[0])
        expect(items.suffix(5))
    }
}
