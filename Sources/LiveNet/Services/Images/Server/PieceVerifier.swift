import LiveCodecs
import Protocols

/// Verifies parts of pieces at a fraction of the cost of their SHA-256. One thread uses it.
///
/// The first read of a piece checks all of it against its hash, and remembers a checksum for each
/// *slice* of 64 KiB. Later reads check only the slices that they need. The table is keyed by the hash,
/// so no entry can be outdated.
///
/// The checksum is GMAC (NIST SP 800-38D), which libcrypto computes with vector instructions on all
/// usual processors. The tags are never shown, so one nonce is enough.
///
/// Downloads do not use `sendfile`, which would skip this check. The checksums are not in the log,
/// where they would take memory for every piece to speed up only its first download.
final class PieceVerifier {
    static let sliceLength = 64 << 10

    private let capacity: Int
    /// When `recent` is full, it replaces `older`.
    private var recent: [[UInt8]: [UInt64]] = [:], older: [[UInt8]: [UInt64]] = [:]
    private let cipher = MessageCipher(key: randomBytes(32), seals: true)
    private let nonce = [UInt8](repeating: 0, count: 12)

    /// - Parameter capacity: Twice as many pieces are remembered at most, in up to 300 bytes each.
    init(capacity: Int = 16_384) { self.capacity = capacity }

    /// Returns the bytes of a part of the piece, unless they are damaged.
    ///
    /// - Parameter read: Returns a range of the piece as it is stored; nil if that fails.
    func read(_ part: Range<Int>, of piece: ImagePiece, _ read: (Range<Int>, ReadMode) -> [UInt8]?)
        -> ImageFileResult
    {
        let length = Int(piece.length)
        if let known = checksums(of: piece.hash) {
            let slices =
                part.lowerBound / Self.sliceLength..<(part.upperBound - 1) / Self.sliceLength + 1
            let start = slices.lowerBound * Self.sliceLength
            let range = start..<min(slices.upperBound * Self.sliceLength, length)
            if !part.isEmpty, let bytes = read(range, .cached),
                checksums(bytes) == Array(known[slices])
            {
                return .bytes(Self.cut(part, from: bytes, at: start), hash: piece.hash)
            }
        }
        // The hash of what is on the medium decides whether a piece is damaged.
        var failure = ImageFileResult.failed
        for mode in [ReadMode.cached, .medium] {
            guard let bytes = read(0..<length, mode) else { continue }
            let hash = sha256(bytes)
            if hash == piece.hash {
                remember(checksums(bytes), for: hash)
                return .bytes(Self.cut(part, from: bytes, at: 0), hash: hash)
            }
            failure = .bytes([], hash: hash)
        }
        return failure
    }

    static func cut(_ part: Range<Int>, from bytes: [UInt8], at start: Int) -> [UInt8] {
        part.count == bytes.count
            ? bytes : Array(bytes[part.lowerBound - start..<part.upperBound - start])
    }

    private func checksums(of hash: [UInt8]) -> [UInt64]? {
        if let found = recent[hash] { return found }
        guard let found = older[hash] else { return nil }
        remember(found, for: hash)
        return found
    }

    private func remember(_ checksums: [UInt64], for hash: [UInt8]) {
        if recent.count >= capacity { older = exchange(&recent, with: [:]) }
        recent[hash] = checksums
    }

    private func checksums(_ bytes: [UInt8]) -> [UInt64] {
        bytes.withUnsafeBufferPointer { bytes in
            stride(from: 0, to: bytes.count, by: Self.sliceLength).map { start in
                var tag = (UInt64.zero, UInt64.zero)
                cipher.begin(nonce: nonce)
                cipher.update(
                    bytes.baseAddress! + start, min(Self.sliceLength, bytes.count - start), to: nil)
                let isComputed = withUnsafeMutableBytes(of: &tag) {
                    cipher.end(tag: $0.baseAddress!)
                }
                precondition(isComputed, "libcrypto cannot compute a checksum")
                return tag.0
            }
        }
    }
}
