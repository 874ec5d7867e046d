import Glibc
import LiveNet
import Protocols

/// The checks of `parley doctor --here`: whether a node could run on this machine.
struct MachineCheckup {
    let report: DoctorCommand.Report

    func look(flags: [String], _ variables: [String: String]) {
        let settings: NodeSettings
        do {
            settings = try NodeSettings(arguments: flags, environment: variables)
        } catch {
            report.bad("\(error)", "parley-node --help lists all settings.")
            return
        }
        let names = settings.members.map { "\($0.id)" }.joined(separator: ", ")
        report.ok("the settings are those of \(settings.node); the members are \(names)")
        do {
            if try settings.loadCertificate() != nil { report.ok("the certificate fits its key") }
        } catch {
            report.bad(
                "\(error)",
                "Look as the user that runs the node: it must be able to read both files.")
        }
        let places = [settings.webSocket, settings.http, settings.xmlRPC, settings.tcp]
        if settings.access != .closed, places.contains(where: { $0?.isLoopback == false }) {
            report.warnOfAccess(to: "\(settings.node)")
        }
        lookAtProviders(settings)
        lookAtPorts(settings)
        lookAtMembers(settings)
        lookAtDisk(settings.dataDirectory)
        lookAtSystem()
    }

    private func lookAtProviders(_ settings: NodeSettings) {
        for provider in settings.providers {
            let name = provider.issuer.name
            let failures = provider.refresh()
            for failure in failures {
                report.warn(
                    "the keys of \(name) cannot be loaded: \(failure)",
                    "A node starts nevertheless, and answers these tokens with 503 until it has the keys."
                )
            }
            for skipped in provider.skippedKeys { report.warn("\(name): \(skipped)", "") }
            let count = provider.issuer.keyCount
            if failures.isEmpty { report.ok("\(name) has \(count) key\(count == 1 ? "" : "s")") }
        }
    }

    private func lookAtPorts(_ settings: NodeSettings) {
        let ports = [
            ("WebSocket", settings.webSocket), ("HTTP", settings.http),
            ("XML-RPC", settings.xmlRPC), ("members", settings.tcp),
        ]
        for case (let name, let endpoint?) in ports {
            guard (try? HTTPClient(endpoint.fromHere).reach(within: .seconds(1))) != nil else {
                report.ok("port \(endpoint.port) for \(name) is free")
                continue
            }
            report.warn(
                "somebody listens on port \(endpoint.port) for \(name)",
                "If it is not this node itself, ss -ltnp 'sport = :\(endpoint.port)' shows who it is."
            )
        }
    }

    private func lookAtMembers(_ settings: NodeSettings) {
        for member in settings.members where member.id != settings.node {
            do {
                try HTTPClient(member.endpoint).reach(within: .seconds(2))
                report.ok("\(member.id) can be reached at \(member.endpoint)")
            } catch {
                report.warn(
                    "\(member.id) cannot be reached at \(member.endpoint): "
                        + ((error as? HTTPClient.Failure)?.reason ?? "\(error)"),
                    "Refused: it does not run yet, or PEERS has a wrong port. No answer: open the port in the "
                        + "firewall.")
            }
        }
        guard settings.members.count > 1 else { return }
        switch settings.keySource {
        case .cluster: report.ok("the members share a CLUSTER_KEY")
        case .clients:
            report.warn(
                "there is no CLUSTER_KEY, and clients know ENCRYPTION_KEY",
                "Make one with openssl rand -hex 32, and give it to all nodes.")
        case .none:
            report.warn(
                "the links between members are not encrypted",
                "Make a CLUSTER_KEY with openssl rand -hex 32, and give it to all nodes.")
        }
    }

    // MARK: The disk

    private func lookAtDisk(_ path: String) {
        // The node creates the directory itself, so check its nearest existing ancestor.
        var place = path
        while access(place, F_OK) != 0, let slash = place.lastIndex(of: "/"),
            slash > place.startIndex
        { place = String(place[..<slash]) }
        if access(place, F_OK) != 0 { place = path.hasPrefix("/") ? "/" : "." }
        guard access(place, W_OK | X_OK) == 0 else {
            report.bad(
                "\(place) cannot be written: \(String(cString: strerror(errno)))",
                "Give it to the user that runs the node, or set DATA_DIR.")
            return
        }
        var room = statvfs()
        if statvfs(place, &room) == 0 {
            let free = (UInt64(room.f_bavail) * UInt64(room.f_frsize)) >> 20
            if free < 2_048 {
                report.warn("\(place) has \(free) MB left", "A node ends when its disk is full.")
            } else {
                report.ok("\(place) has \(free >> 10) GB left")
            }
        }
        guard let time = writeTime(in: place) else { return }
        let text = "\(Double(time.nanoseconds / 100_000) / 10) ms"
        if time > .milliseconds(20) {
            report.warn(
                "the disk below \(place) takes \(text) for a write",
                "Every acknowledged write waits for that: use a local SSD.")
        } else {
            report.ok("the disk below \(place) takes \(text) for a write")
        }
    }

    /// The median time to write and sync 4 KiB.
    private func writeTime(in directory: String) -> Interval? {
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

    private func lookAtSystem() {
        var limit = rlimit()
        getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        if limit.rlim_max < 10_000 {
            report.warn(
                "only \(limit.rlim_max) files may be open",
                "Each client takes one: raise ulimit -n.")
        }
    }
}
