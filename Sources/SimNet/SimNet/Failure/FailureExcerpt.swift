/// The few lines of a failed run's trace that concern the failure.
package struct FailureExcerpt: Sendable {
    /// The most specific things that the failure names: keys, or else clients, entries or nodes.
    /// They are names for a `TraceFilter`.
    package let subjects: [String]
    /// The last lines about the subjects, the last upheavals of the nodes that the failure names,
    /// and the end of the last step, in the order of the trace.
    package let lines: [String]

    package init(of trace: [String], message: String) {
        let message = ReadableText.of(message)
        let words = message.split { !$0.isLetter && !$0.isNumber && $0 != "." }
            .map { String($0.hasSuffix(".") ? $0.dropLast() : $0) }
        let nodes = words.filter(TraceFilter.isNode)
        let clients = words.filter { $0.hasPrefix("client") && Int($0.dropFirst(6)) != nil }
        let entries = zip(words, words.dropFirst()).filter {
            ["entry", "index"].contains($0) && Int($1) != nil
        }.map { "entry \($1)" }
        let ids = words.filter { $0.count == 8 && $0.allSatisfy(\.isHexDigit) }

        let steps = TraceStep.all(in: trace).prefix { $0.actor != "VIOLATION" }.filter {
            $0.time != nil
        }
        let events = steps.flatMap { Self.events(of: $0) }
        let keys = Self.keys(in: events.map(\.text), namedBy: message)
        let mentioned = [keys + ids, clients, entries].map { names in
            names.filter { name in events.contains { $0.text.mentions(name) } }
        }
        var subjects: [String] = []
        for name in mentioned.first(where: { !$0.isEmpty }) ?? nodes
        where !subjects.contains(name) && subjects.count < 3 {
            subjects.append(name)
        }
        self.subjects = subjects

        func last(_ count: Int, where isWanted: @escaping (Event) -> Bool) -> [Int] {
            Array(events.indices.reversed().lazy.filter { isWanted(events[$0]) }.prefix(count))
        }
        let isAboutNodes = subjects.allSatisfy(TraceFilter.isNode)
        var chosen = last(12) { event in
            isAboutNodes
                ? subjects.isEmpty || subjects.contains(where: event.actor.mentions)
                : !event.isRepetition && !event.actor.hasPrefix("client")
                    && subjects.contains(where: event.text.mentions)
        }
        chosen += last(3) { event in
            nodes.contains(where: event.actor.mentions)
                && ["starts", "crashes", "halts", "snapshotInstalled"].contains(
                    where: event.text.mentions)
        }
        chosen += events.indices.suffix(min(3, steps.last.map { Self.events(of: $0).count } ?? 0))
        lines = events.indices.filter(chosen.contains).map { events[$0].text }
    }

    private typealias Event = (text: String, actor: String, isRepetition: Bool)

    private static func events(of step: TraceStep) -> [Event] {
        (step.event.isRoutine ? [] : [(step.event.line, step.actor, false)])
            + step.effects.filter { !$0.isRoutine }.map {
                (step.standalone($0), step.actor, $0.isRepetition)
            }
    }

    /// The items, such as `lock door`, that applied commands address and the message names. Some
    /// checkers name a key without its service.
    private static func keys(in lines: [String], namedBy message: String) -> [String] {
        let services = (1..<UInt8.max).compactMap { Services.empty.type(of: $0)?.name }
        var items = OrderedMap<String, String>()
        for line in lines where line.mentions("applies") {
            for field in line.split(separator: ":").dropFirst().prefix(2) {
                let item = field.split(separator: ",").last?.dropFirst() ?? ""
                let words = item.split(separator: " ", maxSplits: 1).map(String.init)
                if words.count == 2, services.contains(words[0]) { items[String(item)] = words[1] }
            }
        }
        let all = items.filter { UInt32($0.value, radix: 16) == nil || $0.value.count != 8 }
        let named = all.filter { message.mentions($0.key) }
        return (named.isEmpty ? all.filter { message.mentions($0.value) } : named).map(\.key)
    }
}
