import Glibc

/// The checks of `parley doctor`: queries the nodes and diagnoses their responses.
struct ClusterDiagnostics {
    private struct Node {
        let address: String
        let report: NodeReport
        /// How far its clock is ahead of this machine's, in milliseconds.
        let clockOffset: Int64
        /// True if anyone who can reach the node can read and change everything.
        let isOpenToOthers: Bool

        var name: String { report.name ?? address }
        var members: [String] { report.names("members") }
        var connected: [String] { report.names("connected") }
        var cluster: String { report.cluster ?? "" }
        var newest: Int64 { report.number("newest_version") ?? 0 }
        var applied: Int64 { report.number("applied_index") ?? 0 }
        /// The number of committed entries that the node has not applied.
        var applyLag: Int64 { (report.number("commit_index") ?? 0) - applied }
    }

    let report: DoctorCommand.Report
    private var nodes: [Node] = []
    private var timeZones = TimeZoneCheck()
    /// By node.
    private var damagedImages: [String: Int64] = [:]
    /// The count and total duration of each node's log syncs since it started.
    private var disks: [(name: String, server: HTTPClient, count: Int64, seconds: Double)] = []

    init(_ report: DoctorCommand.Report) { self.report = report }

    mutating func run(_ survey: MemberSurvey) {
        for answer in survey.answers { checkNode(answer) }
        report.diagnoseConnections(survey)
        guard !nodes.isEmpty else { return }
        checkDisks()
        checkAccess()
        checkClusters()
        checkDuplicates(survey)
        checkQuorum()
        checkLinks()
        checkDifferences()
        checkClocks()
        timeZones.finish(report)
    }

    // MARK: Per-node checks

    private mutating func checkNode(_ answer: MemberSurvey.Answer) {
        let (server, address) = (answer.server, "\(answer.server.address)")
        // With `watch`, a node only logs what it would refuse. Older nodes omit the field.
        let isOpen = ["open", "watch"].contains(answer.report.text("access"))
        let node = Node(
            address: address, report: answer.report, clockOffset: answer.clockOffset,
            isOpenToOthers: isOpen && isReachable(server.endpoint))
        timeZones.add(node.name, answer.response)
        nodes.append(node)
        guard let ready = try? server.request("GET", "/ready", within: .seconds(2)) else {
            return report.warn("could not ask \(node.name) whether it is ready", "Try again.")
        }
        if ready.status == .ok {
            report.ok("\(node.name) at \(address) is ready as \(node.report.role)")
        } else {
            report.bad("\(node.name) at \(address) is not ready", ready.detail)
        }
        let reader = JSONReader()
        guard let metrics = try? server.requestWithToken("GET", "/metrics", within: .seconds(2)),
            (try? reader.parse(metrics.body)) != nil
        else { return report.warn("could not ask \(node.name) for its metrics", "Try again.") }
        let (count, seconds) = syncTotals(reader)
        disks.append((node.name, server, count, seconds))
        checkMetrics(node.name, reader)
        report.checkCertificate(
            of: server, expiry: reader.int64("certificate_expiry_timestamp_seconds") ?? 0)
        // All nodes have the same sources.
        if node.report.role == "leader" { report.warnAboutSources(reader) }
        let damaged = (reader.int64("damaged_blocks") ?? 0) + (reader.int64("damaged_images") ?? 0)
        guard damaged > 0 else { return }
        do {
            let found = try BlockReport(
                server.requestWithToken("GET", "/blocks", within: .seconds(5)))
            found.diagnose(into: report)
            damagedImages[node.name] = found.images.damaged
        } catch {
            report.warn(
                "damaged blocks and images at \(node.name): \(damaged)",
                "It did not say which ones. Try again.")
        }
    }

    /// True if other machines can connect: the address is not loopback, or `/proc/net/tcp` shows
    /// the same port listening on another address.
    private func isReachable(_ endpoint: Endpoint) -> Bool {
        guard endpoint.isLoopback else { return true }
        return ["/proc/net/tcp", "/proc/net/tcp6"].contains { path in
            let lines = String(decoding: Files.contents(of: path) ?? [], as: UTF8.self)
                .split(separator: "\n")
            return lines.contains { line in
                // `0: 0100007F:1F41 00000000:0000 0A ...`: local address, remote address, state (0A
                // is LISTEN).
                let columns = line.split(separator: " ")
                let localAddress = columns.count > 3 ? columns[1].split(separator: ":") : []
                guard localAddress.count == 2, columns[3] == "0A" else { return false }
                let isLocal =
                    localAddress[0].hasSuffix("7F")
                    || localAddress[0] == "00000000000000000000000001000000"
                return !isLocal && UInt16(localAddress[1], radix: 16) == endpoint.port
            }
        }
    }

    private func syncTotals(_ metrics: JSONReader) -> (count: Int64, seconds: Double) {
        (
            metrics.int64("log_sync_seconds", "count") ?? 0,
            metrics.double("log_sync_seconds", "sum") ?? 0
        )
    }

