// A repair writes only what is damaged, and never makes a copy worse, even if it fails or the node
// crashes. That also holds in a shared directory.
extension World {
    /// What an operation on the file of a complete image must preserve.
    struct IntactPieces {
        fileprivate let key: TextKey
        /// The intact ones among those that the operation touches, with their offsets.
        fileprivate let pieces: [(start: UInt64, piece: ImagePiece)]
        fileprivate let writtenBytes: Int
    }

    /// Call it before the operation. Nil if that may be meant for an earlier lease or image.
    func intactPieces(touchedBy step: ImageFileStep, _ host: Int) -> IntactPieces? {
        let key: TextKey
        var range: Range<UInt64> = 0..<UInt64.max
        let position: UInt64
        if case .write(let id, let offset, let bytes, let lease, _) = step {
            key = TextKey(id)
            range = offset..<offset + UInt64(bytes.count)
            position = lease
        } else if case .remove(let id, let absentAt) = step {
            key = TextKey(id)
            position = absentAt
        } else {
            return nil
        }
        guard isSimulatedImage(key.text), let image = latestImages?[key.text], image.isComplete,
            image.lease <= position
        else { return nil }
        var pieces: [(start: UInt64, piece: ImagePiece)] = []
        var offset = range.lowerBound
        while offset < range.upperBound, let (start, piece) = image.piece(at: offset) {
            if hosts[host].images.has(piece, at: start, of: key) { pieces.append((start, piece)) }
            offset = start + piece.length
        }
        return IntactPieces(key: key, pieces: pieces, writtenBytes: hosts[host].images.writtenBytes)
    }

    /// Call it after the operation has ended, failed or been interrupted.
    mutating func checkPreserved(_ before: IntactPieces?, _ host: Int) {
        guard let before, let first = before.pieces.first else { return }
        let disk = hosts[host].images
        let node = hosts[host].id
        let id = before.key.text
        let lost = before.pieces.first { !disk.has($0.piece, at: $0.start, of: before.key) }
        if let lost {
            failImages("\(node) has destroyed the intact piece of \(id) at \(lost.start)")
        } else if disk.hasFaultyCopy(of: before.key), disk.writtenBytes > before.writtenBytes {
            failImages("\(node) writes the intact piece of \(id) at \(first.start) again")
        }
    }
}

extension ImageFiles {
    fileprivate func has(_ piece: ImagePiece, at start: UInt64, of key: TextKey) -> Bool {
        let bytes = files[key]?.dropFirst(Int(start)).prefix(Int(piece.length)) ?? []
        return bytes.count == piece.length && imageHash(of: Array(bytes)) == piece.hash
    }
}
