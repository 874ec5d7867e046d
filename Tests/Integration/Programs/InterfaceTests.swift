import Foundation
import Glibc
import LiveServer
import TestTiers
import Testing

@testable import IntegrationSupport

/// Programs that follow the docs must keep working, so every line of
/// `Tests/Integration/Promises/Interface.txt` is tested.
@Suite("published settings")
struct PublishedSettings {
    /// A description of the parsed settings, or the error.
    private func describeSettings(
        _ arguments: [String], _ environment: [String: String] = [:]
    ) -> String {
        do throws(SettingError) {
            return "\(try NodeSettings(arguments: arguments, environment: environment))"
        } catch { return "refused: \(error)" }
    }

    private func variables(in line: String) -> [(name: String, value: String)] {
        line.split(separator: " ").map {
            let parts = $0.split(separator: "=", maxSplits: 1).map(String.init)
            return (parts[0], parts[1])
        }
    }

    @Test("each setting works as a flag, as a variable and in a file")
    func settings() throws {
        let directory = TemporaryDirectory()
        let path = directory.path + "/config.json"
        for entry in try Interface.section("settings") {
            let variables = variables(in: entry.text)
            func flags(without omitted: String? = nil) -> [String] {
                variables.filter { $0.name != omitted }.map {
                    "--\($0.name.lowercased().replacing("_", with: "-"))=\($0.value)"
                }
            }
            let expected = describeSettings(flags())
            #expect(!expected.hasPrefix("refused"), Interface.broken(entry, expected))
            for (name, _) in variables {
                #expect(
                    describeSettings(flags(without: name)) != expected,
                    Interface.broken(entry, "\(name) changes nothing"))
            }
            var environment: [String: String] = [:]
            var keys: [String: String] = [:]
            for (name, value) in variables {
                environment[name] = value
                keys[name.lowercased()] = value
            }
            #expect(
                describeSettings([], environment) == expected,
                Interface.broken(entry, "as variables"))
            try write(Array(try JSONEncoder().encode(keys)), to: path)
            #expect(
                describeSettings([], ["CONFIG_FILE": path]) == expected,
                Interface.broken(entry, "in CONFIG_FILE"))
        }
    }

    @Test("every setting is listed in Interface.txt")
    func everySetting() throws {
        let listed = try Interface.section("settings").flatMap { variables(in: $0.text) }
        for setting in Setting.all where setting.variable != "CONFIG_FILE" {
            #expect(
                listed.contains { $0.name == setting.variable },
                Interface.unlisted(setting.variable))
        }
    }
}

extension Live {
    @Suite("published interface")
    struct PublishedInterface {
        @Test("each command still accepts its published options", .long)
        func options() throws {
            for entry in try Interface.section("options") {
                let words = entry.text.split(separator: " ").map(String.init)
                // A program parses all options before it does anything, so it exits at the unknown
                // one.
                let (end, output) = try runToEnd(
                    try program(words[0]), words.dropFirst() + ["--no-such-option"])
                #expect(
                    end == .exited(2) && output.contains("'--no-such-option'"),
                    Interface.broken(entry, output))
            }
        }

        @Test("commands exit with their published codes", .long)
        func exitCodes() throws {
            let cluster = try Cluster(1)
            let ports = cluster.nodes[0].ports
            let programs = try program("parley").split(separator: "/").dropLast().map { "/\($0)" }
            let environment = [
                "PATH": programs.joined() + ":/usr/local/bin:/usr/bin:/bin",
                "PARLEY_HTTP_NODES": "127.0.0.1:\(ports.http)", "HTTP_PORT": "\(ports.http)",
                "CHAT": "127.0.0.1:\(ports.webSocket)", "RPC": "http://127.0.0.1:\(ports.xmlRPC)",
            ]
            for entry in try Interface.section("exit codes") {
                let words = entry.text.split(separator: " ", maxSplits: 1)
                let script = "cd '\(cluster.directory.path)'\n\(words[1])"
                let (end, output) = try runToEnd("/bin/bash", ["-c", script], environment)
                #expect(
                    end == .exited(try #require(Int32(words[0]))), Interface.broken(entry, output))
                guard let expected = entry.details.first else { continue }
                let mismatch = try JSONShape(expected)
                    .missing(in: JSONShape(output.split(separator: "\n").last ?? ""))
                #expect(mismatch == nil, Interface.broken(entry, mismatch ?? ""))
            }
        }

        // MARK: HTTP

        private struct Exchange {
            let method: Substring
            let target: Substring
            let answer: HTTPAnswer
        }

        private func sendRequest(
            _ request: String, _ fields: [String], _ node: NodeProcess
        ) throws -> Exchange {
            let words = request.split(separator: " ", maxSplits: 2)
            let body = words.count > 2 ? String(words[2]) : ""
            var head = ["\(words[0]) \(words[1]) HTTP/1.1", "Host: localhost", "Connection: close"]
            head += fields
            if !body.isEmpty, !fields.contains(where: { $0.hasPrefix("Content-Type") }) {
                head.append("Content-Type: application/json")
            }
            head.append("Content-Length: \(body.utf8.count)")
            let answer = try HTTPAnswer.exchange(
                node.ports.http, head.joined(separator: "\r\n") + "\r\n\r\n" + body)
            return Exchange(method: words[0], target: words[1], answer: answer)
        }

        /// How a response differs from its entry; nil if it matches.
        private func mismatch(_ entry: Interface.Entry, _ answer: HTTPAnswer) throws -> String? {
            let words = entry.text.split(separator: " ", maxSplits: 1)
            guard "\(answer.status)" == words[0] else { return "the status is \(answer.status)" }
            for field in entry.details {
                let parts = field.split(separator: ": ", maxSplits: 1).map(String.init)
                guard let value = answer.field(parts[0]) else { return "there is no \(parts[0])" }
                if let mismatch = JSONShape.text(parts[1]).missing(in: .text(value), parts[0]) {
                    return mismatch
                }
            }
            guard words.count > 1 else { return nil }
            let body = String(decoding: answer.body, as: UTF8.self)
            return try JSONShape(words[1]).missing(in: JSONShape(body))
        }

        @Test("HTTP requests get their published responses")
        func http() throws {
            let cluster = try Cluster()
            let node = try cluster.leader()
            try eventually("all nodes have registered their addresses") {
                let answer = try HTTPAnswer.get(node.ports.http, "/members")
                return String(decoding: answer.body, as: UTF8.self).ranges(of: "127.0.0.1:").count
                    == 3
            }
            var captured = CapturedValues()
            var exchanges: [Exchange] = []
            for entry in try Interface.section("http") {
                guard let last = exchanges.last, entry.text.first?.isNumber == true else {
                    exchanges.append(
                        try sendRequest(
                            captured.substituted(entry.text),
                            entry.details.map(captured.substituted), node))
                    continue
                }
                let mismatch = try mismatch(entry, last.answer)
                let body = String(decoding: last.answer.body.prefix(1_000), as: UTF8.self)
                #expect(
                    mismatch == nil,
                    Interface.broken(
                        entry, "\(last.method) \(last.target): \(mismatch ?? "")\n\(body)"))
                if let shape = try? JSONShape(body) { captured.capture(shape) }
                captured["location"] = last.answer.field("Location") ?? captured["location"]
            }
            try checkDescription(node, exchanges)
        }

