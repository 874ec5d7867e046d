import ParleyKernel

/// The decrypted input of a `SecureChannel`. Frames are decrypted into it and decoded from it, so
/// they need no array of their own. Each is its length (4 bytes, big-endian) and its payload.
struct FrameBuffer {
    private static let headerLength = 4
    /// An empty buffer that is larger than this is freed.
    private static let idleCapacity = 256 << 10

    private var bytes: [UInt8] = []
    // Complete frames are in `start..<complete`, and a partial one is in `complete..<end`.
    private var start = 0
    private var complete = 0
    private var end = 0

    /// Lends `count` bytes of space to `body`, which returns how many it has filled.
    mutating func fill(atMost count: Int, _ body: (UnsafeMutableRawBufferPointer) -> Int?) -> Int? {
        if end + count > bytes.count {
            bytes.removeFirst(start)
            complete -= start
            end -= start
            start = 0
            if end + count > bytes.count {
                // Without optimization, as for `make up`, `repeatElement` takes a second for each MiB.
                bytes.append(bytes: [UInt8](repeating: 0, count: count))
            }
        }
        let space = end..<end + count
        let filled = bytes.withUnsafeMutableBytes { body(.init(rebasing: $0[space])) }
        end += filled ?? 0
        return filled
    }

    /// Finds the frames that `fill` has completed. Rejects an oversized one without waiting for its
    /// payload.
    mutating func split(maximumFrame: Int) throws(SecureChannelError) {
        while end - complete >= Self.headerLength {
            let payload = payload(at: complete)
            guard payload.count <= maximumFrame else { throw .tooLarge(payload.count) }
            guard payload.upperBound <= end else {
                // Growing step by step would copy a long frame again.
                return bytes.reserveCapacity(payload.upperBound + 2 * PeerTLS.recordLength)
            }
            complete = payload.upperBound
        }
    }

    /// Removes the oldest complete frame, and returns its payload.
    mutating func next() -> ByteReader? {
        guard start < complete else { return nil }
        let reader = ByteReader(bytes, in: payload(at: start))
        start = reader.end
        if start == end {
            start = 0
            complete = 0
            end = 0
            if bytes.capacity > Self.idleCapacity { bytes = [] }
        }
        return reader
    }

    private func payload(at offset: Int) -> Range<Int> {
        let first = offset + Self.headerLength
        return first..<first + Int(bytes.load32(at: offset).byteSwapped)
    }
}

/// Appends four bytes, most significant first.
package func appendBigEndian(_ number: UInt32, to bytes: inout [UInt8]) {
    withUnsafeBytes(of: number.bigEndian) { bytes.append(contentsOf: $0) }
}
