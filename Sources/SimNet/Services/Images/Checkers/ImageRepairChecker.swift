/// A repair writes only what is damaged, and never makes a copy worse, even if it fails or the node
/// crashes. That also holds in a shared directory.
///
/// One is made before an operation on the file of a complete image. It reports as `UploadChecker`.
package struct ImageRepairChecker {
    private let key: TextKey
    /// The intact pieces among those that the operation touches, with their offsets.
    private var pieces: [(start: UInt64, piece: ImagePiece)] = []
    private let writtenBytes: Int

    /// Nil if the operation changes no complete image, or may be meant for an earlier lease or image.
    /// `latest` has all committed entries.
    package init?(
        before step: ImageFileStep, on disk: @autoclosure () -> ImageFiles,
        latest: @autoclosure () -> Images?
    ) {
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
        guard isSimulatedImage(key.text), let image = latest()?[key.text], image.isComplete,
            image.lease <= position
        else { return nil }
        let disk = disk()
        self.key = key
        writtenBytes = disk.writtenBytes
        var offset = range.lowerBound
        while offset < range.upperBound, let (start, piece) = image.piece(at: offset) {
            if disk.has(piece, at: start, of: key) { pieces.append((start, piece)) }
            offset = start + piece.length
        }
    }

    /// Call it after the operation has ended, failed or been interrupted.
    package func check(_ disk: ImageFiles, of node: NodeID) -> Violation? {
        guard let first = pieces.first else { return nil }
        let id = key.text
        if let lost = pieces.first(where: { !disk.has($0.piece, at: $0.start, of: key) }) {
            return .images("\(node) has destroyed the intact piece of \(id) at \(lost.start)")
        }
        guard disk.hasFaultyCopy(of: key), disk.writtenBytes > writtenBytes else { return nil }
        return .images("\(node) writes the intact piece of \(id) at \(first.start) again")
    }
}

extension ImageFiles {
    fileprivate func has(_ piece: ImagePiece, at start: UInt64, of key: TextKey) -> Bool {
        let bytes = files[key]?.dropFirst(Int(start)).prefix(Int(piece.length)) ?? []
        return bytes.count == piece.length && imageHash(of: Array(bytes)) == piece.hash
    }
}
