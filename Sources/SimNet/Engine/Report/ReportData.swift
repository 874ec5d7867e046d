/// The data of a report page, which it encodes as one JSON object of compact arrays.
///
/// Times are microseconds since the start of the run, or -1 for none. Each string is stored once,
/// in `strings`, and referenced by index. Equal runs give equal bytes.
package struct ReportData {
    package var operations: [Timeline.Operation] = []
    /// The kind of each client.
    package var clients: [String] = []
    package var options = ""
    /// The command that replays the run.
    package var command = ""
    /// The commit of the sources.
    package var commit = ""
    package var digest: UInt64 = 0
    private var timeline: Timeline
    private let seed: UInt64
    private let end: Int64
    private let verdict: Verdict
    private let statistics: Statistics

    package init(
        _ timeline: Timeline, seed: UInt64, end: Int64, verdict: Verdict, statistics: Statistics
    ) {
        self.timeline = timeline
        self.seed = seed
        self.end = end
        self.verdict = verdict
        self.statistics = statistics
    }

    /// Renders a self-contained HTML page. `template` has `@data@` as the placeholder for the data.
    package mutating func page(template: [UInt8]) -> [UInt8] {
        let placeholder = Array("@data@".utf8)
        let offset = template.indices.first { template[$0...].starts(with: placeholder) }
        guard let offset else { preconditionFailure("the template has no @data@ placeholder") }
        return template[..<offset] + json() + template[(offset + placeholder.count)...]
    }

    package mutating func json() -> [UInt8] {
        var json = JSONWriter()
        json.beginObject()
        header(&json)
        messages(&json)
        json.rows("spans", timeline.spans) {
            [
                micro($0.time), $0.host, $0.status, Int($0.band), Int($0.color), Int($0.leader),
                Int($0.boot),
            ] + ($0.label.map { [Int($0)] } ?? [])
        }
        json.rows("bars", timeline.bars) {
            [Int($0.kind.rawValue), $0.host, micro($0.start), micro($0.end), Int($0.text)]
        }
        json.rows("writes", timeline.writes) {
            [$0.host, micro($0.start), micro($0.end), $0.isSnapshot ? 1 : 0, Int($0.text)]
        }
        json.rows("progress", timeline.progress) {
            [micro($0.time), $0.host, $0.isApply ? 1 : 0, Int($0.index)]
        }
        json.rows("moments", timeline.moments) {
            [micro($0.time), $0.host, Int($0.kind.rawValue), Int($0.value), Int($0.text)]
        }
        json.rows("operations", operations) {
            [
                $0.client, micro($0.invoked), micro($0.returned), Int($0.outcome.rawValue),
                $0.host, Int(timeline.intern($0.text)), Int(timeline.intern($0.result)),
            ]
        }
        // Written last, because encoding the operations interns more strings.
        json.list("strings", timeline.strings)
        json.endObject()
        return json.bytes
    }

    private func header(_ json: inout JSONWriter) {
        json.field("seed", "\(seed)")
        json.field("options", ScriptSafeString(options))
        json.field("commit", ScriptSafeString(commit))
        json.field("replay", ScriptSafeString(command))
        switch verdict {
        case .held: json.list("verdict", ["held", "", ""])
        case .violated(let violation):
            json.list("verdict", ["violated", violation.checker, violation.message])
        case .stuck(let reason): json.list("verdict", ["stuck", "liveness", reason])
        }
        json.field("nodes", timeline.nodes)
        json.list("clients", clients)
        json.field("end", micro(end))
        json.field("settled", micro(timeline.settled))
        json.field("events", Int(timeline.steps))
        json.field("digest", String(digest, radix: 16))
        let faults = Fault.allCases.map { ("\($0)", statistics.faults[Int($0.rawValue)]) }
        json.counts("counts", faults.filter { $0.1 > 0 })
        json.counts("checkers", statistics.checkers.map { ($0.name, $0.count) })
        json.list("kinds", timeline.kinds)
        json.list("fates", Timeline.Fate.allCases)
        json.list("barKinds", Timeline.Bar.Kind.allCases)
        json.list("momentKinds", Timeline.Moment.Kind.allCases)
        json.list("outcomes", Timeline.Operation.Outcome.allCases)
    }

    /// Writes the messages as columns, in send order: `t` is the time since the previous message,
    /// `d` the time in transit or -1, `p` the sender and receiver, `k` the kind, fate and duplicate
    /// flag, `r` the term, and `s` the index of the description.
    private func messages(_ json: inout JSONWriter) {
        var last = 0
        json.key("messages")
        json.beginObject()
        json.column("t", timeline.messages) { message in
            defer { last = micro(message.sent) }
            return micro(message.sent) - last
        }
        json.column("d", timeline.messages) { $0.ended < 0 ? -1 : micro($0.ended) - micro($0.sent) }
        json.column("p", timeline.messages) { $0.from * 256 + $0.to }
        json.column("k", timeline.messages) {
            timeline.kinds.firstIndex(of: $0.kind)! * 16 + Int($0.fate.rawValue) * 2
                + ($0.isCopy ? 1 : 0)
        }
        json.column("r", timeline.messages) { Int($0.term) }
        json.column("s", timeline.messages) { Int($0.text) }
        json.endObject()
    }

    private func micro(_ time: Int64) -> Int { time < 0 ? -1 : Int(time / 1_000) }
}

/// A JSON string that escapes `<`, so that it cannot close the enclosing `script` element.
package struct ScriptSafeString: JSONValue {
    private let text: String

    package init(_ text: String) { self.text = text }

    package func appendJSON(to json: inout [UInt8]) {
        json.append(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): json += [UInt8(ascii: "\\"), byte]
            case 0..<0x20, UInt8(ascii: "<"):
                json += "\\u\(String(hex: UInt64(byte), width: 4))".utf8
            default: json.append(byte)
            }
        }
        json.append(UInt8(ascii: "\""))
    }
}

extension JSONWriter {
    /// Writes an array with the description of each item.
    fileprivate mutating func list<Item>(_ name: StaticString, _ items: [Item]) {
        field(name, items.map { ScriptSafeString("\($0)") })
    }

    /// Writes an array with one number for each item.
    fileprivate mutating func column<Item>(
        _ name: StaticString, _ items: [Item], _ value: (Item) -> Int
    ) {
        field(name, items.map(value))
    }

    /// Writes an array with an array of numbers for each item.
    fileprivate mutating func rows<Item>(
        _ name: StaticString, _ items: [Item], _ values: (Item) -> [Int]
    ) {
        field(name, items.map(values))
    }

    /// Writes an object that maps names to counts.
    fileprivate mutating func counts(_ name: StaticString, _ counts: [(String, UInt64)]) {
        key(name)
        beginObject()
        for (name, count) in counts {
            key(name)
            value(count)
        }
        endObject()
    }
}
