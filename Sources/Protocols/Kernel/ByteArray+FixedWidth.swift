extension [UInt8] {
    /// Four bytes, little-endian; `offset` must lie at least that far before the end.
    @inline(__always)
    public func load32(at offset: Int) -> UInt32 {
        withUnsafeBytes {
            UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
        }
    }

    /// Eight bytes, little-endian; `offset` must lie at least that far before the end.
    @inline(__always)
    public func load64(at offset: Int) -> UInt64 {
        withUnsafeBytes {
            UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
    }
}
