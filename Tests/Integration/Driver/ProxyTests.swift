import Glibc
import TestTiers
import Testing

@testable import IntegrationSupport

extension Live {
    /// Tests `deployment/nginx/parley.conf` with a real nginx.
    @Suite("nginx in front of the nodes", .long)
    struct Proxy {
        private let directory = TemporaryDirectory()
        private let port = FreePorts.take(1)[0]
        private static let nginx = "/usr/sbin/nginx"

        private func start(before nodes: [NodeProcess]) throws -> ChildProcess {
            var file = String(
                decoding: contents(of: package + "/deployment/nginx/parley.conf"), as: UTF8.self)
            for (index, node) in nodes.enumerated() {
                let host = "192.168.1.1\(index)"
                file.replace("\(host):808\(index + 1)", with: "127.0.0.1:\(node.ports.webSocket)")
                file.replace("\(host):800\(index + 1)", with: "127.0.0.1:\(node.ports.http)")
            }
            file.replace("listen 80;", with: "listen 127.0.0.1:\(port);")
            file.replace("conf.d/parley.routes", with: package + "/deployment/nginx/parley.routes")
            let path = directory.path
            let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
                .map { "\($0)_temp_path \(path)/\($0);" }.joined(separator: " ")
            let configuration = """
                pid \(path)/pid; error_log \(path)/errors; daemon off; master_process off; events {}
                http { access_log off; \(folders)
                \(file)
                }
                """
            try write(Array(configuration.utf8), to: path + "/nginx.conf")
            let server = try ChildProcess(
                Self.nginx, ["-c", path + "/nginx.conf", "-e", path + "/errors"], environment: [:],
                output: path + "/output")
            try eventually(
                "nginx listens: \(String(decoding: contents(of: path + "/output"), as: UTF8.self))"
            ) {
                (try? HTTPAnswer.get(port, "/ready"))?.status == 200
            }
            return server
        }

        @Test(
            "no request is lost or duplicated when a node dies",
            .enabled(if: access(nginx, X_OK) == 0, "nginx is not installed"))
        func nodeDies() throws {
            let cluster = try Cluster()
            let server = try start(before: cluster.nodes)
            defer { server.kill() }
            func sendRequest(_ method: String, _ target: String, _ body: String = "") throws -> Int
            {
                try HTTPAnswer.exchange(
                    port,
                    "\(method) \(target) HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                        + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
                ).status
            }
            try cluster.follower().kill()
            var sent = 0
            for number in 0..<20 {
                let status = try sendRequest("POST", "/queue/jobs", "{\"n\": \(number)}")
                #expect(status == 200, "no request fails because an idle node died")
                sent += 1
            }
            let stats = try HTTPAnswer.get(port, "/queue/jobs/stats").json
            #expect(stats["depth"] as? Int == sent, "\(stats)")
            for number in 0..<6 {
                #expect(
                    try sendRequest("PUT", "/registers/r\(number)", "{\"value\": \"1\"}") == 200)
                #expect(
                    try HTTPAnswer.get(port, "/registers/r\(number)").json["version"] as? Int == 1)
            }
            #expect(try sendRequest("GET", "/backup") == 403)
        }
    }
}
