import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// The checks of `parley doctor`: queries the nodes and diagnoses their responses.
struct ClusterCheckup {
    private struct Node {
        let place: String
        let report: NodeReport
        /// How far its clock is ahead of this machine's, in milliseconds.
        let ahead: Int64
        /// True if anyone who can reach the node can read and change everything.
        let isOpenToOthers: Bool

        var name: String { report.name ?? place }
        var members: [String] { report.names("members") }
        var connected: [String] { report.names("connected") }
        var cluster: String { report.cluster ?? "" }
        var newest: Int64 { report.number("newest_version") ?? 0 }
        var applied: Int64 { report.number("applied_index") ?? 0 }
        /// The number of committed entries that the node has not applied.
        var behind: Int64 { (report.number("commit_index") ?? 0) - applied }
    }

    let report: DoctorCommand.Report
    private var nodes: [Node] = []
    /// The count and total duration of each node's log syncs since it started.
    private var disks: [(name: String, server: HTTPClient, count: Int64, seconds: Double)] = []

    init(_ report: DoctorCommand.Report) { self.report = report }

    mutating func look(_ servers: [HTTPClient]) {
        for server in servers { ask(server) }
        guard !nodes.isEmpty else { return }
        lookAtDisks()
        lookAtAccess()
        lookAtMajority()
        lookAtLinks()
        lookAtDifferences()
    }

    // MARK: Per-node checks

