import Foundation
import LiveCodecs
import LiveLoop
import LiveRoutes
import LiveServer
import Protocols
import Testing

@testable import IntegrationSupport

@Suite("settings")
struct SettingsTests {
    private static let three = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003"
    private static let key = String(repeating: "ab", count: 32)

    private func read(
        _ environment: [String: String] = [:], _ arguments: [String] = []
    ) throws -> NodeSettings {
        try NodeSettings(arguments: arguments, environment: environment)
    }

    /// The error line if the settings are refused; empty if they are accepted.
    private func refusal(
        _ environment: [String: String] = [:], _ arguments: [String] = []
    ) -> String {
        do throws(SettingError) {
            _ = try NodeSettings(arguments: arguments, environment: environment)
            return ""
        } catch { return error.description }
    }

    private func withFile<Result>(
        _ content: String, _ body: (String) throws -> Result
    ) rethrows -> Result {
        let directory = TemporaryDirectory()
        let path = directory.path + "/config.json"
        try! Data(content.utf8).write(to: URL(fileURLWithPath: path))
        return try withExtendedLifetime(directory) { try body(path) }
    }

    @Test("sizes, addresses and names are accepted as Kubernetes writes them")
    func kubernetes() throws {
        for size in ["512Mi", "0.5Gi", "5.36870912e+08"] {
            #expect(try read(["CLIENT_MEMORY": size]).clientMemory == 512 << 20)
        }
        for size in ["nan", "inf", "1e99", "-1Gi", "Mi"] {
            #expect(refusal(["CLIENT_MEMORY": size]) != "")
        }
        let settings = try read([
            "BIND": "fd00::7", "WEBSOCKET_HOST": "[::]", "WEBSOCKET_PORT": "tcp://127.0.0.1:80",
            "NODE_ID": "shop3-parley-2",
        ])
        #expect(
            settings.http == Endpoint(host: "fd00::7", port: 8000) && settings.node == NodeID(2))
        #expect(settings.webSocket == Endpoint(host: "::", port: 8080))
        #expect(refusal(["NODE_ID": "parley-0"]).contains("ordinals.start"))
        #expect(
            refusal(["PEERS": "parley-0.members:7000,parley-1.members:7000"]).contains(
                "ordinals.start"))
    }

    @Test("all ports follow the host of BIND, unless they have their own")
    func bindHost() throws {
        let settings = try read(["BIND": "127.0.0.1"])
        let endpoints = [settings.http, settings.tcp, settings.webSocket, settings.xmlRPC]
        #expect(endpoints.allSatisfy { $0?.host == "127.0.0.1" })
        #expect(try read(["BIND": "127.0.0.1", "XMLRPC_HOST": "::"]).xmlRPC?.host == "::")
    }

    @Test("only a node without ACCESS is limited to loopback")
    func loopbackOnly() throws {
        #expect(try read().servesOnlyLoopback)
        #expect(try read(["ACCESS": ""]).servesOnlyLoopback)
        #expect(try !read(["ACCESS": "open"]).servesOnlyLoopback)
    }

    @Test("ALLOWED_ORIGINS takes origins, host names and *")
    func allowedOrigins() {
        #expect(refusal(["ALLOWED_ORIGINS": "https://a.example:8443/, b.example [::2], *"]) == "")
        for item in ["null", "*.example", "https://a.example/app", "a.example:http"] {
            #expect(refusal(["ALLOWED_ORIGINS": item]).hasPrefix("ALLOWED_ORIGINS="), "\(item)")
        }
    }

    @Test("a key can come from a file, which must not be empty or missing")
    func keyFile() throws {
        let settings = try withFile("\u{FEFF}\(Self.key)\r\n") {
            try read(["CLUSTER_KEY_FILE": $0])
        }
        #expect(settings.keySource == .cluster)
        #expect(withFile("\n") { refusal(["CLUSTER_KEY_FILE": $0]) }.hasSuffix("is empty"))
        #expect(
            withFile("xyz") { refusal(["CLUSTER_KEY_FILE": $0]) }.hasPrefix("CLUSTER_KEY_FILE="))
        #expect(!refusal(["CLUSTER_KEY_FILE": Self.key]).contains(Self.key))
        #expect(refusal(["REDIS_PASSWORD_FILE": "/missing"]) == "")
        #expect(
            refusal(["CLUSTER_KEY_FILE": "/missing"]).hasPrefix("CLUSTER_KEY_FILE=/missing: cannot")
        )
        #expect(refusal(["CLUSTER_KEY_FILE": "/missing", "CLUSTER_KEY": Self.key]) == "")
    }

    @Test("by default a node runs alone on the standard ports")
    func defaults() throws {
        let settings = try read()
        #expect(settings.node == NodeID(1))
        #expect(settings.members.map(\.id) == [NodeID(1)])
        #expect(settings.webSocket == Endpoint(host: "0.0.0.0", port: 8080))
        #expect(settings.xmlRPC == Endpoint(host: "0.0.0.0", port: 9090))
        #expect(settings.http == Endpoint(host: "0.0.0.0", port: 8000))
        #expect(settings.tcp == Endpoint(host: "0.0.0.0", port: 7000))
        #expect(settings.dataDirectory == "data/node1")
        #expect(settings.logLevel == .info)
        #expect(settings.raft.heartbeat == .milliseconds(100))
        #expect(settings.raft.electionLower == .milliseconds(400))
        #expect(settings.raft.electionUpper == .milliseconds(800))
        #expect(settings.limits.stateBytes == 512 << 20)
    }

    @Test("flags override the environment, which overrides the file, which overrides the defaults")
    func order() throws {
        let file =
            #"{"data_dir": "from-file", "log_level": "error", "port": 8101, "node_id": 4}"#
        try withFile(file) { path in
            let environment = [
                "CONFIG_FILE": path, "DATA_DIR": "from-environment", "LOG_LEVEL": "debug",
            ]
            let settings = try read(environment, ["--data-dir", "from-flag"])
            #expect(settings.dataDirectory == "from-flag")
            #expect(settings.logLevel == .debug)
            #expect(settings.http?.port == 8101)
            #expect(settings.node == NodeID(4))
            let from = [
                try read(environment), try read(["CONFIG_FILE": path]),
                try read([:], ["--config-file=\(path)"]),
                // An empty variable counts as absent.
                try read(["CONFIG_FILE": path, "DATA_DIR": ""]),
            ]
            #expect(
                from.map(\.dataDirectory)
                    == ["from-environment", "from-file", "from-file", "from-file"])
        }
    }

    @Test("settings in a file may be strings, numbers or booleans")
    func kindsInFile() throws {
        try withFile(#"{"insecure": true, "state_limit": "1M", "node_id": 2, "peers": null}"#) {
            path in
            let remote = ["CONFIG_FILE": path, "PEERS": "1=10.0.0.1:7000,2=10.0.0.2:7000"]
            let settings = try read(remote)
            #expect(settings.node == NodeID(2))
            #expect(settings.keySource == .none)
        }
        try withFile(#"{"node_id": 2, "peers": "1=127.0.0.1:7001,2=127.0.0.1:7002"}"#) { path in
            let settings = try read(["CONFIG_FILE": path])
            #expect(settings.members.count == 2)
        }
        withFile(#"{"data_dir": ["a"]}"#) { path in
            #expect(refusal(["CONFIG_FILE": path]).contains("\"data_dir\" must be a string"))
        }
    }

    @Test("once any port is set, only the configured ports are opened")
    func chosenEdges() throws {
        let settings = try read(["WEBSOCKET_PORT": "8081"])
        #expect(settings.webSocket?.port == 8081)
        #expect(settings.http == nil)
        #expect(settings.xmlRPC == nil)
        #expect(settings.tcp == nil)
        let bound = try read(["BIND": "127.0.0.1:7009", "WEBSOCKET_PORT": "8081"])
        #expect(bound.tcp == Endpoint(host: "127.0.0.1", port: 7009))
        #expect(try read(["BIND": "[::]"]).http == Endpoint(host: "::", port: 8000))
        // A member listed with a TCP address always accepts peer links there.
        let member = try read(["NODE_ID": "2", "PEERS": Self.three, "WEBSOCKET_PORT": "8082"])
        #expect(member.tcp == Endpoint(host: "127.0.0.1", port: 7002))
    }

    @Test("a lone node opens its port from PEERS, unless it serves clients there")
    func lonePeerPort() throws {
        let peers = "1=127.0.0.1:7001"
        #expect(try read(["PEERS": peers]).tcp?.port == 7001)
        #expect(try read(["PEERS": peers, "PORT": "8001"]).tcp?.port == 7001)
        #expect(try read(["PEERS": peers, "PORT": "7001"]).tcp == nil)
    }

    @Test("a NODE_ID with two numbers is refused, unless the directory has one of them")
    func ambiguousNodeID() throws {
        let directory = TemporaryDirectory()
        for name in ["parley-2.ns1", "parley-0.ns1", "node3.2"] {
            #expect(refusal(["NODE_ID": name, "DATA_DIR": directory.path]).contains("first label"))
        }
        for name in ["parley-2.ns2", "eu.node2", "10.0.0.2"] {
            #expect(try read(["NODE_ID": name]).node == NodeID(2))
        }
        for node in [NodeID(1), NodeID(2).nextDirectory] {
            let identity = DirectoryIdentity(incarnation: Incarnation(7), node: node, boot: Boot(1))
            try Data(identity.encoded()).write(
                to: URL(fileURLWithPath: directory.path + "/identity"))
            let settings = try read(["NODE_ID": "parley-2.ns1", "DATA_DIR": directory.path])
            #expect(settings.node == NodeID(node.number))
        }
        withExtendedLifetime(directory) {}
    }

    @Test("members can be listed in PEERS, ALL_NODES, PEER_NODES or a file")
    func memberForms() throws {
        func ids(_ settings: NodeSettings) -> [UInt32] { settings.members.map(\.id.rawValue) }
        let peers = try read(["NODE_ID": "node2", "PEERS": " 2=127.0.0.1:7002 , 1=127.0.0.1:7001"])
        #expect(ids(peers) == [1, 2])
        #expect(peers.members.map(\.endpoint.port) == [7001, 7002])
        #expect(peers.members.allSatisfy { $0.transport == .plain })
        #expect(peers.address == "127.0.0.1:7002")

        let all = try read([
            "NODE_ID": "2", "ENCRYPTION_KEY": Self.key,
            "ALL_NODES": "http://node1:8000,http://node2:8000/,http://node3:8000",
        ])
        #expect(ids(all) == [1, 2, 3])
        #expect(all.members[1].endpoint == Endpoint(host: "node2", port: 8000))
        #expect(all.members.allSatisfy { $0.transport == .upgrade })

        // IP addresses contain no node number, so the position in the list is used.
        let byPosition = try read([
            "NODE_ID": "3", "ENCRYPTION_KEY": Self.key,
            "ALL_NODES": "http://10.0.0.9:8000,http://10.0.0.7:8000,http://10.0.0.8:8000",
        ])
        #expect(byPosition.members.map(\.endpoint.host) == ["10.0.0.9", "10.0.0.7", "10.0.0.8"])

        // In the predecessor system, `PEER_NODES` lists only the other members.
        let others = try read([
            "NODE_ID": "node1", "ENCRYPTION_KEY": Self.key,
            "PEER_NODES": "node2:http://10.0.0.2:9090,node3:http://10.0.0.3:9090",
        ])
        #expect(ids(others) == [1, 2, 3])
        // No setting gives the node's own address, so it must not advertise one.
        #expect(others.address == "")
        #expect(try read().address == "")

        let file = """
            {"node_id": 3, "peers": [{"id": 3, "address": "127.0.0.1:7003"},
                                     {"id": 1, "address": "127.0.0.1:7001"}]}
            """
        try withFile(file) { path in
            let settings = try read(["CONFIG_FILE": path])
            #expect(ids(settings) == [1, 3])
        }

        let agreeing = try read([
            "NODE_ID": "1", "PEERS": Self.three,
            "ALL_NODES": "http://127.0.0.1:8001,http://127.0.0.1:8002,http://127.0.0.1:8003",
        ])
        #expect(agreeing.members.map(\.endpoint.port) == [7001, 7002, 7003])
    }

    @Test("conflicting member lists are refused, and so is a list that omits the node")
    func disagreement() {
        #expect(
            refusal([
                "PEERS": Self.three, "ALL_NODES": "http://127.0.0.1:8001,http://127.0.0.1:8002",
            ])
                == "PEERS and ALL_NODES name different members")
        #expect(
            refusal(["NODE_ID": "7", "PEERS": Self.three])
                == "PEERS does not name this node, which is node7")
        let file = "{\"peers\": [{\"id\": 1, \"address\": \"127.0.0.1:7001\"}]}"
        withFile(file) { path in
            #expect(
                refusal(["CONFIG_FILE": path, "PEER_NODES": "node2:http://127.0.0.1:9092"])
                    == "CONFIG_FILE and PEER_NODES name different members")
        }
    }

    @Test("members on other machines require a key or INSECURE=1")
    func keys() throws {
        let remote = ["PEERS": "1=127.0.0.1:7001,2=10.0.0.2:7000"]
        let line = refusal(remote)
        for word in [
            "CLUSTER_KEY", "node2", "10.0.0.2:7000", "openssl rand -hex 32", "INSECURE=1",
        ] {
            #expect(line.contains(word), "\(line)")
        }
        #expect(!line.contains("\n"))
        #expect(try read(remote.merging(["INSECURE": "1"]) { $1 }).keySource == .none)
        #expect(
            refusal(remote.merging(["INSECURE": "yes"]) { $1 }) == "INSECURE=yes: expected 1 or 0")
        let keyed = try read(remote.merging(["ENCRYPTION_KEY": Self.key]) { $1 })
        #expect(keyed.keySource == .clients)
        #expect(keyed.key == EncryptionKey(bytes: [UInt8](repeating: 0xAB, count: 32)))
        #expect(try read(["PEERS": Self.three]).keySource == .none)
        // Image clients and members can use different keys.
        let other = String(repeating: "cd", count: 32)
        let separateKeys = try read(
            remote.merging(["ENCRYPTION_KEY": Self.key, "CLUSTER_KEY": other]) { $1 })
        #expect(separateKeys.keySource == .cluster)
        #expect(try separateKeys.key == EncryptionKey(hex: other))
        #expect(try separateKeys.clientKey == EncryptionKey(hex: Self.key))
        #expect(refusal(["TLS_CERT": "a.pem"]).contains("TLS_KEY"))
        // The error never shows a mistyped key.
        let broken = refusal(["ENCRYPTION_KEY": String(Self.key.dropLast()) + "g"])
        #expect(broken.contains("64 hexadecimal digits"))
        #expect(!broken.contains("abab"))
    }

    @Test(
        "the error for a bad value is one line with the variable, the value and what is expected",
        arguments: [
            ("NODE_ID", "first", "a number"),
            ("NODE_ID", "0", "a number"),
            ("NODE_ID", "-", "a number"),
            ("PEERS", "127.0.0.1:7001", "1=host:port"),
            ("PEERS", "1=127.0.0.1", "1=host:port"),
            ("PEERS", "1=127.0.0.1:70000", "1=host:port"),
            ("PEERS", "1=a:1,1=b:2", "two members"),
            ("ALL_NODES", "https://127.0.0.1:8001", "http://host:port"),
            ("ALL_NODES", "http://127.0.0.1", "port"),
            ("PEER_NODES", "http://127.0.0.1:9092", "node2:http://host:port"),
            ("PEER_NODES", "node2:http://127.0.0.1:9092,http://10.0.0.1:9092", "say which member"),
            ("WEBSOCKET_PORT", "eighty", "a port from 1 to 65535"),
            ("XMLRPC_PORT", "70000", "a port from 1 to 65535"),
            ("PORT", "0", "a port from 1 to 65535"),
            ("BIND", "http://x", "address or address:port"),
            ("RAFT_HEARTBEAT_MS", "fast", "milliseconds"),
            ("RAFT_HEARTBEAT_MS", "5", "milliseconds from 10"),
            ("RAFT_ELECTION_MS", "800-400", "400-800"),
            ("RAFT_ELECTION_MS", "100-150", "at least twice RAFT_HEARTBEAT_MS"),
            ("STATE_LIMIT", "lots", "512M or 2G"),
            ("STATE_LIMIT", "1K", "512M or 2G"),
            ("INACTIVITY_TIMEOUT", "-1", "expected seconds from 0"),
            ("HISTORY_BYTES", "1K", "0, or a size of at least 64K"),
            ("HISTORY_COUNT", "-1", "messages from 0"),
            ("RATE_LIMIT", "fast", "requests a second from 0"),
            ("CLEANUP_INTERVAL", "0", "expected seconds from 1"),
            ("LOG_LEVEL", "loud", "debug, info, warning or error"),
            ("LOG_FORMAT", "xml", "text or json"),
            ("WEBSOCKET_DEFLATE", "yes", "on or off"),
            ("CONFIG_FILE", "/nowhere/config.json", "cannot be read"),
            ("FEDERATION_PEERS", "http://host:9090", "node2:http://host:port"),
            ("FEDERATION_PEERS", "node2:ftp://host:9090", "node2:http://host:port"),
            ("FEDERATION_PEERS", "node2:http://host:port", "node2:http://host:port"),
            ("FEDERATION_PEERS", "node1:http://host:9090", "this cluster itself"),
            ("FEDERATION_ID", "two words", "expected a name"),
            ("HEARTBEAT_INTERVAL", "0", "expected seconds from 0.05 to 3600"),
            ("HEARTBEAT_TIMEOUT", "soon", "expected seconds from 0.05 to 60"),
            ("XMLRPC_ADDRESS", "host:9090", "expected http://host:port"),
        ])
    func badValues(variable: String, value: String, expected: String) {
        let line = refusal([variable: value])
        #expect(line.hasPrefix(variable), "\(line)")
        #expect(line.contains(expected), "\(line)")
        #expect(!line.contains("\n"))
        // The error shows the election timeout bounds as separate numbers.
        let shown =
            value.contains("-") && expected.hasPrefix("at least")
            ? String(value.split(separator: "-")[0]) : value
        #expect(line.contains(shown), "\(line)")
    }

    @Test("federation peers are parsed, and a repeated name has several addresses")
    func federation() throws {
        let settings = try read([
            "NODE_ID": "4", "HEARTBEAT_INTERVAL": "0.5", "XMLRPC_HOST": "127.0.0.1",
            "XMLRPC_PORT": "9094",
            "FEDERATION_PEERS":
                "node3:http://c:9090,node2:http://a:9090/RPC2, node2:http://[::1]:9091",
        ]).federation
        func address(_ text: String) throws -> RPCAddress { try #require(RPCAddress(text)) }
        var expected = FederationSettings(name: ClusterName("node4"))
        expected.peers = [
            FederationPeer(
                name: ClusterName("node2"),
                addresses: [try address("http://a:9090/RPC2"), try address("http://[::1]:9091")]),
            FederationPeer(
                name: ClusterName("node3"), addresses: [try address("http://c:9090")]),
        ]
        expected.heartbeatInterval = .milliseconds(500)
        expected.address = "http://127.0.0.1:9094"
        #expect(settings == expected)
        #expect(try read(["XMLRPC_ADDRESS": "http://me"]).federation.address == "http://me:80")
        #expect(try read(["XMLRPC_ADDRESS": "https://me"]).federation.address == "https://me:443")
        #expect(try read(["PORT": "8000"]).federation.address == nil)
        let anywhere = try read(["XMLRPC_PORT": "9090"]).federation.address
        #expect(anywhere?.hasPrefix("http://") == true && anywhere?.contains("0.0.0.0") == false)
    }

    @Test("a cluster of several members needs FEDERATION_ID to be federated")
    func federationName() throws {
        var environment = ["PEERS": Self.three, "FEDERATION_PEERS": "other:http://host:9090"]
        #expect(refusal(environment).contains("3 members: give all of them the same FEDERATION_ID"))
        environment["FEDERATION_ID"] = "ours"
        #expect(try read(environment).federation.name == ClusterName("ours"))
        #expect(try read(["PEERS": Self.three]).federation.name == ClusterName("node1"))
    }

    @Test("the error names an unusable configuration file")
    func badFiles() {
        for content in ["", "{", "[]", "{\"peers\": [{\"id\": 1}]}", "{\"peers\": [1]}"] {
            withFile(content) { path in
                let line = refusal(["CONFIG_FILE": path])
                #expect(line.hasPrefix("CONFIG_FILE=\(path): "), "\(content): \(line)")
                #expect(!line.contains("\n"))
            }
        }
    }

    @Test("unknown arguments and missing values are refused")
    func badArguments() {
        #expect(refusal([:], ["--colour", "red"]).contains("--colour"))
        #expect(refusal([:], ["up"]).contains("up"))
        #expect(refusal([:], ["--port"]) == "--port needs a value: port")
    }
}
