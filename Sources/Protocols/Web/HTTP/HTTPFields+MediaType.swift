extension HTTPFields {
    /// The `Content-Type` in lower case, without its parameters (RFC 9110, 8.3.1); nil if there is none.
    public var mediaType: String? {
        guard let value = firstValue(of: "content-type") else { return nil }
        let end = bytes[value].firstIndex(of: UInt8(ascii: ";")) ?? value.upperBound
        return HTTPFields.lowercased(bytes[HTTPFields.trimmed(bytes, value.lowerBound..<end)])
    }
}
