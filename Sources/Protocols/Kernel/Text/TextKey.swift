/// A string key that is compared by its UTF-8 bytes.
///
/// `String` compares by canonical equivalence, which depends on the standard library's Unicode
/// tables and may differ between two binaries. Replicas must compare identically.
public struct TextKey: Comparable, Sendable {
    public let text: String
    /// The first 16 bytes as two big-endian words. They decide most comparisons without reading the
    /// string.
    @usableFromInline let firstWord: UInt64
    @usableFromInline let secondWord: UInt64

    public init(_ text: String) {
        self.text = text
        (firstWord, secondWord) = text.withBytes {
            (Self.word($0, from: 0), Self.word($0, from: 8))
        }
    }

    /// Eight bytes as a big-endian word, padded with zeros past the end.
    @inline(__always)
    private static func word(_ bytes: UnsafeRawBufferPointer, from start: Int) -> UInt64 {
        guard bytes.count > start else { return 0 }
        let end = min(start + 8, bytes.count)
        let lastEight =
            end >= 8
            ? UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: end - 8, as: UInt64.self))
            : bytes.reduce(0) { $0 << 8 | UInt64($1) }
        return lastEight &<< (8 * (start + 8 - end))
    }

    /// Necessary for equality. Unlike `==`, this does not retain the strings.
    @inlinable @inline(__always)
    package func hasSamePrefix(as other: TextKey) -> Bool {
        firstWord == other.firstWord && secondWord == other.secondWord
    }

    @inlinable @inline(__always)
    public static func == (a: TextKey, b: TextKey) -> Bool {
        a.hasSamePrefix(as: b) && compare(a.text, b.text) == 0
    }

    /// Orders by the first byte that differs, then by length.
    @inlinable @inline(__always)
    public static func < (a: TextKey, b: TextKey) -> Bool {
        guard a.firstWord == b.firstWord else { return a.firstWord < b.firstWord }
        return a.secondWord == b.secondWord
            ? compare(a.text, b.text) < 0 : a.secondWord < b.secondWord
    }

    /// Negative if the key sorts before `bytes`, 0 if they are equal, and positive otherwise.
    public func compare(to bytes: UnsafeRawBufferPointer) -> Int {
        text.withBytes { TextKey.compare($0, bytes) }
    }

    @inlinable
    public func compare(to bytes: Span<UInt8>) -> Int { bytes.withUnsafeBytes { compare(to: $0) } }

    /// The attribute lets a search compare keys without retaining them.
    @usableFromInline @_effects(readonly)
    static func compare(_ a: String, _ b: String) -> Int {
        // The first 16 bytes are equal. If the shorter string ends there, the length decides.
        let left = a.utf8.count
        let right = b.utf8.count
        return min(left, right) <= 16 ? left - right : compare(bytesOf: a, b)
    }

    @inline(never)
    package static func compare(bytesOf a: String, _ b: String) -> Int {
        a.withBytes { left in b.withBytes { compare(left, $0) } }
    }

    /// Compares two byte strings in the order of keys.
    public static func compare(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
    ) -> Int {
        let commonLength = min(left.count, right.count)
        var offset = 0
        while offset + 8 <= commonLength {
            let a = left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let b = right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            if a != b { return UInt64(bigEndian: a) < UInt64(bigEndian: b) ? -1 : 1 }
            offset += 8
        }
        while offset < commonLength {
            if left[offset] != right[offset] { return left[offset] < right[offset] ? -1 : 1 }
            offset += 1
        }
        return left.count - right.count
    }
}
