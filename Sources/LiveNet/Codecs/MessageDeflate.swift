import ParleyKernel
import ParleyWeb
import CZlib

/// Compresses and decompresses complete WebSocket messages (RFC 7692, 7.2), each independently.
///
/// ## Overview
/// There is no context takeover, so one codec serves any number of connections, one message at a
/// time. It uses about 100 KiB, mostly allocated on first use, and no memory per connection.
///
/// ## Function
/// Decompression stops as soon as the output would exceed the limit, and never holds more than the
/// limit plus one chunk.
public final class MessageDeflate {
    /// The compression level, 1 to 9. Measured: level 6 takes twice as long on a long message and
    /// saves 2% of its length; on a short one there is no difference.
    private static let level: Int32 = 3
    /// The size of zlib's hash table. It is small because it is cleared for each message.
    private static let memoryLevel: Int32 = 4
    private static let chunkBytes = 16 * 1024
    /// The empty stored block that senders strip from the end of each message (7.2.1).
    private static let tail: [UInt8] = [0, 0, 0xFF, 0xFF]

    private let chunk = UnsafeMutablePointer<UInt8>.allocate(capacity: chunkBytes)
    private lazy var deflater = ZlibStream({
        parley_deflate_init(
            $0, Self.level, Int32(WebSocketDeflate.sentWindowBits), Self.memoryLevel)
    }) { deflateEnd($0) }
    private lazy var inflater = ZlibStream({ parley_inflate_init($0) }) { inflateEnd($0) }

    public init() {}

    deinit { chunk.deallocate() }

    // MARK: Deflating

    /// The compressed message; `nil` if it is too short to be worth trying, or would not shrink.
    public func deflated(_ message: [UInt8]) -> [UInt8]? {
        guard message.count >= WebSocketDeflate.minimumBytes else { return nil }
        let stream = deflater.raw
        deflateReset(stream)
        var result: [UInt8] = []
        result.reserveCapacity(message.count)
        message.withUnsafeBufferPointer { bytes in
            // zlib reads through this pointer and does not write.
            stream.pointee.next_in = UnsafeMutablePointer(mutating: bytes.baseAddress)
            stream.pointee.avail_in = UInt32(bytes.count)
            repeat {
                let count = fill(stream) { deflate($0, Z_SYNC_FLUSH) }
                result.append(contentsOf: UnsafeBufferPointer(start: chunk, count: count))
            } while stream.pointee.avail_out == 0 && result.count < message.count
        }
        guard result.count < message.count else { return nil }
        precondition(result.suffix(4) == Self.tail[...], "a flush ends in an empty stored block")
        result.removeLast(4)
        return result
    }

    // MARK: Inflating

    /// Decompresses a message to at most `limit` bytes. Throws `messageTooBig`, `badCompression` if
    /// the input is not a sequence of complete RFC 1951 blocks, or `invalidUTF8` for a text message
    /// that is not UTF-8, which cannot be checked earlier.
    public func inflated(
        _ bytes: [UInt8], as kind: WebSocketOpcode = .binary, limit: Int
    ) throws(WebSocketError) -> [UInt8] {
        let stream = inflater.raw
        inflateReset(stream)
        var result: [UInt8] = []
        try inflate(bytes, of: stream, into: &result, limit)
        try inflate(Self.tail, of: stream, into: &result, limit)
        // Only bit 7 is set if all input was consumed and it ended on a block boundary.
        guard stream.pointee.data_type == 128 else { throw .badCompression }
        guard kind != .text || UTF8Validator.isValid(result) else { throw .invalidUTF8 }
        return result
    }

    private func inflate(
        _ bytes: [UInt8], of stream: UnsafeMutablePointer<z_stream>, into result: inout [UInt8],
        _ limit: Int
    ) throws(WebSocketError) {
        var position = 0
        while true {
            let (status, count) = bytes.withUnsafeBufferPointer { all in
                let rest = UnsafeBufferPointer(rebasing: all[position...])
                stream.pointee.next_in = UnsafeMutablePointer(mutating: rest.baseAddress)
                stream.pointee.avail_in = UInt32(rest.count)
                var status: Int32 = Z_OK
                let count = fill(stream) { status = CZlib.inflate($0, Z_SYNC_FLUSH) }
                return (status, count)
            }
            position = bytes.count - Int(stream.pointee.avail_in)
            guard count <= limit - result.count else { throw .messageTooBig }
            append(count, to: &result, limit)
            switch status {
            case Z_OK:
                if position == bytes.count, stream.pointee.avail_out > 0 { return }
            case Z_BUF_ERROR where position == bytes.count: return
            case Z_STREAM_END:
                // A final block may occur inside a message (7.2.3.4); the rest is a new stream.
                inflateReset(stream)
                if position == bytes.count { return }
            default: throw .badCompression
            }
        }
    }

    /// Appends the chunk's content, reserving no capacity beyond the limit.
    private func append(_ count: Int, to result: inout [UInt8], _ limit: Int) {
        let needed = result.count + count
        if needed > result.capacity {
            result.reserveCapacity(min(limit, max(needed, 2 * result.capacity)))
        }
        result.append(contentsOf: UnsafeBufferPointer(start: chunk, count: count))
    }

    // MARK: Both

    /// Lets zlib write into the chunk once, and returns the number of bytes written.
    private func fill(
        _ stream: UnsafeMutablePointer<z_stream>,
        _ body: (UnsafeMutablePointer<z_stream>) -> Void
    ) -> Int {
        stream.pointee.next_out = chunk
        stream.pointee.avail_out = UInt32(Self.chunkBytes)
        body(stream)
        return Self.chunkBytes - Int(stream.pointee.avail_out)
    }
}

/// Owns a zlib stream, whose address must not change.
private final class ZlibStream {
    let raw = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
    private let end: (UnsafeMutablePointer<z_stream>) -> Void

    init(
        _ begin: (UnsafeMutablePointer<z_stream>) -> Int32,
        end: @escaping (UnsafeMutablePointer<z_stream>) -> Void
    ) {
        self.end = end
        raw.initialize(to: z_stream())
        precondition(begin(raw) == Z_OK, "zlib has no memory for a stream")
    }

    deinit {
        end(raw)
        raw.deallocate()
    }
}
