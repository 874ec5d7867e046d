/// The pieces of an image, in order.
///
/// A client decides how small they are, so there may be a million. They are stored flat, which makes
/// the list cheap to search, copy and free.
package struct PieceList: RandomAccessCollection, Equatable, Sendable {
    /// The offset after each piece.
    private var ends: [UInt64] = []
    private var hashes: [UInt8] = []

    static let hashBytes = 32

    package var startIndex: Int { 0 }
    package var endIndex: Int { ends.count }

    package subscript(index: Int) -> ImagePiece {
        ImagePiece(length: ends[index] - offset(of: index), hash: Array(hashes[hashRange(index)]))
    }

    /// The combined length of the pieces before this one.
    package func offset(of index: Int) -> UInt64 { index == 0 ? 0 : ends[index - 1] }

    /// The piece that contains an offset, which must be less than the combined length.
    package func index(containing offset: UInt64) -> Int { ends.sortedIndex(of: offset + 1) }

    mutating func append(_ piece: ImagePiece) {
        ends.append(offset(of: count) + piece.length)
        hashes += piece.hash
    }

    /// A digest of the combined length and the hashes.
    var digest: UInt64 {
        var digest = Digest(offset(of: count))
        for index in indices { hashes.withSpan(in: hashRange(index)) { digest.combine($0) } }
        return digest.value
    }

    private func hashRange(_ index: Int) -> Range<Int> {
        index * Self.hashBytes..<(index + 1) * Self.hashBytes
    }
}
