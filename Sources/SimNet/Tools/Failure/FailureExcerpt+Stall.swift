// The cause of a stall lies long before its last events, which are only retries.
extension FailureExcerpt {
    /// How long there was no progress; nil if the message is about another failure.
    package static func stallPeriod(in message: String) -> Interval? {
        let prefix = "no progress for "
        guard message.hasPrefix(prefix) else { return nil }
        return Interval(String(message.dropFirst(prefix.count).prefix { $0 != ";" }))
    }

    /// For each node, the last entry that it applied, its last start or stop, and its last notes of
    /// different kinds. A note that repeats counts from its first time.
    static func lastProgress(in steps: [TraceStep]) -> [String] {
        typealias Item = (node: String, kind: Substring, words: [Substring], line: String)
        let (entry, life): (Substring, Substring) = ("applies", "starts")
        var items: [Item] = []
        func add(_ node: String, _ kind: Substring, _ words: [Substring], _ line: String) {
            if let old = items.firstIndex(where: { $0.node == node && $0.kind == kind }) {
                guard items[old].words != words else { return }
                items.remove(at: old)
            }
            items.append((node, kind, words, line))
        }
        for step in steps where TraceFilter.isNode(step.source) {
            if ["starts,", "crashes", "halts:"].contains(step.event.words.first ?? "") {
                add(step.source, life, Array(step.event.words), step.event.line)
            }
            for effect in step.effects {
                let words = Array(effect.words)
                if words.first == entry || effect.isRepetition {
                    add(step.source, entry, words, step.standalone(effect))
                } else if words.first == "note", words.count > 1 {
                    add(step.source, words[1].prefix { $0 != "(" }, words, step.standalone(effect))
                }
            }
        }
        return items.indices.filter { index in
            [entry, life].contains(items[index].kind)
                || items[index...].count { $0.node == items[index].node } <= maxNotesPerNode
        }.map { items[$0].line }
    }

    private static let maxNotesPerNode = 8
}
