/// Reads ranges of a message in place. A slice would retain and release the array.
extension [UInt8] {
    /// The index of the first byte in the range that is not included, or else the range's end.
    func endOfRun(in range: Range<Int>, while isIncluded: (UInt8) -> Bool) -> Int {
        for index in range where !isIncluded(self[index]) { return index }
        return range.upperBound
    }

    @inline(__always)
    func equals(_ literal: StaticString, in range: Range<Int>) -> Bool {
        literal.withSpan { equals($0, in: range, by: ==) }
    }

    func equalsIgnoringCase(_ text: Span<UInt8>, in range: Range<Int>) -> Bool {
        equals(text, in: range) { $0 == $1 || $0 ^ $1 == 0x20 && HTTP1Parser.isLetter($0) }
    }

    @inline(__always)
    private func equals(
        _ text: Span<UInt8>, in range: Range<Int>, by isSame: (UInt8, UInt8) -> Bool
    ) -> Bool {
        guard text.count == range.count else { return false }
        for index in text.indices where !isSame(text[index], self[range.lowerBound &+ index]) {
            return false
        }
        return true
    }

    /// Invalid UTF-8 is replaced with U+FFFD.
    func text(in range: Range<Int>) -> String {
        withSpan(in: range) { $0.text }
    }
}
