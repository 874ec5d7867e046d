/// Runs single client connections against the edge, without a cluster behind it.
///
/// The clients of a world are well behaved, because they have work to do. The fuzzers use the rest
/// of each protocol, with tiny limits and invalid input. Each builds its input from parts whose
/// meaning it knows, so it expects exact effects without parsing that input.
package enum EdgeFuzzer {
    /// The checker name in reports.
    package static let name = "edge"

    /// Runs all fuzzers. Those with more kinds of input run more often in each round.
    package static func run(rounds: Int, _ prng: inout Prng) throws(Violation) {
        for _ in 0..<rounds {
            for _ in 0..<8 { try HTTPFuzzer.run(prng.split()) }
            for _ in 0..<4 { try WebSocketFuzzer.run(prng.split()) }
            for _ in 0..<4 { try ConversationFuzzer.run(prng.split()) }
            for _ in 0..<3 { try ResponseFuzzer.run(prng.split()) }
            for _ in 0..<3 { try XMLRPCFuzzer.run(prng.split()) }
            for _ in 0..<2 { try FederationRPCFuzzer.run(prng.split()) }
            try UpgradeReplyFuzzer.run(prng.split())
            try AddressFuzzer.run(prng.split())
            try UploadFrameFuzzer.run(prng.split())
            try ClientPoolFuzzer.run(prng.split())
        }
        for _ in 0..<rounds {
            try InputFuzzer.run(prng.split())
            try FlushFuzzer.run(prng.split())
        }
    }
}

/// Throws a violation with this message unless the condition holds.
func require(_ condition: Bool, _ message: @autoclosure () -> String) throws(Violation) {
    guard condition else { throw Violation(EdgeFuzzer.name, message()) }
}

/// Throws a violation about `subject` unless the values are equal.
func expect<Value: Equatable>(
    _ actual: Value, _ expected: Value, _ subject: @autoclosure () -> String
) throws(Violation) {
    try require(actual == expected, "\(subject()): expected \(expected), but got \(actual)")
}

/// The start of these bytes as a string literal, for violations.
func quoted(_ bytes: some Collection<UInt8>) -> String {
    String(decoding: bytes.prefix(1_500), as: UTF8.self).debugDescription
}

extension Prng {
    mutating func oneOf<Element>(_ elements: [Element]) -> Element {
        elements[int(in: 0..<elements.count)]
    }

    mutating func oneIn(_ count: UInt64) -> Bool { chance(1, in: count) }

    /// The limit or one of its neighbors, but not less than zero.
    mutating func near(_ limit: Int) -> Int { max(0, limit + int(in: -1..<2)) }

    mutating func text(_ count: Int, of alphabet: String) -> String {
        let bytes = Array(alphabet.utf8)
        return String(decoding: (0..<count).map { _ in oneOf(bytes) }, as: UTF8.self)
    }

    /// Lowercase letters, which cannot be mistaken for the start of a response or a frame.
    mutating func letters(_ count: Int) -> [UInt8] {
        let first = int(in: 0..<23)
        return (0..<count).map { UInt8(truncatingIfNeeded: 97 + (first + $0) % 23) }
    }

    /// The string as it is, in uppercase or in lowercase.
    mutating func anyCase(_ text: String) -> String {
        guard oneIn(3) else { return text }
        return oneIn(2) ? text.uppercased() : text.lowercased()
    }

    /// Where the next segment of a stream ends: often at one of the `landmarks` or next to it.
    mutating func segmentEnd(from start: Int, to end: Int, landmarks: [Int]) -> Int {
        let ahead = landmarks.filter { $0 > start }
        let wanted =
            switch int(in: 0..<8) {
            case 0: start + 1
            case 1: int(in: start..<end) + 1
            case 2: end
            case 3, 4: ahead.min().map { near($0) } ?? end
            default: ahead.isEmpty ? end : near(oneOf(ahead))
            }
        return min(max(wanted, start + 1), end)
    }
}

extension Instant {
    /// The last instant before this one.
    var previous: Instant { Instant(nanoseconds: nanoseconds - 1) }
}
