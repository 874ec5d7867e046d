/// A stream of WebSocket frames, and what a strict receiver must make of it (RFC 6455, 5).
struct FrameGenerator {
    struct Frame {
        var start = 0
        var payloadStart = 0
        var end = 0
        /// The payload of the earlier fragments of an unfinished message.
        var heldBefore = 0
        var isInMessage = false
        /// The message or control frame that this frame completes.
        var input: WebSocketParser.Input?
    }

    private(set) var bytes: [UInt8] = []
    /// The frames up to the first close frame or defect.
    private(set) var frames: [Frame] = []
    /// The connection must fail with `code` as soon as `offset` bytes have arrived.
    private(set) var failure: (offset: Int, code: UInt16)?

    private var prng: Prng
    private let isMasked: Bool
    private let allowsCompression: Bool
    private let limit: Int
    /// The size of the unfinished message; nil between messages.
    private var held: Int?

    init(isMasked: Bool, allowsCompression: Bool, limit: Int, _ prng: Prng) {
        self.isMasked = isMasked
        self.allowsCompression = allowsCompression
        self.limit = limit
        self.prng = prng
        for _ in 0..<self.prng.int(in: 1..<6) where failure == nil {
            if self.prng.oneIn(3) { writeControls() } else { writeMessage() }
        }
        if failure == nil, self.prng.oneIn(3) { writeDefect() }
        if failure == nil, self.prng.chance(2, in: 3) { writeClose() }
    }

    /// The offsets at which something must happen.
    var landmarks: [Int] { frames.flatMap { [$0.payloadStart, $0.end] } + [failure?.offset ?? 0] }

    /// The inputs that the bytes in this range complete.
    func inputs(in range: Range<Int>) -> [WebSocketParser.Input] {
        frames.filter { range.contains($0.end - 1) && $0.end < failure?.offset ?? .max }
            .compactMap(\.input)
    }

    /// How many bytes a receiver holds at this offset; nil if it is between messages.
    func heldBytes(at offset: Int) -> Int? {
        guard let frame = frames.first(where: { $0.end > offset }) else { return nil }
        guard offset > frame.start || frame.isInMessage else { return nil }
        return frame.heldBefore + offset
            - (offset < frame.payloadStart ? frame.start : frame.payloadStart)
    }

