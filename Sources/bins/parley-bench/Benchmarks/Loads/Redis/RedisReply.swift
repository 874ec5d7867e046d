/// The bulk strings and integers of one reply in RESP2 (redis.io, "Redis serialization protocol"),
/// without the arrays around them. An error and a null have neither.
struct RedisReply {
    /// Offsets in the parsed bytes.
    private(set) var strings: [Range<Int>] = []
    private(set) var integers: [Int] = []

    /// Returns the offset after the reply, or nil if it is incomplete.
    mutating func parse(_ bytes: UnsafeRawBufferPointer, from start: Int) -> Int? {
        strings.removeAll(keepingCapacity: true)
        integers.removeAll(keepingCapacity: true)
        var offset = start
        var missing = 1
        while missing > 0 {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            guard let length = rest.position(after: "\r\n") else { return nil }
            offset += length
            missing -= 1
            // A null has the length -1.
            guard rest[1] != UInt8(ascii: "-") else { continue }
            if rest.hasPrefix(":"), let integer = rest.number(after: ":") {
                integers.append(integer)
            } else if rest.hasPrefix("*"), let count = rest.number(after: "*") {
                missing += count
                guard missing <= bytes.count else { return nil }
            } else if rest.hasPrefix("$"), let size = rest.number(after: "$") {
                guard offset + size + 2 <= bytes.count else { return nil }
                strings.append(offset..<(offset + size))
                offset += size + 2
            }
        }
        return offset
    }
}
