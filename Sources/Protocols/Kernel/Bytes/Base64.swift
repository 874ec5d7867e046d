/// Base64 (RFC 4648, section 4).
public enum Base64 {
    private static let digits = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    /// Encodes with padding.
    public static func encode(_ bytes: [UInt8]) -> String {
        var text: [UInt8] = []
        append(bytes, to: &text)
        return String(decoding: text, as: UTF8.self)
    }

    /// The same into a buffer.
    public static func append(_ bytes: [UInt8], to text: inout [UInt8]) {
        let digits = digits
        text.append(atMost: (bytes.count + 2) / 3 * 4) { text in
            for start in stride(from: 0, to: bytes.count, by: 3) {
                let rest = bytes.count - start
                let second = rest > 1 ? Int(bytes[start + 1]) : 0
                let bits =
                    Int(bytes[start]) << 16 | second << 8 | (rest > 2 ? Int(bytes[start + 2]) : 0)
                text.put(byte: digits[bits >> 18])
                text.put(byte: digits[bits >> 12 & 63])
                text.put(byte: rest > 1 ? digits[bits >> 6 & 63] : UInt8(ascii: "="))
                text.put(byte: rest > 2 ? digits[bits & 63] : UInt8(ascii: "="))
            }
        }
    }

    /// Returns nil if a character is not in the alphabet. Padding is optional.
    public static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
        decode(array: Array(text))
    }

    /// Not generic, so that it is optimized even if its caller is not.
    private static func decode(array text: [UInt8]) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count / 4 * 3 + 2)
        var bits: UInt32 = 0
        var count = 0
        for character in text where character != UInt8(ascii: "=") {
            let value: UInt8
            switch character {
            case UInt8(ascii: "A")...UInt8(ascii: "Z"): value = character - 65
            case UInt8(ascii: "a")...UInt8(ascii: "z"): value = character - 71
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = character + 4
            case UInt8(ascii: "+"): value = 62
            case UInt8(ascii: "/"): value = 63
            default: return nil
            }
            bits = bits << 6 | UInt32(value)
            count += 6
            guard count >= 8 else { continue }
            count -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> UInt32(count)))
            bits &= (1 << UInt32(count)) - 1
        }
        return bytes
    }
}