    /// Encodes a frame, independently of `WebSocketFrame`. `width` is the size of the length.
    static func encoded(
        _ first: UInt8, _ payload: [UInt8], key: UInt32? = nil, width: Int? = nil
    ) -> [UInt8] {
        let width = width ?? (payload.count < 126 ? 0 : payload.count < 65_536 ? 2 : 8)
        let short = UInt8(width == 0 ? payload.count : width == 2 ? 126 : 127)
        var frame = [first, short | (key == nil ? 0 : 0x80)]
        frame += (0..<width).reversed().map { UInt8(truncatingIfNeeded: payload.count >> (8 * $0)) }
        guard let key else { return frame + payload }
        let mask = [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: key >> UInt32($0)) }
        return frame + mask + payload.indices.map { payload[$0] ^ mask[$0 & 3] }
    }

    // MARK: Frames

    private mutating func fail(_ code: UInt16, at offset: Int) {
        if offset < failure?.offset ?? .max { failure = (offset, code) }
    }

    @discardableResult
    private mutating func write(
        _ first: UInt8, _ payload: [UInt8], _ input: WebSocketParser.Input? = nil,
        width: Int? = nil, flipsMask: Bool = false
    ) -> Frame {
        let key = prng.oneIn(8) ? 0 : UInt32(truncatingIfNeeded: prng.next())
        let start = bytes.count
        bytes += Self.encoded(first, payload, key: isMasked != flipsMask ? key : nil, width: width)
        let frame = Frame(
            start: start, payloadStart: bytes.count - payload.count, end: bytes.count,
            heldBefore: held ?? 0, isInMessage: held != nil, input: input)
        frames.append(frame)
        return frame
    }

    private mutating func writeControls() {
        for _ in 0..<prng.int(in: 1..<5) {
            let payload = prng.letters(prng.oneOf([0, 3, 3, 125]))
            if prng.oneIn(4) {
                write(0x8A, payload, .pong(payload))
            } else {
                write(0x89, payload, .ping(payload))
            }
        }
    }

    /// Each is invalid at its last byte.
    private static let invalidText: [[UInt8]] = [
        [0x80], [0xC1], [0xF5], [0xC2, 0x7F], [0xDF, 0xC0], [0xE0, 0x9F], [0xED, 0xA0],
        [0xF0, 0x8F], [0xF4, 0x90], [0xE1, 0x80, 0x28],
    ]
    private static let validText = [
        "\u{7F}", "\u{80}", "\u{7FF}", "\u{800}", "\u{1000}", "\u{D7FF}", "\u{FFFD}", "\u{10000}",
        "\u{40000}", "\u{10FFFF}",
    ]

    private mutating func writeMessage() {
        let isText = prng.chance(2, in: 3)
        let isCompressed = allowsCompression && prng.oneIn(3)
        var count = prng.oneOf([0, 3, 9, 17, prng.near(min(limit, 126))])
        if prng.oneIn(6) { count = prng.near(limit) }
        var payload = prng.letters(count)
        var invalidAt: Int?
        let kind = prng.int(in: 0..<12)
        if count >= 4, kind < 7 {
            let part =
                kind == 0 ? prng.oneOf(Self.invalidText) : Array(prng.oneOf(Self.validText).utf8)
            let position = prng.int(in: 0..<count - part.count + 1)
            payload.replaceSubrange(position..<position + part.count, with: part)
            if kind == 0, isText, !isCompressed { invalidAt = position + part.count }
        }
        let isTruncated = count > 0 && kind == 7
        if isTruncated { payload[count - 1] = 0xC3 }
        let input: WebSocketParser.Input =
            isCompressed
            ? .compressed(isText ? .text : .binary, payload)
            : isText ? .text(payload) : .binary(payload)
        writeFragments(
            (isText ? 1 : 2) | (isCompressed ? 0x40 : 0), payload, input, invalidAt: invalidAt)
        if isTruncated, isText, !isCompressed { fail(1007, at: bytes.count) }
    }

    private mutating func writeFragments(
        _ opcode: UInt8, _ payload: [UInt8], _ input: WebSocketParser.Input, invalidAt: Int?
    ) {
        repeat {
            let start = held ?? 0
            let isFinal = prng.chance(2, in: 3)
            let end = isFinal ? payload.count : prng.int(in: start..<payload.count + 1)
            let frame = write(
                (held == nil ? opcode : 0) | (isFinal ? 0x80 : 0), Array(payload[start..<end]),
                isFinal ? input : nil)
            if end > limit { fail(1009, at: frame.payloadStart - (isMasked ? 4 : 0)) }
            if let invalidAt, invalidAt > start, invalidAt <= end {
                fail(1007, at: frame.payloadStart + invalidAt - start)
            }
            held = isFinal ? nil : end
            if !isFinal, prng.oneIn(3) { writeControls() }
            if !isFinal, prng.oneIn(10) { writeDefect() }
        } while held != nil
    }

    private mutating func writeClose() {
        let valid: [UInt16] = [1000, 1003, 1007, 1014, 3000, 4999]
        let invalid: [UInt16] = [0, 999, 1004, 1005, 1006, 1015, 2999, 5000]
        let code = prng.oneOf(prng.oneIn(4) ? invalid : valid)
        let head = [UInt8(code >> 8), UInt8(code & 0xFF)]
        let reason = prng.oneOf(["", "é"])
        switch prng.int(in: 0..<8) {
        case 0: write(0x88, [], .close(nil, reason: ""))
        case 1: fail(1002, at: write(0x88, [3]).end)
        case 2: fail(valid.contains(code) ? 1007 : 1002, at: write(0x88, head + [0xFF]).end)
        default:
            let frame = write(
                0x88, head + reason.utf8, .close(WebSocketCloseCode(code), reason: reason))
            if invalid.contains(code) { fail(1002, at: frame.end) }
        }
        // Whatever follows a close frame is ignored.
        if prng.oneIn(3) { bytes += [0xFF, 0xFF] }
    }

    /// Writes a frame whose header violates the protocol.
    private mutating func writeDefect() {
        let start = bytes.count
        let opcode: UInt8 = held == nil ? 0x82 : 0x80
        switch prng.int(in: 0..<7) {
        case 0:
            write(opcode, [], flipsMask: true)
            fail(1002, at: start + 2)
        case 1:
            write(prng.oneOf([0x88, 0x89, 0x8A]), prng.letters(126))
            fail(1002, at: start + 2)
        case 2:
            let (width, count) = prng.oneOf([(2, 125), (2, 0), (8, 126)])
            write(opcode, prng.letters(count), width: width)
            fail(1002, at: start + 2 + width)
        case 3:
            // The largest length that is too short for 8 bytes, or one with its highest bit set.
            write(opcode, [], width: 8)
            if prng.oneIn(2) { bytes[start + 2] = 0x80 }
            bytes[start + 8] = 0xFF
            bytes[start + 9] = 0xFF
            fail(1002, at: start + 10)
        default:
            let compressed: UInt8 = allowsCompression && held == nil ? 0xC9 : opcode | 0x40
            let misplaced: UInt8 = held == nil ? 0x80 : prng.oneOf([0x81, 0x02])
            let reserved: UInt8 = 0x80 | prng.oneOf([3, 7, 11, 15])
            let unfinished: UInt8 = prng.oneOf([8, 9, 10])
            write(
                prng.oneOf([
                    opcode | 0x20, opcode | 0x10, compressed, misplaced, reserved, unfinished,
                ]), [])
            fail(1002, at: start + 1)
        }
    }
}
