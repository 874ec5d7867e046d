import Glibc
import ProgramKit
import Testing

@testable import IntegrationSupport

@Suite("argument parsing")
struct ArgumentParsing {
    @Test("--option=value equals --option value, except after --")
    func attachedValues() throws {
        var arguments = Arguments(["--node=a=b", "x", "--json=1", "--", "--ttl=5"])
        #expect(arguments.next() == "--node")
        #expect(try arguments.value(of: "--node") == "a=b")
        #expect(arguments.next() == "x")
        #expect(arguments.next() == "--json")
        // An unread value is returned with its option, as an argument that no command accepts.
        #expect(arguments.next() == "--json=1")
        #expect(
            arguments.next() == "--" && arguments.next() == "--ttl=5" && arguments.next() == nil)
        var last = Arguments(["--node="])
        _ = last.next()
        #expect(try last.value(of: "--node") == "")
        var list = Arguments(["--members", "node1, node2;node3"])
        _ = list.next()
        #expect(try list.list(of: "--members") == ["node1", "node2", "node3"])
    }
}

extension Live {
    /// No input is silently dropped, changed or misread. Invalid input is refused, and the error names the cause.
    @Suite("input to parley commands")
    struct CommandInput {
        /// Runs a script in an empty directory, with a running node, and returns its output.
        private func run(_ script: String, on cluster: Cluster) throws -> [String] {
            let directory = TemporaryDirectory()
            let programs = try program("parley").split(separator: "/").dropLast().map { "/\($0)" }
            let node = cluster.nodes[0]
            let (_, text) = try runToEnd(
                "/bin/bash", ["-c", "cd '\(directory.path)'\n\(script)"],
                [
                    "PATH": programs.joined() + ":/usr/local/bin:/usr/bin:/bin",
                    "PARLEY_HTTP_NODES": "http://127.0.0.1:\(node.ports.http)/ ; 127.0.0.1:1",
                    "PARLEY_NODES": " http://127.0.0.1:\(node.ports.webSocket)/",
                ], within: 60)
            return text.split(separator: "\n").map(String.init)
        }

