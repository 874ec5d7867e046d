/// Loads integers from any byte offset, aligned or not. An offset that is out of bounds traps.
extension [UInt8] {
    /// Loads a little-endian value.
    @inline(__always)
    public func load32(at offset: Int) -> UInt32 {
        precondition(offset >= 0 && offset <= count &- 4)
        return withUnsafeBytes {
            UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
        }
    }

    /// Loads a little-endian value.
    @inline(__always)
    public func load64(at offset: Int) -> UInt64 {
        precondition(offset >= 0 && offset <= count &- 8)
        return withUnsafeBytes {
            UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
    }
}
