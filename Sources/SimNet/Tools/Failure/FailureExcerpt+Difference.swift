// Finds the difference between the two values that a checker's message compares.
extension FailureExcerpt {
    /// What stands between the actual and the expected value.
    private static let separators = [
        ", but the reference model expects ", ", but the reference model has ", " should be ",
        " instead of ", ", but the history has ", " and delivered as ",
    ]

    /// The places where two long values begin to differ; nil if that is plain to see.
    ///
    /// `message` is the checker's own text. Its readable form shortens strings, IDs and bytes, and
    /// may thereby hide the difference.
    package static func difference(in message: String) -> (actual: String, expected: String)? {
        guard let readable = Divergence(ReadableText.of(message)) else { return nil }
        guard readable.isEqual else { return readable.common > 50 ? readable.excerpts : nil }
        return Divergence(message).flatMap { $0.isEqual ? nil : $0.excerpts }
    }

    private struct Divergence {
        let actual: ArraySlice<UInt8>
        let expected: ArraySlice<UInt8>
        /// The length of their common prefix.
        let common: Int

        init?(_ message: String) {
            let splits = FailureExcerpt.separators.lazy.map { message.split(separator: $0) }
            guard let sides = splits.first(where: { $0.count == 2 }) else { return nil }
            let before = Array(sides[0].utf8)
            let after = Array(sides[1].utf8)
            // The actual value begins where the text is most like the expected one.
            let matches = before.indices.map { start in
                zip(before[start...], after).prefix { $0 == $1 }.count
            }
            guard let longest = matches.max(), let start = matches.lastIndex(of: longest) else {
                return nil
            }
            actual = before[start...]
            expected = after[...]
            common = longest
        }

        var isEqual: Bool { actual == expected }

        var excerpts: (actual: String, expected: String) { (around(actual), around(expected)) }

        private func around(_ text: ArraySlice<UInt8>) -> String {
            let rest = text.dropFirst(max(0, common - 40))
            return (common > 40 ? "…" : "") + String(decoding: rest.prefix(90), as: UTF8.self)
                + (rest.count > 90 ? "…" : "")
        }
    }
}
