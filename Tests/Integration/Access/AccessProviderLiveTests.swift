import Glibc
import LiveLoop
import LiveRoutes
import LiveServer
import Protocols
import Synchronization
import TestTiers
import Testing

@testable import IntegrationSupport

private let issuer = "https://id.example.org/"

private func claims(_ user: String = "ann", _ more: String = "") -> String {
    #""iss":"\#(issuer)","aud":"parley","sub":"\#(user)","write":"*"\#(more)"#
}

private func request(_ token: String, _ start: String = "GET /lock/a", _ more: String = "")
    -> String
{
    "\(start) HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \(token)\r\n\(more)"
        + "Connection: close\r\n\r\n"
}

/// Callers that sign a new token for each request, with the provider's latest key.
private final class Load: Sendable {
    struct State {
        var key: SigningKey
        /// For each caller, the ID of the key that signed its last completed request.
        var confirmed: [String]
        var refusals: [String] = []
        var isStopped = false
    }

    let state: Mutex<State>

    init(_ key: SigningKey, callers: Int) {
        state = Mutex(State(key: key, confirmed: Array(repeating: "", count: callers)))
    }

    func run(caller: Int, port: UInt16) {
        for number in 0..<20_000 {
            guard let key = state.withLock({ $0.isStopped ? nil : $0.key }) else { return }
            let answer = try? HTTPAnswer.exchange(
                port, request(key.token(claims("u\(number)")), "GET /lock/a?consistency=stale"),
                retries: false)
            state.withLock {
                $0.confirmed[caller] = key.id
                if answer?.status != 200 { $0.refusals.append("\(answer?.json ?? [:])") }
            }
        }
    }
}

extension Live {
    @Suite("closed nodes with an identity provider")
    struct IdentityProviderNodes {
        private func start(_ count: Int = 1, keysFrom source: String) throws -> Cluster {
            let cluster = try Cluster(count, starts: false)
            for node in cluster.nodes {
                node.environment["CLUSTER_KEY"] = Cluster.key
                node.environment["ACCESS"] = "closed"
                node.environment["ACCESS_ISSUERS"] = "\(issuer)=\(source)"
            }
            try cluster.start()
            return cluster
        }

        private func status(_ token: String, _ node: NodeProcess, retries: Bool = true) throws
            -> Int
        {
            try HTTPAnswer.exchange(node.ports.http, request(token), retries: retries).status
        }

        private func parley(
            _ arguments: [String], _ variables: [String: String]
        ) throws -> (end: ProcessEnd, text: String) {
            try runToEnd(try program("parley"), arguments, variables)
        }

        @Test("a provider rotates its key under load: no valid token is refused", .long)
        func rotation() throws {
            let keys = try ["RS256", "RS256", "ES256", "EdDSA"].enumerated().map {
                try SigningKey("key\($0)", $1)
            }
            let provider = try MockProvider(jwkSet(keys[0]))
            defer { provider.stop() }
            let begin = Deadline.now
            let cluster = try start(3, keysFrom: provider.url)
            let load = Load(keys[0], callers: 6)
            let ports = cluster.nodes.map(\.ports.http)
            let threads = (0..<6).map { caller in
                startThread("caller") { load.run(caller: caller, port: ports[caller % 3]) }
            }
            defer {
                load.state.withLock { $0.isStopped = true }
                for thread in threads { pthread_join(thread, nil) }
            }
            for (old, new) in zip([keys[0]] + keys, keys) {
                // Worst case: a bogus token has just used up the rate limit for key fetches, and
                // the new key is used immediately.
                #expect(try status(old.token(claims(), keyID: "junk"), cluster.nodes[0]) == 401)
                provider.publish(jwkSet(old, new))
                load.state.withLock { $0.key = new }
                try eventually("all callers use \(new.id)") {
                    load.state.withLock { $0.confirmed.allSatisfy { $0 == new.id } }
                }
            }
            #expect(load.state.withLock { $0.refusals } == [])
            #expect(try status(keys[0].token(claims()), cluster.nodes[1]) == 401)
            #expect(cluster.running.count == 3)
            let count = provider.requests.count
            #expect(count <= 3 * (1 + Int((Deadline.now - begin) / 2_000_000_000)))
        }

