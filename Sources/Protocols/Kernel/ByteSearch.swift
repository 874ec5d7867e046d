/// Searches that process eight bytes at a time.
extension [UInt8] {
    private static var ones: UInt64 { 0x0101_0101_0101_0101 }
    private static var tops: UInt64 { 0x8080_8080_8080_8080 }

    /// The index of the first occurrence of `byte` at or after `start`.
    public func firstPlace(of byte: UInt8, from start: Int) -> Int? {
        withUnsafeBytes { bytes in
            let wanted = Self.ones &* UInt64(byte)
            var place = start
            while place + 8 <= bytes.count {
                let word = bytes.loadUnaligned(fromByteOffset: place, as: UInt64.self) ^ wanted
                // Sets the high bit of each zero byte. Bytes after a zero byte may be false
                // positives.
                let found = (word &- Self.ones) & ~word & Self.tops
                if found != 0 { break }
                place += 8
            }
            while place < bytes.count {
                if bytes[place] == byte { return place }
                place += 1
            }
            return nil
        }
    }

    /// True if the range has no control characters other than tabs.
    public func hasNoControls(in range: Range<Int>) -> Bool {
        withUnsafeBytes { bytes in
            var place = range.lowerBound
            while place < range.upperBound {
                if place + 8 <= range.upperBound {
                    let word = bytes.loadUnaligned(fromByteOffset: place, as: UInt64.self)
                    let below = (word &- Self.ones &* 0x20) & ~word
                    let delete = word ^ Self.ones &* 0x7F
                    if (below | (delete &- Self.ones) & ~delete) & Self.tops == 0 {
                        place += 8
                        continue
                    }
                }
                let byte = bytes[place]
                guard byte >= 0x20 && byte != 0x7F || byte == 0x09 else { return false }
                place += 1
            }
            return true
        }
    }
}
