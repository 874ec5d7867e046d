/// Percent-encodes a string as one path segment.
public func pathSegment(_ text: String) -> String { percentEncoded(text, by: "%") }

/// Replaces `escape`, and each byte that is not unreserved in a URL (RFC 3986, 2.3), with `escape`
/// and two hexadecimal digits.
package func percentEncoded(_ text: String, by escape: Unicode.Scalar) -> String {
    func isPlain(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F, 0x7E: byte != escape.value
        default: false
        }
    }
    guard !text.utf8.allSatisfy(isPlain) else { return text }
    return text.utf8.map { byte in
        isPlain(byte)
            ? String(UnicodeScalar(byte))
            : "\(escape)" + String(hex: UInt64(byte), width: 2).uppercased()
    }.joined()
}
