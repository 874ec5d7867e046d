/// The few lines of a failed run's trace that concern the failure.
package struct FailureExcerpt: Sendable {
    /// The most specific things that the failure names: keys, or else clients, entries or nodes.
    /// They are names for a `TraceFilter`.
    package let subjects: [String]
    /// The last lines about the subjects, the last restarts and snapshots of the nodes that the
    /// failure names, and the end of the last step, in the order of the trace.
    /// For a stall, they are each node's last applied entry and last notes.
    package let lines: [String]
    /// The time of the last step or, for a stall, of the last progress.
    package let time: Interval
    package let isStall: Bool

    private typealias Event = (text: String, source: String, isRepetition: Bool)

    package init(of trace: [String], message: String) {
        let message = ReadableText.of(message)
        let steps = TraceStep.all(in: trace).prefix { $0.source != "VIOLATION" }.filter {
            $0.time != nil
        }
        let events = steps.flatMap(Self.events)
        let end = steps.last?.time ?? .zero
        if let period = Self.stallPeriod(in: message) {
            let lastEntry = steps.last { $0.effects.contains { $0.words.first == "applies" } }
            time = min(max(end - period, .zero), lastEntry?.time ?? .zero)
            isStall = true
            subjects = []
            lines = Self.lastProgress(in: steps)
            return
        }
        time = end
        isStall = false
        let nodes = Self.words(of: message).filter(TraceFilter.isNode)
        let specific = Self.subjects(of: message, in: events.map(\.text))
        subjects = specific.isEmpty ? Self.firstThree(of: nodes) : specific

        func last(_ count: Int, where isWanted: @escaping (Event) -> Bool) -> [Int] {
            Array(events.indices.reversed().lazy.filter { isWanted(events[$0]) }.prefix(count))
        }
        // A client's own lines repeat what its node has received and sent.
        var chosen = last(12) { event in
            specific.isEmpty
                ? nodes.isEmpty || nodes.contains(where: event.source.mentions)
                : !event.isRepetition && !Self.isClient(event.source)
                    && specific.contains(where: event.text.mentions)
        }
        chosen += last(3) { event in
            nodes.contains(where: event.source.mentions) && !event.text.hasSuffix("boot 1")
                && ["starts", "crashes", "halts", "snapshotInstalled"].contains(
                    where: event.text.mentions)
        }
        // A step that applies entries does not name their requests.
        chosen += last(specific.isEmpty ? 3 : 0) { event in
            let subject = event.text.split(separator: " ", maxSplits: 3).dropFirst(2).first ?? ""
            return subject.hasPrefix("client") && subject.hasSuffix(":")
        }
        // The checker objected to the last step. A reply in it needs its request.
        let lastStep = events.indices.suffix(steps.last.map { Self.events(of: $0).count } ?? 0)
        for position in lastStep.filter({
            specific.isEmpty || Self.words(of: events[$0].text).contains(where: Self.isClient)
        }).suffix(3) {
            chosen.append(position)
            let (text, node, _) = events[position]
            guard text.mentions("reply to"),
                let client = Self.words(of: text).first(where: Self.isClient)
            else { continue }
            chosen += last(1) { $0.text.mentions("\(node) \(client)") }
        }
        lines = events.indices.filter(chosen.contains).map { events[$0].text }
    }

    private static func events(of step: TraceStep) -> [Event] {
        (step.event.isRoutine ? [] : [(step.event.line, step.source, false)])
            + step.effects.filter { !$0.isRoutine }.map {
                (step.standalone($0), step.source, $0.isRepetition)
            }
    }

    /// Empty if the message names no key, client or entry that occurs in the lines.
    private static func subjects(of message: String, in lines: [String]) -> [String] {
        let words = words(of: message)
        let items = items(in: lines)
        let candidates: [[String]] = [
            rooms(in: lines).filter { message.mentions("room \($0.key)") }.map(\.value),
            items.filter { !isID($0.value) && message.mentions($0.key) }.map(\.key),
            words.filter(isID),
            // Some checkers name a key without its service.
            items.filter { !TraceFilter.isNode($0.value) && message.mentions($0.value) }.map(\.key),
            words.filter(isClient),
            zip(words, words.dropFirst()).filter { ["entry", "index"].contains($0.0) }
                .compactMap { Int($0.1) }.map { "entry \($0)" },
        ]
        for names in candidates {
            let found = firstThree(
                of: names.filter { name in lines.contains { $0.mentions(name) } })
            if !found.isEmpty { return found }
        }
        return []
    }

    /// The items that applied commands address, such as `lock door`, each with its key.
    private static func items(in lines: [String]) -> OrderedMap<String, String> {
        let services = (1..<UInt8.max).compactMap { Services.empty.type(of: $0)?.name }
        var items = OrderedMap<String, String>()
        for line in lines where line.mentions("applies") {
            for field in line.split(separator: ":").dropFirst().prefix(2) {
                let item = field.split(separator: ",").last?.dropFirst() ?? ""
                let words = item.split(separator: " ", maxSplits: 1).map(String.init)
                if words.count == 2, services.contains(words[0]) { items[String(item)] = words[1] }
            }
        }
        return items
    }

    /// The ID of the latest room with each name. Checkers use the name, and commands the ID.
    private static func rooms(in lines: [String]) -> OrderedMap<String, String> {
        var rooms = OrderedMap<String, String>()
        for line in lines where line.mentions("creator") {
            let parts = line.split(separator: ", name: \"")
            for (before, after) in zip(parts, parts.dropFirst()) {
                let id = String(before.suffix(8))
                if isID(id) { rooms[String(after.prefix { $0 != "\"" })] = id }
            }
        }
        return rooms
    }

    private static func words(of text: String) -> [String] {
        text.split { !$0.isLetter && !$0.isNumber && $0 != "." }
            .map { String($0.hasSuffix(".") ? $0.dropLast() : $0) }
    }

    private static func firstThree(of names: [String]) -> [String] {
        names.reduce(into: []) { if $0.count < 3, !$0.contains($1) { $0.append($1) } }
    }

    private static func isClient(_ word: String) -> Bool {
        word.hasPrefix("client") && Int(word.dropFirst(6)) != nil
    }

    /// The ID of a room or a message, as `ReadableText` shortens it. Zero is a placeholder.
    private static func isID(_ word: String) -> Bool {
        word.count == 8 && UInt32(word, radix: 16) ?? 0 != 0
    }
}
