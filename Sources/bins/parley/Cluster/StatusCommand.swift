import LiveLoop
import ProgramKit
import Protocols

/// `parley status`: shows the status that each node reports.
enum StatusCommand {
    static let usage = """
        usage: parley status [options]

        Prints a table with the role and progress of each node.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        try show(NodeClient(&arguments))
    }

    /// Prints a table, or with `--json` the nodes' responses. Returns the exit code.
    static func show(_ nodes: NodeClient) throws -> Int32 {
        var table = Table([
            "ADDRESS", "NODE", "ROLE", "LEADER", "TERM", "COMMITTED", "APPLIED", "READY",
        ])
        var bodies: [String] = []
        var reports: [NodeReport] = []
        var areAllReady = true
        var refusal: AccessRefusal?
        // On a server, scripts take the exit code for the readiness of its own node.
        for node in try nodes.locate().first.flatMap({ $0.eachServer() }) {
            let timeout = min(nodes.timeout, .seconds(2))
            let response: HTTPResponse
            let report: NodeReport
            do {
                response = try node.requestWithToken("GET", "/cluster", within: timeout)
                guard response.isFromNode(method: "GET", path: "/cluster") else {
                    throw HTTPClient.Failure.unavailable(response.notFromNodeMessage)
                }
                report = try NodeReport(response)
            } catch {
                refusal = error as? AccessRefusal ?? refusal
                areAllReady = false
                bodies.append("null")
                let state = error is AccessRefusal ? "refuses" : "away"
                table.add(["\(node.address)", state] + Array(repeating: "", count: 6))
                continue
            }
            bodies.append(String(decoding: response.body, as: UTF8.self))
            reports.append(report)
            areAllReady = areAllReady && report.isReady
            let numbers = (["term", "commit_index", "applied_index"] as [StaticString]).map {
                report.number($0).map { "\($0)" } ?? ""
            }
            table.add(
                ["\(node.address)", report.name ?? "", report.role, report.leader ?? "none"]
                    + numbers + [report.isReady ? "yes" : "no"])
        }
        Output.line(nodes.isJSON ? "[\(bodies.joined(separator: ","))]" : table.text)
        for report in reports where report.isForeign(among: reports) {
            let name = Output.sanitized(report.name ?? "")
            Output.error("parley: \(name) belongs to another cluster; see parley doctor")
        }
        if let refusal { Output.error("parley: \(refusal)") }
        return areAllReady ? 0 : 1
    }
}
