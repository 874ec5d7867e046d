/// SHA-1 (RFC 3174), only for the WebSocket handshake. Neither Foundation nor libcurl offers it.
func sha1(_ message: [UInt8]) -> [UInt8] {
    func rotated(_ word: UInt32, by count: UInt32) -> UInt32 {
        word << count | word >> (32 - count)
    }
    var padded = message + [0x80]
    while padded.count % 64 != 56 { padded.append(0) }
    padded += withUnsafeBytes(of: UInt64(message.count * 8).bigEndian) { Array($0) }

    var state: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
    for block in stride(from: 0, to: padded.count, by: 64) {
        var words: [UInt32] = stride(from: block, to: block + 64, by: 4).map { start in
            padded[start..<start + 4].reduce(0) { $0 << 8 | UInt32($1) }
        }
        for step in 16..<80 {
            let mixed = [3, 8, 14, 16].reduce(UInt32(0)) { $0 ^ words[step - $1] }
            words.append(rotated(mixed, by: 1))
        }
        var (a, b, c, d, e) = (state[0], state[1], state[2], state[3], state[4])
        for (step, word) in words.enumerated() {
            let term: UInt32 =
                switch step {
                case ..<20: ((b & c) | (~b & d)) &+ 0x5A82_7999
                case ..<40: (b ^ c ^ d) &+ 0x6ED9_EBA1
                case ..<60: ((b & c) | (d & (b | c))) &+ 0x8F1B_BCDC
                default: (b ^ c ^ d) &+ 0xCA62_C1D6
                }
            let sum = rotated(a, by: 5) &+ term &+ e &+ word
            (a, b, c, d, e) = (sum, a, rotated(b, by: 30), c, d)
        }
        state = zip(state, [a, b, c, d, e]).map { $0 &+ $1 }
    }
    return state.flatMap { word in withUnsafeBytes(of: word.bigEndian) { Array($0) } }
}