    /// A disk that was fast for weeks may be slow now, so this prefers the syncs of the last two
    /// seconds if there were enough of them.
    private func checkDisks() {
        sleep(2)
        for disk in disks {
            let reader = JSONReader()
            guard
                let metrics = try? disk.server.requestWithToken(
                    "GET", "/metrics", within: .seconds(2)),
                (try? reader.parse(metrics.body)) != nil
            else { continue }
            let later = syncTotals(reader)
            let new = (count: later.count - disk.count, seconds: later.seconds - disk.seconds)
            // A slow disk completes only a few syncs in that time.
            let isEnough = new.count >= 5 || new.count > 0 && new.seconds >= 0.5
            let (count, seconds) = isEnough ? new : later
            if count > 0, seconds / Double(count) > 0.02 {
                report.warn(
                    "\(disk.name)'s disk takes \(Int64(seconds / Double(count) * 1_000)) ms per write",
                    "Every write waits for the second-fastest disk. Use a local SSD.")
            }
        }
    }

    private func checkMetrics(_ name: String, _ metrics: JSONReader) {
        let (size, limit) = (
            metrics.int64("state_bytes") ?? 0, metrics.int64("state_limit_bytes") ?? .max
        )
        if let stored = metrics.int64("state_disk_bytes"), stored > 0 {
            report.ok(
                "\(name) has \(size >> 20) MB of state in memory, and \(stored >> 20) MB on disk")
        }
        // Older nodes lack the metric.
        if metrics.int64("storage_full") == 1 || size >= limit {
            report.bad(
                "the cluster is full: \(name) refuses even small writes of every caller",
                Self.remedies[size >= Reserve.start(limit: Int(limit)) ? "state" : "disk"] ?? "")
        }
        let exhausted = checkPools(name, metrics)
        if size > limit / 5 * 4, !exhausted.contains("state") {
            report.warn(
                "the state uses \(size >> 20) MB of the \(limit >> 20) MB that \(name) allows",
                "Writes are refused at the limit: delete data, or raise STATE_LIMIT on all nodes."
            )
        }
        if metrics.int64("certificate_expiring") == 1,
            let time = metrics.int64("certificate_expiry_timestamp_seconds")
        {
            report.warnAboutCertificate(of: name, CertificateExpiry(time: Int(time)))
        }
        report.warnAboutRefusals(at: name, metrics)
        if metrics.int64("connections_refused_total") ?? 0 > 0 {
            report.warn(
                "\(name) has refused clients",
                "The limit on open files is too low: raise ulimit -n.")
        }
    }

    /// Warns of the shared resources that are nearly exhausted, and returns their names.
    private func checkPools(_ node: String, _ metrics: JSONReader) -> [String] {
        var exhausted: [String] = []
        metrics.forEach("pools") {
            guard metrics.bool("nearly_exhausted") == true, let pool = metrics.string("name"),
                let used = metrics.double("used"), let limit = metrics.double("limit"), limit > 0
            else { return true }
            exhausted.append(pool)
            let caller = metrics.string("caller")
            var remedy = Self.remedies[pool] ?? ""
            // Operators must not lock themselves out.
            if let caller, !["parley", "parley/\(ClientToken.operatorName)"].contains(caller) {
                remedy += " To block that caller, run: "
                remedy += report.command("parley access revoke \(caller.shellQuoted)")
            }
            report.warn(
                "the pool \(pool) is \(Int(min(used / limit, 1) * 100)) % full at \(node)"
                    + (caller.map { "; \($0) holds the most" } ?? ""),
                remedy)
            return true
        }
        return exhausted
    }

    private static let remedies = [
        "state": "Delete data, or raise STATE_LIMIT on all nodes.",
        "disk":
            "The log and the next snapshot need space too. Free space on the disk of DATA_DIR, "
            + "enlarge it, or delete data or images. Writes resume by themselves.",
        "idempotency_keys": "Keys expire after ten minutes. The current libraries need only a few.",
        "waiting_requests": "Reduce the number of waiting requests, or spread them over the nodes.",
        "client_memory": "Find the clients that do not read, or raise CLIENT_MEMORY.",
        "connections": "Set CALLER_CONNECTIONS, or raise ulimit -n.",
        "image_quota": "Delete images or unfinished uploads, or raise IMAGE_QUOTA on all nodes.",
        "rooms": "Delete rooms, or raise ROOM_LIMIT on all nodes.",
    ]

    // MARK: Cluster-wide checks

    private func checkAccess() {
        let open = nodes.filter(\.isOpenToOthers).map(\.name).joined(separator: ", ")
        if !open.isEmpty { report.warnAboutOpenAccess(to: open) }
    }

    /// The later checks leave out the nodes of a second cluster that does not serve.
    private mutating func checkClusters() {
        let reports = nodes.map(\.report)
        for node in nodes where node.report.isForeign(among: reports) {
            report.bad(
                "\(node.name) at \(node.address) belongs to another cluster",
                "If it was restored by mistake, start it with an empty data directory, and admit it when it asks to join."
            )
        }
        nodes.removeAll { $0.report.isForeign(among: reports) }
    }

