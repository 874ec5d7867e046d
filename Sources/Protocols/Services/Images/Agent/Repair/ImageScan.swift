/// The position of the `Scrub` in the images, and the batch of pieces that it is reading.
struct ImageScan: Equatable, Sendable {
    struct Piece: Equatable, Sendable {
        let id: String
        let start: UInt64
        let length: UInt64
    }

    private var key = TextKey("")
    private var offset: UInt64 = 0
    private var batch = Scrub.Batch()
    private var pendingReads = 0
    /// How many images this pass has finished.
    private(set) var imageCount = 0

    mutating func rewind() { self = ImageScan() }

    /// Returns the pieces to read, and the visited images of which the node lacks bytes.
    ///
    /// - Parameter held: How many bytes of an image the node has.
    mutating func beginBatch(
        in images: Images, maxBytes: Int, maxCount: Int, held: (TextKey, Image) -> UInt64
    ) -> (pieces: [Piece], lacking: [TextKey]) {
        var pieces = [Piece]()
        var lacking = [TextKey]()
        defer {
            batch.count = pieces.count
            pendingReads = pieces.count
        }
        var rest = images.images(from: key)
        for _ in 0..<16 * maxCount {
            guard let (next, image) = rest.next() else {
                batch.isLast = true
                break
            }
            if next != key {
                key = next
                offset = 0
            }
            let end = held(next, image)
            while let (start, piece) = image.piece(at: offset), start + piece.length <= end {
                guard pieces.count < maxCount, batch.bytes < maxBytes else {
                    return (pieces, lacking)
                }
                pieces.append(Piece(id: next.text, start: start, length: piece.length))
                batch.bytes += Int(piece.length)
                offset = start + piece.length
            }
            if end < image.offset { lacking.append(next) }
            imageCount += 1
            key = TextKey(next.text + "\0")
            offset = 0
        }
        return (pieces, lacking)
    }

    mutating func onRead() { pendingReads -= 1 }

    /// Nil while any of its pieces is being read.
    mutating func takeFinishedBatch() -> Scrub.Batch? {
        guard pendingReads == 0 else { return nil }
        let finished = exchange(&batch, with: Scrub.Batch())
        if finished.isLast { rewind() }
        return finished
    }
}
