/// Validates a stream of UTF-8 incrementally and fails at the first invalid byte.
///
/// Overlong encodings, surrogates and values above U+10FFFF are invalid (RFC 3629, 4).
public struct UTF8Validator: Equatable, Sendable {
    public static func isValid(_ bytes: [UInt8]) -> Bool {
        bytes.withUnsafeBytes(isValid)
    }

    package static func isValid(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var validator = UTF8Validator()
        return validator.accept(bytes) && validator.isAtBoundary
    }

    /// Continuation bytes that the current character still needs.
    private var needed: UInt8 = 0
    /// The range that the next continuation byte must be in.
    private var lowest: UInt8 = 0x80
    private var highest: UInt8 = 0xBF

    public init() {}

    /// True between characters, where the input may end.
    public var isAtBoundary: Bool { needed == 0 }

    /// Validates the next bytes. Returns false at the first invalid one; the validator must not be
    /// used after that.
    public mutating func accept(_ bytes: Span<UInt8>) -> Bool {
        bytes.withUnsafeBytes { accept($0) }
    }

    /// The same for bytes that a driver has in its own memory.
    public mutating func accept(_ bytes: UnsafeRawBufferPointer) -> Bool {
        var index = 0
        while index < bytes.count {
            if needed == 0 {
                if bytes[index] < 0x80 { index = UTF8Validator.endOfASCII(bytes, from: index) }
                guard index < bytes.count else { return true }
                guard begin(bytes[index]) else { return false }
            } else {
                let byte = bytes[index]
                guard byte >= lowest, byte <= highest else { return false }
                lowest = 0x80
                highest = 0xBF
                needed -= 1
            }
            index += 1
        }
        return true
    }

    @inline(__always)
    private mutating func begin(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x00...0x7F: break
        case 0xC2...0xDF: needed = 1
        case 0xE0:
            needed = 2
            lowest = 0xA0
        case 0xE1...0xEC, 0xEE, 0xEF: needed = 2
        case 0xED:
            needed = 2
            highest = 0x9F
        case 0xF0:
            needed = 3
            lowest = 0x90
        case 0xF1...0xF3: needed = 3
        case 0xF4:
            needed = 3
            highest = 0x8F
        default: return false
        }
        return true
    }

    /// Skips ASCII up to 32 bytes at a time, since chat is mostly ASCII.
    @inline(__always)
    private static func endOfASCII(_ bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
        func highBits(at offset: Int) -> UInt64 {
            UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                & 0x8080_8080_8080_8080
        }
        var index = start
        while index <= bytes.count &- 32 {
            let front = highBits(at: index) | highBits(at: index &+ 8)
            guard front | highBits(at: index &+ 16) | highBits(at: index &+ 24) == 0 else { break }
            index &+= 32
        }
        while index <= bytes.count &- 8 {
            let high = highBits(at: index)
            guard high == 0 else { return index + high.trailingZeroBitCount / 8 }
            index &+= 8
        }
        // The last word includes all remaining bytes.
        if bytes.count >= 8, highBits(at: bytes.count &- 8) == 0 { return bytes.count }
        while index < bytes.count, bytes[index] < 0x80 { index += 1 }
        return index
    }
}
