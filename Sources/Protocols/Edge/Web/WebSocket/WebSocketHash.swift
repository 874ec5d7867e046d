/// SHA-1, which the WebSocket handshake needs and nothing else may use.
///
/// The handshake proves only that the other end speaks the protocol, so SHA-1's weakness does not
/// matter there (RFC 6455, 10.8).
enum WebSocketHash {
    /// The 20-byte SHA-1 of `message` (FIPS 180-4, 6.1).
    static func sha1(_ message: [UInt8]) -> [UInt8] {
        var padded = message
        padded.append(0x80)
        while padded.count % 64 != 56 { padded.append(0) }
        let bits = UInt64(message.count) * 8
        for shift in stride(from: 56, through: 0, by: -8) {
            padded.append(UInt8(truncatingIfNeeded: bits >> UInt64(shift)))
        }
        var hash: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
        var schedule = [UInt32](repeating: 0, count: 80)
        for block in stride(from: 0, to: padded.count, by: 64) {
            for word in 0..<16 {
                let at = block + word * 4
                schedule[word] =
                    UInt32(padded[at]) << 24 | UInt32(padded[at + 1]) << 16
                    | UInt32(padded[at + 2]) << 8 | UInt32(padded[at + 3])
            }
            for word in 16..<80 {
                schedule[word] = rotated(
                    schedule[word - 3] ^ schedule[word - 8] ^ schedule[word - 14]
                        ^ schedule[word - 16], by: 1)
            }
            compress(schedule, into: &hash)
        }
        return hash.flatMap { word in
            [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: word >> UInt32($0)) }
        }
    }

    private static func compress(_ schedule: [UInt32], into hash: inout [UInt32]) {
        var a = hash[0]
        var b = hash[1]
        var c = hash[2]
        var d = hash[3]
        var e = hash[4]
        for round in 0..<80 {
            let mixed: UInt32
            let constant: UInt32
            switch round {
            case 0..<20:
                mixed = b & c | ~b & d
                constant = 0x5A82_7999
            case 20..<40:
                mixed = b ^ c ^ d
                constant = 0x6ED9_EBA1
            case 40..<60:
                mixed = b & c | b & d | c & d
                constant = 0x8F1B_BCDC
            default:
                mixed = b ^ c ^ d
                constant = 0xCA62_C1D6
            }
            let next = rotated(a, by: 5) &+ mixed &+ e &+ constant &+ schedule[round]
            e = d
            d = c
            c = rotated(b, by: 30)
            b = a
            a = next
        }
        hash[0] &+= a
        hash[1] &+= b
        hash[2] &+= c
        hash[3] &+= d
        hash[4] &+= e
    }

    private static func rotated(_ word: UInt32, by count: UInt32) -> UInt32 {
        word << count | word >> (32 - count)
    }
}
