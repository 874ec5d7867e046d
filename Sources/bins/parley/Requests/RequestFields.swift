import LiveRoutes
import ProgramKit
import Protocols

/// Values from the command line, for a request's JSON body or its query.
struct RequestFields {
    private var fields: [(name: String, value: String, isJSON: Bool)] = []
    private var hasReadInput = false

    /// A proxy resolves dot segments, so deleting the job `..` would purge its queue.
    static func checkSegment(_ text: String) throws(UsageError) {
        if ["", ".", ".."].contains(text) { throw UsageError("'\(text)' is not a name or an ID") }
    }

    /// An empty name, as from an unset variable, would select another route.
    static func checkName(_ name: String?) throws(UsageError) {
        if name == "" { throw UsageError("the name is empty, but must have 1 to 255 bytes") }
    }

    /// The argument, or standard input if it is `-`.
    mutating func data(_ argument: String) throws(UsageError) -> String {
        guard argument == "-" else { return argument }
        guard !hasReadInput else { throw UsageError("only one value can come from standard input") }
        hasReadInput = true
        return try Files.text(of: "-").withoutSurroundingSpace
    }

    func has(_ name: String) -> Bool { fields.contains { $0.name == name } }

    mutating func add(_ name: String, text: String) { add(name, text, isJSON: false) }

    mutating func add(_ name: String, seconds: Interval) {
        add(name, "\(seconds.inSeconds)", isJSON: true)
    }

    mutating func add(_ name: String, list: [String]) {
        var writer = JSONWriter()
        writer.value(list)
        add(name, String(decoding: writer.bytes, as: UTF8.self), isJSON: true)
    }

    /// The value is sent as typed, so that numbers keep their digits.
    mutating func add(_ name: String, json: String) throws(UsageError) {
        let json = try data(json)
        guard !json.isEmpty else { throw UsageError("the \(name) is empty, but must be JSON") }
        guard JSONSyntax.fault(in: Array(json.utf8)) == nil else {
            throw UsageError("the \(name) is not valid JSON; a string needs double quotes")
        }
        add(name, json, isJSON: true)
    }

    private mutating func add(_ name: String, _ value: String, isJSON: Bool) {
        fields.removeAll { $0.name == name }
        fields.append((name, value, isJSON))
    }

    var query: [String] { fields.map { "\($0.name)=\(pathSegment($0.value))" } }

    /// The path with these fields as its query.
    func target(_ path: String) -> String {
        fields.isEmpty ? path : "\(path)?\(query.joined(separator: "&"))"
    }

    var body: [UInt8] {
        JSONWriter.object { writer in
            for (name, value, isJSON) in fields {
                writer.key(name)
                if isJSON { writer.raw(Array(value.utf8)) } else { writer.value(value) }
            }
        }
    }
}

/// The options of a job, whether it is sent directly, by a schedule or by a source.
struct JobOptions {
    var fields = RequestFields()

    static let usage = """
        \(usageWithoutGroup)
          --group NAME        the jobs of a group run one at a time, in order
        """

    static let usageWithoutGroup = """
          --priority 0-9      higher priorities are delivered first (default 0)
          --attempts N        deliveries before the job becomes a dead letter (default 25)
          --backoff TIME      wait this long after the first failure, and twice as long after each further one
                              (default: 0.5s to 1s; 0s for no pause)
          --time-limit TIME   end a delivery after this time, even if it is extended
          --keep TIME         keep the finished job and its result for this time
        """

    /// Returns false if `option` is not one of these.
    mutating func parse(_ option: String, _ arguments: inout Arguments) throws(UsageError) -> Bool {
        let name = String(option.dropFirst(2).map { $0 == "-" ? "_" : $0 })
        switch option {
        case "--priority", "--attempts":
            let range = option == "--priority" ? Queues.priorities : Queues.attempts
            try fields.add(name, json: "\(arguments.number(of: option, in: range))")
        case "--backoff":
            let text = try arguments.value(of: option)
            guard text != "0", text != "0s" else {
                try fields.add(name, json: "0")
                break
            }
            fields.add(
                name, seconds: try Arguments.duration(text, of: option, upTo: Queues.maxDelay))
        case "--time-limit", "--keep":
            let maximum = option == "--keep" ? Queues.maxKeep : Queues.maxDelay
            fields.add(name, seconds: try arguments.duration(of: option, upTo: maximum))
        case "--group": fields.add(name, text: try arguments.value(of: option))
        default: return false
        }
        return true
    }
}
