import Glibc
import LiveCodecs
import LiveLoop
import LiveRoutes
import LiveServer
import Protocols

/// The checks of `parley doctor --here`: whether a node could run on this machine.
struct HostDiagnostics {
    let report: DoctorCommand.Report

    func run(flags: [String], _ variables: [String: String]) {
        let settings: NodeSettings
        do {
            settings = try NodeSettings(arguments: flags, environment: variables)
        } catch {
            report.bad("\(error)", "parley-node --help lists all settings.")
            return
        }
        let names = settings.members.map { "\($0.id)" }.joined(separator: ", ")
        report.ok("the settings are for \(settings.node); the members are \(names)")
        do {
            if let expiry = try settings.loadCertificate()?.expiry {
                report.ok("the certificate matches its key")
                if expiry.isNear { report.warnAboutCertificate(of: "\(settings.node)", expiry) }
                if !expiry.isPast { checkChain(settings, variables) }
            }
        } catch {
            report.bad(
                "\(error)",
                "Run this check as the node's user, who must be able to read both files.")
        }
        let endpoints = [settings.webSocket, settings.http, settings.xmlRPC, settings.tcp]
        if settings.access != .closed, !settings.servesOnlyLoopback,
            endpoints.contains(where: { $0?.isLoopback == false })
        {
            report.warnAboutOpenAccess(to: "\(settings.node)")
        }
        checkProviders(settings)
        checkPorts(settings)
        checkMembers(settings)
        checkDisk(settings.dataDirectory)
        checkSystem()
    }

    /// Only if the settings say which CA the clients trust, as those of a bundle do.
    private func checkChain(_ settings: NodeSettings, _ variables: [String: String]) {
        guard let (file, key) = settings.certificate, let path = variables["PARLEY_CA"],
            let authorities = try? Certificate.all(in: path),
            let identity = try? ServerIdentity(
                key: PrivateKey(file: key), chain: Certificate.all(in: file), from: file)
        else { return }
        let own = settings.members.first { $0.id == settings.node }?.endpoint.host
        let hosts = ClusterLocator.listed(in: variables["PARLEY_HTTP_NODES"]).map(\.endpoint.host)
            .filter { $0 == own }.compactMap { try? HostName($0) }
        if let cause = identity.problem(for: hosts, trusting: authorities, isStrict: true) {
            report.bad(
                "strict clients reject the certificate of \(settings.node): \(cause)",
                DoctorCommand.Report.replacement)
        }
    }

    private func checkProviders(_ settings: NodeSettings) {
        for provider in settings.providers {
            let name = provider.issuer.name
            let failures = provider.refresh()
            for failure in failures {
                report.warn(
                    "the keys of \(name) cannot be loaded: \(failure)",
                    "The node still starts, but answers these tokens with 503 until it has the keys."
                )
            }
            for skipped in provider.skippedKeys { report.warn("\(name): \(skipped)", "") }
            for warning in provider.issuer.ruleWarnings { report.warn("\(name): \(warning)", "") }
            let count = provider.issuer.keyCount
            if failures.isEmpty { report.ok("\(name) has \(count) key\(count == 1 ? "" : "s")") }
        }
    }

    private func checkPorts(_ settings: NodeSettings) {
        let ports = [
            ("WebSocket", settings.webSocket), ("HTTP", settings.http),
            ("XML-RPC", settings.xmlRPC), ("members", settings.tcp),
        ]
        for case (let name, let endpoint?) in ports {
            guard
                (try? HTTPClient(endpoint.connectable).checkConnection(within: .seconds(1))) != nil
            else {
                report.ok("port \(endpoint.port) for \(name) is free")
                continue
            }
            report.warn(
                "port \(endpoint.port) for \(name) is in use",
                "Unless it is this node, ss -ltnp 'sport = :\(endpoint.port)' shows the process."
            )
        }
    }

    private func checkMembers(_ settings: NodeSettings) {
        for member in settings.members where member.id != settings.node {
            do {
                try HTTPClient(member.endpoint).checkConnection(within: .seconds(2))
                report.ok("\(member.id) can be reached at \(member.endpoint)")
            } catch {
                report.warn(
                    "\(member.id) cannot be reached at \(member.endpoint): "
                        + ((error as? HTTPClient.Failure)?.reason ?? "\(error)"),
                    "If refused, it is not running yet or PEERS has the wrong port. On a timeout, open the port in the "
                        + "firewall.")
            }
        }
        guard settings.members.count > 1 else { return }
        switch settings.keySource {
        case .cluster: report.ok("the members share a CLUSTER_KEY")
        case .clients:
            report.warn(
                "there is no CLUSTER_KEY, and clients know ENCRYPTION_KEY",
                "Generate one with openssl rand -hex 32 and set it on all nodes.")
        case .none:
            report.warn(
                "the links between members are not encrypted",
                "Generate a CLUSTER_KEY with openssl rand -hex 32 and set it on all nodes.")
        }
    }

    // MARK: The disk

    private func checkDisk(_ path: String) {
        // The node creates the directory itself, so check its nearest existing ancestor.
        var directory = path
        while access(directory, F_OK) != 0, let slash = directory.lastIndex(of: "/"),
            slash > directory.startIndex
        { directory = String(directory[..<slash]) }
        if access(directory, F_OK) != 0 { directory = path.hasPrefix("/") ? "/" : "." }
        guard access(directory, W_OK | X_OK) == 0 else {
            report.bad(
                "\(directory) cannot be written: \(String(cString: strerror(errno)))",
                "Make it writable for the node's user, or set DATA_DIR.")
            return
        }
        var fileSystem = statvfs()
        if statvfs(directory, &fileSystem) == 0 {
            let free = (UInt64(fileSystem.f_bavail) * UInt64(fileSystem.f_frsize)) >> 20
            if free < 2_048 {
                report.warn(
                    "\(directory) has \(free) MB left",
                    "The state can use about a third of that; then writes are refused.")
            } else {
                report.ok("\(directory) has \(free >> 10) GB left")
            }
        }
        guard let time = syncLatency(in: directory) else { return }
        let text = "\(Double(time.nanoseconds / 100_000) / 10) ms"
        if time > .milliseconds(20) {
            report.warn(
                "the disk that holds \(directory) takes \(text) per write",
                "Every acknowledged write waits this long: use a local SSD.")
        } else {
            report.ok("the disk that holds \(directory) takes \(text) per write")
        }
    }

    /// The median time to write and sync 4 KiB.
    private func syncLatency(in directory: String) -> Interval? {
        let path = "\(directory)/.parley-doctor-\(getpid())"
        let file = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0o600)
        guard file >= 0 else { return nil }
        defer {
            close(file)
            unlink(path)
        }
        let block = [UInt8](repeating: 1, count: 4_096)
        var times: [Interval] = []
        for _ in 0..<21 {
            let start = NodeClient.now
            guard write(file, block, block.count) == block.count, fdatasync(file) == 0 else {
                return nil
            }
            times.append(NodeClient.now - start)
        }
        return times.sorted()[times.count / 2]
    }

    // MARK: The system

    private func checkSystem() {
        var limit = rlimit()
        getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        if limit.rlim_max < 10_000 {
            report.warn(
                "the limit on open files is only \(limit.rlim_max)",
                "Each client needs a file descriptor: raise ulimit -n.")
        }
    }
}
