import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols
import TerminalClient

/// `parley queue`: sends, receives and acknowledges messages.
enum QueueCommand {
    static let usage = """
        usage: parley queue send NAME [JSON] [--delay TIME] [--priority 0-9]
               parley queue receive NAME [--wait TIME] [--visibility TIME] [--max N]
               parley queue ack NAME RECEIPT
               parley queue nack NAME RECEIPT [--refund]
               parley queue stats [NAME]

        send      puts a message in: a JSON object; without one, or with -, each line of the standard input is
                  one. Empty lines are passed over. The first line that cannot be sent ends the command, which
                  says its number and how many were sent: go on with that line
        receive   takes a message and prints its receipt and the message, with a tab between them; it is
                  nobody else's for the time of --visibility (30s). Numbers stay as they were sent
        ack       the work on the message is done, and it is gone
        nack      gives the message back; with --refund this delivery does not count as an attempt
        stats     how much is in the queue, or in all

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let action = words.next() ?? ""
        var plain: [String] = []
        var query: [String] = []
        var patience = Interval.zero
        var refunds = false
        let nodes = try NodeClient(&words) { word, words throws(UsageError) in
            switch (action, word) {
            case ("send", "--delay"), ("receive", "--visibility"):
                let time = try words.time(of: word, upTo: .seconds(7 * 86_400))
                query.append("\(word.dropFirst(2))=\(time.inSeconds)")
            case ("receive", "--wait"):
                patience = try words.time(of: word, upTo: .seconds(3_600))
            case ("send", "--priority"):
                query.append("priority=\(try words.number(of: word, in: 0...9))")
            case ("receive", "--max"):
                query.append("max=\(try words.number(of: word, in: 1...100))")
            case ("nack", "--refund"): refunds = true
            case (_, "--"): plain += words.takeRest()
            case _ where word.hasPrefix("--"): return false
            default: plain.append(word)
            }
            return true
        }
        let path = plain.first.map { "/queue/\(pathSegment($0))" } ?? ""
        switch (action, plain.count) {
        case ("send", 2) where plain[1] != "-":
            let response = try send(nodes, path, query, Array(plain[1].utf8))
            return try nodes.show(response) { $0.string("id") ?? "" }
        case ("send", 1...2): return try sendLines(nodes, path, query)
        case ("send", 3...):
            throw UsageError("'\(plain[2])' is one word too many: put quotes around the JSON")
        case ("receive", 1):
            let response = try nodes.post(for: patience) {
                let wait = "wait=\($0.inSeconds)"
                return "\(path)/receive?\((query + [wait]).joined(separator: "&"))"
            }
            return try nodes.show(response) { _ in lines(JSONObject(response.body)) }
        case ("ack", 2), ("nack", 2):
            let body = JSONWriter.object { $0.field("receipt", plain[1]) }
            if refunds {
                let response = try nodes.ask("POST", "\(path)/nack?refund=true", body)
                // Older nodes may refuse the parameter.
                if response.status.code != 400 { return try nodes.show(response) { _ in "" } }
            }
            return try nodes.show("POST", "\(path)/\(action)", body) { _ in "" }
        case ("stats", 1):
            return try nodes.show("GET", path + "/stats") {
                var table = Table(head)
                table.add(row($0))
                return table.text
            }
        case ("stats", 0): return try nodes.list("/queues", head, of: "queues", row)
        default:
            throw UsageError(
                "queue takes send, receive, ack, nack or stats, and the name of a queue")
        }
    }

    /// Sends a message. If the response is lost, retries with the same deduplication key.
    private static func send(
        _ nodes: NodeClient, _ path: String, _ query: [String], _ message: [UInt8]
    ) throws -> HTTPResponse {
        let name = "dedup=" + String(UInt64.random(in: 0 ... .max), radix: 36)
        let target = "\(path)?\((query + [name]).joined(separator: "&"))"
        let end = NodeClient.now + nodes.timeout
        /// Why the outcome of an earlier attempt is unknown.
        var lost: String?
        while true {
            do {
                let response = try nodes.ask("POST", target, message)
                // A proxy returns 502 or 504 when the node behind it has failed.
                guard [502, 504].contains(response.status.code), NodeClient.now < end else {
                    return response
                }
                lost = response.detail
            } catch HTTPClient.Failure.unknown(let why) where NodeClient.now < end {
                lost = why
            } catch HTTPClient.Failure.unavailable(let why) where lost != nil {
                throw HTTPClient.Failure.unknown(lost ?? why)
            }
            usleep(200_000)
        }
    }

    /// Sends each line of standard input as soon as it arrives.
    private static func sendLines(
        _ nodes: NodeClient, _ path: String, _ query: [String]
    ) throws -> Int32 {
        var lines = InputLines(limit: 1 << 20)
        var sent = 0
        func stop(at line: Int, _ why: String, mayBeSent: Bool = false) {
            Output.error("parley: \(why)")
            Output.error(
                "parley: messages sent before line \(line): \(sent). "
                    + (mayBeSent
                        ? "That line may be in the queue, and nothing after it"
                        : "Go on with that line, as with tail -n +\(line)"))
        }
        while true {
            guard let part = Files.part(of: STDIN_FILENO) else {
                stop(
                    at: lines.number,
                    "the input cannot be read: \(String(cString: strerror(errno)))")
                return 1
            }
            for line in part.isEmpty ? lines.end() : lines.take(part) where !line.isBlank {
                guard let text = line.text else {
                    stop(at: line.number, line.fault ?? "")
                    return 1
                }
                if let fault = Self.layoutFault(of: text) {
                    stop(at: line.number, "line \(line.number) \(fault)")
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
            if part.isEmpty { return 0 }
        }
    }

    /// An error message if the line looks like part of a JSON document rather than JSON Lines.
    private static func layoutFault(of line: String) -> String? {
        switch (line.first { !$0.isWhitespace }, line.last { !$0.isWhitespace }) {
        case ("[", _):
            "begins a JSON array, but each line must be one object (JSON Lines): jq -c '.[]' converts it"
        case ("{", "{"), ("{", "["), ("{", ","):
            "is not one whole object, as each line must be (JSON Lines): jq -c . joins the lines of an object"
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

    private static let head = ["QUEUE"] + columns.map(\.key) + ["HOME"]

    private static func row(_ reader: JSONReader) -> [String] {
        [reader.string("queue") ?? ""] + columns.map { "\(reader.int64($0.value) ?? 0)" }
            + [reader.string("node") ?? ""]
    }
}
