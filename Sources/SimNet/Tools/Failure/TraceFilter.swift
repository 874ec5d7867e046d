/// Selects lines of a trace. It reads their text, so it also works on the trace of several clusters.
package struct TraceFilter: Sendable {
    package var from = Interval.zero
    package var until = Interval(nanoseconds: .max)
    /// A node selects its own steps. Any other name selects the lines that contain it as whole
    /// words. Empty for all lines.
    package var names: [String]
    /// Whether routine lines are kept.
    package var isVerbose: Bool

    package init(names: [String] = [], isVerbose: Bool = false) {
        self.names = names
        self.isVerbose = isVerbose
    }

    /// `lines` must consist of whole steps. An effect whose event is not selected gets the time and
    /// the source of that event.
    package func select(from lines: [String]) -> [String] {
        TraceStep.all(in: lines).flatMap { step -> [String] in
            guard let time = step.time else { return names.isEmpty ? [step.event.line] : [] }
            guard from <= time, time <= until else { return [] }
            let isOwn = names.contains { Self.isNode($0) && step.source.mentions($0) }
            let effects = step.effects.filter {
                isVerbose || !$0.isRoutine && (isOwn || !$0.isRepetition)
            }
            guard names.isEmpty || isOwn || isNamed(step.event) else {
                return effects.filter(isNamed).map(step.standalone)
            }
            guard isVerbose || !step.event.isRoutine || !effects.isEmpty else { return [] }
            return [step.event.line] + effects.map(\.line)
        }
    }

    private func isNamed(_ line: TraceLine) -> Bool {
        names.contains { !Self.isNode($0) && line.line.mentions($0) }
    }

    static func isNode(_ name: String) -> Bool { NodeID(name: name) != nil }
}

/// An event or an effect in a trace.
///
/// A service's command of more than 4 KiB shows only its name and size. An outcome is missing if
/// the node's session did not keep it until the end of the step.
struct TraceLine {
    let line: String
    /// The first words after the time and the source, or after the arrow.
    let words: ArraySlice<Substring>

    private static let routine = [
        "tick", "wake", "heartbeat", "images: bully(heartbeat", "wallClock", "disk budget",
        "has applied", "blocks(survey(", "blocks(surveyed(damaged: []", "blocks(scan(",
        "blocks(scanned(damaged: []", "record(",
    ]

    /// True for what goes on all the time, and for what repeats the line before it.
    var isRoutine: Bool {
        var words = words
        if words.first == "from" || words.first == "to" {
            words = words.dropFirst(2).drop { $0.hasPrefix("[") }
        }
        let text = words.joined(separator: " ")
        return text.hasSuffix("bytes of disk are free")
            || Self.routine.contains(where: text.hasPrefix)
    }

    /// True if another node has already applied this command, with the same outcome.
    var isRepetition: Bool { words.first == "also" }
}

/// An event with its effects, or a line that stands alone, such as a fault.
struct TraceStep {
    let event: TraceLine
    /// Nil for the options at the top.
    let time: Interval?
    /// The node or client, or else the first word.
    let source: String
    /// The line up to and including the source.
    private let heading: String
    var effects: [TraceLine] = []

    static func all(in lines: [String]) -> [TraceStep] {
        var steps: [TraceStep] = []
        for line in lines {
            let words = line.split(separator: " ", maxSplits: 8)
            // The name of a cluster may come first.
            let start = words.first?.first?.isLetter == true && words.count > 2 ? 1 : 0
            if words[start] == "->" || words[start] == "=>", !steps.isEmpty {
                let effect = TraceLine(line: line, words: words.dropFirst(start + 1))
                steps[steps.count - 1].effects.append(effect)
                continue
            }
            steps.append(
                TraceStep(
                    event: TraceLine(line: line, words: words.dropFirst(start + 2)),
                    time: Interval(words[start] + "s"),
                    source: String(words.dropFirst(start + 1).first ?? ""),
                    heading: words.prefix(start + 2).joined(separator: " ")))
        }
        return steps
    }

    func standalone(_ effect: TraceLine) -> String {
        "\(heading) \(effect.line.drop { $0 != " " }.drop { $0 == " " })"
    }
}

extension String {
    /// True if the phrase occurs, and is not part of a longer word or number.
    func mentions(_ phrase: String) -> Bool {
        let text = Array(utf8)
        let phrase = Array(phrase.utf8)
        func continuesWord(_ position: Int, _ direction: Int) -> Bool {
            guard text.indices.contains(position) else { return false }
            let character = Character(Unicode.Scalar(text[position]))
            if "._-".contains(character) { return continuesWord(position + direction, direction) }
            return character.isLetter || character.isNumber
        }
        return text.indices.contains {
            text[$0] == phrase.first && text[$0...].starts(with: phrase)
                && !continuesWord($0 - 1, -1) && !continuesWord($0 + phrase.count, 1)
        }
    }
}
