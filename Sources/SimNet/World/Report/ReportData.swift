extension World {
    /// Renders the run as a self-contained HTML page.
    ///
    /// The world must have been recorded from its start; see `beginRecording`. Equal runs give
    /// equal bytes.
    ///
    /// - Parameters:
    ///   - command: the command that replays the run.
    ///   - commit: the commit of the sources.
    ///   - template: the page, with `@data@` as the placeholder for the data.
    public func reportPage(command: String, commit: String, template: [UInt8]) -> [UInt8] {
        let placeholder = Array("@data@".utf8)
        let offset = template.indices.first { template[$0...].starts(with: placeholder) }
        guard let offset else { preconditionFailure("the template has no @data@ placeholder") }
        var data = ReportData(self, command: command, commit: commit)
        return template[..<offset] + data.json() + template[(offset + placeholder.count)...]
    }
}

/// Encodes the data of a report page as one JSON object of compact arrays.
///
/// Times are microseconds since the start of the run, or -1 for none. Each string is stored once,
/// in `strings`, and referenced by index. Equal runs give equal bytes.
struct ReportData {
    private let world: World
    private var recorder: Recorder
    private let command: String
    private let commit: String

    /// The world must have a recorder.
    init(_ world: World, command: String, commit: String) {
        guard let recorder = world.recorder else {
            preconditionFailure("the world was not recorded")
        }
        self.world = world
        self.recorder = recorder
        self.command = command
        self.commit = commit
    }

    mutating func json() -> [UInt8] {
        var json = JSONWriter()
        json.beginObject()
        header(&json)
        messages(&json)
        json.rows("spans", recorder.spans) {
            [
                micro($0.time), $0.host, $0.status, Int($0.role.rawValue), Int($0.term),
                Int($0.leader), Int($0.boot),
            ]
        }
        json.rows("bars", recorder.bars) {
            [Int($0.kind.rawValue), $0.host, micro($0.start), micro($0.end), Int($0.text)]
        }
        json.rows("writes", recorder.writes) {
            [$0.host, micro($0.start), micro($0.end), $0.isSnapshot ? 1 : 0, Int($0.text)]
        }
        json.rows("progress", recorder.progress) {
            [micro($0.time), $0.host, $0.isApply ? 1 : 0, Int($0.index)]
        }
        json.rows("moments", recorder.moments) {
            [micro($0.time), $0.host, Int($0.kind.rawValue), Int($0.value), Int($0.text)]
        }
        json.rows("operations", recorder.operations.all) {
            [
                $0.client, micro($0.invoked), micro($0.returned), Int($0.outcome.rawValue),
                $0.host, Int(recorder.intern($0.text)), Int(recorder.intern($0.result)),
            ]
        }
        // Written last, because encoding the operations interns more strings.
        json.list("strings", recorder.strings)
        json.endObject()
        return json.bytes
    }

    private func header(_ json: inout JSONWriter) {
        let result = world.result
        json.field("seed", "\(world.seed)")
        json.field("options", ScriptSafeString("\(world.options)"))
        json.field("commit", ScriptSafeString(commit))
        json.field("replay", ScriptSafeString(command))
        switch result.verdict {
        case .held: json.list("verdict", ["held", "", ""])
        case .violated(let violation):
            json.list("verdict", ["violated", violation.checker, violation.message])
        case .stuck(let reason): json.list("verdict", ["stuck", "liveness", reason])
        }
        json.field("nodes", world.hosts.count)
        json.list(
            "clients",
            world.clients.map {
                switch $0 {
                case .chat: "chat"
                case .service: "service"
                case .images: "images"
                }
            })
        json.field("end", micro(world.now))
        json.field("settled", micro(recorder.settled))
        json.field("events", Int(recorder.steps))
        json.field("digest", String(result.digest, radix: 16))
        let faults = Fault.allCases.map { ("\($0)", result.statistics.faults[Int($0.rawValue)]) }
        json.counts("counts", faults.filter { $0.1 > 0 })
        json.counts("checkers", result.statistics.checkers.map { ($0.name, $0.count) })
        json.list("kinds", Recorder.kinds)
        json.list("fates", Recorder.Fate.allCases)
        json.list("barKinds", Recorder.Bar.Kind.allCases)
        json.list("momentKinds", Recorder.Moment.Kind.allCases)
        json.list("outcomes", Operations.Outcome.allCases)
    }

    /// Writes the messages as columns, in send order: `t` is the time since the previous message,
    /// `d` the time in transit or -1, `p` the sender and receiver, `k` the kind, fate and duplicate
    /// flag, `r` the term, and `s` the index of the description.
    private func messages(_ json: inout JSONWriter) {
        var last = 0
        json.key("messages")
        json.beginObject()
        json.column("t", recorder.messages) { message in
            defer { last = micro(message.sent) }
            return micro(message.sent) - last
        }
        json.column("d", recorder.messages) { $0.ended < 0 ? -1 : micro($0.ended) - micro($0.sent) }
        json.column("p", recorder.messages) { $0.from * 256 + $0.to }
        json.column("k", recorder.messages) {
            Recorder.kinds.firstIndex(of: $0.kind)! * 16 + Int($0.fate.rawValue) * 2
                + ($0.isCopy ? 1 : 0)
        }
        json.column("r", recorder.messages) { Int($0.term) }
        json.column("s", recorder.messages) { Int($0.text) }
        json.endObject()
    }

    private func micro(_ time: Int64) -> Int { time < 0 ? -1 : Int(time / 1_000) }
}

/// A JSON string that escapes `<`, so that it cannot close the enclosing `script` element.
struct ScriptSafeString: JSONValue {
    private let text: String

    init(_ text: String) { self.text = text }

    func appendJSON(to json: inout [UInt8]) {
        json.append(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""), UInt8(ascii: "\\"): json += [UInt8(ascii: "\\"), byte]
            case 0..<0x20, UInt8(ascii: "<"):
                json += "\\u00\(byte >> 4)\(String(byte & 15, radix: 16))".utf8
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
