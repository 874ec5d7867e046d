import SimEngine

/// The trace and the timeline of a run. Only a failed run is repeated with one.
struct RunLog {
    var timeline: Timeline
    private(set) var lines: [String] = []
    /// The indexes of the lines with a fault or a new label.
    private(set) var milestones: [Int] = []
    /// The clients' operations, by the index of their call.
    private(set) var operations: [Timeline.Operation] = []
    /// For each call, the index of its request or response in the timeline's messages.
    private var callMessages: [Int] = []
    /// For each call, its client and number, as traces and failures name it.
    private var callNames: [String] = []
    /// Each host's disk as it would be if all of its machine's writes were performed.
    private var intendedDisks: [Disk]
    private var spans: [Timeline.Span]
    /// All labels in order of appearance, which selects their colors.
    private var labels: [String] = []

    init(hosts: Int) {
        timeline = Timeline(nodes: hosts, kinds: ["message", "request", "reply"])
        spans = (0..<hosts).map { Timeline.Span(host: $0, status: 1) }
        intendedDisks = Array(repeating: Disk(), count: hosts)
    }

    mutating func inspect(_ environment: borrowing Environment) {
        for host in spans.indices { timeline.inspectBars(environment, host) }
        timeline.inspectPaths(environment)
        timeline.inspectCounts(environment)
    }

    mutating func note(_ text: String, at now: Int64) {
        timeline.record(-1, .note, text, at: now)
        milestones.append(lines.count)
        add(text, at: now)
    }

    mutating func add(_ text: String, at now: Int64) {
        lines.append("\(Environment.timeText(now)) \(text)")
    }

    // MARK: Hosts

    mutating func started(_ host: Int, on disk: Disk, label: String?, at now: Int64) {
        intendedDisks[host] = disk
        spans[host].status = 0
        spans[host].boot += 1
        setLabel(label, of: host, at: now)
    }

    mutating func submitted(_ operations: [FileOperation], _ host: Int) {
        for operation in operations { intendedDisks[host].perform(operation) }
    }

    mutating func crashed(_ host: Int, _ loss: Loss, leaving disk: Disk, at now: Int64) {
        var text = "\(NodeID(index: host)) crashes\(loss.isPowerLoss ? ", power lost" : "")"
        let lost = Self.lostWrites(intendedDisks[host], disk)
        if !lost.isEmpty { text += "; loses " + lost.joined(separator: ", ") }
        note(text, at: now)
        spans[host].status = 1
        timeline.observe(spans[host], at: now)
    }

    private static func lostWrites(_ intended: Disk, _ actual: Disk) -> [String] {
        let lost: [String] = intended.listing.compactMap { name in
            guard let bytes = actual.read(name) else { return "the file \(name)" }
            guard let wanted = intended.read(name), wanted != bytes else { return nil }
            return wanted.starts(with: bytes)
                ? "the last \(wanted.count - bytes.count) of \(wanted.count) bytes of \(name)"
                : "changes to \(name)"
        }
        return lost
            + actual.listing.filter { intended.read($0) == nil }.map { "the removal of \($0)" }
    }

    mutating func stepped<Message, Request, Response>(
        _ host: Int, _ event: HostEvent<Message, Request>,
        _ effects: [HostEffect<Message, Response>], label: String?, at now: Int64
    ) {
        timeline.steps += 1
        var line = "\(NodeID(index: host)) \(Self.text(event))"
        if !effects.isEmpty { line += " => " + effects.map(Self.text).joined(separator: "; ") }
        if setLabel(label, of: host, at: now), let label {
            line += " [\(label)]"
            milestones.append(lines.count)
        }
        add(line, at: now)
        switch event {
        case .linkUp, .linkDown: timeline.record(host, .link, Self.text(event), at: now)
        default: break
        }
    }

    /// Returns true if the label has changed.
    @discardableResult
    private mutating func setLabel(_ label: String?, of host: Int, at now: Int64) -> Bool {
        let text = label ?? ""
        let before = spans[host].label
        if !labels.contains(text) { labels.append(text) }
        spans[host].label = timeline.intern(text)
        spans[host].color = UInt64(labels.firstIndex(of: text) ?? 0)
        spans[host].band = label == nil ? 0 : 3
        timeline.observe(spans[host], at: now)
        return spans[host].label != before
    }

    // MARK: Messages

    mutating func sent(
        _ message: some Any, _ from: Int, _ to: Int, slot: UInt32, isCopy: Bool, at now: Int64
    ) {
        let position = timeline.send(
            "message", Self.text(message), from: from, to: to, isCopy: isCopy, at: now)
        timeline.track(position, slot: slot)
    }

    mutating func lost(
        _ message: some Any, _ from: Int, _ to: Int, _ fate: Timeline.Fate, at now: Int64
    ) {
        let text = Self.text(message)
        timeline.end(timeline.send("message", text, from: from, to: to, at: now), fate, at: now)
        let reason = fate == .cut ? " in a partition" : fate == .lost ? "" : ": the link is down"
        add("\(text) to \(NodeID(index: to)) is lost\(reason)", at: now)
    }

