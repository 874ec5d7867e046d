import CZlib

/// Deflates and inflates whole WebSocket messages (RFC 7692, 7.2), each on its own.
///
/// ## Overview
/// There is no context takeover, so one codec serves any number of connections, one message after
/// the other. It takes about 100 KiB, most of it from its first use on; a connection takes nothing.
///
/// ## Function
/// Inflating is bounded: it stops as soon as the result would be longer than the limit, and never
/// holds more than the limit and one chunk.
public final class MessageDeflate {
    /// How hard zlib tries, from 1 to 9. Measured: 6 takes twice as long on a long message and saves
    /// 2% of its length; on a short one both are alike.
    private static let level: Int32 = 3
    /// The size of zlib's hash table. It is cleared for each message, so it is small.
    private static let memoryLevel: Int32 = 4
    private static let chunkBytes = 16 * 1024
    /// What a sender leaves out at the end of each message (7.2.1): an empty stored block.
    private static let tail: [UInt8] = [0, 0, 0xFF, 0xFF]

    private let chunk = UnsafeMutablePointer<UInt8>.allocate(capacity: chunkBytes)
    private lazy var deflater = ZlibStream({
        parley_deflate_init(
            $0, Self.level, Int32(WebSocketDeflate.sentWindowBits), Self.memoryLevel)
    }) { deflateEnd($0) }
    private lazy var inflater = ZlibStream({ parley_inflate_init($0) }) { inflateEnd($0) }

    /// Makes a codec.
    public init() {}

    deinit { chunk.deallocate() }

    // MARK: Deflating

    /// The message compressed; `nil` when it is too short to try, or would not become shorter.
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

    /// Decompresses a message of this kind, to at most `limit` bytes. Throws `messageTooBig`,
    /// `badCompression` if the bytes are not whole blocks of RFC 1951, or `invalidUTF8` for a text that
    /// is not UTF-8, which cannot be checked earlier.
    public func inflated(
        _ bytes: [UInt8], as kind: WebSocketOpcode = .binary, limit: Int
    ) throws(WebSocketError) -> [UInt8] {
        let stream = inflater.raw
        inflateReset(stream)
        var result: [UInt8] = []
        try inflate(bytes, of: stream, into: &result, limit)
        try inflate(Self.tail, of: stream, into: &result, limit)
        // Bit 7 alone: all input is used, and it ended where a block ends.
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
                // A final block may stand inside a message (7.2.3.4); what follows starts anew.
                inflateReset(stream)
                if position == bytes.count { return }
            default: throw .badCompression
            }
        }
    }

    /// Appends what is in the chunk, with room for no more than the limit allows.
    private func append(_ count: Int, to result: inout [UInt8], _ limit: Int) {
        let needed = result.count + count
        if needed > result.capacity {
            result.reserveCapacity(min(limit, max(needed, 2 * result.capacity)))
        }
        result.append(contentsOf: UnsafeBufferPointer(start: chunk, count: count))
    }

    // MARK: Both

    /// Lets zlib write into the chunk once; the number of bytes that it wrote.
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

/// A stream of zlib, at one address for its whole life.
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
