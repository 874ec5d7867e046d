import Glibc
import LiveCodecs
import LiveServer
import ProgramKit
import Protocols

/// `parley doctor`: diagnoses problems and suggests remedies.
enum DoctorCommand {
    static let usage = """
        usage: parley doctor [--node ADDR] [--json]
               parley doctor --here [--settings FILE] [--flag value ...]

        Shows the findings of all members, also of those that --node leaves out. It adds what no node
        can tell by itself: which members are down, whether strict clients accept their certificates,
        and whether their clocks or versions differ. Each line that is not ok says what to do. Exits
        with 1 if a line is bad.

        With --here, checks this machine for a node started with the same environment and flags:
        settings, ports, other members, keys and disk. Run it before the first start.
        --settings reads variables from a file, such as /etc/parley/parley.env. It refuses a line
        that is neither a comment nor NAME=value, and warns about likely mistakes.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let report = Report()
        if arguments.remaining.first == "--here" {
            _ = arguments.next()
            var variables = Setting.environment
            if let option = arguments.remaining.first,
                option.split(separator: "=").first == "--settings"
            {
                let path = try arguments.value(of: arguments.next() ?? "")
                let file: EnvironmentFile
                do { file = try EnvironmentFile(path: path) } catch {
                    throw UsageError("--settings \(path): \(error)")
                }
                variables.merge(file.variables) { $1 }
                for line in file.warnings { report.warn("\(path): \(line)", "") }
            }
            HostDiagnostics(report: report).run(flags: Array(arguments.remaining), variables)
        } else {
            let nodes = try NodeClient(&arguments)
            report.isJSON = nodes.isJSON
            var diagnostics = ClusterDiagnostics(report)
            let survey = try MemberSurvey(nodes)
            if !nodes.nodes.isEmpty { report.urls = Set(survey.answers.map(\.server.url)).sorted() }
            diagnostics.run(survey)
        }
        return report.finish()
    }

    /// Collects the findings. Unless the output is JSON, prints each one as it is added.
    final class Report {
        var isJSON = false
        /// The nodes that a recommended command must name; none if it finds them by itself.
        var urls: [String] = []
        private var findings: [(level: Level, message: String, remedy: String, name: String?)] = []

        static let replacement =
            "Replace the certificate or its CA. If you installed it from a bundle, run parley cluster renew --new-ca, install the bundles again, and give all clients the new ca.crt."

        enum Level: String {
            case ok
            /// A problem that does not affect users yet.
            case warning
            case bad
        }

        /// A command line that reaches the cluster under examination.
        func command(_ line: String) -> String {
            urls.isEmpty ? line : "\(line) --node \(urls.joined(separator: ",").shellQuoted)"
        }

        func ok(_ message: String) { add(.ok, message, "") }
        func warn(_ message: String, _ remedy: String) { add(.warning, message, remedy) }
        func bad(_ message: String, _ remedy: String) { add(.bad, message, remedy) }

        /// Warns that these nodes require no token.
        func warnAboutOpenAccess(to nodes: String) {
            warn(
                "anyone who reaches \(nodes) can read and change everything",
                "ACCESS=closed requires a token (see parley access); ACCESS=watch only logs what would be refused."
            )
        }

        func warnAboutCertificate(of node: String, _ expiry: CertificateExpiry) {
            add(
                expiry.isPast ? .bad : .warning, "the certificate of \(node) \(expiry)",
                Finding.renewal)
        }

        /// - Parameter name: That of the node's finding which the line shows.
        func add(_ level: Level, _ message: String, _ remedy: String, name: String? = nil) {
            // All nodes report what concerns the whole cluster.
            guard name == nil || !findings.contains(where: { $0.message == message }) else {
                return
            }
            findings.append((level, message, remedy, name))
            guard !isJSON else { return }
            let label = level.rawValue + String(repeating: " ", count: 9 - level.rawValue.count)
            Output.line(label + Output.sanitized(message))
            if !remedy.isEmpty { Output.line("         " + Output.sanitized(remedy)) }
        }

        /// Prints the summary, or all findings as JSON, and returns the exit code.
        func finish() -> Int32 {
            let bad = findings.filter { $0.level == .bad }.count
            let warnings = findings.filter { $0.level == .warning }.count
            if isJSON {
                var writer = JSONWriter()
                writer.beginArray()
                for finding in findings {
                    writer.beginObject()
                    writer.field("level", finding.level.rawValue)
                    writer.field("what", finding.message)
                    writer.field("cure", finding.remedy)
                    if let name = finding.name { writer.field("finding", name) }
                    writer.endObject()
                }
                writer.endArray()
                Output.line(String(decoding: writer.bytes, as: UTF8.self))
            } else {
                Output.line(
                    bad + warnings == 0
                        ? "No problems found."
                        : "\(bad) bad, \(warnings) warning\(warnings == 1 ? "" : "s"). See docs/Troubleshooting.md."
                )
            }
            return bad == 0 ? 0 : 1
        }
    }
}
