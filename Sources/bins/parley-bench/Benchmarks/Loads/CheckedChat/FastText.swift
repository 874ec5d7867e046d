import Glibc

/// Extracts the few fields that the chat load needs from a JSON message, without parsing all of it.
///
/// It searches for the quoted keys, in compact or spaced JSON. This program generates the message
/// contents, so they never look like a key.
struct FastText {
    private let text: UnsafeRawBufferPointer

    /// The offset of each key in the previous message, indexed by the key's length. The next
    /// message usually has the same layout. The load is single-threaded.
    nonisolated(unsafe) private static var lastOffsets = [Int](repeating: 0, count: 32)

    init(_ text: UnsafeRawBufferPointer) { self.text = text }

    /// Identifies a message. The load puts it at the start of the content.
    struct Stamp: Equatable {
        var sender: UInt64
        var counter: UInt64
        /// When it was sent or scheduled, in nanoseconds of the monotonic clock.
        var time: Int64

        /// Unique per message, and never 0.
        var identity: UInt64 { sender << 40 | (counter + 1) }

        /// Appends `#` and the three fields as 4, 10 and 16 hexadecimal digits.
        func append(to bytes: inout [UInt8]) {
            bytes.append(UInt8(ascii: "#"))
            FastText.append(sender, digits: 4, to: &bytes)
            FastText.append(counter, digits: 10, to: &bytes)
            FastText.append(UInt64(bitPattern: time), digits: 16, to: &bytes)
        }
    }

    static func append(_ value: UInt64, digits: Int, to bytes: inout [UInt8]) {
        for position in stride(from: (digits - 1) * 4, through: 0, by: -4) {
            let digit = UInt8(truncatingIfNeeded: value >> UInt64(position)) & 15
            bytes.append(digit < 10 ? 48 + digit : 87 + digit)
        }
    }

    /// Whether the type, including its quotes, occurs in the first 64 bytes.
    func isType(_ quoted: StaticString) -> Bool { find(quoted, in: 0..<min(text.count, 64)) != nil }

    /// The integer value of a key. `key` includes the quotes.
    func number(_ key: StaticString) -> UInt64? {
        guard var position = value(of: key) else { return nil }
        var number: UInt64 = 0
        let start = position
        while position < text.count, text[position] >= 48, text[position] <= 57 {
            number = number &* 10 &+ UInt64(text[position] - 48)
            position += 1
        }
        return position > start && position - start <= maxDigits ? number : nil
    }

    /// The stamp at the start of the content.
    var stamp: Stamp? {
        guard let position = value(of: "\"content\"", fromEnd: false), position + 32 <= text.count,
            text[position] == 0x22, text[position + 1] == UInt8(ascii: "#"),
            let sender = hex(position + 2, 4), let counter = hex(position + 6, 10),
            let time = hex(position + 16, 16)
        else { return nil }
        return Stamp(sender: sender, counter: counter, time: Int64(bitPattern: time))
    }

    /// The counter at the end of the client message ID, as in `...-0000000007`.
    var counter: UInt64? {
        guard let start = value(of: "\"client_message_id\""), start < text.count,
            text[start] == 0x22
        else { return nil }
        var position = start + 1
        while position < text.count, text[position] != 0x22 { position += 1 }
        return position - 10 > start ? hex(position - 10, 10) : nil
    }

    /// Finds a needle of at least eight bytes, searching from either end.
    private func find(
        _ needle: StaticString, in range: Range<Int>, fromEnd: Bool = false
    ) -> Int? {
        let length = needle.utf8CodeUnitCount
        precondition(length >= 8, "eight bytes are compared at once")
        guard range.count >= length else { return nil }
        let first = UnsafeRawPointer(needle.utf8Start).loadUnaligned(as: UInt64.self)
        var position = fromEnd ? range.upperBound - length : range.lowerBound
        let last = fromEnd ? range.lowerBound : range.upperBound - length
        let step = fromEnd ? -1 : 1
        while true {
            if text.loadUnaligned(fromByteOffset: position, as: UInt64.self) == first,
                memcmp(text.baseAddress! + position, needle.utf8Start, length) == 0
            {
                return position
            }
            if position == last { return nil }
            position += step
        }
    }

    /// The offset of a key's value.
    private func value(of key: StaticString, fromEnd: Bool = true) -> Int? {
        let length = key.utf8CodeUnitCount
        var position = Self.lastOffsets[length]
        if position + length > text.count || find(key, in: position..<position + length) == nil {
            guard let found = find(key, in: 0..<text.count, fromEnd: fromEnd) else { return nil }
            position = found
            Self.lastOffsets[length] = found
        }
        position += length
        while position < text.count, text[position] == 0x3A || text[position] == 0x20 {
            position += 1
        }
        return position
    }

    private func hex(_ start: Int, _ digits: Int) -> UInt64? {
        guard start + digits <= text.count else { return nil }
        var value: UInt64 = 0
        var invalid: UInt8 = 0
        for position in start..<start + digits {
            // Branchless, because the CPU cannot predict whether a digit or a letter comes next.
            let byte = text[position]
            invalid |= (byte &- 48 < 10 ? 0 : 1) & (byte &- 97 < 6 ? 0 : 1)
            value = value << 4 | UInt64(byte & 15 &+ 9 &* (byte >> 6))
        }
        return invalid == 0 ? value : nil
    }
}
