import Glibc
import LiveCodecs
import LiveLoop
import ProgramKit
import Protocols

/// `parley cluster`: shows and changes the membership.
enum ClusterCommand {
    static let usage = """
        usage: parley cluster status
               parley cluster create --node HOST:PORT
               parley cluster add NODE [--if-needed]
               parley cluster replace NODE [--if-needed]
               parley cluster remove NODE [--if-needed] [--accept-loss]
               parley cluster transfer NODE

        status     list the voters, the learners and the nodes that ask to join
        create     start a new cluster on this node without waiting for its PEERS, and add those
                   that are running. Only for the first start, or that of a restored node
        add        make a node that asks to join a member, or cancel a member's removal. No node is
                   added while a member lists only itself in PEERS
        replace    let a node with a new data directory replace its earlier incarnation. Start
                   it first, then run, for example: parley cluster replace node3
        remove     remove a member permanently. It stops voting first, and leaves when the others
                   have verified their data and have fetched what they need from it. Refused if the
                   rest would have no quorum, or if it is down and may have the only good copy of
                   some data. With --accept-loss, it leaves without regard to data
        transfer   transfer leadership to NODE

        NODE is a member's name, such as node3 or node3.2, or that of its pod, such as parley-3.
        With --if-needed, a command also succeeds if nothing is left to do, so a script can repeat it.
        Then remove node3 also removes a later incarnation, such as node3.2, as a pod's name always does.

        Each command reports its progress and waits until it is done. For add and replace, that includes
        copying images and unfinished uploads: do not replace another disk before the command exits.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var name: String?
        var ifNeeded = false
        var acceptsLoss = false
        let nodes = try NodeClient(&arguments) { argument, _ throws(UsageError) in
            if argument == "--if-needed" { ifNeeded = true }
            if argument == "--accept-loss", action == "remove" {
                acceptsLoss = true
                return true
            }
            guard !argument.hasPrefix("--") else { return argument == "--if-needed" }
            guard name == nil else { throw UsageError("'\(argument)' is an unexpected argument") }
            name = Int(argument) == nil ? argument : "node\(argument)"
            return true
        }
        return try perform(action, name, ifNeeded: ifNeeded, acceptsLoss: acceptsLoss, nodes)
    }

    private static func perform(
        _ action: String, _ name: String?, ifNeeded: Bool, acceptsLoss: Bool, _ nodes: NodeClient
    ) throws -> Int32 {
        if action == "status", name == nil { return try status(nodes) }
        if action == "create", name == nil { return try create(nodes) }
        guard let name, ["add", "replace", "remove", "transfer"].contains(action) else {
            throw UsageError(
                "cluster expects status, create, add NODE, replace NODE, remove NODE or transfer NODE"
                    + "; init, install and renew set up machines"
            )
        }
        guard var membership = try MembershipView(nodes) else { return reportUnreachable() }
        let pod = try node(ofPod: name, nodes)
        let node = pod ?? name
        guard !ifNeeded || NodeID(name: node) != nil else {
            throw UsageError("\(name) is neither a name such as node3, nor a pod of this cluster")
        }
        switch action {
        case "add":
            membership = try wait(for: node, membership, nodes) { $0.canAdd($0.resolve(node)) }
            let new = membership.resolve(node)
            return membership.canAdd(new)
                ? try add(new, nodes) : reportNotJoining(new, membership, ifNeeded: ifNeeded)
        case "replace": return try replace(node, ifNeeded: ifNeeded, membership, nodes)
        case "remove":
            // Otherwise a repeated `remove node3` must not remove the node's replacement.
            var leavers =
                ifNeeded || pod != nil
                ? membership.incarnations(of: node) : membership.all.filter { $0 == node }
            // The loss of a replaced disk must not cost its successor.
            if acceptsLoss, leavers.contains(where: membership.retiring.contains) {
                leavers.removeAll { !membership.retiring.contains($0) }
            }
            for leaver in leavers {
                let code = try remove(
                    leaver,
                    acceptsLoss: acceptsLoss && !membership.isHealthySuccessor(leaver, of: node),
                    membership, nodes)
                guard code == 0 else { return code }
            }
            guard leavers.isEmpty else { return 0 }
            let known = membership.all.joined(separator: ", ")
            Output.error("parley: \(node) is not a member; the known nodes are \(known)")
            return ifNeeded && membership.isKnown ? 0 : 1
        default:
            let leader = membership.resolve(node)
            return try requestChange(nodes, "POST", leader, path: "/lead") { $0.leader == leader }
        }
    }

    private static func remove(
        _ leaver: String, acceptsLoss: Bool, _ membership: MembershipView, _ nodes: NodeClient
    ) throws -> Int32 {
        let others = try addingOtherMembers(nodes, besides: leaver, membership)
        let query = acceptsLoss ? "?accept_loss=true" : ""
        return try requestChange(others, "DELETE", leaver, path: query) {
            !($0.members + $0.learners).contains(leaver)
        }
    }

    /// node3 for parley-3, if the members' host names follow that pattern. The pod may be a new one.
    private static func node(ofPod name: String, _ nodes: NodeClient) throws -> String? {
        guard let dash = name.lastIndex(of: "-"), let number = UInt32(name[dash...].dropFirst())
        else { return nil }
        let hosts = try addresses(nodes).map {
            (
                number: NodeID(name: $0.name)?.number ?? 0,
                label: $0.address.prefix { $0 != "." && $0 != ":" }
            )
        }
        let fits = hosts.contains { $0.label == "\(name[...dash])\($0.number)" }
        return fits && hosts.allSatisfy { ($0.number == number) == ($0.label == name) }
            ? "node\(number)" : nil
    }

    private static func addresses(_ nodes: NodeClient) throws -> [(name: String, address: String)] {
        let reader = JSONReader()
        try reader.parse(try nodes.request("GET", "/members").body)
        var found: [(name: String, address: String)] = []
        reader.forEach("members") {
            if let name = reader.string("name"), let address = reader.string("address"),
                !address.isEmpty
            {
                found.append((name, address))
            }
            return true
        }
        return found
    }

    private static func replace(
        _ name: String, ifNeeded: Bool, _ before: MembershipView, _ nodes: NodeClient
    ) throws -> Int32 {
        let number = String(name.prefix { $0 != "." })
        /// The node's newest incarnation, even if it is already a learner.
        func newest(_ current: MembershipView) -> String? {
            current.incarnations(of: number).filter { !current.retiring.contains($0) }.compactMap(
                NodeID.init(name:)
            ).max()?.description
        }
        func voter(_ current: MembershipView) -> String? {
            current.incarnations(of: number).first(where: current.members.contains)
        }
        let membership = try wait(for: name, before, nodes) { newest($0) != voter($0) }
        guard let new = newest(membership), new != voter(membership) else {
            let current = newest(membership) ?? name
            return membership.lacksImages(current)
                ? try add(current, nodes)
                : reportNotJoining(current, membership, ifNeeded: ifNeeded)
        }
        // An earlier incarnation that was lost as a learner would block every change.
        for lost in membership.incarnations(of: number)
        where lost != new && membership.joining.contains(lost) {
            let code = try requestChange(nodes, "DELETE", lost) { !$0.learners.contains(lost) }
            guard code == 0 else { return code }
        }
        let code = try add(new, replacing: voter(membership), nodes)
        try reportRetiring(number, nodes)
        return code
    }

    /// A replaced member stays if it may have the only good copy of some data.
    private static func reportRetiring(_ number: String, _ nodes: NodeClient) throws {
        guard let current = try MembershipView(nodes) else { return }
        for old in current.incarnations(of: number) where current.retiring.contains(old) {
            Output.error(
                "parley: warning: \(old) no longer votes, but data may depend on its disk; see parley "
                    + "blocks list. If that disk is lost, run: parley cluster remove \(old) --accept-loss"
            )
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
        while !isReady(current), current.isKnown, !current.isReachableMember(current.resolve(name)),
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
        guard Set(members.responders) == [name] else { return nodes }
        var others: [HTTPClient] = []
        let deadline = NodeClient.now + nodes.timeout
        // During an election, the node cannot list the members' addresses.
        while others.isEmpty, members.reachable.count > 1, NodeClient.now < deadline {
            others = try MemberSurvey(nodes, mayExposeToken: true).answers
                .filter { $0.report.name != name }.map(\.server)
            if others.isEmpty { usleep(200_000) }
        }
        var all = nodes
        all.nodes = try nodes.addresses() + others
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
        var nextReportAt = NodeClient.now
        var deadline = NodeClient.now + stallTimeout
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
        Output.error("parley: no node answers; specify one with --node, or ask parley doctor why")
        return 3
    }

    private static func reportNotJoining(_ name: String, _ members: MembershipView, ifNeeded: Bool)
        -> Int32
    {
        guard members.isKnown else {
            Output.error(
                "parley: no member answers, only nodes that ask to join: specify a member with --node"
            )
            return 1
        }
        if ifNeeded, members.isReachableMember(name) {
            Output.line("\(name) is already a member")
            return 0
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
        return try waitForChange(nodes, until: isDone)
    }

    /// A learner may take long to catch up, and the others to verify their data. The change continues
    /// even if this command exits.
    private static func waitForChange(_ nodes: NodeClient, until isDone: (MembershipView) -> Bool)
        throws -> Int32
    {
        var last = MembershipView?.none
        var shown = MembershipView?.none
        var stallDeadline = NodeClient.now + .seconds(60)
        var printAt = NodeClient.now
        while NodeClient.now < stallDeadline {
            if let current = try MembershipView(nodes) {
                if current.summary != last?.summary || current.blocksSent != last?.blocksSent {
                    stallDeadline = NodeClient.now + .seconds(60)
                }
                last = current
                // The counts of a verification change all the time.
                let isCounting =
                    !current.retiring.isEmpty && current.retiring == shown?.retiring
                    && !isDone(current)
                if current.summary != shown?.summary, !isCounting || printAt <= NodeClient.now {
                    Output.line(current.summary)
                    shown = current
                    printAt = NodeClient.now + .seconds(2)
                }
                if isDone(current) { return 0 }
            }
            usleep(100_000)
        }
        Output.error("parley: no progress for a minute; the change continues in the background")
        guard let last else { return 3 }
        for learner in last.joining where !last.reachable.contains(learner) {
            Output.error(
                "parley: all changes wait until \(learner) has caught up, but it is unreachable. If it is permanently "
                    + "lost, run: parley cluster remove \(learner)")
        }
        for leaver in last.leavers {
            Output.error("parley: to keep \(leaver) as a member, run: parley cluster add \(leaver)")
        }
        for leaver in last.retiring {
            Output.error(
                "parley: to remove \(leaver) although data may depend on it, run: parley cluster "
                    + "remove \(leaver) --accept-loss")
        }
        return 3
    }
}
