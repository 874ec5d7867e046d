/// Searches that process eight bytes at a time.
extension [UInt8] {
    private static var lowBits: UInt64 { 0x0101_0101_0101_0101 }
    private static var highBits: UInt64 { 0x8080_8080_8080_8080 }

    /// The index of the first occurrence of `byte` at or after `start`.
    public func firstIndex(of byte: UInt8, from start: Int) -> Int? {
        guard start < count else { return nil }
        let pattern = Self.lowBits &* UInt64(byte)
        let index = search(start..<count) { Self.bytes(of: $0 ^ pattern, below: 1) }
        return index < count ? index : nil
    }

    /// The index of the first ASCII control character in the range, or else the range's end.
    public func firstControl(in range: Range<Int>) -> Int {
        search(range) {
            Self.bytes(of: $0, below: 0x20) | Self.bytes(of: $0 ^ Self.lowBits &* 0x7F, below: 1)
        }
    }

    /// True if the range has no control characters other than tabs.
    public func hasNoControls(in range: Range<Int>) -> Bool {
        var index = firstControl(in: range)
        while index < range.upperBound, self[index] == 0x09 {
            index = firstControl(in: index + 1..<range.upperBound)
        }
        return index == range.upperBound
    }

    /// Sets the high bit of each such byte. Those after the first may be false positives.
    @inline(__always)
    private static func bytes(of word: UInt64, below limit: UInt64) -> UInt64 {
        (word &- lowBits &* limit) & ~word & highBits
    }

    /// The index of the first byte whose high bit `matches` sets, or else the range's end.
    @inline(__always)
    private func search(_ range: Range<Int>, matches: (UInt64) -> UInt64) -> Int {
        precondition(range.lowerBound >= 0 && range.upperBound <= count)
        var index = range.lowerBound
        while index <= range.upperBound &- 8 {
            let found = matches(load64(at: index))
            if found != 0 { return index &+ found.trailingZeroBitCount >> 3 }
            index &+= 8
        }
        while index < range.upperBound, matches(UInt64(self[index])) & 0x80 == 0 { index &+= 1 }
        return index
    }
}
