/// One direction of a secure channel: seals or opens frames in order with AES-256-GCM.
///
/// A frame is a 4-byte big-endian length of the rest, the ciphertext, and a 16-byte tag. The length
/// is authenticated as associated data. The nonce is the frame's sequence number in its direction
/// and is never sent, so a replayed, dropped or reordered frame fails authentication (NIST SP
/// 800-38D section 8.2.1).
final class SealedFrames {
    static let headerLength = 4
    static let tagLength = MessageCipher.tagLength

    private let cipher: MessageCipher
    /// The sequence number of the next frame.
    private var sequence: UInt64 = 0
    /// The number of bytes processed under this key.
    private(set) var byteCount: UInt64 = 0

    /// The usage limits of one key: 2^37 bytes in at most 2^32 frames. That is within the bound for
    /// AES-GCM, 2^24.5 records of 16 KB (RFC 8446 section 5.5).
    static let maximumBytes: UInt64 = 1 << 37
    static let maximumFrames: UInt64 = 1 << 32

    init(key: [UInt8], seals: Bool) { cipher = MessageCipher(key: key, seals: seals) }

    /// True if the key has reached its limits. The channel must then be reestablished.
    var isExhausted: Bool { sequence >= Self.maximumFrames || byteCount >= Self.maximumBytes }

    /// Encrypts `plain` and appends it as the next frame.
    func seal(_ plain: UnsafeRawBufferPointer, into out: inout [UInt8]) {
        precondition(cipher.seals && !isExhausted)
        let start = out.count
        let body = plain.count + Self.tagLength
        appendBigEndian(UInt32(body), to: &out)
        out.append(contentsOf: plain)
        out.append(contentsOf: repeatElement(0, count: Self.tagLength))
        let isSealed = out.withUnsafeMutableBytes { bytes in
            let frame = bytes.baseAddress!.assumingMemoryBound(to: UInt8.self) + start
            let text = frame + Self.headerLength
            beginFrame(frame)
            // GCM is a stream mode, so it can encrypt in place.
            cipher.update(text, plain.count, to: text)
            return cipher.end(tag: text + plain.count)
        }
        precondition(isSealed, "libcrypto cannot seal a frame")
        endFrame(length: body)
    }

    /// Decrypts the next frame, given with its header; `nil` if it fails authentication.
    func open(_ frame: UnsafeRawBufferPointer) -> [UInt8]? {
        precondition(!cipher.seals && frame.count >= Self.headerLength + Self.tagLength)
        guard !isExhausted else { return nil }
        let length = frame.count - Self.headerLength - Self.tagLength
        let header = frame.baseAddress!.assumingMemoryBound(to: UInt8.self)
        let text = header + Self.headerLength
        beginFrame(header)
        let plain = [UInt8](unsafeUninitializedCapacity: length) { bytes, count in
            cipher.update(text, length, to: bytes.baseAddress)
            count = length
        }
        // The tag is only read.
        guard cipher.end(tag: UnsafeMutableRawPointer(mutating: text + length)) else { return nil }
        endFrame(length: frame.count - Self.headerLength)
        return plain
    }

    /// Sets the nonce (four zero bytes, then the big-endian sequence number) and authenticates the
    /// header.
    private func beginFrame(_ header: UnsafePointer<UInt8>) {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 12) { nonce in
            for position in 0..<12 {
                nonce[position] =
                    position < 4
                    ? 0 : UInt8(truncatingIfNeeded: sequence >> (8 * UInt64(11 - position)))
            }
            cipher.begin(nonce: nonce.baseAddress!)
        }
        cipher.update(header, Self.headerLength, to: nil)
    }

    private func endFrame(length: Int) {
        sequence += 1
        byteCount += UInt64(length)
    }
}

/// Appends four bytes, most significant first.
package func appendBigEndian(_ number: UInt32, to bytes: inout [UInt8]) {
    withUnsafeBytes(of: number.bigEndian) { bytes.append(contentsOf: $0) }
}