    // MARK: Clients

    mutating func invoked<Request, Response>(_ call: ClientCall<Request, Response>, at now: Int64) {
        let text = Self.text(call.request)
        let client = call.client
        let host = call.host
        operations.append(
            Timeline.Operation(
                client: client, invoked: now, text: "\(call.number): \(text)", host: host))
        callMessages.append(
            timeline.send("request", text, from: timeline.nodes + client, to: host, at: now))
        callNames.append("client \(client), operation \(call.number): \(text)")
        add("\(callNames[callNames.count - 1]) to \(NodeID(index: host))", at: now)
    }

    mutating func requestArrived(_ call: Int, at now: Int64) {
        timeline.end(callMessages[call], .arrived, at: now)
    }

    mutating func responded(_ call: Int, _ response: some Any, at now: Int64) {
        callMessages[call] = timeline.send(
            "reply", Self.text(response), from: operations[call].host,
            to: timeline.nodes + operations[call].client, at: now)
    }

    /// `response` is nil if the client gave up.
    mutating func returned(
        _ call: Int, _ response: String?, _ outcome: Timeline.Operation.Outcome, at now: Int64
    ) {
        if response != nil { timeline.end(callMessages[call], .arrived, at: now) }
        operations[call].returned = now
        operations[call].outcome = outcome
        operations[call].result = response ?? "given up"
        add("\(callNames[call]) => \(operations[call].result)", at: now)
    }

    /// One line for a call that has returned.
    func summary(ofCall call: Int) -> String {
        let operation = operations[call]
        return "\(Environment.timeText(operation.invoked)) to "
            + "\(Environment.timeText(operation.returned)) \(callNames[call]) => \(operation.result)"
    }

    // MARK: Descriptions

    static func text<Message, Request>(_ event: HostEvent<Message, Request>) -> String {
        switch event {
        case .start: "start"
        case .tick: "tick"
        case .linkUp(let peer): "link to \(peer) up"
        case .linkDown(let peer): "link to \(peer) down"
        case .message(let peer, let message): "\(text(message)) from \(peer)"
        case .request(let id, let request): "request #\(id.rawValue) \(text(request))"
        case .diskDone(let token): "diskDone \(token)"
        }
    }

    static func text<Message, Response>(_ effect: HostEffect<Message, Response>) -> String {
        switch effect {
        case .send(let peer, let message): "\(text(message)) to \(peer)"
        case .respond(let id, let response): "respond #\(id.rawValue) \(text(response))"
        case .disk(let operations, let token): "disk \(token): \(text(operations))"
        }
    }

    static func text(_ operations: [FileOperation]) -> String {
        operations.map(text).joined(separator: ", ")
    }

    static func text(_ operation: FileOperation) -> String {
        switch operation {
        case .create(let name): "create \(name)"
        case .append(let name, let bytes): "append \(bytes.count) bytes to \(name)"
        case .write(let name, let offset, let bytes):
            "write \(bytes.count) bytes to \(name) at \(offset)"
        case .overwrite(let name, let bytes): "overwrite \(bytes.count) bytes of \(name)"
        case .truncate(let name, let length): "truncate \(name) to \(length)"
        case .punchHole(let name, let range): "punch a hole in \(name) at \(range)"
        case .sync(let name): "sync \(name)"
        case .rename(let old, let new): "rename \(old) to \(new)"
        case .delete(let name): "delete \(name)"
        case .syncDirectory: "syncDirectory"
        }
    }

    /// Describes a user's value briefly, without the qualifiers that reflection adds:
    /// `vote(Example.Ballot.yes)` becomes `vote(yes)`.
    static func text(_ value: some Any) -> String {
        let context = Array("(unknown context at ".utf8)
        var result: [UInt8] = []
        var rest = Array("\(value)".utf8)[...]
        var isQuoted = false
        var wordStart = 0
        while let byte = rest.first, result.count < 240 {
            if !isQuoted, rest.starts(with: context) {
                rest = rest.drop { $0 != UInt8(ascii: ".") }.dropFirst()
                continue
            }
            rest.removeFirst()
            let endsTypeName =
                wordStart < result.count && Character(Unicode.Scalar(result[wordStart])).isUppercase
            if !isQuoted, byte == UInt8(ascii: "."), endsTypeName, !(value is String) {
                result.removeSubrange(wordStart...)
                continue
            }
            if byte == UInt8(ascii: "\""), result.last != UInt8(ascii: "\\") { isQuoted.toggle() }
            result.append(byte)
            if "([ ,:<".utf8.contains(byte) { wordStart = result.count }
        }
        return String(decoding: result, as: UTF8.self) + (rest.isEmpty ? "" : "…")
    }
}
