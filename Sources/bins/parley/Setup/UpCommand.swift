import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import LiveServer
import ProgramKit
import Protocols
import TerminalClient

/// `parley up`: starts three nodes on the loopback interface.
struct UpCommand {
    static let usage = """
        usage: parley up [options]

        Starts three nodes in the background, unless they are running, and returns when all are
        ready. Their data, logs and key are in .parley, in the current directory. Node N listens
        on 127.0.0.1: HTTP on port 800N, chat on 808N, XML-RPC on 909N and members on 700N.

          --access MODE     open, closed (clients need tokens) or watch (log what closed would
                            refuse). Default: ACCESS, or the mode of the last start, or open;
                            closed instead of that open if ACCESS_ISSUERS is set
          --port-offset N   add N to all ports, for a second cluster in another directory.
                            Default: PORT_OFFSET, or 0
          --timeout TIME    how long to wait for the nodes. Default: UP_SECONDS, or 60s

        The nodes take only these settings from the environment (see parley-node --help):
        \(TextLayout.paragraph(passedSettings.sorted().joined(separator: " "), indent: 2))
        """

    private static let passedSettings = Setting.all.filter(\.isPassedByUp).map(\.variable)

    /// A node's port is this number plus its own.
    private enum Port: Int, CaseIterable {
        case http = 8000
        case chat = 8080
        case xmlRPC = 9090
        case members = 7000
    }

    private let state = LocalNode.stateDirectory
    private let access: String
    private var portOffset: Int
    private var timeout: Interval

    init(_ arguments: inout Arguments) throws {
        let offsets = -Port.members.rawValue...65_532 - Port.xmlRPC.rawValue
        portOffset = try Arguments.number(fromVariable: "PORT_OFFSET", in: offsets) ?? 0
        timeout = .seconds(
            Int64(try Arguments.number(fromVariable: "UP_SECONDS", in: 0...86_400) ?? 60))
        var mode = ClusterLocator.variable("ACCESS")
        while let option = arguments.next() {
            switch option {
            case "--access": mode = try arguments.value(of: option)
            case "--port-offset": portOffset = try arguments.number(of: option, in: offsets)
            case "--timeout": timeout = try arguments.duration(of: option)
            default: throw UsageError.unknown(option)
            }
        }
        // The mode is remembered: a plain `parley up` must not add an open node to a closed cluster.
        let previous = try SetupFiles.words(in: "\(state)/access").first
        let hasIssuers = ClusterLocator.variable("ACCESS_ISSUERS")?.isEmpty == false
        if hasIssuers, mode == nil, previous != "watch" { mode = "closed" }
        access = SettingValue.trimmed(mode ?? previous ?? "open").lowercased()
        guard ["open", "watch", "closed"].contains(access) else {
            throw UsageError("ACCESS must be open, watch or closed, not '\(access)'")
        }
    }

    func run() throws -> Int32 {
        let program = try Self.findNodeProgram()
        try SetupFiles.makeDirectory(state, mode: 0o777)
        let nodes = try LocalNode.lockAll()
        // Check all nodes first, to avoid starting only part of the cluster.
        for node in nodes { try checkCanRun(node) }
        try prepareFiles()
        let key = try SetupFiles.clusterKey(at: "\(state)/key")
        var notes: [String] = []
        var started: [String] = []
        let processes = try nodes.map { node in
            guard let process = node.process else {
                started.append(node.name)
                return try node.start(program, environment: environment(of: node, key: key))
            }
            notes.append(
                "\(node.name) is already running (process \(process.id))"
                    + (process.program == program
                        ? "" : ", from another build: stop it, and run this again"))
            return process
        }
        try waitUntilReady(Array(zip(nodes, processes)))
        writeExampleValues(key: try EncryptionKey(hex: key))
        if !started.isEmpty { notes.append("Started: \(started.joined(separator: " "))") }
        // This command reads ACCESS itself.
        let ignored = Set(Setting.environment.keys).subtracting(Self.passedSettings + ["ACCESS"])
        if !started.isEmpty, !ignored.isEmpty {
            notes.append("Not passed on to the nodes: \(ignored.sorted().joined(separator: " "))")
        }
        Output.line(([notes.joined(separator: "\n")] + hints).joined(separator: "\n\n"))
        return 0
    }

    // MARK: Starting

