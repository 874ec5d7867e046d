/// Identifies one call of a client, so that the cluster executes it at most once, however many
/// attempts reach it and however late. `Calls` has the rules.
public struct Call: Equatable, Sendable {
    /// Chosen at random. A slot carries one call at a time.
    public var slot: UInt64
    /// Higher than that of each earlier call in the slot.
    public var number: UInt64
    /// A point of the log that the client had learned before it sent the first attempt; 0 if it
    /// knows none.
    public var position: UInt64
    /// The request is a single attempt: the next one has a higher number, and its answer is not
    /// stored. See `RetryRule.attempt`.
    public var isAttempt: Bool

    public init(slot: UInt64, number: UInt64, position: UInt64, isAttempt: Bool = false) {
        self.slot = slot
        self.number = number
        self.position = position
        self.isAttempt = isAttempt
    }
}

// The text form, `SLOT/NUMBER/POSITION`. The slot has 16 hexadecimal digits.
extension Call: CustomStringConvertible {
    /// The start of an idempotency key that names a call.
    public static let keyPrefix = "parley-call/"
    /// The header field of an attempt.
    public static let attemptField = "Parley-Attempt"

    public var description: String { String(hex: slot, width: 16) + "/\(number)/\(position)" }

    public var key: String { Self.keyPrefix + description }

    /// True if an idempotency key is meant to name a call, even if it is malformed.
    public static func isNamed(by key: String) -> Bool {
        key.withSpan { key in keyPrefix.withSpan { key.starts(with: $0) } }
    }

    /// Nil if the key is malformed, or names no call.
    public init?(key: String) {
        guard Self.isNamed(by: key) else { return nil }
        self.init(key, from: Self.keyPrefix.utf8.count, isAttempt: false)
    }

    /// Nil if the value of `attemptField` is malformed.
    public init?(attempt text: String) { self.init(text, from: 0, isAttempt: true) }

    private init?(_ text: String, from start: Int, isAttempt: Bool) {
        let fields = text.withSpan { bytes -> (UInt64, UInt64, UInt64)? in
            let slash = UInt8(ascii: "/")
            let first = start + 16
            guard first < bytes.count, bytes[first] == slash,
                let second = bytes.firstIndex(of: slash, in: first + 1..<bytes.count),
                let slot = Self.number(bytes.extracting(start..<first), radix: 16),
                let number = Self.number(bytes.extracting(first + 1..<second), radix: 10),
                let position = Self.number(bytes.extracting(second + 1..<bytes.count), radix: 10)
            else { return nil }
            return (slot, number, position)
        }
        guard let (slot, number, position) = fields else { return nil }
        self.init(slot: slot, number: number, position: position, isAttempt: isAttempt)
    }

    /// At most 16 digits, so that it cannot overflow. It allocates nothing, unlike `UInt64.init`
    /// of a substring: every change of a library has a key.
    private static func number(_ digits: Span<UInt8>, radix: UInt64) -> UInt64? {
        guard (1...16).contains(digits.count) else { return nil }
        var number: UInt64 = 0
        for index in digits.indices {
            let digit: UInt8
            switch digits[index] {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): digit = digits[index] - UInt8(ascii: "0")
            case UInt8(ascii: "a")...UInt8(ascii: "f"):
                digit = digits[index] - UInt8(ascii: "a") + 10
            default: return nil
            }
            guard digit < radix else { return nil }
            number = number * radix + UInt64(digit)
        }
        return number
    }
}