    private func wallMilliseconds() -> Int64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1_000 + Int64(now.tv_nsec) / 1_000_000
    }

    private mutating func ask(_ server: HTTPClient) {
        let place = "\(server.endpoint)"
        let node: Node
        do {
            let before = wallMilliseconds()
            let answer = try server.askWithToken("GET", "/cluster", within: .seconds(2))
            let after = wallMilliseconds()
            let report = try NodeReport(answer)
            let ahead = (report.number("time") ?? after) - (before + after) / 2
            // With `watch`, a node only logs what it would refuse. Older nodes omit the field.
            let isOpen = ["open", "watch"].contains(report.text("access"))
            node = Node(
                place: place, report: report, ahead: ahead,
                isOpenToOthers: isOpen && isReachable(server.endpoint))
        } catch let refusal as AccessRefusal {
            report.bad(
                "\(place): \(refusal)",
                "parley access token makes a token that may --read 'node*:', on a server of the cluster."
            )
            return
        } catch {
            report.bad(
                "nobody answers at \(place): \((error as? HTTPClient.Failure)?.reason ?? "\(error)")",
                "Look whether the node runs, and at the last line of its log. If it runs, a firewall "
                    + "may be between it and this machine.")
            return
        }
        nodes.append(node)
        guard let ready = try? server.ask("GET", "/ready", within: .seconds(2)) else { return }
        if ready.status == .ok {
            report.ok("\(node.name) at \(place) serves as \(node.report.role)")
        } else {
            report.bad("\(node.name) at \(place) does not serve", ready.detail)
        }
        let reader = JSONReader()
        guard let figures = try? server.askWithToken("GET", "/metrics", within: .seconds(2)),
            (try? reader.parse(figures.body)) != nil
        else { return }
        let (count, seconds) = writes(reader)
        disks.append((node.name, server, count, seconds))
        lookAtFigures(node.name, reader)
    }

    /// True if other machines can connect: the address is not loopback, or `/proc/net/tcp` shows
    /// the same port listening on another address.
    private func isReachable(_ endpoint: Endpoint) -> Bool {
        guard endpoint.isLoopback else { return true }
        return ["/proc/net/tcp", "/proc/net/tcp6"].contains { path in
            let lines = String(decoding: Files.content(of: path) ?? [], as: UTF8.self)
                .split(separator: "\n")
            return lines.contains { line in
                // `0: 0100007F:1F41 00000000:0000 0A ...`: local address, remote address, state (0A
                // is LISTEN).
                let words = line.split(separator: " ")
                let own = words.count > 3 ? words[1].split(separator: ":") : []
                guard own.count == 2, words[3] == "0A" else { return false }
                let isLocal =
                    own[0].hasSuffix("7F") || own[0] == "00000000000000000000000001000000"
                return !isLocal && UInt16(own[1], radix: 16) == endpoint.port
            }
        }
    }

    private func writes(_ figures: JSONReader) -> (count: Int64, seconds: Double) {
        (
            figures.int64("log_sync_seconds", "count") ?? 0,
            figures.double("log_sync_seconds", "sum") ?? 0
        )
    }

    /// A disk that was fast for weeks may be slow now, so this prefers the syncs of the last two
    /// seconds if there were enough of them.
    private func lookAtDisks() {
        sleep(2)
        for disk in disks {
            let reader = JSONReader()
            guard
                let figures = try? disk.server.askWithToken("GET", "/metrics", within: .seconds(2)),
                (try? reader.parse(figures.body)) != nil
            else { continue }
            let later = writes(reader)
            let new = (count: later.count - disk.count, seconds: later.seconds - disk.seconds)
            // A slow disk completes only a few syncs in that time.
            let isEnough = new.count >= 5 || new.count > 0 && new.seconds >= 0.5
            let (count, seconds) = isEnough ? new : later
            if count > 0, seconds / Double(count) > 0.02 {
                report.warn(
                    "\(disk.name)'s disk takes \(Int64(seconds / Double(count) * 1_000)) ms for a write",
                    "Everything that writes waits for the second-fastest disk. Use a local SSD.")
            }
        }
    }

    private func lookAtFigures(_ name: String, _ figures: JSONReader) {
        let (size, limit) = (
            figures.int64("state_bytes") ?? 0, figures.int64("state_limit_bytes") ?? .max
        )
        let exhausted = lookAtPools(name, figures)
        if size > limit / 5 * 4, !exhausted.contains("state") {
            report.warn(
                "the state takes \(size >> 20) MB of the \(limit >> 20) that \(name) allows",
                "At the limit writes are refused: delete something, or raise STATE_LIMIT on all nodes."
            )
        }
        if figures.int64("connections_refused_total") ?? 0 > 0 {
            report.warn(
                "\(name) has refused clients", "Too few files may be open: raise ulimit -n.")
        }
    }

    /// Warns of the shared resources that are nearly exhausted, and returns their names.
    private func lookAtPools(_ node: String, _ figures: JSONReader) -> [String] {
        var exhausted: [String] = []
        figures.forEach("pools") {
            guard figures.bool("nearly_exhausted") == true, let pool = figures.string("name"),
                let used = figures.double("used"), let limit = figures.double("limit"), limit > 0
            else { return true }
            exhausted.append(pool)
            let caller = figures.string("caller")
            report.warn(
                "the pool \(pool) is \(Int(used / limit * 100)) % full at \(node)"
                    + (caller.map { "; \($0) holds the most" } ?? ""),
                (Self.remedies[pool] ?? "")
                    + (caller == nil ? "" : " parley access revoke shuts a caller out."))
            return true
        }
        return exhausted
    }

    private static let remedies = [
        "state": "Delete something, or raise STATE_LIMIT on all nodes.",
        "idempotency_keys": "Keys expire after ten minutes. The current libraries need only a few.",
        "waiting_requests": "Let fewer requests wait, or spread them over the nodes.",
        "client_memory": "Find the clients that do not read, or raise CLIENT_MEMORY.",
        "connections": "Set CALLER_CONNECTIONS, or raise ulimit -n.",
        "image_quota": "Delete images or unfinished uploads, or raise IMAGE_QUOTA on all nodes.",
        "rooms": "Delete rooms, or raise ROOM_LIMIT on all nodes.",
    ]

    // MARK: Cluster-wide checks

    private func lookAtAccess() {
        let open = nodes.filter(\.isOpenToOthers).map(\.name).joined(separator: ", ")
        if !open.isEmpty { report.warnOfAccess(to: open) }
    }

    private func lookAtMajority() {
        // The node with the highest applied index has the most recent membership.
        guard let best = nodes.max(by: { $0.applied < $1.applied }) else { return }
        let members = best.members
        let there = members.filter { name in
            nodes.contains { $0.name == name || $0.connected.contains(name) }
        }
        let away = members.filter { !there.contains($0) }.joined(separator: ", ")
        let majority = members.count / 2 + 1
        if there.count < majority {
            report.bad(
                "\(there.count) of \(members.count) members are there: nothing can be written",
                "Start \(away).")
        } else if there.count < members.count {
            report.warn(
                "\(there.count) of \(members.count) members are there"
                    + (there.count == majority
                        ? ": if one more goes, nothing can be written" : ""),
                "Start \(away); or, if it is gone for good, parley cluster remove \(away).")
        } else if members.count == 1 {
            report.warn(
                "the cluster has one member", "Its disk is the only copy: add two more nodes.")
        } else {
            report.ok("all \(members.count) members are there")
        }
        for (name, count) in best.report.missingImages {
            report.warn(
                "images missing at \(name): \(count)",
                "It fetches them from the others. Renew no other disk before it has them.")
        }
        for name in best.report.names("newcomers") {
            report.warn("\(name) asks to join", NodeID(name: name)?.joinCommand ?? "")
        }
    }

    private func lookAtLinks() {
        for node in nodes {
            for other in nodes
            where other.name != node.name && node.members.contains(other.name)
                && !node.connected.contains(other.name) && other.cluster == node.cluster
            {
                report.bad(
                    "\(node.name) does not reach \(other.name)",
                    "\(node.name)'s log says why behind 'link down': another CLUSTER_KEY, a wrong address in "
                        + "PEERS, or a firewall in front of port 7000.")
            }
        }
    }

    private func lookAtDifferences() {
        let clusters = Set(nodes.map(\.cluster).filter { !$0.isEmpty })
        if clusters.count > 1 {
            report.bad(
                "these nodes belong to \(clusters.count) clusters",
                "Each began one of its own. Keep one, and start the others with empty data directories and "
                    + "the PEERS of its nodes.")
        }
        let leaders = Set(nodes.compactMap(\.report.leader)).sorted()
        if leaders.count > 1, clusters.count < 2 {
            report.warn(
                "the nodes do not agree who leads: \(leaders.joined(separator: ", "))",
                "That lasts a second after a change. Ask again; if it stays so, look at the links.")
        }
        let ahead = nodes.map(\.ahead)
        if let first = ahead.min(), let last = ahead.max(), last - first > 1_000 {
            report.warn(
                "the clocks of the nodes differ by \((last - first) / 1_000) s",
                "Nothing breaks, but times of messages jump: run chrony or systemd-timesyncd on all machines."
            )
        }
        let speaks = nodes.compactMap { $0.report.number("cluster_version") }.max() ?? 0
        if let oldest = nodes.map(\.newest).min(),
            let newest = nodes.map(\.newest).max(), oldest < newest, speaks > 0
        {
            let old = nodes.filter { $0.newest < newest }.map(\.name).joined(separator: ", ")
            report.warn(
                "\(old) runs an older program",
                "What is new is used once all nodes have been updated.")
        }
        for node in nodes where node.behind > 10_000 {
            report.warn(
                "\(node.name) is \(node.behind) entries behind",
                "It catches up by itself; if not, its disk or processor is too slow.")
        }
    }
}
