import Glibc
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("startup errors and help of parley-node")
    struct ProcessSettings {
        private func run(
            _ arguments: [String], _ environment: [String: String] = [:]
        ) throws -> (end: ProcessEnd, lines: [String]) {
            let (end, text) = try runToEnd(try program("parley-node"), arguments, environment)
            return (end, text.split(separator: "\n").map(String.init))
        }

        @Test("a bad setting prints one line and exits with status 2")
        func badSettings() throws {
            let cases: [(arguments: [String], environment: [String: String], word: String)] = [
                ([], ["NODE_ID": "first"], "NODE_ID=first"),
                (["--port", "eighty"], [:], "PORT=eighty"),
                (["--no-such-flag"], [:], "--no-such-flag"),
                ([], ["PEERS": "1=127.0.0.1:7001,2=192.0.2.1:7001"], "openssl rand -hex 32"),
                ([], ["ENCRYPTION_KEY": "short"], "ENCRYPTION_KEY"),
                ([], ["CONFIG_FILE": "/nowhere"], "/nowhere"),
                ([], ["LOG_FILE": "/nowhere/log"], "LOG_FILE=/nowhere/log"),
            ]
            for (arguments, environment, word) in cases {
                let (end, lines) = try run(arguments, environment)
                #expect(end == .exited(2), "\(word)")
                #expect(lines.count == 1, "\(lines)")
                #expect(lines.first?.contains(word) == true, "\(lines)")
            }
        }

        @Test("--help lists the settings and exits with status 0")
        func help() throws {
            let (end, lines) = try run(["--help"])
            #expect(end == .exited(0))
            for word in ["--data-dir", "[DATA_DIR]", "--peers", "--encryption-key", "Exit status"] {
                #expect(lines.contains { $0.contains(word) }, "\(word)")
            }
        }
    }
}
