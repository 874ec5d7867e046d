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

        status     who votes, who learns, and who asks to join
        create     the node begins a new cluster without waiting for the others that its PEERS name, and
                   takes in those of them that are there. Only for a first start
        add        a node that asks to join becomes a member; a member that is to leave stays
        replace    a node with a new data directory takes the place of its old self: start it, then
                   say: parley cluster replace node3
        remove     a member leaves for good; refused while the others could not decide without it
        transfer   another member leads

        Each of them waits until it is done, and says how far it is. After add and replace that includes the
        images and unfinished uploads: renew no other disk before the command has ended.

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let action = words.next() ?? ""
        var name: String?
        let nodes = try NodeClient(&words) { word, _ throws(UsageError) in
            guard !word.hasPrefix("--") else { return false }
            guard name == nil else { throw UsageError("'\(word)' is too much") }
            name = Int(word) == nil ? word : "node\(word)"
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
                "cluster takes status or create, or add, replace, remove or transfer and a NODE")
        }
        guard var before = try Members(nodes) else { return away() }
        switch action {
        case "add":
            func isWanted(_ now: Members) -> Bool {
                // An interrupted command can be run again.
                (now.newcomers + now.learners + now.leavers).contains(name) || now.lacksImages(name)
            }
            before = try wait(for: name, before, nodes, until: isWanted)
            return isWanted(before) ? try add(name, nodes) : none(name, before)
        case "replace":
            let number = name.prefix { $0 != "." }
            func isSame(_ other: String) -> Bool { other.prefix { $0 != "." } == number }
            /// The node's newest incarnation, even if it is already a learner.
            func newest(_ now: Members) -> String? {
                (now.members + now.learners + now.newcomers).filter(isSame)
                    .compactMap(NodeID.init(name:)).max()?.description
            }
            before = try wait(for: name, before, nodes) { now in
                newest(now) != now.members.first(where: isSame)
            }
            let old = before.members.first(where: isSame)
            guard let new = newest(before) else { return none(name, before) }
            guard new != old else {
                return before.lacksImages(new) ? try add(new, nodes) : none(new, before)
            }
            // An earlier incarnation that was lost as a learner would block every change.
            for lost in before.learners where isSame(lost) && lost != new {
                let code = try ask(nodes, "DELETE", lost) { !$0.learners.contains(lost) }
                guard code == 0 else { return code }
            }
            return try add(new, replacing: old, nodes)
        case "remove":
            let all = before.members + before.learners + before.newcomers
            guard all.contains(name) else {
                Output.error(
                    "parley: \(name) is no member; there are \(all.joined(separator: ", "))")
                return 1
            }
            return try ask(try withOthers(nodes, than: name, before), "DELETE", name) {
                !($0.members + $0.learners).contains(name)
            }
        default: return try ask(nodes, "POST", name, path: "/lead") { $0.leader == name }
        }
    }

    /// Polls until `isReady` holds: a node with an empty disk asks to join a few seconds after it
    /// starts.
    private static func wait(
        for name: String, _ members: Members, _ nodes: NodeClient, until isThere: (Members) -> Bool
    ) throws -> Members {
        var now = members
        let end = NodeClient.now + nodes.timeout
        var isSaid = false
        while !isThere(now), now.areKnown, !now.isHere(name), NodeClient.now < end {
            if !isSaid { Output.line("waiting until \(name) asks to join") }
            isSaid = true
            usleep(200_000)
            now = try Members(nodes) ?? now
        }
        return now
    }

    /// A node does not see its own removal. If it is the only one that responded, adds the other
    /// members to the client.
    private static func withOthers(
        _ nodes: NodeClient, than name: String, _ members: Members
    ) throws -> NodeClient {
        guard members.speakers == [name] else { return nodes }
        let reader = JSONReader()
        try reader.parse(try nodes.ask("GET", "/members").body)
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
        let code = try ask(nodes, "PUT", name, body ?? []) { now in
            now.members.contains(name) && !now.leavers.contains(name)
                && !now.members.contains { $0 == old }
        }
        guard code == 0 else { return code }
        var least = Int64.max
        var (nextLine, end) = (NodeClient.now, NodeClient.now + patience)
        while NodeClient.now < end {
            if let now = try Members(nodes), now.members.contains(name) {
                func missing(at member: String) -> Int64 {
                    now.missingImages.first { $0.name == member }?.count ?? 0
                }
                let count = missing(at: name)
                // Images that no other member has cannot be fetched.
                let lost = now.members.filter { $0 != name }.map(missing).min() ?? 0
                if count <= lost { return 0 }
                if count < least { end = NodeClient.now + patience }
                least = min(least, count)
                if NodeClient.now >= nextLine {
                    Output.line("images missing at \(name): \(count)")
                    nextLine = NodeClient.now + .seconds(10)
                }
            }
            usleep(200_000)
        }
        Output.error(
            "parley: \(name) votes, but gets no more images. Renew no other disk before it has them: "
                + "parley cluster status")
        return 3
    }

    /// How long to wait without progress. Fetching the largest image may take this long.
    private static let patience = Interval.seconds(3_600)

    /// The membership according to the node with the highest applied index, since a newcomer knows
    /// nothing yet.
    private struct Members {
        let members: [String]
        let learners: [String]
        let newcomers: [String]
        /// The members that are marked for removal.
        let leavers: [String]
        /// What the current membership change is waiting for, according to the leader.
        let obstacle: String?
        let leader: String
        let missingImages: [(name: String, count: Int64)]
        /// The nodes that responded.
        let speakers: [String]
        /// The node with the highest applied index and the peers that it is connected to.
        let present: [String]
        /// False if only newcomers responded.
        let areKnown: Bool

        init?(_ nodes: NodeClient) throws {
            let servers = try nodes.addresses()
            let end = NodeClient.now + nodes.timeout
            var reports: [NodeReport] = []
            while true {
                reports = try servers.compactMap { server -> NodeReport? in
                    let time = min(nodes.timeout, .seconds(2))
                    do {
                        let answer = try server.askWithToken("GET", "/cluster", within: time)
                        return answer.status == .ok ? try? NodeReport(answer) : nil
                    } catch is HTTPClient.Failure { return nil }
                }
                guard reports.isEmpty, NodeClient.now < end else { break }
                usleep(200_000)
            }
            func applied(_ report: NodeReport) -> Int64 { report.number("applied_index") ?? 0 }
            guard let report = reports.max(by: { applied($0) < applied($1) }) else { return nil }
            areKnown = reports.contains { report in
                applied(report) > 0 && report.name.map(report.names("members").contains) == true
            }
            speakers = reports.compactMap(\.name)
            present = report.names("connected") + [report.name ?? ""]
            members = report.names("members")
            learners = report.names("learners")
            // Some members may not know of a newcomer yet.
            newcomers = Set(reports.flatMap { $0.names("newcomers") }).sorted()
            leavers = report.names("leavers")
            obstacle = reports.lazy.compactMap { $0.text("change_waits") }.first
            leader = report.leader ?? ""
            missingImages = report.missingImages
        }

        func isHere(_ name: String) -> Bool { present.contains(name) && members.contains(name) }

        /// True if the member is reachable and still fetching images.
        func lacksImages(_ name: String) -> Bool {
            isHere(name) && missingImages.contains { $0.name == name }
        }

        var text: String {
            var parts = ["\(members.joined(separator: ", ")) vote"]
            if !learners.isEmpty { parts.append("\(learners.joined(separator: ", ")) learns") }
            if !newcomers.isEmpty {
                parts.append("\(newcomers.joined(separator: ", ")) asks to join")
            }
            if !leader.isEmpty { parts.append("\(leader) leads") }
            if let obstacle { parts.append(obstacle) }
            return parts.joined(separator: "; ")
        }
    }

    private static func status(_ nodes: NodeClient) throws -> Int32 {
        guard let members = try Members(nodes) else { return away() }
        if !nodes.isJSON {
            Output.line(members.text)
            for (name, count) in members.missingImages {
                Output.line("images missing at \(name): \(count)")
            }
        }
        return try StatusCommand.show(nodes)
    }

    /// Bootstraps the cluster, then adds newcomers until none has appeared for three seconds.
    private static func create(_ nodes: NodeClient) throws -> Int32 {
        guard let first = nodes.nodes.first, nodes.nodes.count == 1 else {
            throw UsageError("cluster create needs one --node HOST:PORT: the one that begins")
        }
        let answer = try first.askWithToken("POST", "/cluster/create", within: .seconds(5))
        guard answer.isFromNode(method: "POST", path: "/cluster/create") else {
            let why = answer.foreignCause
            let failure: HTTPClient.Failure =
                answer.mayBeForwarded ? .unknown(why) : .unavailable(why)
            throw failure
        }
        guard answer.status == .ok else {
            Output.error("parley: \(answer.detail)")
            return 1
        }
        var quiet = 0
        while quiet < 30 {
            usleep(100_000)
            quiet += 1
            guard let name = try Members(nodes)?.newcomers.first else { continue }
            let code = try add(name, nodes)
            guard code == 0 else { return code }
            quiet = 0
        }
        return try status(nodes)
    }

    private static func away() -> Int32 {
        Output.error("parley: no node answers; --node says where one is")
        return 3
    }

    private static func none(_ name: String, _ members: Members) -> Int32 {
        guard members.areKnown else {
            Output.error(
                "parley: no member answers, only who asks to join: name a member with --node")
            return 1
        }
        guard !members.isHere(name) else {
            Output.error(
                "parley: \(name) is a member already. Only if its disk is lost, start it with an empty "
                    + "data directory, and replace it")
            return 1
        }
        let all = members.newcomers.joined(separator: ", ")
        Output.error(
            "parley: \(name) does not ask to join"
                + (all.isEmpty
                    ? ": start it with an empty data directory and the PEERS of the others and itself"
                    : "; \(all) does"))
        return 1
    }

    /// Requests a membership change or leadership transfer, and waits until `isDone` holds.
    private static func ask(
        _ nodes: NodeClient, _ method: String, _ name: String, _ body: [UInt8] = [],
        path: String = "", until isDone: (Members) -> Bool
    ) throws -> Int32 {
        var response: HTTPResponse
        let end = NodeClient.now + nodes.timeout
        repeat {
            response = try nodes.ask(method, "/members/\(pathSegment(name))\(path)", body)
            // Members register themselves shortly after the first start.
            guard response.status == .notFound,
                try Members(nodes)?.members.contains(name) == true
            else { break }
            usleep(200_000)
        } while NodeClient.now < end
        guard response.status == .accepted else { return response.refused() }
        var shown: Members?
        var quietUntil = NodeClient.now + .seconds(60)
        // A learner may take long to catch up. The change continues even if this command exits.
        while NodeClient.now < quietUntil {
            if let now = try Members(nodes), now.text != shown?.text {
                Output.line(now.text)
                quietUntil = NodeClient.now + .seconds(60)
                shown = now
            }
            if let shown, isDone(shown) { return 0 }
            usleep(100_000)
        }
        Output.error("parley: nothing has changed for a minute; it goes on by itself when it can")
        guard let shown else { return 3 }
        for learner in shown.learners where !shown.present.contains(learner) {
            Output.error(
                "parley: all changes wait until \(learner) has caught up, and it is not there. If it is gone "
                    + "for good: parley cluster remove \(learner)")
        }
        for leaver in shown.leavers {
            Output.error("parley: to keep \(leaver) after all: parley cluster add \(leaver)")
        }
        return 3
    }
}
