import LiveCodecs
import LiveLoop
import LiveServer
import ProgramKit
import Protocols

/// Asks the known addresses for `GET /cluster`, and then finds the members that are not among them.
struct MemberSurvey {
    struct Answer {
        let server: HTTPClient
        let response: HTTPResponse
        let report: NodeReport
        /// How far its clock is ahead of this machine's, in milliseconds.
        let clockOffset: Int64

        init(from server: HTTPClient) throws {
            let before = WallTime.now.milliseconds
            let response = try server.requestWithToken("GET", "/cluster", within: .seconds(2))
            let middle = (before + WallTime.now.milliseconds) / 2
            guard response.isFromNode(method: "GET", path: "/cluster") else {
                throw HTTPClient.Failure.unavailable(response.notFromNodeMessage)
            }
            let report = try NodeReport(response)
            self.server = server
            self.response = response
            self.report = report
            clockOffset = (report.number("time") ?? middle) - middle
        }

        /// This misses a balancer that keeps each client at one node.
        fileprivate func isFromBalancer() -> Bool {
            for _ in 0..<8 {
                guard let name = MemberSurvey.name(at: server) else { return false }
                if name != report.name { return true }
            }
            return false
        }

        fileprivate var applied: Int64 { report.number("applied_index") ?? 0 }
    }

    private(set) var answers: [Answer] = []
    /// The known addresses that gave no answer.
    private(set) var failures: [(server: HTTPClient, error: any Error)] = []
    /// The members and learners that have not answered at any address.
    private(set) var unasked: [String] = []
    /// The known addresses at which several nodes answer. They are among `answers` only if no
    /// member is found at an address of its own.
    private(set) var balancers: [Answer] = []

    /// - Parameter mayExposeToken: Allows plaintext to a host that only the cluster has named, even
    ///   if the token has not left this machine so far.
    init(_ nodes: NodeClient, mayExposeToken: Bool = false) throws(UsageError) {
        let (first, fallback) = try nodes.locate()
        // A server's own node is best judged at the address that its clients use.
        for server in fallback.flatMap({ $0.eachServer() }) { ask(server) }
        let names = answers.compactMap(\.report.name)
        for server in first.flatMap({ $0.eachServer() }) { ask(server, ignoring: names) }
        let sources = answers.filter { !$0.report.isForeign(among: answers.map(\.report)) }
        guard let source = sources.max(by: { $0.applied < $1.applied }) else { return }
        let members = source.report.names("members") + source.report.names("learners")
        func hasAnswered(_ name: String) -> Bool { answers.contains { $0.report.name == name } }
        if !members.allSatisfy(hasAnswered) {
            let known = exchange(&answers, with: [])
            for answer in known {
                if answer.isFromBalancer() {
                    balancers.append(answer)
                } else {
                    answers.append(answer)
                }
            }
        }
        let missing = members.filter { !hasAnswered($0) }
        guard !missing.isEmpty || !fallback.isEmpty && !failures.isEmpty else { return }
        let peers = Self.peers(from: source.server).filter { members.contains($0.key) }
        for name in missing {
            let servers = isConnected(name) ? Self.candidates(for: peers[name], source) : []
            var found: Answer?
            for server in servers
            where found == nil && (mayExposeToken || Self.isSafe(server, source)) {
                found = Self.answer(of: name, at: server, source)
            }
            if let found { answers.append(found) } else { unasked.append(name) }
        }
        if answers.isEmpty { swap(&answers, &balancers) }
        // A server's settings may still list a machine that was removed or replaced.
        guard !fallback.isEmpty, unasked.isEmpty, !peers.isEmpty else { return }
        failures.removeAll { failure in
            (failure.error as? HTTPClient.Failure)?.reason.hasPrefix("TLS") == false
                && !peers.values.contains { $0.host == failure.server.endpoint.host }
        }
    }

    /// True if the `failures` are not members, or are further addresses of members.
    var haveAllAnswered: Bool { !answers.isEmpty && unasked.isEmpty }

    /// True if a node that has answered is this one, or has a link to it.
    func isConnected(_ name: String) -> Bool {
        (answers + balancers).contains {
            $0.report.name == name || $0.report.names("connected").contains(name)
        }
    }

    private mutating func ask(_ server: HTTPClient, ignoring names: [String] = []) {
        do {
            let answer = try Answer(from: server)
            if !names.contains(answer.report.name ?? "") { answers.append(answer) }
        } catch { failures.append((server, error)) }
    }

    /// The peer addresses by name; none without a quorum.
    private static func peers(from server: HTTPClient) -> [String: Endpoint] {
        let response = try? server.requestWithToken("GET", "/members", within: .seconds(2))
        var peers: [String: Endpoint] = [:]
        for member in JSONObject(response?.body ?? []).objects("members") {
            peers[member.cell("name")] =
                PeerAddress(id: NodeID(1), member.cell("address"))?.endpoint
        }
        return peers
    }

    /// Where a member may serve HTTP. Its peer port does, but is often closed to clients. TLS to the
    /// source means TLS to the member.
    private static func candidates(for peer: Endpoint?, _ source: Answer) -> [HTTPClient] {
        var addresses = source.report.names("urls")
        if let peer {
            let usual = Endpoint(host: peer.host, port: source.server.endpoint.port)
            addresses = ["\(usual)"] + addresses + ["\(peer)"]
        }
        var seen = Set([source.server.url])
        return addresses.flatMap { address -> [HTTPClient] in
            let scheme = source.server.trust != nil && !address.contains("://") ? "https://" : ""
            return (try? ClusterLocator.clients(scheme + address, of: "PEERS")) ?? []
        }.filter { seen.insert($0.url).inserted && ($0.trust != nil || source.server.trust == nil) }
    }

    /// A source on this machine may belong to a cluster whose other clients use TLS.
    private static func isSafe(_ server: HTTPClient, _ source: Answer) -> Bool {
        let host = server.endpoint.host.lowercased()
        let settings = [Setting.environment, ClusterLocator.serverVariables]
        return !server.isExposed || source.server.isExposed
            || settings.flatMap(ClusterLocator.hosts).contains(host)
                && !ClusterLocator.offersTLS
            || (try? ClientToken.find(for: host)) == nil
    }

    /// The address is a guess, so it gets no token until it has answered with the member's name.
    private static func answer(of name: String, at server: HTTPClient, _ source: Answer) -> Answer?
    {
        guard Self.name(at: server) == name else { return nil }
        if server.trust != nil, !source.server.isExposed {
            ClientToken.addMember(server.endpoint.host, namedBy: source.server.endpoint.host)
        }
        guard let answer = try? Answer(from: server),
            answer.report.cluster == source.report.cluster,
            !answer.isFromBalancer()
        else { return nil }
        return answer
    }

    private static func name(at server: HTTPClient) -> String? {
        try? NodeReport(server.request("GET", "/health", within: .seconds(1))).name
    }
}
