/// Searches that process eight bytes at a time.
extension [UInt8] {
    private static var lowBits: UInt64 { 0x0101_0101_0101_0101 }
    private static var highBits: UInt64 { 0x8080_8080_8080_8080 }

    /// The index of the first occurrence of `byte` at or after `start`.
    public func firstIndex(of byte: UInt8, from start: Int) -> Int? {
        withUnsafeBytes { bytes in
            let pattern = Self.lowBits &* UInt64(byte)
            var offset = start
            while offset + 8 <= bytes.count {
                let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self) ^ pattern
                // Sets the high bit of each zero byte. Bytes after a zero byte may be false
                // positives.
                let found = (word &- Self.lowBits) & ~word & Self.highBits
                if found != 0 { break }
                offset += 8
            }
            while offset < bytes.count {
                if bytes[offset] == byte { return offset }
                offset += 1
            }
            return nil
        }
    }

    /// True if the range has no control characters other than tabs.
    public func hasNoControls(in range: Range<Int>) -> Bool {
        withUnsafeBytes { bytes in
            var offset = range.lowerBound
            while offset < range.upperBound {
                if offset + 8 <= range.upperBound {
                    let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                    let below = (word &- Self.lowBits &* 0x20) & ~word
                    let delete = word ^ Self.lowBits &* 0x7F
                    if (below | (delete &- Self.lowBits) & ~delete) & Self.highBits == 0 {
                        offset += 8
                        continue
                    }
                }
                let byte = bytes[offset]
                guard byte >= 0x20 && byte != 0x7F || byte == 0x09 else { return false }
                offset += 1
            }
            return true
        }
    }
}
