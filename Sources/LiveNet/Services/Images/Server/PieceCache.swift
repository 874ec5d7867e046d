import Protocols

/// The verified pieces of recent downloads. One thread uses it.
///
/// It answers only file steps, which the node issues after it has checked the client's access and that
/// the image exists. A piece expires however often it is used, so damage to its file does not stay hidden.
///
/// The first read of a piece leaves only an entry without bytes. Keeping them would cost a page
/// fault for every 4 KiB, and many images are downloaded only once.
struct PieceCache {
    /// An image and the offset of a piece.
    private typealias Key = Pair<TextKey, UInt64>

    private struct Entry {
        let hash: [UInt8]
        let bytes: [UInt8]?
        let expiresAt: Instant
        /// The file operation that has read it.
        let number: UInt64
        var byteCount: Int { (bytes?.capacity ?? 0) + PieceCache.entryBytes }
    }

    static let lifetime = Interval.seconds(10)
    /// About what an entry takes besides its piece.
    static let entryBytes = 512

    private(set) var byteCount = 0
    private var entries = OrderedMap<Key, Entry>()
    /// The keys of `entries`, oldest first.
    private var keysByNumber = OrderedMap<UInt64, Key>()
    /// The file operations whose results will be kept, with the hashes that they must have.
    private var pending: [UInt64: (key: Key, hash: [UInt8])] = [:]

    /// The result of a step, if it need not be performed.
    func result(of step: ImageFileStep) -> ImageFileResult? {
        guard case .readPart(let id, let part, let piece, let start, mayCache: true) = step,
            let entry = entries[Pair(TextKey(id), start)], entry.hash == piece.hash,
            let bytes = entry.bytes
        else { return nil }
        let range = Int(part.lowerBound - start)..<Int(part.upperBound - start)
        return .bytes(PieceVerifier.cut(range, from: bytes, at: 0), hash: entry.hash)
    }

    /// Call it for each step that goes to the directory.
    mutating func willPerform(_ number: UInt64, _ step: ImageFileStep) {
        switch step {
        case .readPart(let id, let part, let piece, let start, mayCache: true)
        where part.count == piece.length:
            pending[number] = (Pair(TextKey(id), start), piece.hash)
        case .remove(let id, _): remove(TextKey(id))
        default: break
        }
    }

    /// Call it for each result of the directory, and then `trim`.
    mutating func didPerform(_ number: UInt64, _ result: ImageFileResult, at now: Instant) {
        guard let (key, hash) = pending.removeValue(forKey: number),
            case .bytes(let bytes, hash) = result
        else { return }
        let kept = entries[key] == nil ? nil : bytes
        remove(key)
        let entry = Entry(hash: hash, bytes: kept, expiresAt: now + Self.lifetime, number: number)
        entries[key] = entry
        keysByNumber[number] = key
        byteCount += entry.byteCount
    }

    /// Removes the oldest pieces, until the rest fit the limit and have not expired.
    mutating func trim(to limit: Int, at now: Instant) {
        while let key = keysByNumber.first?.value,
            byteCount > limit || entries.read(key, { $0.expiresAt <= now }) == true
        {
            remove(key)
        }
    }

    private mutating func remove(_ image: TextKey) {
        for start in entries.secondKeys(of: image, from: 0) { remove(Pair(image, start)) }
        for (number, read) in pending where read.key.first == image { pending[number] = nil }
    }

    private mutating func remove(_ key: Key) {
        guard let entry = entries.removeValue(forKey: key) else { return }
        keysByNumber[entry.number] = nil
        byteCount -= entry.byteCount
    }
}
