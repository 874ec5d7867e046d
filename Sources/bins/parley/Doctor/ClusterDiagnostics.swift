import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// The checks of `parley doctor`: shows the nodes' findings, and adds what needs a view from outside.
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
    }

    let report: DoctorCommand.Report
    private var nodes: [Node] = []
    private var timeZones = TimeZoneCheck()

    init(_ report: DoctorCommand.Report) { self.report = report }

    mutating func run(_ survey: MemberSurvey) {
        let reports = survey.answers.map(\.report)
        for answer in survey.answers {
            checkNode(answer)
            // Nobody reaches a node of another cluster, which has a line of its own.
            let peers = reports.filter { $0.cluster == answer.report.cluster }
            report.showFindings(of: answer, running: peers.compactMap(\.name))
        }
        report.diagnoseConnections(survey)
        guard !nodes.isEmpty else { return }
        checkAccess()
        checkClusters()
        checkQuorum()
        checkDifferences()
        checkClocks()
        timeZones.finish(report)
    }

    // MARK: Per-node checks

    private mutating func checkNode(_ answer: MemberSurvey.Answer) {
        let server = answer.server
        let address = "\(answer.server.address)"
        // With `watch`, a node only logs what it would refuse.
        let isOpen = ["open", "watch"].contains(answer.report.text("access"))
        let node = Node(
            address: address, report: answer.report, clockOffset: answer.clockOffset,
            isOpenToOthers: isOpen && !answer.report.isLoopbackOnly && isReachable(server.endpoint))
        timeZones.add(node.name, answer.response)
        nodes.append(node)
        if node.report.isReady {
            report.ok("\(node.name) at \(address) is ready as \(node.report.role)")
        }
        let reader = JSONReader()
        guard let metrics = try? server.requestWithToken("GET", "/metrics", within: .seconds(2)),
            (try? reader.parse(metrics.body)) != nil
        else { return report.warn("could not ask \(node.name) for its metrics", "Try again.") }
        if let stored = reader.int64("state_disk_bytes"), stored > 0 {
            let size = (reader.int64("state_bytes") ?? 0) + (reader.int64("evictable_bytes") ?? 0)
            report.ok(
                "\(node.name) has \(size >> 20) MB of state in memory, and \(stored >> 20) MB on disk"
            )
        }
        report.checkCertificate(
            of: server, expiry: reader.int64("certificate_expiry_timestamp_seconds") ?? 0)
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

    // MARK: Cluster-wide checks

    private func checkAccess() {
        let open = nodes.filter(\.isOpenToOthers).map(\.name).joined(separator: ", ")
        if !open.isEmpty { report.warnAboutOpenAccess(to: open) }
        // The nodes notice this themselves only once the cluster version has the record.
        let closed = nodes.filter { $0.report.text("access") == "closed" }.map(\.name)
        let others = nodes.filter { ["open", "watch"].contains($0.report.text("access")) }
        guard !closed.isEmpty, !others.isEmpty else { return }
        report.warn(
            "the nodes disagree about ACCESS: closed on \(closed.joined(separator: ", ")), but not on "
                + others.map(\.name).joined(separator: ", "), "Give all nodes the same ACCESS.")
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
            report.add(
                .bad,
                "\(reachable.count) of \(members.count) members are up: writes are unavailable",
                "Start \(unreachable). If their data is lost for good, make a new cluster from \(mostRecent.name)'s directory "
                    + "with parley restore. docs/operating/Members.md has the commands, under 'Go on from the only survivor'.",
                name: Finding.Name.memberUnreachable.rawValue)
        } else if reachable.count < members.count {
            report.add(
                .warning,
                "\(reachable.count) of \(members.count) members are up"
                    + (reachable.count == majority
                        ? ": one more failure would make writes unavailable" : ""),
                "Start \(unreachable). If it is permanently lost, replace it as in docs/operating/Members.md, or run: "
                    + absent.map { report.command("parley cluster remove \($0)") }.joined(
                        separator: " && "),
                name: Finding.Name.memberUnreachable.rawValue)
        } else if members.count > 1 {
            report.ok("all \(members.count) members are up")
        }
    }

    private func checkClocks() {
        let offsets = nodes.map(\.clockOffset).sorted()
        // Of two in the middle, the one that is closer to this machine's counts.
        let lower = offsets[(offsets.count - 1) / 2]
        let upper = offsets[offsets.count / 2]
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
            if oldest < NodeConfiguration.oldestVersion {
                report.bad(
                    "\(old) runs a release that is too old for a rolling update",
                    "Stop all nodes, and update them together.")
            } else {
                report.warn(
                    "\(old) runs an older version",
                    "New features are enabled once all nodes have been upgraded.")
            }
        }
    }
}