    private static func findNodeProgram() throws -> String {
        // In a checkout, the two programs may be links into different builds.
        let beside = [
            SetupFiles.parent(of: CommandLine.arguments[0]), try Subprocess.programDirectory(),
        ]
        let path = (ClusterLocator.variable("PATH") ?? "").split(separator: ":").map(String.init)
        let candidates = (beside.compactMap { $0 } + path).map { $0 + "/parley-node" }
        guard let program = candidates.first(where: SetupFiles.exists) else {
            throw SetupError("there is no program \(candidates[0]), and no parley-node on the PATH")
        }
        return try SetupFiles.resolved(program)
    }

    private func checkCanRun(_ node: LocalNode) throws {
        if let process = node.process {
            guard process.variable("DATA_DIR") == node.dataDirectory else {
                throw SetupError(
                    "this directory has moved since \(node.name) started: run parley down first")
            }
            let offset =
                (Int(process.variable("PORT") ?? "") ?? 0) - Port.http.rawValue - node.number
            guard offset == portOffset else {
                throw SetupError(
                    "\(node.name) runs on other ports: use --port-offset \(offset) or PORT_OFFSET=\(offset), or run parley down first"
                )
            }
            let mode = process.variable("ACCESS") ?? "open"
            guard mode != access else { return }
            throw SetupError(
                "\(node.name) runs with ACCESS=\(mode): stop the nodes first, with parley down")
        }
        // A node that was just killed keeps its ports for a moment.
        let deadline = NodeClient.now + .seconds(2)
        // Another process on a node's port could even answer the readiness check.
        for address in Port.allCases.map({ endpoint($0, node.number) }) {
            while (try? HTTPClient(address).checkConnection(within: .seconds(1))) != nil {
                guard NodeClient.now < deadline else {
                    throw SetupError(
                        "port \(address.port) is in use by another process, perhaps a node of another directory "
                            + "(ss -ltnp 'sport = :\(address.port)' shows which); stop it, or move all ports with "
                            + "PORT_OFFSET=\(portOffset + 100)")
                }
                usleep(200_000)
            }
        }
    }

    private func prepareFiles() throws {
        try SetupFiles.write("*\n", to: "\(state)/.gitignore", mode: 0o666)
        try SetupFiles.write(access + "\n", to: "\(state)/access", mode: 0o666)

        let tls = "\(state)/tls"
        if ["ca.crt", "node.key"].allSatisfy({ SetupFiles.exists("\(tls)/\($0)") }),
            (try? Certificate.all(in: "\(tls)/node.crt"))?.first?.expires(withinDays: 7) == false
        {
            return
        }
        // The authority signs one certificate, and its key is never stored.
        let authority = try CertificateAuthority(key: PrivateKey())
        let identity = try authority.issue(
            to: "local nodes", hosts: [HostName("localhost"), HostName("127.0.0.1")],
            key: PrivateKey())
        try SetupFiles.makeDirectory(tls)
        unlink("\(tls)/node.crt")
        try SetupFiles.write(authority.chain[0].pem, to: "\(tls)/ca.crt")
        try SetupFiles.write(identity.key.pem, to: "\(tls)/node.key")
        try SetupFiles.write(identity.chainPEM, to: "\(tls)/node.crt")
    }

    private func environment(of node: LocalNode, key: String) throws -> [String: [UInt8]] {
        let tls = try SetupFiles.resolved("\(state)/tls")
        var variables = [
            "NODE_ID": "\(node.number)", "DATA_DIR": node.dataDirectory, "LOG_FILE": node.logFile,
            "PEERS": (1...3).map { "\($0)=\(endpoint(.members, $0))" }.joined(separator: ","),
            "ACCESS": access, "CLUSTER_KEY": key, "TLS_CERT": "\(tls)/node.crt",
            "TLS_KEY": "\(tls)/node.key",
            // Benchmarks send requests as fast as they can.
            "RATE_LIMIT": "0",
        ]
        variables["BIND"] = "127.0.0.1"
        for (name, port) in ["PORT": Port.http, "WEBSOCKET_PORT": .chat, "XMLRPC_PORT": .xmlRPC] {
            variables[name] = "\(endpoint(port, node.number).port)"
        }
        // Release 1.3.0 made this file, and its nodes delete history without these settings.
        if SetupFiles.exists("\(state)/unlimited") {
            for name in ["HISTORY_COUNT", "HISTORY_BYTES", "ROOM_LIMIT"] { variables[name] = "0" }
        }
        let passed =
            Self.passedSettings + ["PATH", "HOME", "USER", "LANG", "TZ", "LD_LIBRARY_PATH"]
        let inherited = Subprocess.environment.filter {
            passed.contains($0.key) || $0.key.hasPrefix("LC_")
        }
        return variables.mapValues { Array($0.utf8) }.merging(inherited) { $1 }
    }

