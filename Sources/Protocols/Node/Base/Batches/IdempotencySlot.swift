/// An idempotency key of the form `parley-slot/<slot>/<sequence>`, optionally prefixed with its
/// caller.
public struct IdempotencySlot {
    /// The number of bytes before the sequence number.
    let prefixLength: Int
    let sequence: UInt64

    private static let marker = "parley-slot/"

    /// True for a key that starts like a slot key but is not one. Such keys would never be
    /// replaced, and every request of the slot would have to scan them.
    public static func isMalformed(_ key: String) -> Bool {
        IdempotencySlot(key) == nil
            && key.utf8.split(separator: UInt8(ascii: ":")).contains {
                $0.starts(with: marker.utf8)
            }
    }

    /// Nil for other keys.
    init?(_ key: String) {
        guard let slot = key.withSpan({ IdempotencySlot(bytes: $0) }) else { return nil }
        self = slot
    }

    private init?(bytes: Span<UInt8>) {
        let colon = UInt8(ascii: ":")
        let start = bytes.firstIndex(of: colon, in: bytes.indices).map { $0 + 1 } ?? 0
        guard Self.marker.withSpan({ bytes.starts(with: $0, at: start) }) else { return nil }
        let name = start + Self.marker.utf8.count
        guard let end = bytes.firstIndex(of: UInt8(ascii: "/"), in: name..<bytes.count),
            bytes.firstIndex(of: colon, in: name..<end) == nil,
            let sequence = Self.number(bytes.extracting(end + 1..<bytes.count))
        else { return nil }
        prefixLength = end + 1
        self.sequence = sequence
    }

    /// A positive decimal number without leading zeros.
    private static func number(_ digits: Span<UInt8>) -> UInt64? {
        guard !digits.isEmpty, digits[0] != UInt8(ascii: "0") else { return nil }
        var number: UInt64 = 0
        for index in digits.indices {
            let value = UInt64(digits[index] &- UInt8(ascii: "0"))
            guard value <= 9, number <= (UInt64.max - value) / 10 else { return nil }
            number = number * 10 + value
        }
        return number
    }
}
