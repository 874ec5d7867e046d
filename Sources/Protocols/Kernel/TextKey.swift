/// A string as a key: equal and ordered by its UTF-8 bytes.
///
/// `String` itself compares by canonical equivalence, which depends on the Unicode tables of the
/// standard library and so may differ between two binaries; replicas must not.
public struct TextKey: Comparable, Sendable {
    /// The string.
    public let text: String
    /// Its first 16 bytes as two numbers, which order most keys without a look at their strings.
    private let head: UInt64
    private let neck: UInt64

    /// Makes a key.
    public init(_ text: String) {
        self.text = text
        var text = text
        (head, neck) = text.withUTF8 { (Self.number($0, from: 0), Self.number($0, from: 8)) }
    }

    /// Eight bytes as a number; those behind the end count as 0.
    @inline(__always)
    private static func number(_ bytes: UnsafeBufferPointer<UInt8>, from start: Int) -> UInt64 {
        guard bytes.count < start + 8 else {
            let raw = UnsafeRawBufferPointer(bytes)
            return UInt64(bigEndian: raw.loadUnaligned(fromByteOffset: start, as: UInt64.self))
        }
        guard bytes.count > start else { return 0 }
        return bytes[start...].reduce(0) { $0 << 8 | UInt64($1) } << (8 * (start + 8 - bytes.count))
    }

    /// True when the bytes are equal.
    public static func == (a: TextKey, b: TextKey) -> Bool {
        a.head == b.head && a.neck == b.neck && order(a.text, b.text) == 0
    }

    /// Orders by the first byte that differs, then by length.
    public static func < (a: TextKey, b: TextKey) -> Bool {
        guard a.head == b.head else { return a.head < b.head }
        return a.neck == b.neck ? order(a.text, b.text) < 0 : a.neck < b.neck
    }

    /// Below 0 when the key orders before these bytes, 0 when they are its own.
    public func order(to bytes: UnsafeRawBufferPointer) -> Int {
        var text = text
        return text.withUTF8 { TextKey.order(UnsafeRawBufferPointer($0), bytes) }
    }

    private static func order(_ a: String, _ b: String) -> Int {
        // The first 16 bytes are equal, and the shorter text has no more.
        if min(a.utf8.count, b.utf8.count) <= 16 { return a.utf8.count - b.utf8.count }
        var a = a
        var b = b
        return a.withUTF8 { left in
            b.withUTF8 { right in
                order(UnsafeRawBufferPointer(left), UnsafeRawBufferPointer(right))
            }
        }
    }

    private static func order(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
    ) -> Int {
        let shared = min(left.count, right.count)
        var offset = 0
        while offset + 8 <= shared {
            let a = left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let b = right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            if a != b { return UInt64(bigEndian: a) < UInt64(bigEndian: b) ? -1 : 1 }
            offset += 8
        }
        while offset < shared {
            if left[offset] != right[offset] { return left[offset] < right[offset] ? -1 : 1 }
            offset += 1
        }
        return left.count - right.count
    }
}
