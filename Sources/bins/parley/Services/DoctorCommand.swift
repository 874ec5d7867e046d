import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley doctor`: diagnoses problems and suggests remedies.
enum DoctorCommand {
    static let usage = """
        usage: parley doctor [--node ADDR] [--json]
               parley doctor --here [--settings FILE] [--flag value ...]

        Asks all nodes how they are: whether each serves, who leads, whether they reach each other, whose clock
        or disk or program differs. Each line that is not ok says what to do.

        With --here it looks at this machine as a node would find it, started with the same variables of the
        environment and the same flags: the settings, ports, other members, keys, disk. Do this before the first
        start. --settings reads variables from a file, such as /etc/parley/parley.env, exactly as systemd
        does, and warns about each line that does not do what it appears to do.

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let report = Report()
        if words.rest.first == "--here" {
            _ = words.next()
            var variables = Setting.environment
            if let option = words.rest.first, option.split(separator: "=").first == "--settings" {
                let path = try words.value(of: words.next() ?? "")
                let file: EnvironmentFile
                do { file = try EnvironmentFile(path: path) } catch {
                    throw UsageError("--settings \(path): \(error)")
                }
                variables.merge(file.variables) { $1 }
                for line in file.warnings { report.warn("\(path): \(line)", "") }
            }
            MachineCheckup(report: report).look(flags: Array(words.rest), variables)
        } else {
            let nodes = try NodeClient(&words)
            report.isJSON = nodes.isJSON
            var checkup = ClusterCheckup(report)
            checkup.look(try nodes.addresses())
        }
        return report.end()
    }

    /// Collects the findings. Unless the output is JSON, prints each one as it is added.
    final class Report {
        var isJSON = false
        private var findings: [(level: Level, what: String, cure: String)] = []

        enum Level: String {
            case ok
            /// A problem that does not affect users yet.
            case warning
            case bad
        }

        func ok(_ what: String) { add(.ok, what, "") }
        func warn(_ what: String, _ cure: String) { add(.warning, what, cure) }
        func bad(_ what: String, _ cure: String) { add(.bad, what, cure) }

        /// Warns that these nodes require no token.
        func warnOfAccess(to nodes: String) {
            warn(
                "anyone who reaches \(nodes) can read and change everything",
                "ACCESS=closed demands a token (parley access); ACCESS=watch only logs what would be refused."
            )
        }

        private func add(_ level: Level, _ what: String, _ cure: String) {
            findings.append((level, what, cure))
            guard !isJSON else { return }
            let name = level.rawValue + String(repeating: " ", count: 9 - level.rawValue.count)
            Output.line(name + Output.plain(what))
            if !cure.isEmpty { Output.line("         " + Output.plain(cure)) }
        }

        /// Prints the summary, or all findings as JSON, and returns the exit code.
        func end() -> Int32 {
            let bad = findings.filter { $0.level == .bad }.count
            let warnings = findings.filter { $0.level == .warning }.count
            if isJSON {
                var writer = JSONWriter()
                writer.beginArray()
                for finding in findings {
                    writer.beginObject()
                    writer.field("level", finding.level.rawValue)
                    writer.field("what", finding.what)
                    writer.field("cure", finding.cure)
                    writer.endObject()
                }
                writer.endArray()
                Output.line(String(decoding: writer.bytes, as: UTF8.self))
            } else {
                Output.line(
                    bad + warnings == 0
                        ? "Nothing is wrong."
                        : "\(bad) bad, \(warnings) to look at. docs/Troubleshooting.md says more.")
            }
            return bad == 0 ? 0 : 1
        }
    }
}
