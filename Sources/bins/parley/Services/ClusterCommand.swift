import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley cluster`: shows and changes the membership.
enum ClusterCommand {
    static let usage = """
        usage: parley cluster status
               parley cluster create --node HOST:PORT
               parley cluster add NODE
               parley cluster replace NODE
               parley cluster remove NODE
               parley cluster transfer NODE

        status     list the voters, the learners and the nodes that ask to join
        create     start a new cluster on this node without waiting for its PEERS, and add those
                   that are running. Only for the first start
        add        make a node that asks to join a member, or cancel a member's removal
        replace    let a node with a new data directory replace its earlier incarnation. Start
                   it first, then run, for example: parley cluster replace node3
        remove     remove a member permanently; refused if the rest would have no quorum
        transfer   transfer leadership to NODE

        Each command reports its progress and waits until it is done. For add and replace, that includes
        copying images and unfinished uploads: do not replace another disk before the command exits.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var name: String?
        let nodes = try NodeClient(&arguments) { argument, _ throws(UsageError) in
            guard !argument.hasPrefix("--") else { return false }
            guard name == nil else { throw UsageError("'\(argument)' is an unexpected argument") }
            name = Int(argument) == nil ? argument : "node\(argument)"
            return true
        }
        return try perform(action, name, nodes)
    }

    private static func perform(
        _ action: String, _ name: String?, _ nodes: NodeClient
    ) throws -> Int32 {
        if action == "status", name == nil { return try status(nodes) }
        if action == "create", name == nil { return try create(nodes) }
        guard let name, ["add", "replace", "remove", "transfer"].contains(action) else {
            throw UsageError(
                "cluster expects status, create, add NODE, replace NODE, remove NODE or transfer NODE"
            )
        }
        guard var membership = try MembershipView(nodes) else { return reportUnreachable() }
        switch action {
        case "add":
            func canAdd(_ current: MembershipView) -> Bool {
                // An interrupted command can be run again.
                (current.newcomers + current.learners + current.leavers).contains(name)
                    || current.lacksImages(name)
            }
            membership = try wait(for: name, membership, nodes, until: canAdd)
            return canAdd(membership) ? try add(name, nodes) : reportNotJoining(name, membership)
        case "replace":
            let number = name.prefix { $0 != "." }
            func isSameNode(_ other: String) -> Bool { other.prefix { $0 != "." } == number }
            /// The node's newest incarnation, even if it is already a learner.
            func newest(_ current: MembershipView) -> String? {
                (current.members + current.learners + current.newcomers).filter(isSameNode)
                    .compactMap(NodeID.init(name:)).max()?.description
            }
            membership = try wait(for: name, membership, nodes) { current in
                newest(current) != current.members.first(where: isSameNode)
            }
            let old = membership.members.first(where: isSameNode)
            guard let new = newest(membership) else { return reportNotJoining(name, membership) }
            guard new != old else {
                return membership.lacksImages(new)
                    ? try add(new, nodes) : reportNotJoining(new, membership)
            }
            // An earlier incarnation that was lost as a learner would block every change.
            for lost in membership.learners where isSameNode(lost) && lost != new {
                let code = try requestChange(nodes, "DELETE", lost) { !$0.learners.contains(lost) }
                guard code == 0 else { return code }
            }
            return try add(new, replacing: old, nodes)
        case "remove":
            let all = membership.members + membership.learners + membership.newcomers
            guard all.contains(name) else {
                Output.error(
                    "parley: \(name) is not a member; the known nodes are \(all.joined(separator: ", "))"
                )
                return 1
            }
            return try requestChange(
                try addingOtherMembers(nodes, besides: name, membership), "DELETE", name
            ) {
                !($0.members + $0.learners).contains(name)
            }
        default: return try requestChange(nodes, "POST", name, path: "/lead") { $0.leader == name }
        }
    }

    /// Polls until `isReady` holds: a node with an empty disk asks to join a few seconds after it
    /// starts.
    private static func wait(
        for name: String, _ members: MembershipView, _ nodes: NodeClient,
        until isReady: (MembershipView) -> Bool
    ) throws -> MembershipView {
        var current = members
        let deadline = NodeClient.now + nodes.timeout
        var hasPrinted = false
        while !isReady(current), current.isKnown, !current.isReachableMember(name),
            NodeClient.now < deadline
        {
            if !hasPrinted { Output.line("waiting until \(name) asks to join") }
            hasPrinted = true
            usleep(200_000)
            current = try MembershipView(nodes) ?? current
        }
        return current
    }

    /// A node does not see its own removal. If it is the only one that responded, adds the other
    /// members to the client.
    private static func addingOtherMembers(
        _ nodes: NodeClient, besides name: String, _ members: MembershipView
    ) throws -> NodeClient {
        guard members.responders == [name] else { return nodes }
        let reader = JSONReader()
        try reader.parse(try nodes.request("GET", "/members").body)
        var others: [String] = []
        reader.forEach("members") {
            if reader.string("name") != name {
                others += reader.string("address").map { [$0] } ?? []
            }
            return true
        }
        var all = nodes
        all.nodes = try nodes.addresses()
        all.nodes += try NodeClient.endpoints(others.joined(separator: ","), of: "PEERS")
        return all
    }

    /// Adds the node, then waits until it is a voter and has all images.
    private static func add(
        _ name: String, replacing old: String? = nil, _ nodes: NodeClient
    ) throws -> Int32 {
        let body = old.map { old in JSONWriter.object { $0.field("replaces", old) } }
        let code = try requestChange(nodes, "PUT", name, body ?? []) { current in
            current.members.contains(name) && !current.leavers.contains(name)
                && !current.members.contains { $0 == old }
        }
        guard code == 0 else { return code }
        var minMissing = Int64.max
        var (nextReportAt, deadline) = (NodeClient.now, NodeClient.now + stallTimeout)
        while NodeClient.now < deadline {
            if let current = try MembershipView(nodes), current.members.contains(name) {
                func missing(at member: String) -> Int64 {
                    current.missingImages.first { $0.name == member }?.count ?? 0
                }
                let count = missing(at: name)
                // Images that no other member has cannot be fetched.
                let lost = current.members.filter { $0 != name }.map(missing).min() ?? 0
                if count <= lost { return 0 }
                if count < minMissing { deadline = NodeClient.now + stallTimeout }
                minMissing = min(minMissing, count)
                if NodeClient.now >= nextReportAt {
                    Output.line("images missing at \(name): \(count)")
                    nextReportAt = NodeClient.now + .seconds(10)
                }
            }
            usleep(200_000)
        }
        Output.error(
            "parley: \(name) is a voter, but its image transfer has stalled. Do not replace another disk until it is done; see "
                + "parley cluster status")
        return 3
    }

    /// How long to wait without progress. Fetching the largest image may take this long.
    private static let stallTimeout = Interval.seconds(3_600)

    /// The membership according to the node with the highest applied index, since a newcomer knows
    /// nothing yet.
    private struct MembershipView {
        let members: [String]
        let learners: [String]
        let newcomers: [String]
        /// The members that are marked for removal.
        let leavers: [String]
        /// What the current membership change is waiting for, according to the leader.
        let blocker: String?
        let leader: String
        let missingImages: [(name: String, count: Int64)]
        /// Grows while the leader sends history and jobs to a node that catches up.
        let blocksSent: Int64
        /// The nodes that responded.
        let responders: [String]
        /// The node with the highest applied index and the peers that it is connected to.
        let reachable: [String]
        /// False if only newcomers responded.
        let isKnown: Bool

        init?(_ nodes: NodeClient) throws {
            let servers = try nodes.addresses()
            let deadline = NodeClient.now + nodes.timeout
            var reports: [NodeReport] = []
            while true {
                reports = try servers.compactMap { server -> NodeReport? in
                    let timeout = min(nodes.timeout, .seconds(2))
                    do {
                        let response = try server.requestWithToken(
                            "GET", "/cluster", within: timeout)
                        return response.status == .ok ? try? NodeReport(response) : nil
                    } catch is HTTPClient.Failure { return nil }
                }
                guard reports.isEmpty, NodeClient.now < deadline else { break }
                usleep(200_000)
            }
            func applied(_ report: NodeReport) -> Int64 { report.number("applied_index") ?? 0 }
            guard let report = reports.max(by: { applied($0) < applied($1) }) else { return nil }
            isKnown = reports.contains { report in
                applied(report) > 0 && report.name.map(report.names("members").contains) == true
            }
            responders = reports.compactMap(\.name)
            reachable = report.names("connected") + [report.name ?? ""]
            members = report.names("members")
            learners = report.names("learners")
            // Some members may not know of a newcomer yet.
            newcomers = Set(reports.flatMap { $0.names("newcomers") }).sorted()
            leavers = report.names("leavers")
            blocker = reports.lazy.compactMap { $0.text("change_waits") }.first
            leader = report.leader ?? ""
            missingImages = report.missingImages
            blocksSent = reports.reduce(0) { $0 + ($1.number("blocks_sent") ?? 0) }
        }

        func isReachableMember(_ name: String) -> Bool {
            reachable.contains(name) && members.contains(name)
        }

        /// True if the member is reachable and still fetching images.
        func lacksImages(_ name: String) -> Bool {
            isReachableMember(name) && missingImages.contains { $0.name == name }
        }

        var summary: String {
            var parts = ["\(members.joined(separator: ", ")) vote"]
            if !learners.isEmpty { parts.append("\(learners.joined(separator: ", ")) learns") }
            if !newcomers.isEmpty {
                parts.append("\(newcomers.joined(separator: ", ")) asks to join")
            }
            if !leader.isEmpty { parts.append("\(leader) leads") }
            if let blocker { parts.append(blocker) }
            return parts.joined(separator: "; ")
        }
    }

    private static func status(_ nodes: NodeClient) throws -> Int32 {
        guard let members = try MembershipView(nodes) else { return reportUnreachable() }
        if !nodes.isJSON {
            Output.line(members.summary)
            for (name, count) in members.missingImages {
                Output.line("images missing at \(name): \(count)")
            }
        }
        return try StatusCommand.show(nodes)
    }

    /// Bootstraps the cluster, then adds newcomers until none has appeared for three seconds.
    private static func create(_ nodes: NodeClient) throws -> Int32 {
        guard let first = nodes.nodes.first, nodes.nodes.count == 1 else {
            throw UsageError(
                "cluster create needs exactly one --node HOST:PORT: the node that starts the cluster"
            )
        }
        let response = try first.requestWithToken("POST", "/cluster/create", within: .seconds(5))
        guard response.isFromNode(method: "POST", path: "/cluster/create") else {
            let reason = response.notFromNodeMessage
            let failure: HTTPClient.Failure =
                response.mayHaveBeenForwarded ? .unknown(reason) : .unavailable(reason)
            throw failure
        }
        guard response.status == .ok else {
            Output.error("parley: \(response.detail)")
            return 1
        }
        var idlePolls = 0
        while idlePolls < 30 {
            usleep(100_000)
            idlePolls += 1
            guard let name = try MembershipView(nodes)?.newcomers.first else { continue }
            let code = try add(name, nodes)
            guard code == 0 else { return code }
            idlePolls = 0
        }
        return try status(nodes)
    }

    private static func reportUnreachable() -> Int32 {
        Output.error("parley: no node answers; specify one with --node")
        return 3
    }

    private static func reportNotJoining(_ name: String, _ members: MembershipView) -> Int32 {
        guard members.isKnown else {
            Output.error(
                "parley: no member answers, only nodes that ask to join: specify a member with --node"
            )
            return 1
        }
        guard !members.isReachableMember(name) else {
            Output.error(
                "parley: \(name) is already a member. If its disk is lost, start it with an empty "
                    + "data directory and then replace it")
            return 1
        }
        let all = members.newcomers.joined(separator: ", ")
        Output.error(
            "parley: \(name) has not asked to join"
                + (all.isEmpty
                    ? ": start it with an empty data directory, and list all nodes, including itself, in PEERS"
                    : "; waiting to join: \(all)"))
        return 1
    }

    /// Requests a membership change or leadership transfer, and waits until `isDone` holds.
    private static func requestChange(
        _ nodes: NodeClient, _ method: String, _ name: String, _ body: [UInt8] = [],
        path: String = "", until isDone: (MembershipView) -> Bool
    ) throws -> Int32 {
        var response: HTTPResponse
        let deadline = NodeClient.now + nodes.timeout
        repeat {
            response = try nodes.request(method, "/members/\(pathSegment(name))\(path)", body)
            // Members register themselves shortly after the first start.
            guard response.status == .notFound,
                try MembershipView(nodes)?.members.contains(name) == true
            else { break }
            usleep(200_000)
        } while NodeClient.now < deadline
        guard response.status == .accepted else { return response.reportFailure() }
        var lastShown: MembershipView?
        var stallDeadline = NodeClient.now + .seconds(60)
        // A learner may take long to catch up. The change continues even if this command exits.
        while NodeClient.now < stallDeadline {
            if let current = try MembershipView(nodes),
                current.summary != lastShown?.summary || current.blocksSent != lastShown?.blocksSent
            {
                if current.summary != lastShown?.summary { Output.line(current.summary) }
                stallDeadline = NodeClient.now + .seconds(60)
                lastShown = current
            }
            if let lastShown, isDone(lastShown) { return 0 }
            usleep(100_000)
        }
        Output.error("parley: no progress for a minute; the change continues in the background")
        guard let lastShown else { return 3 }
        for learner in lastShown.learners where !lastShown.reachable.contains(learner) {
            Output.error(
                "parley: all changes wait until \(learner) has caught up, but it is unreachable. If it is permanently "
                    + "lost, run: parley cluster remove \(learner)")
        }
        for leaver in lastShown.leavers {
            Output.error("parley: to keep \(leaver) as a member, run: parley cluster add \(leaver)")
        }
        return 3
    }
}