    private func waitUntilReady(_ nodes: [(node: LocalNode, process: NodeProcess)]) throws {
        let start = NodeClient.now
        for (node, _) in nodes {
            let client = HTTPClient(endpoint(.http, node.number))
            var reported = ""
            while true {
                // The first node may be waiting for one that has failed.
                if let failed = nodes.first(where: \.process.hasExited) {
                    throw failed.node.failure("has exited")
                }
                let response = try? client.request("GET", "/ready", within: .seconds(2))
                if response?.status == .ok { break }
                let reason = response.map { " (\($0.detail))" } ?? ""
                let elapsed = NodeClient.now - start
                if elapsed > timeout {
                    throw node.failure("is not ready after \(timeout.text)\(reason)")
                }
                // A node may be waiting for an operator, for example after losing its disk.
                if elapsed > .seconds(5), reason != reported {
                    Output.error("\(node.name) is not ready yet\(reason)")
                    reported = reason
                }
                usleep(50_000)
            }
        }
    }

    /// The guides begin by reading these from the cache.
    private func writeExampleValues(key: EncryptionKey) {
        var headers: HTTPFields = ["If-None-Match": "*", "Content-Type": "application/json"]
        if access != "open" {
            let token = AccessKeys.token(
                issuer: "parley", user: "parley-up", write: [Scope("cache*:item:")!], issued: .now,
                expires: WallTime(milliseconds: WallTime.now.milliseconds + 300_000), cluster: key)
            headers.append("Authorization", "Bearer \(token)")
        }
        for number in [123, 456] {
            _ = try? HTTPClient(endpoint(.http, 1)).request(
                "POST", "/cache/item:\(number)", headers,
                Array("{\"data\": \"Item \(number)\"}".utf8),
                within: .seconds(5))
        }
    }

    private func endpoint(_ port: Port, _ node: Int) -> Endpoint {
        Endpoint(host: "127.0.0.1", port: UInt16(port.rawValue + portOffset + node))
    }

    // MARK: Output

    /// The paragraphs that say what to try next.
    private var hints: [String] {
        let parley = CommandLine.arguments[0].shellQuoted
        let up = "\(parley) up" + (portOffset == 0 ? "" : " --port-offset \(portOffset)")
        let nodes = (1...3).map { "\(endpoint(.http, $0))" }.joined(separator: ",")
        let isDefault = portOffset == 0 && NodeClient.environmentNodes == nil
        let chat = "\(parley) chat" + (isDefault ? "" : " --node \(nodes)")
        let header = access == "closed" ? " -H \"Authorization: Bearer $PARLEY_ACCESS\"" : ""
        var hints = [
            "Three nodes are ready. The console: http://localhost:\(endpoint(.http, 1).port)"
        ]
        if access == "watch" {
            hints.append("  The nodes log the callers that --access closed would refuse.")
        }
        if access == "closed" {
            hints.append(
                """
                  The nodes require tokens, until you stop them and run: \(up) --access open
                  In this directory, parley signs its own tokens. For curl, the libraries and the console:
                    export PARLEY_ACCESS=$(\(parley) access token --user ann --write '*' --for 12h)
                    echo $PARLEY_ACCESS    # paste it into the console
                """)
        }
        if !isDefault {
            hints.append(
                "  For parley and the client libraries:\n    export PARLEY_HTTP_NODES=\(nodes)")
        }
        return hints + [
            """
              To chat, run one line in each of two terminals:
                \(chat) --user ann --room tea --create
                \(chat) --user ben --room tea --create

              Locks, queues and the cache, at any node:
                curl\(header) http://\(endpoint(.http, 1))/cache/item:123

              Find the leader, kill a node while the others keep serving, and restart it:
                \(parley) status
                kill -9 $(cat .parley/node1/pid)
                \(up)

              The logs are .parley/node*/log. To stop the nodes: \(parley) down
            """
        ]
    }
}
