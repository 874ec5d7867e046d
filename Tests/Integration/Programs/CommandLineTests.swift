import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("command lines")
    struct CommandLines {
        private func run(
            _ name: String, _ arguments: [String]
        ) throws -> (end: ProcessEnd, lines: [String]) {
            let (end, text) = try runToEnd(try program(name), arguments, within: 120)
            return (end, text.split(separator: "\n").map(String.init))
        }

        @Test(
            "--version prints the version and the commit",
            arguments: ["parley", "parley-node", "parley-sim", "parley-bench"])
        func version(name: String) throws {
            let (end, lines) = try run(name, ["--version"])
            #expect(end == .exited(0))
            #expect(lines.count == 1 && lines.first?.hasPrefix("\(name) ") == true, "\(lines)")
            let form = /.* [0-9]+[.][0-9]+[.][0-9]+, commit ([0-9a-f]{12}( with changes)?|unknown)/
            #expect(lines.first?.wholeMatch(of: form) != nil, "\(lines)")
        }

        @Test("a simulation prints a one-line summary, and statistics only with --stats", .long)
        func outcome() throws {
            let plain = try run("parley-sim", ["run", "--seeds", "0..<3", "--for", "20s"])
            #expect(plain.end == .exited(0))
            #expect(plain.lines.count == 1)
            #expect(plain.lines.first?.hasPrefix("3 seeds passed in ") == true, "\(plain.lines)")
            let counted = try run("parley-sim", ["run", "--seeds", "7", "--for", "20s", "--stats"])
            #expect(counted.lines.last?.hasPrefix("1 seed passed in ") == true)
            for kind in ["subjects:", "faults:", "checkers:", "marks:"] {
                #expect(counted.lines.contains(kind))
            }
        }

        @Test("--subject runs only the seeds of that subject", .long)
        func subject() throws {
            let (end, lines) = try run(
                "parley-sim", ["run", "--seeds", "0..<60", "--subject", "locks", "--stats"])
            #expect(end == .exited(0))
            #expect(lines.contains { $0.contains("  locks: exclusion ") }, "\(lines)")
            #expect(!lines.contains { $0.contains("  queues: ") }, "\(lines)")
        }

        @Test("Ctrl-C stops a long simulation, which reports how many seeds passed", .long)
        func interrupted() throws {
            let directory = TemporaryDirectory()
            let output = directory.path + "/output"
            let process = try ChildProcess(
                try program("parley-sim"),
                ["run", "--seeds", "0..<1000000", "--for", "5s", "--jobs", "2"], environment: [:],
                output: output)
            // The second thread starts after the signal handler is installed.
            try eventually("it runs seeds", within: 30) {
                String(decoding: contents(of: "/proc/\(process.id)/status"), as: UTF8.self)
                    .contains("Threads:\t2")
            }
            process.signal(SIGINT)
            #expect(try process.waitForExit() == .exited(130))
            let text = String(decoding: contents(of: output), as: UTF8.self)
            #expect(text.contains(#/[0-9]+ seeds? passed in /#), "\(text)")
        }

        @Test("--require-all lists the faults and marks that no seed hit", .long)
        func unhit() throws {
            let (end, lines) = try run(
                "parley-sim", ["run", "--mix", "calm", "--seeds", "0..<2", "--require-all", "2"])
            #expect(end == .exited(6))
            #expect(lines.contains { $0.hasPrefix("faults that no seed hit: ") }, "\(lines)")
            // Marks that need two clusters are not expected in a run with one.
            let marks = lines.first { $0.hasPrefix("marks that no seed hit: ") }
            #expect(marks?.contains("clusterFailed") == false, "\(lines)")
        }

        @Test("the simulator explains invalid arguments and says what it expects")
        func invalidArguments() throws {
            let cases: [(arguments: [String], expected: String)] = [
                (["dance"], "unknown command 'dance'"),
                (["run", "--sedes", "3"], "unknown option '--sedes'"),
                (["run", "--seeds", "abc"], "give a range such as '0..<1000', or one seed"),
                (["run", "--seeds", "5..<5"], "there is no seed in it"),
                (["run", "--mix", "martini"], "give one of swarm, calm, "),
                (["run", "--subject", "lokcs"], "give one of everything, "),
                (["run", "--subject", "locks,cache"], "a seed has one subject of clients"),
                (["run", "--plant", "20"], "'make kill-matrix' builds the one that has them"),
                (["shrink", "3", "--plant", "20"], "'make kill-matrix' builds the one that has"),
                (["shrink", "3", "--mix", "clusters"], "shrink and branch are for one cluster"),
                (["replay", "7", "--from", "soon"], "--from soon: expected a duration"),
                (
                    ["replay", "7", "--from", "3s", "--until", "2s"],
                    "--from 3s is after --until 2s"
                ),
                (["replay", "7", "--only", ","], "give a node, a client or a key"),
                (["run-scenario", "/tmp"], "/tmp cannot be read"),
                (["run-scenario", "/dev/null"], "/dev/null is empty"),
            ]
            for (arguments, expected) in cases {
                let (end, lines) = try run("parley-sim", arguments)
                #expect(end == .exited(2), "\(arguments)")
                #expect(lines.first?.contains(expected) == true, "\(arguments): \(lines)")
            }
        }

        @Test("shrinking succeeds even if some smaller scenarios are invalid", .long)
        func invalidCandidates() throws {
            let directory = TemporaryDirectory()
            let (path, small) = ("\(directory.path)/a.scenario", "\(directory.path)/b.scenario")
            try write(
                Array("0.000 candidates node2\nexpect leader node2 by 5s\n".utf8), to: path)
            let (end, lines) = try run("parley-sim", ["shrink", path, "--out", small])
            #expect(end == .exited(0), "\(lines)")
            #expect(
                String(decoding: contents(of: small), as: UTF8.self).contains("expect leader node2")
            )
        }

        @Test("a trap prints its message, its place and the last events, and can be shrunk", .long)
        func trap() throws {
            let directory = TemporaryDirectory()
            let (path, small) = ("\(directory.path)/a.scenario", "\(directory.path)/b.scenario")
            // The end of an upload, which no client may encode as a WebSocket message.
            let order =
                "client0 send bytes \(Base64.encode(ClientRequest.images(.finish).encoded()))"
            let text = "for 3s\nsettling 1s\nbytes yes\n1.000 client0 send GET /lock/door\n"
            try write(Array((text + "1.500 \(order)\n").utf8), to: path)
            let (end, lines) = try run("parley-sim", ["run-scenario", path])
            #expect(end == .exited(4))
            for part in [
                "crashed: a machine trapped in seed 1", "images travel over HTTP",
                "ChatJSON+Client.swift:", "The last events", "shrink \(path)",
            ] {
                #expect(lines.contains { $0.contains(part) }, "\(part): \(lines)")
            }
            let shrinking = ["shrink", path, "--out", small, "--limit", "60", "--tries", "1"]
            #expect(try run("parley-sim", shrinking).end == .exited(0))
            let result = String(decoding: contents(of: small), as: UTF8.self)
            #expect(result.contains(order) && !result.contains("GET"), "\(result)")
            #expect(try run("parley-sim", ["run-scenario", small]).end == .exited(4))
        }

        @Test("the simulator lists its checkers and subjects")
        func lists() throws {
            let checkers = try run("parley-sim", ["checkers"])
            #expect(checkers.end == .exited(0))
            #expect(checkers.lines.contains { $0.hasPrefix("election-safety ") })
            let subjects = try run("parley-sim", ["subjects"])
            #expect(subjects.end == .exited(0))
            #expect(subjects.lines.contains { $0.hasPrefix("locks ") })
            #expect(subjects.lines.contains { $0.hasPrefix("elections ") })
        }

        @Test("each simulator command has its own help")
        func help() throws {
            let (end, overview) = try run("parley-sim", ["--help"])
            #expect(end == .exited(0))
            for name in [
                "run", "replay", "shrink", "run-scenario", "branch", "explore", "kill-matrix",
            ] {
                #expect(overview.contains { $0.hasPrefix("  \(name) ") }, "\(name)")
                let (end, lines) = try run("parley-sim", [name, "--help"])
                #expect(end == .exited(0))
                #expect(lines.first?.hasPrefix("usage: parley-sim \(name) ") == true, "\(lines)")
            }
        }
    }
}