    private func checkDuplicates(_ survey: MemberSurvey) {
        let findings = survey.answers.flatMap { JSONObject($0.response.body).objects("duplicates") }
            .map { found in
                let hosts = [found.cell("linked"), found.cell("refused")].sorted()
                return "\(found.cell("node")) runs twice, on \(hosts[0]) and \(hosts[1])"
            }
        for finding in Set(findings).sorted() {
            report.bad(
                finding, "Shut the copy down for good, and do not restart either one before that.")
        }
    }

    private func checkQuorum() {
        // The node with the highest applied index has the most recent membership.
        guard let mostRecent = nodes.max(by: { $0.applied < $1.applied }) else { return }
        let members = mostRecent.members
        let reachable = members.filter { name in
            nodes.contains { $0.name == name || $0.connected.contains(name) }
        }
        let absent = members.filter { !reachable.contains($0) }
        let unreachable = absent.joined(separator: ", ")
        let majority = members.count / 2 + 1
        if reachable.count < majority {
            report.bad(
                "\(reachable.count) of \(members.count) members are up: writes are unavailable",
                "Start \(unreachable). If their data is lost for good, make a new cluster from \(mostRecent.name)'s directory "
                    + "with parley restore. docs/Cluster.md has the commands, under 'Go on from the only survivor'."
            )
        } else if reachable.count < members.count {
            report.warn(
                "\(reachable.count) of \(members.count) members are up"
                    + (reachable.count == majority
                        ? ": one more failure would make writes unavailable" : ""),
                "Start \(unreachable) or, if it is permanently lost, run: "
                    + absent.map { report.command("parley cluster remove \($0)") }.joined(
                        separator: " && ")
            )
        } else if members.count == 1 {
            report.warn(
                "the cluster has one member", "Its disk is the only copy: add two more nodes.")
        } else {
            report.ok("all \(members.count) members are up")
        }
        // Damaged images have findings of their own.
        for (name, count) in mostRecent.report.missingImages where count > damagedImages[name] ?? 0
        {
            report.warn(
                "images missing at \(name): \(count - (damagedImages[name] ?? 0))",
                "It asks its peers for them while it runs. Do not replace another disk until it has them."
            )
        }
        for name in mostRecent.report.names("retiring") {
            report.warn(
                "\(name) is being removed, and data may still depend on it",
                "Keep its disk until this succeeds: "
                    + report.command("parley cluster remove \(name)"))
        }
        for name in mostRecent.report.names("newcomers") {
            report.warn(
                "\(name) asks to join",
                NodeID(name: name).map { report.command($0.joinCommand) } ?? "")
        }
    }

    private func checkLinks() {
        for node in nodes {
            for other in nodes
            where other.name != node.name && node.members.contains(other.name)
                && !node.connected.contains(other.name) && other.cluster == node.cluster
            {
                report.bad(
                    "\(node.name) cannot reach \(other.name)",
                    "\(node.name)'s log gives the reason after 'link down': a different CLUSTER_KEY, a wrong address in "
                        + "PEERS, or a firewall that blocks port 7000.")
            }
        }
    }

    private func checkClocks() {
        let offsets = nodes.map(\.clockOffset).sorted()
        // Of two in the middle, the one that is closer to this machine's counts.
        let (lower, upper) = (offsets[(offsets.count - 1) / 2], offsets[offsets.count / 2])
        let median = abs(lower) < abs(upper) ? lower : upper
        for node in nodes where abs(node.clockOffset - median) > 1_000 {
            report.warnAboutClock(of: node.name, node.clockOffset - median, "the other nodes")
        }
        if abs(median) > Access.leeway.milliseconds {
            report.warnAboutClock(of: "this machine", -median, "the cluster")
        }
    }

    private func checkDifferences() {
        let clusters = Set(nodes.map(\.cluster).filter { !$0.isEmpty })
        if clusters.count > 1 {
            report.bad(
                "these nodes belong to \(clusters.count) clusters",
                "They were started separately. Keep one cluster, and restart the other nodes with empty data directories and "
                    + "the PEERS of its nodes.")
        }
        let leaders = Set(nodes.compactMap(\.report.leader)).sorted()
        if leaders.count > 1, clusters.count < 2 {
            report.warn(
                "the nodes disagree about the leader: \(leaders.joined(separator: ", "))",
                "This is normal for a second after an election. If it persists, check the links.")
        }
        let clusterVersion = nodes.compactMap { $0.report.number("cluster_version") }.max() ?? 0
        if let oldest = nodes.map(\.newest).min(),
            let newest = nodes.map(\.newest).max(), oldest < newest, clusterVersion > 0
        {
            let old = nodes.filter { $0.newest < newest }.map(\.name).joined(separator: ", ")
            report.warn(
                "\(old) runs an older version",
                "New features are enabled once all nodes have been upgraded.")
        }
        for node in nodes where node.applyLag > 10_000 {
            report.warn(
                "\(node.name) is \(node.applyLag) entries behind",
                "It should catch up by itself; if it does not, its disk or CPU is too slow.")
        }
    }
}
