/// Loads integers from any byte offset, aligned or not. Optimized builds do not check the bounds.
extension [UInt8] {
    /// Loads a little-endian value. Requires `offset + 4 <= count`.
    @inline(__always)
    public func load32(at offset: Int) -> UInt32 {
        withUnsafeBytes {
            UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
        }
    }

    /// Loads a little-endian value. Requires `offset + 8 <= count`.
    @inline(__always)
    public func load64(at offset: Int) -> UInt64 {
        withUnsafeBytes {
            UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
    }
}
