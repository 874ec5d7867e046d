import LiveCodecs
import Protocols
import Testing

@testable import LiveServer

@Suite("the cache of downloaded pieces")
struct PieceCacheTests {
    private static let bytes: [UInt8] = [1, 2, 3, 4]
    private static let hash = sha256(bytes)
    private static let intact = ImageFileResult.bytes(bytes, hash: hash)

    /// A read of the piece that begins at byte 10.
    private func read(
        _ id: String, _ part: Range<UInt64> = 10..<14, hash: [UInt8] = Self.hash,
        mayCache: Bool = true
    ) -> ImageFileStep {
        .readPart(
            id: id, part, of: ImagePiece(length: 4, hash: hash), start: 10, mayCache: mayCache)
    }

    /// The pieces are read a second apart, each of them twice.
    private func cache(after steps: ImageFileStep..., result: ImageFileResult = Self.intact)
        -> PieceCache
    {
        var cache = PieceCache()
        for (second, step) in steps.enumerated() {
            for number in [UInt64(2 * second), UInt64(2 * second + 1)] {
                cache.willPerform(number, step)
                cache.didPerform(number, result, at: .zero + .seconds(Int64(second)))
            }
        }
        return cache
    }

    private func images(in cache: PieceCache) -> [String] {
        ["a", "b", "c"].filter { cache.result(of: read($0)) != nil }
    }

    @Test("it answers downloads of any part of the same piece, and nothing else")
    func answers() {
        let cache = cache(after: read("a"))
        #expect(cache.result(of: read("a")) == Self.intact)
        #expect(cache.result(of: read("a", 11..<13)) == .bytes([2, 3], hash: Self.hash))
        let others = [
            read("b"), read("a", hash: sha256([5])), read("a", mayCache: false),
            .hash(id: "a", offset: 10, count: 4),
        ]
        for step in others { #expect(cache.result(of: step) == nil) }
    }

    @Test("it keeps only whole, verified pieces of downloads")
    func admission() {
        #expect(cache(after: read("a"), result: .bytes([], hash: sha256([5]))).byteCount == 0)
        #expect(cache(after: read("a"), result: .failed).byteCount == 0)
        #expect(cache(after: read("a", 10..<13), read("b", mayCache: false)).byteCount == 0)
    }

    @Test("it keeps no bytes of a piece that is read once, or again only after its lifetime")
    func firstRead() {
        var cache = PieceCache()
        for number: UInt64 in 0..<2 {
            let now = Instant.zero + PieceCache.lifetime * Int64(number)
            cache.trim(to: .max, at: now)
            cache.willPerform(number, read("a"))
            cache.didPerform(number, Self.intact, at: now)
            #expect(images(in: cache) == [] && cache.byteCount == PieceCache.entryBytes)
        }
    }

    @Test("a removed image leaves it, even if it is still being read")
    func removal() {
        var cache = cache(after: read("a"), read("b"))
        cache.willPerform(7, read("a"))
        cache.willPerform(8, .remove(id: "a", absentAt: 1))
        cache.didPerform(7, Self.intact, at: .zero)
        #expect(images(in: cache) == ["b"])
        cache.willPerform(9, .remove(id: "b", absentAt: 1))
        #expect(cache.byteCount == 0)
    }

    @Test("the oldest pieces leave it at its limit, and all when they expire")
    func bounds() {
        var cache = cache(after: read("a"), read("b"), read("c"), read("a"))
        cache.trim(to: cache.byteCount - 1, at: .zero)
        #expect(images(in: cache) == ["a", "c"])
        cache.trim(to: .max, at: .zero + .seconds(2) + PieceCache.lifetime)
        #expect(images(in: cache) == ["a"])
        cache.trim(to: 0, at: .zero)
        #expect(cache.byteCount == 0)
    }
}
