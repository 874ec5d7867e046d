import Foundation
import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// What a node reports to systemd, Docker and operators.
    @Suite("supervision")
    struct Supervision {
        private func run(
            _ name: String, _ arguments: [String], _ environment: [String: String] = [:]
        ) throws -> (end: ProcessEnd, text: String) {
            try runToEnd(try program(name), arguments, environment, within: 60)
        }

        @Test("systemd is notified of readiness, watchdog pings and shutdown")
        func notified() throws {
            let directory = TemporaryDirectory()
            let node = NodeProcess(1, in: directory.path)
            let socket = try DatagramSocket(directory.path + "/notify")
            node.environment["NOTIFY_SOCKET"] = directory.path + "/notify"
            node.environment["WATCHDOG_USEC"] = "200000"
            try node.start()
            #expect(try socket.next().hasPrefix("READY=1\nSTATUS="))
            // The node reports twice as often as the supervisor requires.
            for _ in 0..<3 { #expect(try socket.next().hasPrefix("WATCHDOG=1\nSTATUS=")) }
            try node.waitUntilReady()
            try eventually("the status reports the node's role") {
                try socket.next().contains("STATUS=leader of 1 members")
            }
            node.process?.signal(SIGTERM)
            try eventually("the node reports that it is stopping") {
                try socket.next() == "STOPPING=1"
            }
            #expect(try node.waitForExit() == .exited(0))
        }

        @Test("healthcheck locates the node from its settings and reports failures")
        func healthcheck() throws {
            let directory = TemporaryDirectory()
            // The node waits for the other members, but is healthy.
            let node = NodeProcess(
                1, in: directory.path,
                peers: "1=127.0.0.1:\(FreePorts.take(1)[0]),2=127.0.0.1:1,3=127.0.0.1:2")
            try node.start()
            try eventually("node1 is healthy\n\(node.logTail)") {
                try run("parley-node", ["healthcheck"], node.environment).end == .exited(0)
            }
            node.kill()
            let (end, text) = try run("parley-node", ["healthcheck"], node.environment)
            #expect(end == .exited(1))
            #expect(text == "parley-node: 127.0.0.1:\(node.ports.http): Connection refused\n")
            #expect(try run("parley-node", ["healthcheck", "--port", "x"]).end == .exited(2))
        }

        @Test("doctor diagnoses a cluster as its nodes fail", .long)
        func doctor() throws {
            let cluster = try Cluster()
            let list = cluster.nodes.map { "127.0.0.1:\($0.ports.http)" }.joined(separator: ",")
            func doctor() throws -> (end: ProcessEnd, text: String) {
                try run("parley", ["doctor", "--node", list])
            }
            try eventually("nothing is bad") { try doctor().end == .exited(0) }
            #expect(try doctor().text.contains("ok       all 3 members are up"))
            cluster.nodes[2].kill()
            let one = try doctor()
            #expect(one.end == .exited(1))
            #expect(one.text.contains("bad      no response from"), "\(one.text)")
            try eventually("the others notice") {
                try doctor().text.contains("one more failure would make writes unavailable\n")
            }
            cluster.nodes[1].kill()
            try eventually("the last one notices") {
                try doctor().text.contains("1 of 3 members are up: writes are unavailable")
            }
        }

        @Test("doctor --here checks a machine before the first start")
        func machine() throws {
            let directory = TemporaryDirectory()
            let ports = FreePorts.take(4)
            let file = directory.path + "/settings"
            try write(
                Array(
                    """
                    # As systemd reads it.
                    PEERS=1=127.0.0.1:\(ports[0]),2=127.0.0.1:\(ports[1])
                    PORT=\(ports[2])
                    DATA_DIR=\(directory.path)/new/data

                    """.utf8), to: file)
            let good = try run("parley", ["doctor", "--here", "--settings", file])
            #expect(good.end == .exited(0), "\(good.text)")
            for line in [
                "ok       the settings are for node1; the members are node1, node2",
                "ok       port \(ports[2]) for HTTP is free",
                "warning  node2 cannot be reached at 127.0.0.1:\(ports[1]): Connection refused",
                "warning  the links between members are not encrypted",
                "takes",
            ] { #expect(good.text.contains(line), "\(line) is not in\n\(good.text)") }
            let bad = try run("parley", ["doctor", "--here", "--port", "eighty"])
            #expect(bad.end == .exited(1))
            #expect(bad.text.hasPrefix("bad      PORT=eighty"))
        }
    }
}

/// Stands in for systemd's notification socket.
private final class DatagramSocket {
    private let descriptor: Int32

    init(_ path: String) throws {
        descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | O_CLOEXEC, 0)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let code = withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        guard code == 0 else { throw LiveFailure("\(path): \(String(cString: strerror(errno)))") }
        var limit = timeval(tv_sec: 20, tv_usec: 0)
        setsockopt(
            descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    deinit { close(descriptor) }

    func next() throws -> String {
        var buffer = [UInt8](repeating: 0, count: 4_096)
        let count = recv(descriptor, &buffer, buffer.count, 0)
        guard count > 0 else { throw LiveFailure("no notification arrived") }
        return String(decoding: buffer[..<count], as: UTF8.self)
    }
}