        /// Checks that every operation in `/openapi.yaml` was exercised, and that it lists the
        /// status of each response.
        private func checkDescription(_ node: NodeProcess, _ exchanges: [Exchange]) throws {
            let text = String(
                decoding: try HTTPAnswer.get(node.ports.http, "/openapi.yaml").body, as: UTF8.self)
            var path = ""
            var method = ""
            var name = ""
            var statuses: [String: Set<String>] = [:]
            func matchesOperation(_ exchange: Exchange) -> Bool {
                let segments = exchange.target.split(separator: "?")[0].split(separator: "/")
                let pattern = path.split(separator: "/")
                return exchange.method == method && segments.count == pattern.count
                    && zip(segments, pattern).allSatisfy { $0 == $1 || $1.hasPrefix("{") }
            }
            func wasRequested(_ parameter: String = "") -> Bool {
                exchanges.contains {
                    matchesOperation($0)
                        && (parameter.isEmpty || $0.target.contains("\(parameter)="))
                }
            }
            for line in text.split(separator: "\n").prefix(while: { $0 != "components:" }) {
                if line.hasPrefix("  /") {
                    path = String(line.dropFirst(2).dropLast())
                } else if let found = line.wholeMatch(of: #/ {4}([a-z]+):/#) {
                    method = found.output.1.uppercased()
                    #expect(wasRequested(), Interface.unlisted("\(method) \(path)"))
                } else if let found = line.wholeMatch(of: #/ {8}"(\d+)":.+/#) {
                    for exchange in exchanges where matchesOperation(exchange) {
                        statuses["\(method) \(exchange.target)", default: []]
                            .insert(String(found.output.1))
                    }
                } else if let found = line.wholeMatch(of: #/ +- name: (.+)/#) {
                    name = String(found.output.1)
                } else if line.hasSuffix("in: query"), name != "consistency" {
                    #expect(wasRequested(name), Interface.unlisted("\(method) \(path)?\(name)="))
                }
            }
            #expect(path != "" && method != "" && name != "")
            for exchange in exchanges {
                guard let known = statuses["\(exchange.method) \(exchange.target)"] else {
                    continue
                }
                #expect(
                    known.contains("\(exchange.answer.status)"),
                    "\(exchange.method) \(exchange.target): add this status to its route's answers")
            }
        }

        // MARK: WebSocket

        @Test("WebSocket messages get their published responses")
        func webSocket() throws {
            let cluster = try Cluster(1)
            var captured = CapturedValues()
            var clients: [Substring: ChatSocket] = [:]
            for entry in try Interface.section("websocket") {
                let words = entry.text.split(separator: " ", maxSplits: 1)
                let name = words[0].dropLast()
                let client = try clients[name] ?? cluster.nodes[0].connect()
                clients[name] = client
                guard words[0].hasSuffix("<") else {
                    client.send(text: Array(captured.substituted(String(words[1])).utf8))
                    continue
                }
                let expected = try JSONShape(words[1])
                guard case .object(let fields) = expected, case .text(let type)? = fields["type"]
                else { throw LiveFailure("\(entry.text) has no type") }
                do {
                    let message = try client.take([type], within: 10)
                    let object: [String: Any] = ["type": message.type, "data": message.data]
                    let shape = try JSONShape(
                        String(
                            decoding: JSONSerialization.data(withJSONObject: object), as: UTF8.self)
                    )
                    let mismatch = expected.missing(in: shape)
                    #expect(mismatch == nil, Interface.broken(entry, mismatch ?? ""))
                    captured.capture(shape)
                } catch { Issue.record(Interface.broken(entry, error)) }
            }
        }
    }
}
