import LiveCodecs
import Protocols
import Testing

@testable import LiveLoop
@testable import LiveServer

@Suite("verifying the parts of pieces")
struct PieceVerifierTests {
    private static let slice = PieceVerifier.sliceLength
    private let bytes = randomBytes(3 * slice + 5)
    private var piece: ImagePiece { ImagePiece(length: UInt64(bytes.count), hash: sha256(bytes)) }

    /// The bytes that a client would get, and the ranges that were read for it.
    private func read(
        _ part: Range<Int>, from file: [UInt8], _ verifier: PieceVerifier, piece: ImagePiece? = nil
    ) -> (served: [UInt8]?, reads: [Range<Int>]) {
        let piece = piece ?? self.piece
        var reads: [Range<Int>] = []
        let result = verifier.read(part, of: piece) { range, _ in
            reads.append(range)
            return range.upperBound <= file.count ? Array(file[range]) : nil
        }
        guard case .bytes(let served, piece.hash) = result else { return (nil, reads) }
        return (served, reads)
    }

    @Test("after the first read, a part needs only its slices")
    func slices() {
        let (slice, end) = (Self.slice, bytes.count)
        func expect(_ part: Range<Int>, needs needed: Range<Int>) {
            let verifier = PieceVerifier()
            for range in [bytes.indices, needed] {
                let (served, reads) = read(part, from: bytes, verifier)
                #expect(served == Array(bytes[part]))
                #expect(reads == [range])
            }
        }
        expect(0..<1, needs: 0..<slice)
        expect(slice - 1..<slice + 1, needs: 0..<2 * slice)
        expect(slice..<2 * slice, needs: slice..<2 * slice)
        expect(end - 1..<end, needs: 3 * slice..<end)
    }

    @Test("a damaged byte is never served", arguments: [false, true])
    func damage(wasRead: Bool) {
        for offset in [0, Self.slice - 1, Self.slice, 2 * Self.slice + 77, bytes.count - 1] {
            let verifier = PieceVerifier()
            if wasRead { _ = read(bytes.indices, from: bytes, verifier) }
            var damaged = bytes
            damaged[offset] ^= 1
            for file in [damaged, Array(bytes[..<offset]), damaged] {
                #expect(read(offset..<offset + 1, from: file, verifier).served == nil)
                #expect(read(bytes.indices, from: file, verifier).served == nil)
            }
        }
    }

    @Test("the medium is read only if the cache has no good copy", arguments: [false, true])
    func modes(isCacheDamaged: Bool) {
        var modes: [ReadMode] = []
        let result = PieceVerifier().read(bytes.indices, of: piece) { _, mode in
            modes.append(mode)
            return mode == .cached && isCacheDamaged ? bytes.reversed() : bytes
        }
        #expect(result == .bytes(bytes, hash: piece.hash))
        #expect(modes == (isCacheDamaged ? [.cached, .medium] : [.cached]))
    }

    @Test("the table forgets the pieces that were not read for longest")
    func bound() {
        let verifier = PieceVerifier(capacity: 2)
        func readOthers(_ values: Range<UInt8>) {
            for value in values {
                _ = read(
                    0..<1, from: [value], verifier,
                    piece: ImagePiece(length: 1, hash: sha256([value])))
            }
        }
        _ = read(0..<1, from: bytes, verifier)
        readOthers(0..<2)
        #expect(read(0..<1, from: bytes, verifier).reads == [0..<Self.slice])
        readOthers(2..<6)
        #expect(read(0..<1, from: bytes, verifier).reads == [bytes.indices])
    }
}
