import LiveCore
import LiveCodecs
import Protocols

// Shows the findings that a node has computed.
extension DoctorCommand.Report {
    /// - Parameter running: The nodes that have answered the doctor.
    func showFindings(of answer: MemberSurvey.Answer, running: [String]) {
        let view = JSONObject(answer.response.body)
        guard view.has("findings") else { return diagnoseOlderNode(answer, running: running) }
        // A finding has only the number of damaged items, because their names depend on the token.
        lazy var damage = try? BlockReport(
            answer.server.requestWithToken("GET", "/blocks", within: .seconds(5)))
        // A newer node may have findings that this program does not know.
        for finding in view.objects("findings") {
            let name = finding.cell("name")
            let isActive = finding.compactJSON("active") == "true"
            var facts = finding.cell("facts")
            var remedy = finding.cell("remedy")
            var isBad = finding.cell("severity") == Finding.Severity.critical.rawValue
            switch Finding.Name(rawValue: name) {
            case _ where !isActive: isBad = false
            case .notReady?: isBad = true
            case .memberUnreachable?:
                // The check of the quorum names the members that are down.
                guard running.contains(finding.cell("subject")) else { continue }
                isBad = true
            case let kind? where BlockReport.describes(kind):
                facts += damage?.examples(for: kind) ?? ""
            default: break
            }
            if let line = finding.string("command") {
                remedy = remedy.dropLast(line.count) + command(line)
                // Operators must not lock themselves out.
                if line
                    == "parley access revoke \("parley/\(ClientToken.operatorName)".shellQuoted)"
                {
                    remedy = remedy.split(separator: " To block").first.map(String.init) ?? ""
                }
            }
            add(isBad ? .bad : .warning, facts, remedy, name: name)
        }
    }

    /// Only what decides the exit code.
    private func diagnoseOlderNode(_ answer: MemberSurvey.Answer, running: [String]) {
        let node = answer.report.name ?? "\(answer.server.address)"
        let server = answer.server
        let remedy = "Upgrade it, or run the doctor of its own release for details."
        warn("\(node) is too old to report its findings", remedy)
        if let ready = try? server.request("GET", "/ready", within: .seconds(2)),
            ready.status != .ok
        {
            bad("\(node) is not ready", ready.detail)
        }
        let linked = answer.report.names("connected") + [node]
        for member in answer.report.names("members")
        where running.contains(member) && !linked.contains(member) {
            bad("\(node) cannot reach \(member)", "Its log gives the reason after 'link down'.")
        }
        for duplicate in JSONObject(answer.response.body).objects("duplicates") {
            bad("\(node) says that \(duplicate.cell("node")) runs twice", remedy)
        }
        let blocks = try? BlockReport(
            server.requestWithToken("GET", "/blocks", within: .seconds(5)))
        if let blocks, blocks.unrecoverable + blocks.images.unavailable > 0 {
            bad("\(node) has damaged data of which it finds no good copy", remedy)
        }
        let response = try? server.requestWithToken("GET", "/metrics", within: .seconds(2))
        if JSONObject(response?.body ?? []).compactJSON("storage_full") == "1" {
            bad("the cluster is full: \(node) refuses even small writes of every caller", remedy)
        }
    }
}
