import Glibc
import LiveLoop
import Protocols

/// The membership according to the node with the highest applied index, since a newcomer knows
/// nothing yet.
struct MembershipView {
    let members: [String]
    /// They include those that are `retiring`.
    let learners: [String]
    /// The removed members that stay while data may depend on them.
    let retiring: [String]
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
    let clusterVersion: UInt32

    init?(_ nodes: NodeClient) throws {
        let deadline = NodeClient.now + nodes.timeout
        var reports: [NodeReport] = []
        while true {
            var clockRefusal: AccessRefusal?
            reports = try nodes.eachNode().compactMap { server -> NodeReport? in
                let timeout = min(nodes.timeout, .seconds(2))
                do {
                    let response = try server.requestWithToken(
                        "GET", "/cluster", within: timeout)
                    return response.status == .ok ? try? NodeReport(response) : nil
                } catch let refusal as AccessRefusal where refusal.clock != nil {
                    clockRefusal = refusal
                    return nil
                } catch is HTTPClient.Failure { return nil }
            }
            if reports.isEmpty, let clockRefusal { throw clockRefusal }
            guard reports.isEmpty, NodeClient.now < deadline else { break }
            usleep(200_000)
        }
        reports = reports.filter { !$0.isForeign(among: reports) }
        func applied(_ report: NodeReport) -> Int64 { report.number("applied_index") ?? 0 }
        guard let report = reports.max(by: { applied($0) < applied($1) }) else { return nil }
        isKnown = reports.contains { report in
            applied(report) > 0 && report.name.map(report.names("members").contains) == true
        }
        responders = reports.compactMap(\.name)
        reachable = report.names("connected") + [report.name ?? ""]
        members = report.names("members")
        learners = report.names("learners")
        retiring = report.names("retiring")
        // Some members may not know of a newcomer yet.
        newcomers = Set(reports.flatMap { $0.names("newcomers") }).sorted()
        leavers = report.names("leavers")
        blocker = reports.lazy.compactMap { $0.text("change_waits") }.first
        leader = report.leader ?? ""
        clusterVersion = UInt32(clamping: report.number("cluster_version") ?? 0)
        missingImages = report.missingImages
        blocksSent = reports.reduce(0) { $0 + ($1.number("blocks_sent") ?? 0) }
    }

    /// The learners that catch up in order to vote.
    var joining: [String] { learners.filter { !retiring.contains($0) } }

    var all: [String] {
        members + learners + newcomers.filter { !(members + learners).contains($0) }
    }

    /// The known nodes for which a name may stand: node3 for node3 and node3.2. Voters come first.
    func incarnations(of name: String) -> [String] {
        all.filter { $0 == name || $0.hasPrefix(name + ".") }
    }

    func resolve(_ name: String) -> String { incarnations(of: name).first ?? name }

    /// Also true while the node is being added, so that an interrupted command can be run again.
    func canAdd(_ name: String) -> Bool {
        (newcomers + learners + leavers).contains(name) || lacksImages(name)
    }

    func isReachableMember(_ name: String) -> Bool {
        reachable.contains(name) && members.contains(name)
    }

    /// True for node3.2, if it runs and votes, and the operator has named only node3.
    func isHealthySuccessor(_ member: String, of name: String) -> Bool {
        member != name && isReachableMember(member)
    }

    /// True if the member is reachable and still fetching images.
    func lacksImages(_ name: String) -> Bool {
        isReachableMember(name) && missingImages.contains { $0.name == name }
    }

    var summary: String {
        var parts = ["\(members.joined(separator: ", ")) vote"]
        if !joining.isEmpty { parts.append("\(joining.joined(separator: ", ")) learns") }
        if !retiring.isEmpty { parts.append("\(retiring.joined(separator: ", ")) retires") }
        if !newcomers.isEmpty {
            parts.append("\(newcomers.joined(separator: ", ")) asks to join")
        }
        if !leader.isEmpty { parts.append("\(leader) leads") }
        if let blocker { parts.append(blocker) }
        return parts.joined(separator: "; ")
    }
}

extension NodeReport {
    /// True if this restored node does not serve, and another cluster is the one to ask. It has no
    /// cluster yet or leads itself, and may have the highest index.
    func isForeign(among reports: [NodeReport]) -> Bool {
        let cluster = cluster ?? ""
        let mayBeRestored =
            cluster.isEmpty ? number("applied_index") ?? 0 > 0 : names("members").count == 1
        guard !isReady, mayBeRestored else { return false }
        return reports.contains {
            ![nil, "", cluster].contains($0.cluster)
                && ($0.isReady || $0.names("members").count > 1)
        }
    }
}
