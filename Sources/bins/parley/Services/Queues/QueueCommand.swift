import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols
import TerminalClient

/// `parley queue`: sends, receives and acknowledges messages.
enum QueueCommand {
    static let usage = """
        usage: parley queue send NAME [JSON] [--delay TIME | --at DATE] [--key KEY [--replace]]
                                 [job options]
               parley queue receive NAME [--wait TIME] [--visibility TIME] [--max N]
               parley queue ack NAME RECEIPT [--result JSON]
               parley queue nack NAME RECEIPT [--error TEXT] [--trace TEXT] [--worker NAME]
                                 [--final | --refund] [--delay TIME]
               parley queue extend NAME RECEIPT [--visibility TIME] [--progress JSON]
               parley queue stats [NAME]
               parley queue purge NAME
        \(JobCommand.synopsis)

        send      enqueue a JSON object. Without one, or with -, each line of standard input is a
                  message; blank lines are skipped. The command stops at the first line that cannot
                  be sent, and reports its number and how many were sent, so that you can resume
        receive   print a message's receipt, a tab and the message, with its numbers unchanged. The
                  message is hidden from other consumers for --visibility (default 30s)
        ack       acknowledge a message, which deletes it unless it was sent with --keep
        nack      return a message to the queue. With --final it becomes a dead letter at once; with
                  --refund, this delivery does not count as an attempt, so --refund --delay postpones
                  it. --worker defaults to this host and the calling process
        extend    hide a message for --visibility from now on (default: as long as last time)
        stats     show the message counts of one queue, or of all queues
        purge     delete all messages of a queue
        \(JobCommand.descriptions)

        For JSON or TEXT, - reads standard input.

          --at DATE           not before this time, such as 2027-01-31T09:00:00Z
          --key KEY           name the job until it ends. If a job has the key, send nothing and print its ID
          --replace           replace that job instead, or if it is running, run this one after it
        \(JobOptions.usage)

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        if JobCommand.actions.contains(action) { return try JobCommand.run(action, &arguments) }
        var positional: [String] = []
        var query: [String] = []
        var job = JobOptions()
        /// What a worker reports along with its receipt.
        var report = RequestFields()
        var maxWait = Interval.zero
        var refunds = false
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            switch (action, argument) {
            case ("send", "--delay"), ("nack", "--delay"):
                let time = try arguments.duration(of: argument, upTo: Queues.maxJobDelay)
                query.append("delay=\(time.inSeconds)")
            case ("send", "--at"), ("send", "--key"):
                job.fields.add("\(argument.dropFirst(2))", text: try arguments.value(of: argument))
            case ("send", "--replace"): job.fields.add("replace", text: "true")
            case ("receive", "--visibility"), ("extend", "--visibility"):
                let time = try arguments.duration(of: argument, upTo: .seconds(7 * 86_400))
                query.append("visibility=\(time.inSeconds)")
            case ("receive", "--wait"):
                maxWait = try arguments.duration(of: argument, upTo: .seconds(3_600))
            case ("receive", "--max"):
                query.append("max=\(try arguments.number(of: argument, in: 1...100))")
            case ("ack", "--result"), ("extend", "--progress"):
                try report.add("\(argument.dropFirst(2))", json: arguments.value(of: argument))
            case ("nack", "--error"), ("nack", "--trace"), ("nack", "--worker"):
                // A whole log may come through a pipe, and must not make the request too large.
                let text = Array(try report.data(arguments.value(of: argument)).utf8)
                report.add("\(argument.dropFirst(2))", text: QueueEdge.shortenedTrace(text))
            case ("nack", "--final"): try report.add("final", json: "true")
            case ("nack", "--refund"): refunds = true
            case (_, "--"): positional += arguments.takeRemaining()
            case ("send", _) where argument.hasPrefix("--"):
                return try job.parse(argument, &arguments)
            case _ where argument.hasPrefix("--"): return false
            default: positional.append(argument)
            }
            return true
        }
        query += job.fields.query
        try RequestFields.checkName(positional.first)
        let path = positional.first.map { "/queue/\(pathSegment($0))" } ?? ""
        switch (action, positional.count) {
        case ("send", 2) where positional[1] != "-":
            let response = try send(nodes, path, query, Array(positional[1].utf8))
            return try nodes.show(response) { $0.string("id") ?? "" }
        case ("send", 1...2): return try sendLines(nodes, path, query)
        case ("send", 3...):
            throw UsageError(
                "'\(positional[2])' is an unexpected argument: put quotes around the JSON")
        case ("receive", 1): return try receive(nodes, path, query, maxWait: maxWait)
        case ("ack", 2), ("nack", 2), ("extend", 2):
            return try sendReceipt(positional[1], action, nodes, path, query, &report, refunds)
        case ("purge", 1):
            try RequestFields.checkSegment(positional[0])
            return try nodes.show("DELETE", path) { _ in "" }
        case ("stats", 1): return try nodes.show("GET", path + "/stats") { table(of: $0) }
        case ("stats", 0): return try nodes.list("/queues", header, of: "queues", row)
        default:
            throw UsageError(
                "queue expects an action, such as send or receive, and a queue name")
        }
    }

    /// Prints the jobs that it receives. After a signal, it returns them to the queue instead.
    private static func receive(
        _ nodes: NodeClient, _ path: String, _ query: [String], maxWait: Interval
    ) throws -> Int32 {
        let interruption = Interruption()
        defer { interruption.end() }
        var nodes = nodes
        nodes.interruption = interruption
        let response = try nodes.post(for: maxWait) {
            let wait = "wait=\($0.inSeconds)"
            return "\(path)/receive?\((query + [wait]).joined(separator: "&"))"
        }
        let answer = JSONObject(response.body)
        if interruption.isPending {
            let deliveries = answer.has("messages") ? answer.objects("messages") : [answer]
            for receipt in deliveries.compactMap({ $0.string("receipt") }) {
                giveBack(receipt, nodes.forCleanup, path)
            }
            interruption.end()
        }
        return try nodes.show(response) { _ in lines(answer) }
    }

    private static func giveBack(_ receipt: String, _ nodes: NodeClient, _ path: String) {
        let body = JSONWriter.object { $0.field("receipt", receipt) }
        _ = try? nodes.request("POST", "\(path)/nack?delay=0&refund=true", body)
    }

    /// Acknowledges, returns or extends a delivery.
    private static func sendReceipt(
        _ receipt: String, _ action: String, _ nodes: NodeClient, _ path: String, _ query: [String],
        _ report: inout RequestFields, _ refunds: Bool
    ) throws -> Int32 {
        if refunds, report.has("final") { throw UsageError("give either --final or --refund") }
        report.add("receipt", text: receipt)
        if action == "nack", !report.has("worker") { report.add("worker", text: caller) }
        let query = query + (refunds ? ["refund=true"] : [])
        let target = "\(path)/\(action)" + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
        return try nodes.show("POST", target, report.body) { _ in "" }
    }

    /// The host and the process that run this command.
    private static var caller: String { "\(HostName.local):\(getppid())" }

    private static func send(
        _ nodes: NodeClient, _ path: String, _ query: [String], _ message: [UInt8]
    ) throws -> HTTPResponse {
        let target = path + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
        let response = try nodes.request("POST", target, message)
        if !nodes.isJSON { reportDuplicate(response) }
        return response
    }

    private static func reportDuplicate(_ response: HTTPResponse) {
        guard response.status == .ok else { return }
        let answer = JSONObject(response.body)
        guard answer.cell("duplicate") == "true" else { return }
        Output.error("parley: job \(answer.cell("id")) has this key, so no other was sent")
    }

    /// Sends each line of standard input as soon as it arrives.
    private static func sendLines(
        _ nodes: NodeClient, _ path: String, _ query: [String]
    ) throws -> Int32 {
        var lines = InputLines(limit: 1 << 20)
        var sent = 0
        func stop(at line: Int, _ reason: String, mayBeSent: Bool = false) {
            Output.error("parley: \(reason)")
            Output.error(
                "parley: messages sent before line \(line): \(sent). "
                    + (mayBeSent
                        ? "That line may have been enqueued; no later line was"
                        : "Resume from that line, for example with tail -n +\(line)"))
        }
        while true {
            guard let chunk = Files.chunk(of: STDIN_FILENO) else {
                stop(
                    at: lines.number,
                    "cannot read the input: \(String(cString: strerror(errno)))")
                return 1
            }
            for line in chunk.isEmpty ? lines.end() : lines.append(chunk) where !line.isBlank {
                guard let text = line.text else {
                    stop(at: line.number, line.error ?? "")
                    return 1
                }
                if let problem = Self.jsonLinesError(of: text) {
                    stop(at: line.number, "line \(line.number) \(problem)")
                    return 1
                }
                do {
                    let response = try send(nodes, path, query, Array(text.utf8))
                    guard response.status == .ok else {
                        if nodes.isJSON { _ = try nodes.show(response) { _ in "" } }
                        stop(at: line.number, "line \(line.number): \(response.detail)")
                        return response.status.code < 500 ? 1 : 3
                    }
                    _ = try nodes.show(response) { $0.string("id") ?? "" }
                    sent += 1
                } catch let failure as HTTPClient.Failure {
                    var mayBeSent = false
                    if case .unknown = failure { mayBeSent = true }
                    stop(at: line.number, "line \(line.number): \(failure)", mayBeSent: mayBeSent)
                    return failure.exitCode
                }
            }
            if chunk.isEmpty { return 0 }
        }
    }

    /// An error message if the line looks like part of a JSON document rather than JSON Lines.
    private static func jsonLinesError(of line: String) -> String? {
        switch (line.first { !$0.isWhitespace }, line.last { !$0.isWhitespace }) {
        case ("[", _):
            "begins a JSON array, but each line must be one object (JSON Lines): jq -c '.[]' converts it"
        case ("{", "{"), ("{", "["), ("{", ","):
            "is not a complete object, but each line must be one (JSON Lines): jq -c . joins the lines of an object"
        default: nil
        }
    }

    /// One line for each received message.
    private static func lines(_ answer: JSONObject) -> String {
        guard answer.has("messages") else { return line(answer) }
        return answer.objects("messages").map(line).joined(separator: "\n")
    }

    private static func line(_ delivery: JSONObject) -> String {
        // A receipt has only digits and a dash, so it needs no unescaping.
        let receipt = delivery.compactJSON("receipt")?.filter { $0 != "\"" } ?? ""
        return "\(receipt)\t\(delivery.compactJSON("message") ?? "")"
    }

    private static let columns: KeyValuePairs<String, StaticString> = [
        "READY": "depth", "TAKEN": "in_flight", "DELAYED": "delayed", "DEAD": "dead_letters",
        "WAITING": "waiting_consumers",
    ]

    private static let header = ["QUEUE"] + columns.map(\.key) + ["HOME"]

    private static func table(of reader: JSONReader) -> String {
        var table = Table(header)
        table.add(row(reader))
        return table.text
    }

    private static func row(_ reader: JSONReader) -> [String] {
        let paused = reader.bool("paused") == true ? " (paused)" : ""
        return [(reader.string("queue") ?? "") + paused]
            + columns.map { "\(reader.int64($0.value) ?? 0)" }
            + [reader.string("node") ?? ""]
    }
}
