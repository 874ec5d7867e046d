import Glibc
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("the chat client in line mode")
    struct TerminalPlain {
        /// Runs the client with this input. Returns its exit status, its standard output and its standard error.
        private func chat(
            _ arguments: String, input: String = "", variables: [String: String] = [:]
        ) throws -> (end: ProcessEnd, lines: [String], notes: String) {
            let directory = TemporaryDirectory()
            let files = ["input", "output", "notes"].map { directory.path + "/" + $0 }
            try write(Array(input.utf8), to: files[0])
            let line = "\(try program("parley")) chat \(arguments) <\(files[0]) 2>\(files[2])"
            let process = try ChildProcess(
                "/bin/sh", ["-c", line], environment: variables, output: files[1])
            let end = try process.waitForExit()
            let text = files[1...].map { String(decoding: contents(of: $0), as: UTF8.self) }
            return (end, text[0].split(separator: "\n").map(String.init), text[1])
        }

        @Test("sends piped lines and prints the room's messages")
        func pipe() throws {
            let cluster = try Cluster(1)
            let node = "ws://127.0.0.1:\(cluster.nodes[0].ports.webSocket)"
            let first = try chat(
                "--node \(node) --user ann --room tea --create", input: "one\n//two\n\nthree")
            #expect(first.end == .exited(0))
            #expect(first.lines == ["[1] ann: one", "[2] ann: //two", "[3] ann: three"])
            #expect(first.notes == "* joined tea on \(node), 1 in the room\n")
            let second = try chat(
                "--plain --no-create", input: "/members\n/rooms\n/what\n/quit\nnot said\n",
                variables: ["PARLEY_NODES": node, "PARLEY_USER": "ben"]
            )
            #expect(second.end == .exited(2), "there is no --room")
            let third = try chat(
                "--room tea --no-create --commands", input: "/members\n/what\n/quit\nnot said\n",
                variables: ["PARLEY_NODES": node, "PARLEY_USER": "ben"])
            #expect(third.end == .exited(0))
            #expect(third.lines.contains("1 in the room:") && third.lines.contains("  ben"))
            #expect(third.lines.filter { $0.hasPrefix("[") } == first.lines)
            #expect(third.notes.contains("* unknown command; use /members, /rooms or /quit"))
        }

        @Test("exits with 1 for a refused line, a missing room or an unreachable node")
        func failures() throws {
            let cluster = try Cluster(1)
            let node = "127.0.0.1:\(cluster.nodes[0].ports.webSocket)"
            let long = String(repeating: "x", count: 5_001)
            let refused = try chat(
                "--node \(node) --user ann --room tea --create", input: "\(long)\nfine\n")
            #expect(refused.end == .exited(1))
            #expect(refused.lines == ["[1] ann: fine"])
            #expect(refused.notes.contains("* not sent: xxx"))
            let absent = try chat("--node \(node) --user ann --room coffee")
            #expect(absent.end == .exited(1))
            #expect(absent.notes.contains("--create creates it"))
            cluster.killAll()
            let lost = try chat("--node \(node) --user ann --room tea --timeout 1", input: "x\n")
            #expect(lost.end == .exited(1))
            #expect(lost.notes.contains("* no node was available for 1 s"))
        }

        @Test("exits when its output is closed, even while the room is idle")
        func unread() throws {
            let cluster = try Cluster(1)
            let directory = TemporaryDirectory()
            let chat =
                "timeout 20 \(try program("parley")) chat --room ops"
                + " --node 127.0.0.1:\(cluster.nodes[0].ports.webSocket)"
            let (_, output) = try runToEnd(
                "/bin/bash",
                [
                    "-c",
                    """
                    cd \(directory.path) && mkfifo input
                    echo done | \(chat) --create --user ann >/dev/null 2>&1
                    \(chat) --user bot <>input 2>/dev/null | grep -m1 done
                    echo ${PIPESTATUS[0]}
                    """,
                ], ["PATH": "/usr/bin:/bin"])
            #expect(output == "[1] ann: done\n141\n")
        }

        @Test("bad arguments exit with 2 and an explanation, and --help lists every option")
        func arguments() throws {
            let cases = [
                ("--user ann", "--room is missing"), ("--room tea", "--user is missing"),
                ("--node x:y --user ann --room tea", "x:y is not an address"),
                ("--node , --user ann --room tea", "--node lists no nodes"),
                ("--user '' --room tea", "--user is empty"),
                ("--timeout 0", "--timeout 0: expected a duration such as 60s"),
                ("--room", "--room requires a value"),
                ("--nonsense", "unknown option '--nonsense'"),
            ]
            for (arguments, word) in cases {
                let run = try chat(arguments)
                #expect(run.end == .exited(2), "\(arguments)")
                #expect(run.notes.contains(word), "\(arguments): \(run.notes)")
            }
            let help = try chat("--help")
            #expect(help.end == .exited(0))
            for word in [
                "--node", "--user", "--room", "--create", "--no-create", "--plain",
                "--timeout", "PARLEY_NODES", "PARLEY_USER", "Exit codes",
            ] {
                #expect(help.lines.contains { $0.contains(word) }, "\(word)")
            }
        }
    }
}
