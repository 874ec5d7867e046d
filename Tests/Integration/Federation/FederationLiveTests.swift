import Foundation
import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("XML-RPC interoperability")
    struct FederationLive {
        private func call(_ arguments: [String]) throws -> (end: ProcessEnd, text: String) {
            try runToEnd(
                try program("parley-node"), ["call"] + arguments, ["PATH": "/usr/bin:/bin"],
                within: 60)
        }

        private func startPythonServer(
            _ arguments: [String] = [], in directory: TemporaryDirectory
        ) throws -> (process: ChildProcess, url: String) {
            let file = "\(directory.path)/server\(Deadline.now)"
            let process = try ChildProcess(
                "/usr/bin/python3", [peerPrograms + "xmlrpc_server.py"] + arguments,
                environment: ["PYTHONUTF8": "1"], output: file)
            var port = ""
            try eventually("Python's server listens") {
                port = String(decoding: contents(of: file), as: UTF8.self)
                return port.hasSuffix("\n")
            }
            return (process, "http://127.0.0.1:" + port.dropLast())
        }

        @Test("Python's client can call every method of a node")
        func pythonClient() throws {
            let directory = TemporaryDirectory()
            let node = NodeProcess(1, in: directory.path)
            try node.startAndServe()
            let url = "http://127.0.0.1:\(node.ports.xmlRPC)/"
            let (end, output) = try runToEnd(
                "/usr/bin/python3", [peerPrograms + "xmlrpc_client.py", url, "node1"],
                ["PATH": "/usr/bin:/bin"], within: 60)
            #expect(output == "all is well\n")
            #expect(end == .exited(0))
            node.kill()
        }

        @Test("parley-node call works with Python's server", arguments: [[], ["keep"]])
        func pythonServer(arguments: [String]) throws {
            let directory = TemporaryDirectory()
            let (server, url) = try startPythonServer(arguments, in: directory)
            let heartbeat = try call(["heartbeat", url])
            #expect(heartbeat.end == .exited(0))
            let answer = try JSONSerialization.jsonObject(with: Data(heartbeat.text.utf8))
            #expect((answer as? [String: Any])?["node_id"] as? String == "python")
            let commit = try call(["commit_delete_room", url, "r", "t", "nil:"])
            #expect(commit.text == "{\"success\":true,\"node_id\":\"python\"}\n")
            let message =
                "xml:<struct><member><name>sequence_number</name><value><i8>1099511627776</i8>"
                + "</value></member><member><name>content</name><value>a&#13;\nb &lt;&amp;> €"
                + "</value></member></struct>"
            let taken = try call(["receive_message_broadcast", url, "r", message])
            #expect(taken.text == "true\n")
            let unknown = try call(["nothing", url])
            #expect(unknown.end == .exited(3))
            #expect(unknown.text.hasPrefix("parley-node: fault 1: "))
            server.kill()
            let gone = try call(["heartbeat", url])
            #expect(gone.end == .exited(1))
            #expect(gone.text == "parley-node: \(url): connection refused\n")
        }

        @Test(
            "every federation call works with Python's server", arguments: [[], ["keep"]])
        func calls(arguments: [String]) throws {
            let directory = TemporaryDirectory()
            let (server, url) = try startPythonServer(arguments, in: directory)
            let port = try #require(url.split(separator: ":").last.flatMap { UInt16($0) })
            let calls = FederationCalls()
            try calls.setUp([("python", [port])])
            func call(_ call: FederationCall) -> CallResult? { calls.call("python", call) }
            let id = try #require(UniqueID("11111111-2222-4333-8444-555555555555"))
            let other = UniqueID(high: 1, low: 2)
            let local = ClusterName("node1")
            func room(_ count: Int) -> HostedRoom {
                HostedRoom(
                    id: id, name: "täglich <&>", description: "", memberCount: count,
                    host: ClusterName("python"), address: "http://127.0.0.1:1")
            }
            guard case .answered(.heartbeat(let heartbeat)) = call(.heartbeat) else {
                throw LiveFailure("no heartbeat")
            }
            #expect(heartbeat.name == ClusterName("python"))
            #expect(!heartbeat.understandsContext && heartbeat.visit == nil)
            #expect(heartbeat.at > WallTime(milliseconds: 1_700_000_000_000))
            #expect(call(.hostedRooms) == .answered(.hostedRooms([room(0)])))
            #expect(
                call(.joinRoom(room: other, user: "ann", from: local))
                    == .answered(.refused(.roomNotFound, "no such room")))
            #expect(
                call(.joinRoom(room: id, user: "ann", from: local))
                    == .answered(.joined(room(1), members: ["ann"], messages: [])))
            #expect(
                call(.forwardMessage(room: id, user: "bob", content: "x", from: local))
                    == .answered(.refused(.notMember, "join first")))
            let forward = call(
                .forwardMessage(room: id, user: "ann", content: "x\u{0}y", from: local))
            guard case .answered(.forwarded(let messageID, let sequence, let at)) = forward else {
                throw LiveFailure("not forwarded: \(String(describing: forward))")
            }
            let message = ChatMessage(
                id: messageID, sequence: sequence, user: "ann", content: "x\u{FFFD}y", at: at)
            #expect(
                call(.joinRoom(room: id, user: "bob", from: local))
                    == .answered(.joined(room(2), members: ["ann", "bob"], messages: [message])))
            #expect(call(.leaveRoom(room: id, user: "bob", from: local)) == .answered(.left))
            #expect(
                call(.leaveRoom(room: id, user: "bob", from: local))
                    == .answered(.refused(.notInRoom, "not there")))
            let broadcast = ChatMessage(
                id: messageID, sequence: 1 << 40, user: "ann", content: "a\r\nb <&> €", at: at)
            #expect(call(.messageBroadcast(room: id, broadcast)) == .answered(.received(true)))
            let left = MemberEvent(
                kind: .left, user: "ann", memberCount: 0, reason: .inactive, at: at)
            #expect(call(.memberEventBroadcast(room: id, left)) == .answered(.received(true)))
            #expect(
                call(.memberDisconnected(room: id, user: "ann", from: local, reason: .disconnected))
                    == .answered(.left))
            #expect(
                call(.prepareDeletion(room: id, transaction: other, coordinator: local))
                    == .answered(.vote(abort: "in use")))
            #expect(
                call(.prepareDeletion(room: other, transaction: other, coordinator: local))
                    == .answered(.vote(abort: nil)))
            #expect(
                call(.commitDeletion(room: id, transaction: other, name: nil))
                    == .answered(.finished))
            guard
                case .fault(1, let reason)? = call(.rollbackDeletion(room: id, transaction: other))
            else { throw LiveFailure("no fault") }
            #expect(reason.contains("this one is broken"))
            #expect(calls.load("python") == [arguments.isEmpty ? 0 : 1, 0])
            calls.shutDown()
            server.kill()
        }

        @Test("parley-node call prints its usage and honors --timeout")
        func callUsage() throws {
            let help = try call(["--help"])
            #expect(help.end == .exited(0))
            #expect(help.text.hasPrefix("usage: parley-node call"))
            for bad in [
                [], ["heartbeat"], ["heartbeat", "ftp://x"], ["--wait", "heartbeat", "http://x"],
                ["--timeout", "soon", "heartbeat", "http://x"], ["m", "http://x", "int:one"],
                ["m", "http://x", "xml:<int>"],
            ] {
                let (end, output) = try call(bad)
                #expect(end == .exited(2), "\(bad)")
                #expect(output.split(separator: "\n").count == 2, "\(output)")
            }
            let port = FreePorts.take(1)[0]
            let silent = try FreePorts.listen(on: port)
            let url = "http://127.0.0.1:\(port)"
            let late = try call(["--timeout", "0.2", "heartbeat", url])
            #expect(late.end == .exited(1))
            #expect(late.text == "parley-node: \(url): no answer within 200ms\n")
            close(silent)
        }

        @Test("thousands of pipelined calls on one connection are answered in order", .long)
        func pipelined() throws {
            let directory = TemporaryDirectory()
            let node = NodeProcess(1, in: directory.path)
            try node.startAndServe()
            let socket = try RawSocket(port: node.ports.xmlRPC)
            let count = 4_000
            let last = "GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
            let one = "POST / HTTP/1.1\r\nHost:\r\n\r\n"
            #expect(socket.send(Array((String(repeating: one, count: count) + last).utf8)))
            let text = String(decoding: try socket.receiveAll(within: 30), as: UTF8.self)
            #expect(
                text.split(separator: "-32700", omittingEmptySubsequences: false).count == count + 1
            )
            #expect(text.hasSuffix("{\"status\":\"ok\",\"node\":\"node1\"}"))
            try node.terminate()
        }

        @Test("the XML-RPC port serves status requests and calls, and nothing else")
        func otherRequests() throws {
            let directory = TemporaryDirectory()
            let node = NodeProcess(1, in: directory.path)
            try node.startAndServe()
            let port = node.ports.xmlRPC
            func status(_ line: String, _ rest: String = "\r\n") throws -> HTTPAnswer {
                try .exchange(
                    port, "\(line) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\(rest)")
            }
            #expect(try status("GET /health").status == 200)
            #expect(try status("GET /nothing").status == 404)
            #expect(try status("GET /backup").status == 404)
            let page = "Origin: http://elsewhere.example\r\nContent-Length: 0\r\n\r\n"
            #expect(try status("POST /", page).status == 403)
            let put = try status("PUT /", "Content-Length: 0\r\n\r\n")
            #expect(put.status == 405)
            #expect(put.head.contains("Allow: GET, HEAD, POST"))
            #expect(try status("POST /", "Content-Length: 1048577\r\n\r\n").status == 413)
            let form =
                "Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 1\r\n\r\n"
            #expect(try status("POST /", form + "a").status == 415)
            // A POST that is a command on the HTTP port is only an empty XML-RPC call here.
            let command = try status("POST /cluster/create", "Content-Length: 0\r\n\r\n")
            #expect(command.status == 200)
            #expect(String(decoding: command.body, as: UTF8.self).contains("-32700"))
            try node.terminate()
        }
    }
}