        @Test("requests of every kind wait for a new key, and others are served meanwhile", .long)
        func waiting() throws {
            let (old, new) = (try SigningKey("old", "EdDSA"), try SigningKey("new", "EdDSA"))
            let provider = try MockProvider(jwkSet(old))
            defer { provider.stop() }
            let cluster = try start(keysFrom: provider.url)
            let node = cluster.nodes[0]
            let upload = try HTTPAnswer.exchange(
                node.ports.http,
                request(old.token(claims()), "POST /images", "Upload-Length: 3\r\n"))
            let image = try #require(upload.field("Location"))
            provider.state.withLock { ($0.body, $0.isStalled) = (jwkSet(old, new), true) }
            let count = provider.requests.count

            let token = new.token(
                claims("ann", #","x":"\#(String(repeating: "a", count: 12_000))""#))
            let value = #"{"data":"\#(String(repeating: "v", count: 300_000))"}"#
            let texts = [
                "GET /lock/a HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer \(token)\r\n\r\n"
                    + request(token),
                "GET /lock/a?access_token=\(token) HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
                request(
                    token, "PATCH \(image)",
                    "Content-Type: application/offset+octet-stream\r\nUpload-Offset: 0\r\n"
                        + "Content-Length: 3\r\n") + "abc",
                request(token, "POST /cache/a", "Content-Length: \(value.utf8.count)\r\n"),
            ]
            let sockets = try texts.map { text in
                let socket = try RawSocket(port: node.ports.http)
                socket.send(Array(text.utf8))
                return socket
            }
            let chat = try node.connect()
            chat.send("authenticate", ["token": token])
            chat.send("create_room", ["room_name": "tea", "creator_id": "ann"])
            try eventually("the node fetches the keys") { provider.requests.count > count }
            #expect(try status(old.token(claims()), node) == 200)
            provider.state.withLock { $0.isStalled = false }

            sockets[3].send(Array(value.utf8))
            let statuses = try sockets.map {
                String(decoding: try $0.receiveAll(), as: UTF8.self).split(separator: "HTTP/1.1 ")
                    .map { $0.prefix(3) }
            }
            #expect(statuses == [["200", "200"], ["200"], ["204"], ["200"]])
            #expect(
                try chat.wait(for: "authenticated", "authenticate_error").type == "authenticated")
            #expect(try chat.wait(for: "room_created").text("room_id") != "")
        }

        @Test(
            "a node starts while its provider is down, and keeps the last good keys in an outage",
            .long)
        func outage() throws {
            let key = try SigningKey("a", "EdDSA")
            let provider = try MockProvider("<html>")
            defer { provider.stop() }
            let cluster = try start(keysFrom: provider.url)
            let node = cluster.nodes[0]
            #expect(try status(key.token(claims()), node, retries: false) == 503)
            provider.publish(jwkSet(key))
            #expect(try status(key.token(claims()), node) == 200)
            provider.publish("", status: 502)
            #expect(try status(key.token(claims(), keyID: "b"), node, retries: false) == 503)
            #expect(try status(key.token(claims("ben")), node) == 200)
            try node.waitForLog("answers with status 502")
            // A hanging key fetch does not delay shutdown.
            let count = provider.state.withLock { state in
                state.isStalled = true
                return state.requests.count
            }
            node.process?.signal(SIGHUP)
            try eventually("the node fetches the keys") { provider.requests.count > count }
            #expect(try node.terminate() == .exited(0))
        }

        @Test("a key file is reloaded without a restart")
        func file() throws {
            let directory = TemporaryDirectory()
            let (old, new) = (try SigningKey("old", "ES256"), try SigningKey("new", "ES256"))
            let cluster = try start(keysFrom: try directory.save(old.pem, as: "keys"))
            let (node, token) = (cluster.nodes[0], old.token(claims()))
            try directory.save(old.pem + new.pem, as: "keys")
            #expect(try status(new.token(claims()), node) == 200 && status(token, node) == 200)
            try directory.save(jwkSet(new), as: "keys")
            try eventually("the old key is gone") { try status(token, node) == 401 }
        }

        @Test("a JWKS fetch verifies the server with ca_file and authenticates with token_file")
        func privateProvider() throws {
            let directory = TemporaryDirectory()
            let key = try SigningKey("a", "EdDSA")
            try directory.save(jwkSet(key), as: "jwks")
            try directory.save("Bearer x.y.z\n", as: "token")
            try runScript(
                """
                for name in right wrong; do
                    openssl req -x509 -newkey ed25519 -nodes -subj /CN=$name -keyout $name.key -out $name.crt \
                        -addext subjectAltName=IP:127.0.0.1
                done
                sed 's/^/  /' right.crt >indented.crt
                """, in: directory)
            let port = FreePorts.take(1)[0]
            let command =
                "openssl s_server -accept 127.0.0.1:\(port) -cert right.crt -key right.key -WWW"
            let server = try ChildProcess(
                "/bin/sh", ["-c", "cd \(directory.path) && exec \(command) -tls1_2"],
                environment: ["PATH": "/usr/bin:/bin"], output: directory.path + "/log")
            defer { server.kill() }
            try eventually("the provider listens") { (try? RawSocket(port: port)) != nil }
            func show(_ settings: String) throws -> String {
                let path = try directory.save("{\(settings)}", as: "issuer.json")
                let variables = ["ACCESS_ISSUERS": "\(issuer)=\(path)"]
                return try parley(["access", "show", key.token(claims())], variables).text
            }
            let secure = #""keys_from": "https://127.0.0.1:\#(port)/jwks""#
            #expect(
                try show(secure + #", "ca_file": "right.crt""#).hasPrefix("\(issuer)/ann, until"))
            #expect(try show(secure + #", "ca_file": "indented.crt""#).contains("is damaged"))
            #expect(try show(secure + #", "ca_file": "wrong.crt""#).contains("certificate"))
            #expect(try show(secure).contains("certificate"))
            let provider = try MockProvider(jwkSet(key))
            defer { provider.stop() }
            #expect(
                try show(#""keys_from": "\#(provider.url)", "token_file": "token""#).contains(
                    "write *"))
            #expect(provider.requests.first?.contains("Authorization: Bearer x.y.z\r\n") == true)
        }

        @Test("revoke rejects names that cannot match, and can spare tokens issued later", .long)
        func revoking() throws {
            let directory = TemporaryDirectory()
            let key = try SigningKey("a", "EdDSA")
            let cluster = try start(keysFrom: try directory.save(key.pem, as: "keys"))
            let node = cluster.nodes[0]
            let variables = [
                "CLUSTER_KEY": Cluster.key, "PARLEY_HTTP_NODES": "127.0.0.1:\(node.ports.http)",
            ]
            for name in [
                "https://id.example.com/ann", "http://id.example.org/", "web/", "*", " web",
            ] {
                let option = name.hasSuffix("/ann") ? [] : ["--issuer"]
                let (end, text) = try parley(["access", "revoke"] + option + [name], variables)
                #expect(
                    end != .exited(0) && text.contains("No token can match"), "\(name): \(text)")
            }
            func token(_ user: String) -> String {
                key.token(claims(user, #","iat":\#(WallTime.now.milliseconds / 1_000)"#))
            }
            let earlier = token("ann")
            let arguments = ["access", "revoke", issuer + "ann", "--issued-before-now"]
            #expect(try parley(arguments, variables).end == .exited(0))
            #expect(
                try status(earlier, node) == 401 && status(key.token(claims("ann")), node) == 401)
            #expect(
                try status(token("ann"), node) == 200
                    && status(key.token(claims("ben")), node) == 200)
            try node.terminate()
            try node.startAndServe()
            #expect(try status(earlier, node) == 401 && status(token("ann"), node) == 200)
            #expect(try parley(["access", "show"], variables).text.contains("issued before 2"))
        }

        @Test("a long-running command rereads its token file", .long)
        func tokenFile() throws {
            let directory = TemporaryDirectory()
            let key = try SigningKey("a", "EdDSA")
            let cluster = try start(keysFrom: try directory.save(key.pem, as: "keys"))
            let node = cluster.nodes[0]
            let path = try directory.save(
                "  \"Bearer \(key.token(claims("first")))\"\r\n", as: "token")
            try directory.save(key.token(claims("second")), as: "next")
            let parley = try program("parley")
            let script =
                "mv \(directory.path)/next \(path) && \(parley) access revoke \(issuer)first"
            let (end, text) = try self.parley(
                ["lock", "run", "a", "--", "/bin/sh", "-c", script],
                [
                    "PARLEY_ACCESS": path, "PARLEY_HTTP_NODES": "127.0.0.1:\(node.ports.http)",
                    "PATH": "/usr/bin:/bin",
                ])
            #expect(end == .exited(0), "\(text)")
            let lock = try HTTPAnswer.exchange(node.ports.http, request(key.token(claims())))
            #expect(lock.json["status"] as? String == "available")
        }
    }
}
