/// An idempotency key of the form `parley-slot/<slot>/<sequence>`, optionally prefixed with its
/// caller.
public struct IdempotencySlot {
    /// The number of bytes before the sequence number.
    let prefixLength: Int
    let sequence: UInt64

    private static let marker = Array("parley-slot/".utf8)

    /// True for a key that starts like a slot key but is not one. Such keys would never be
    /// replaced, and every request of the slot would have to scan them.
    public static func isMalformed(_ key: String) -> Bool {
        IdempotencySlot(key) == nil
            && key.utf8.split(separator: UInt8(ascii: ":")).contains { $0.starts(with: marker) }
    }

    /// Nil for other keys.
    init?(_ key: String) {
        var key = key
        guard let slot = key.withUTF8({ IdempotencySlot(bytes: $0) }) else { return nil }
        self = slot
    }

    private init?(bytes: UnsafeBufferPointer<UInt8>) {
        let start = bytes.firstIndex(of: UInt8(ascii: ":")).map { $0 + 1 } ?? 0
        guard bytes[start...].starts(with: Self.marker) else { return nil }
        let rest = bytes[(start + Self.marker.count)...]
        guard let end = rest.firstIndex(of: UInt8(ascii: "/")),
            !rest[..<end].contains(UInt8(ascii: ":")),
            let sequence = Self.number(bytes[(end + 1)...])
        else { return nil }
        prefixLength = end + 1
        self.sequence = sequence
    }

    /// A positive decimal number without leading zeros.
    private static func number(_ digits: Slice<UnsafeBufferPointer<UInt8>>) -> UInt64? {
        guard let first = digits.first, first != UInt8(ascii: "0") else { return nil }
        var number: UInt64 = 0
        for digit in digits {
            let value = UInt64(digit &- UInt8(ascii: "0"))
            guard value <= 9, number <= (UInt64.max - value) / 10 else { return nil }
            number = number * 10 + value
        }
        return number
    }
}
