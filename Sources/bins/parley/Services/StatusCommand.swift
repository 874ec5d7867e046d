import Console
import EdgeCodecs
import LiveNet
import Protocols

/// `parley status`: shows the status that each node reports.
enum StatusCommand {
    static let usage = """
        usage: parley status [options]

        Asks each node for its part in the cluster and prints a table.

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        try show(NodeClient(&words))
    }

    /// Prints a table, or with `--json` the nodes' responses. Returns the exit code.
    static func show(_ nodes: NodeClient) throws -> Int32 {
        var table = Table([
            "ADDRESS", "NODE", "ROLE", "LEADER", "TERM", "COMMITTED", "APPLIED", "READY",
        ])
        var answers: [String] = []
        var isWhole = true
        var refusal: AccessRefusal?
        for node in try nodes.addresses() {
            let time = min(nodes.timeout, .seconds(2))
            let response: HTTPResponse
            let report: NodeReport
            do {
                response = try node.askWithToken("GET", "/cluster", within: time)
                guard response.isFromNode(method: "GET", path: "/cluster") else {
                    throw HTTPClient.Failure.unavailable(response.foreignCause)
                }
                report = try NodeReport(response)
            } catch {
                refusal = error as? AccessRefusal ?? refusal
                isWhole = false
                answers.append("null")
                let what = error is AccessRefusal ? "refuses" : "away"
                table.add(["\(node.endpoint)", what] + Array(repeating: "", count: 6))
                continue
            }
            answers.append(String(decoding: response.body, as: UTF8.self))
            isWhole = isWhole && report.isReady
            let numbers = (["term", "commit_index", "applied_index"] as [StaticString]).map {
                report.number($0).map { "\($0)" } ?? ""
            }
            table.add(
                ["\(node.endpoint)", report.name ?? "", report.role, report.leader ?? "none"]
                    + numbers + [report.isReady ? "yes" : "no"])
        }
        Output.line(nodes.isJSON ? "[\(answers.joined(separator: ","))]" : table.text)
        if let refusal { Output.error("parley: \(refusal)") }
        return isWhole ? 0 : 1
    }
}
