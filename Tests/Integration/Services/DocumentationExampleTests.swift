import Foundation
import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Runs the examples in `docs/` verbatim against three nodes.
    @Suite("documentation examples")
    struct DocumentationExamples {
        private struct Example {
            var script: String
            /// The expected output, if the page shows it.
            var output: String?
        }

        /// The shell scripts of a page. A text block after one is its expected output.
        private func examples(_ page: String) -> [Example] {
            let text = String(decoding: contents(of: "\(package)/\(page)"), as: UTF8.self)
            var examples: [Example] = []
            var followsScript = false
            for (number, part) in text.components(separatedBy: "```").enumerated() {
                guard number % 2 == 1 else {
                    if !part.allSatisfy(\.isWhitespace) { followsScript = false }
                    continue
                }
                if part.hasPrefix("sh\n") {
                    examples.append(Example(script: String(part.dropFirst(3))))
                    followsScript = true
                } else if part.hasPrefix("text\n"), followsScript {
                    examples[examples.count - 1].output = String(part.dropFirst(5))
                }
            }
            return examples
        }

        private func run(_ script: String, _ cluster: Cluster) throws -> (ProcessEnd, String) {
            var script = script
            for (index, node) in cluster.nodes.enumerated() {
                script = script.replacing(
                    "localhost:800\(index + 1)", with: "127.0.0.1:\(node.ports.http)")
            }
            let programs = try program("parley").split(separator: "/").dropLast().map { "/\($0)" }
            return try runToEnd(
                "/bin/bash", ["-c", script],
                [
                    "PATH": programs.joined() + ":/usr/local/bin:/usr/bin:/bin",
                    "PARLEY_HTTP_NODES": cluster.nodes.map { "127.0.0.1:\($0.ports.http)" }
                        .joined(separator: ","),
                ], within: 60)
        }

        @Test(
            "every example works as written", .long,
            arguments: ["Locks", "Queues", "Cache", "Images", "Chat"])
        func page(name: String) throws {
            let cluster = try Cluster()
            let examples = examples("docs/building/\(name).md")
            #expect(examples.contains { $0.output != nil })
            for example in examples {
                let (end, output) = try run(example.script, cluster)
                #expect(end == .exited(0), "\(example.script)\n\(output)")
                if let expected = example.output { #expect(output == expected) }
            }
        }

        @Test("a command runs while its lock is held, and is stopped when the lock is lost", .long)
        func lockRun() throws {
            let cluster = try Cluster()
            let (first, output) = try run(
                "parley lock run a -- sh -c 'parley lock run a -- echo never; exit 7'", cluster)
            #expect(first == .exited(7) && output.contains("a is held by others"))
            let (second, _) = try run("parley lock run a --owner bob -- true", cluster)
            #expect(second == .exited(0))
            let (kept, _) = try run(
                "parley lock run a --keep 1m -- true && ! parley lock run a -- true", cluster)
            #expect(kept == .exited(0))
            // After SIGTERM, the lock is held until all processes of the command have exited.
            let (terminated, terminatedOutput) = try run(
                """
                cd \(cluster.directory.path)
                parley lock run c -- sh -c '(trap "" TERM; touch begun; sleep 2) & wait' &
                until [ -e begun ]; do sleep 0.1; done
                kill $!
                sleep 0.3
                parley lock run c -- echo never
                code=$?
                wait
                exit $code
                """, cluster)
            #expect(
                terminated == .exited(1) && terminatedOutput.contains("c is held by others"),
                "\(terminatedOutput)")
            let lost = """
                cd \(cluster.directory.path)
                touch begun
                env --default-signal=PIPE parley lock run d --ttl 2s -- sh -c '
                    while [ -e begun ]; do touch unread; sleep 0.1; done' 2>&1 | true &
                parley lock run b --ttl 2s -- sh -c '
                    (trap "" TERM; while [ -e begun ]; do touch more; sleep 0.1; done) &
                    sleep 30; echo never' &
                until [ -e more ] && [ -e unread ]; do sleep 0.1; done
                kill -9 $NODES
                wait $!
                code=$?
                wait
                rm -f more unread
                sleep 0.3
                [ ! -e more ] && [ ! -e unread ] || echo "it never ends"
                exit $code
                """
            let processes = cluster.nodes.map { "\($0.process!.id)" }.joined(separator: " ")
            let (third, lostOutput) = try run("NODES='\(processes)'\n" + lost, cluster)
            #expect(third == .exited(75))
            #expect(lostOutput.contains("the lock was lost") && !lostOutput.contains("never"))
        }

        @Test(
            "a job waiting for its lock fails over when its node exits", .long,
            arguments: ["TERM", "KILL"])
        func lockRunFailsOver(signal: String) throws {
            let cluster = try Cluster()
            let (end, output) = try run(
                """
                cd \(cluster.directory.path)
                parley lock run a --ttl 2s -- sh -c 'touch held; until [ -e over ]; do sleep 0.1; done' &
                until [ -e held ]; do sleep 0.1; done
                parley lock run a --owner ann --ttl 2s --wait 50s -- echo mine &
                until parley lock list | grep -q ' 1$'; do sleep 0.1; done
                kill -\(signal) \(cluster.nodes[0].process!.id)
                sleep 1
                touch over
                wait $!
                """, cluster)
            #expect(end == .exited(0) && output.contains("mine"), "\(output)")
        }

        @Test("the queue, cache and status commands work from a shell, with useful exit codes")
        func commands() throws {
            let cluster = try Cluster()
            let (end, output) = try run(
                """
                parley cache get a; echo $?
                parley cache set a '{"b": [1, 2]}' && parley cache get a
                parley cache set a x --if-version 1; echo $?
                parley cache get a --json | grep -c '"version"'
                parley cache delete a && parley queue receive q; echo $?
                printf '{"n": 1}\\n{"n": 2}\\n' | parley queue send q | wc -l
                parley queue stats q | tail -n 1 | cut -c 1-10
                parley status | grep -c yes
                parley queue take; echo $?
                parley cache get a --node 127.0.0.1:1 --timeout 100ms; echo $?
                parley completion bash | bash -n
                """, cluster)
            #expect(end == .exited(0))
            #expect(
                output
                    == """
                    parley: a has no value.
                    1
                    {"b":[1,2]}
                    parley: a has version VERSION.
                    1
                    1
                    parley: Queue is empty
                    1
                    2
                    q      2  
                    3
                    parley: queue expects an action, such as send or receive, and a queue name
                    Run 'parley queue --help' for usage.
                    2
                    parley: no node could do it: 127.0.0.1:1: Connection refused
                    3

                    """.replacing("VERSION", with: version(in: output)))
        }

        @Test(
            "cache get prints a value unchanged, sanitizes it for a terminal, and reports write errors"
        )
        func output() throws {
            let (_, output) = try run(
                #"""
                parley cache set v 1.10 && parley cache get v
                parley cache set v 1234e56 && parley cache get v
                parley cache set v 17 && parley cache get v --json | grep -o '"data":17'
                parley cache set v $'a\x1b[2Jb' && parley cache get v | cat -v
                python3 -c 'import pty; pty.spawn(["parley", "cache", "get", "v"])' | tr -d '\r'
                parley cache get v >/dev/full; echo $?
                """#, try Cluster(1))
            #expect(
                output
                    == """
                    1.10
                    1234e56
                    "data":17
                    a^[[2Jb
                    a\u{FFFD}[2Jb
                    cannot write to standard output: No space left on device
                    1

                    """)
        }

        private func version(in output: String) -> String {
            output.split(separator: "\n").first { $0.contains("has version") }?
                .filter(\.isNumber) ?? ""
        }
    }
}
