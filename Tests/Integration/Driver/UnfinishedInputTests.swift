import Glibc
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    @Suite("unfinished client input", .long)
    struct UnfinishedInput {
        private static let size = 1_000_000

        /// All but the last byte of a request.
        private static let request =
            Array("POST /health HTTP/1.1\r\nHost: x\r\nContent-Length: \(size)\r\n\r\n".utf8)
            + [UInt8](repeating: 0x61, count: size - 1)

        /// The first fragment of a message.
        private static let fragment: [UInt8] = {
            var frame = WebSocketFrame.encoded(
                .text, [UInt8](repeating: 0x61, count: size), mask: WebSocketMask(7))
            frame[0] &= 0x7F
            return frame
        }()

        private static func cluster() throws -> Cluster {
            let cluster = try Cluster(1, starts: false)
            cluster.nodes[0].environment["CLIENT_MEMORY"] = "64M"
            try cluster.start()
            return cluster
        }

        @Test("unfinished bodies take bounded memory, which is freed on disconnect")
        func bodies() throws {
            let cluster = try Self.cluster()
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            let before = node.process?.memory("VmRSS") ?? 0
            // The HTTP port refuses this POST with 405. The XML-RPC port answers 200 with a fault.
            for (port, served) in [(node.ports.http, 405), (node.ports.xmlRPC, 200)] {
                var sockets: [RawSocket] = []
                // This connection holds less than the others, so it is never the one that is
                // refused.
                let modest = try RawSocket(port: port)
                modest.send(Array(Self.request.prefix(Self.size / 2)))
                for _ in 0..<200 {
                    let socket = try RawSocket(port: port)
                    // Keep pace with the node. If many bodies were only partly read, the modest
                    // connection would hold the most.
                    if socket.send(Self.request) {
                        try? eventually("the node reads the body", within: 2) {
                            socket.unacknowledgedBytes < Self.size / 5
                        }
                    }
                    sockets.append(socket)
                }
                var refusal: HTTPAnswer?
                try eventually("a request is refused") {
                    for socket in sockets where refusal == nil {
                        if case .bytes(let bytes) = socket.receive() { refusal = HTTPAnswer(bytes) }
                    }
                    return refusal != nil
                }
                #expect(refusal?.status == 503)
                #expect(refusal?.head.contains("Retry-After: ") == true)
                #expect(refusal?.head.contains("Connection: close") == true)
                modest.send(Self.request.dropFirst(Self.size / 2) + [0x61])
                guard case .bytes(let bytes) = modest.receive(within: 10) else {
                    throw LiveFailure("no response to a complete request")
                }
                #expect(HTTPAnswer(bytes)?.status == served)
                for (number, socket) in sockets.enumerated() {
                    if number % 2 == 0 { socket.reset() } else { socket.close() }
                }
                try eventually("the node has capacity again") {
                    let socket = try RawSocket(port: port)
                    socket.send(Self.request + [0x61])
                    guard case .bytes(let bytes) = socket.receive(within: 10) else { return false }
                    return HTTPAnswer(bytes)?.status == served
                }
            }
            let grown = (node.process?.memory("VmHWM") ?? .max) - before
            print("200 unfinished bodies of 1 MB on each port: \(grown >> 20) MiB more")
            #expect(grown < 180 << 20)
            try node.expectService(in: room)
            #expect(node.errors == [])
        }

        @Test("fragmented messages count toward the limit, and excess connections close with 1013")
        func fragments() throws {
            let cluster = try Self.cluster()
            let node = cluster.nodes[0]
            let room = try node.createRoom()
            var sockets: [ChatSocket] = []
            while sockets.count < 100 {
                let socket = try node.connect()
                socket.send(Self.fragment)
                socket.pump(within: 0.02)
                sockets.append(socket)
            }
            for socket in sockets { socket.pump() }
            let codes = Set(sockets.compactMap(\.closeCode))
            #expect(codes == [1013])
            #expect(sockets.filter { !$0.isClosed }.count >= 60)
            // A message that arrives in one piece is always accepted.
            try node.expectService(in: room)
            for socket in sockets { socket.close() }
            let socket = try node.connect()
            socket.send(Self.fragment)
            socket.send(WebSocketFrame.encoded(.continuation, [0x61], mask: WebSocketMask(7)))
            #expect(try socket.wait(for: "error").text("message") == "Invalid JSON format")
        }

        @Test("the echo server keeps working after a message of several megabytes")
        func echo() throws {
            let port = FreePorts.take(1)[0]
            let directory = TemporaryDirectory()
            let server = try ChildProcess(
                program("parley-bench"), ["echo", "--port", "\(port)"], environment: [:],
                output: directory.path + "/log")
            defer { server.kill() }
            try eventually("it listens") { (try? RawSocket(port: port)) != nil }
            let socket = try RawSocket(port: port)
            let key = "dGhlIHNhbXBsZSBub25jZQ=="
            socket.send(WebSocketHandshake.request(host: "x", target: "/", key: key))
            guard case .bytes(let answer) = socket.receive(within: 10) else {
                throw LiveFailure("no response to the handshake")
            }
            #expect(HTTPAnswer(answer)?.status == 101)
            var parser = WebSocketParser(role: .client, maximumMessageBytes: 16 << 20)
            for size in [4 << 20, 1, 9 << 20, 1] {
                let message = [UInt8](repeating: 0x61, count: size)
                socket.send(
                    WebSocketFrame.encoded(.binary, message, mask: WebSocketMask(7)))
                var echo: WebSocketParser.Input?
                try eventually("an echo of \(size) bytes") {
                    while case .bytes(let bytes) = socket.receive() { parser.feed(bytes) }
                    echo = try parser.next()
                    return echo != nil
                }
                #expect(echo == .binary(message))
            }
        }
    }
}