        @Test("queue send preserves numbers, and reports the line to resume from after an error")
        func queue() throws {
            let output = try run(
                #"""
                printf '\xef\xbb\xbf{"v": 2.50}\r\n  \r\n{"v": [1e2]}\r\n' | parley queue send q | wc -l
                printf '{"n":3}\n\n{"n":"\xe9"}\n{"n":4}\n' | parley queue send q - 2>&1 >ids; echo $?
                printf 'no JSON\n' | parley queue send q 2>&1 >ids | grep -c '^parley: line 1:'
                parley queue receive q --max=9 | cut -f 2
                parley queue send q {"a": 1} 2>&1 | head -n 1
                """#, on: try Cluster(1))
            #expect(
                output == [
                    "2", "parley: line 3 is not UTF-8: save the text as UTF-8",
                    "parley: messages sent before line 3: 1. Resume from that line, for example with tail -n +3",
                    "1", "1", #"{"v":2.50}"#, #"{"v":[1e2]}"#, #"{"n":3}"#,
                    "parley: '1}' is an unexpected argument: put quotes around the JSON",
                ])
        }

        @Test("chat sends piped lines verbatim, and reports a line that is refused")
        func chat() throws {
            let output = try run(
                #"""
                printf '/quit\n//x\n \nna\xefve\n# 5\n' | parley chat --user=ann --room tea --create 2>notes; echo $?
                grep 'not sent' notes
                printf '/rooms\n/quit\nnot said\n' | parley chat --user ann --room tea --commands 2>&1 | tail -n 1
                """#, on: try Cluster(1))
            #expect(
                output == [
                    "[1] ann: /quit", "[2] ann: //x", "[3] ann: # 5", "1",
                    "* not sent: line 4 is not UTF-8: save the text as UTF-8",
                    "  tea (1 members, node1)",
                ])
        }

        @Test("lock run passes arguments byte for byte, with and without --")
        func lock() throws {
            let output = try run(
                #"""
                parley lock run a printf %s $'\xe9\n' | od -An -tx1
                parley lock run a --ttl=5s -- printf '%s ' --ttl=9s --help; echo
                parley lock run a echo --json -h
                parley lock run a 2>&1 | head -n 1
                parley lock run $'\xe9' true 2>&1 | head -n 1
                parley lock run --help | head -n 1
                name=$(printf 'n%.0s' {1..200})
                parley lock run "$name" parley lock list | grep -c "$name"
                parley lock run "$name" python3 -c '
                import fcntl, os, pty, struct, termios
                process, terminal = pty.fork()
                if not process: os.execvp("parley", ["parley", "lock", "list"])
                text = b""
                try:
                    while part := os.read(terminal, 9999): text += part
                except OSError: pass
                print(max(map(len, text.decode().splitlines())) <= 80)'
                """#, on: try Cluster(1))
            #expect(
                output == [
                    " e9 0a", "--ttl=9s --help ", "--json -h", "parley: the command is missing",
                    "parley: '\u{FFFD}' is not UTF-8: use a name or text in UTF-8",
                    "usage: parley lock run NAME [options] [--] COMMAND [ARGUMENT ...]", "1",
                    "True",
                ])
        }

        @Test("- means standard input or output, and a backup can be piped")
        func streams() throws {
            let output = try run(
                #"""
                printf 'GIF89a 1' | parley images send-image - --name 'a b.gif' --json >sent; echo $?
                id=$(grep -o '[0-9a-f]\{32\}' sent)
                parley images get-image "$id" -; echo
                printf 'two\nlines\n' | parley cache set k - && parley cache get k
                parley cache set k -- - && parley cache get k
                parley backup - 2>summary | parley restore - --data-dir new | grep -o ', 1 images'
                grep -c '1 images' summary
                parley backup - 2>/dev/null | head -c 300 | parley restore - --data-dir other 2>&1
                parley backup one two 2>&1 | head -n 1
                parley restore one two --data-dir x 2>&1 | head -n 1
                ls
                """#, on: try Cluster(1))
            #expect(
                output == [
                    "0", "GIF89a 1", "two", "lines", "-", ", 1 images", "1",
                    "parley: the standard input is incomplete: unexpected end of file",
                    "parley: 'two' is an unexpected argument: the file is one",
                    "parley: 'two' is an unexpected argument: the file is one", "new", "sent",
                    "summary",
                ])
        }

        @Test("an image keeps its file name, whatever characters the name contains")
        func fileNames() throws {
            let output = try run(
                #"""
                for name in 'a[b].gif' ab.gif "it's 1.gif" $'caf\xe9.gif'; do printf "GIF89a" >"$name"; done
                function names { grep -o '"name":"[^"]*"'; }
                parley images send-image 'a[b].gif' --json | names
                parley images send-image '[ab]b.gif' --json | names
                printf 'send-image "it'"'"'s 1.gif"\nsend-image it'"'"'s 1.gif\nquit\n' |
                    parley images --json | names
                parley images send-image $'caf\xe9.gif' 2>&1 | grep -c 'is not UTF-8'
                parley images send-image 'caf*' 2>&1 | grep -c 'is not UTF-8'
                printf 'send-image caf\xe9.gif\n' | parley images 2>&1
                parley images send-image - --name café.gif --json <$'caf\xe9.gif' | names
                printf 'send-image "ab.gif\n' | parley images 2>&1; echo $?
                parley images list ab.gif 2>&1; echo $?
                """#, on: try Cluster(1))
            #expect(
                output == [
                    #""name":"a[b].gif""#, #""name":"ab.gif""#, #""name":"it's 1.gif""#,
                    #""name":"it's 1.gif""#,
                    "1", "1", "parley: line 1 is not UTF-8: save the text as UTF-8",
                    #""name":"café.gif""#, #"parley: unterminated quote: send-image "ab.gif"#, "2",
                    "Usage: list, without 'ab.gif'", "2",
                ])
        }
    }
}
