/// A key of a `PackedMap`. Its bytes must sort in the same order as the keys.
public protocol PackedKey: Comparable, Sendable {
    /// No key is less than this one.
    static var lowest: Self { get }
    init(packed bytes: Span<UInt8>)
    func withPackedBytes<Result>(_ body: (Span<UInt8>) -> Result) -> Result
}

extension UInt64: PackedKey {
    @inlinable public static var lowest: UInt64 { 0 }

    @inlinable
    public init(packed bytes: Span<UInt8>) {
        self = bytes.load64(at: 0).byteSwapped
    }

    @inlinable
    public func withPackedBytes<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        withBigEndianSpan(body)
    }
}

extension TextKey: PackedKey {
    @inlinable public static var lowest: TextKey { TextKey("") }

    @inlinable
    public init(packed bytes: Span<UInt8>) {
        self.init(bytes.text)
    }

    @inlinable
    public func withPackedBytes<Result>(_ body: (Span<UInt8>) -> Result) -> Result {
        text.withSpan(body)
    }
}

/// A value in a `PackedMap`. It shares the bytes of its block, so a write to the map while it is
/// alive copies that block.
public struct PackedValue: Equatable, Sendable {
    /// Reads the bytes of the value.
    public var reader: ByteReader
    public let expiry: ClusterTime?

    /// Content of more than this size should stay in an array of its own. That array is shared
    /// instead of copied, and its overhead is small in proportion.
    @inlinable public static var maxContentBytes: Int { 1 << 10 }

    @inlinable public var bytes: ArraySlice<UInt8> { reader.bytes[reader.offset..<reader.end] }

    @inlinable
    public static func == (a: PackedValue, b: PackedValue) -> Bool {
        a.expiry == b.expiry && a.bytes == b.bytes
    }

    /// Decodes what the owner of the map has written, which cannot fail.
    @inlinable
    public func decode<Value>(_ read: (inout ByteReader) throws -> Value) -> Value {
        var reader = reader
        do { return try read(&reader) } catch {
            preconditionFailure("a packed value failed to decode: \(error)")
        }
    }
}
