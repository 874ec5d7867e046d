import LiveCodecs
import Protocols

// Shows the findings that a node has computed.
extension DoctorCommand.Report {
    /// - Parameter running: The nodes that have answered the doctor.
    func showFindings(of answer: MemberSurvey.Answer, running: [String]) {
        let view = JSONObject(answer.response.body)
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

}
