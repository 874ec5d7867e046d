// Parses the `Content-Type` header. Only reads.

extension HTTPFields {
    /// The lowercased `Content-Type` without its parameters (RFC 9110, 8.3.1); nil if it is absent.
    public var mediaType: String? {
        guard let value = firstValueRange(of: "content-type") else { return nil }
        let end = bytes[value].firstIndex(of: UInt8(ascii: ";")) ?? value.upperBound
        return HTTPFields.lowercased(bytes[HTTPFields.trimmed(bytes, value.lowerBound..<end)])
    }
}
