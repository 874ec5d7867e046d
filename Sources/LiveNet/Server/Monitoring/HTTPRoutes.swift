import LiveLoop
import LiveRoutes
import Protocols

/// The routes that describe the node itself: health, status, metrics.
/// Also admits stale reads and backups. Some routes refresh the health checks, found a cluster,
/// confirm a backup, or verify, give up or adopt data; the others only read.
extension LiveNode {
    /// The methods that the node's own routes allow at this path.
    static func methods(at path: [String]) -> [HTTPMethod] {
        routes.filter { $0.matches(to: path) }.map(\.declaration.method)
    }

    /// Resolves a request that only the node can answer.
    func resolve(
        _ query: HTTPLocalQuery, by access: Access?, from id: ConnectionID,
        then completion: @escaping (HTTPAction) -> Void
    ) {
        let address = clients.address(of: id)
        switch query {
        case .staleRead(let request):
            if let problem = refusal(of: request.message, by: access, from: address) {
                return completion(.refuse(problem))
            }
            answerFromReplica(request) { completion(.respond($0)) }
        case .status(let request, let path):
            let found = Self.routes.first {
                $0.matches(to: path) && $0.declaration.method.serves(request.method)
            }
            guard let route = found else { preconditionFailure("no route for \(path)") }
            if !request.isPublic,
                let problem = refusal(of: requiredPermission(of: route), by: access, from: address)
            {
                return completion(.refuse(problem))
            }
            do throws(HTTPProblem) {
                let fields = try RouteRequest(request, to: route.declaration)
                completion(.respond(route.answer(self, request, fields, access)))
            } catch {
                completion(.refuse(error))
            }
        case .backup:
            if let problem = refusal(of: backupPermission, by: access, from: address) {
                return completion(.refuse(problem))
            }
            if let reason = node.notReady, reason != .diskFull {
                return completion(.respond(notReady(reason)))
            }
            guard admitsBackup else { return completion(.respond(refuse(.backups))) }
            logBackup(by: access?.caller, to: address)
            completion(.backup)
        }
    }

    private var backupPermission: Permission {
        Permission(Permission.everything, nil, isWrite: false)
    }

    private func requiredPermission(of route: Route) -> Permission {
        if route.declaration === NodeRoutes.confirmBackup { return backupPermission }
        return Permission(
            Permission.node, settings.node.description, isWrite: route.declaration.method == .post)
    }

    private struct Route {
        let declaration: HTTPRoute
        let answer: (LiveNode, HTTPRequest, RouteRequest, Access?) -> HTTPResponse

        func matches(to path: [String]) -> Bool {
            declaration === NodeRoutes.file
                ? BrowserFile.at(path) != nil : declaration.segments == path
        }
    }

    nonisolated(unsafe) private static let routes = [
        Route(declaration: NodeRoutes.confirmBackup) { node, _, _, _ in node.confirmBackup() },
        Route(declaration: NodeRoutes.greeting) { node, request, _, access in
            node.greeting(request, access)
        },
        Route(declaration: NodeRoutes.health) { node, _, _, _ in node.liveness() },
        Route(declaration: NodeRoutes.ready) { node, _, _, _ in node.ready() },
        Route(declaration: NodeRoutes.cluster) { node, request, _, _ in node.cluster(request) },
        Route(declaration: NodeRoutes.create) { node, _, _, _ in node.create() },
        Route(declaration: BlockRoutes.list) { node, _, _, access in node.blockReport(for: access)
        },
        Route(declaration: BlockRoutes.verify) { node, _, _, _ in node.verifyBlocks() },
        Route(declaration: BlockRoutes.giveUp) { node, _, fields, _ in
            node.giveUpBlocks(named: fields[BlockRoutes.name])
        },
        Route(declaration: BlockRoutes.giveUpImage) { node, _, fields, _ in
            node.giveUpImages(named: fields[BlockRoutes.image])
        },
        Route(declaration: BlockRoutes.adoptDirectory) { node, _, _, _ in node.adoptDirectory() },
        Route(declaration: NodeRoutes.metrics) { node, request, _, _ in node.metrics(request) },
        Route(declaration: NodeRoutes.description) { node, _, _, _ in node.description() },
        Route(declaration: NodeRoutes.file) { node, request, _, _ in node.file(request) },
    ]

    private static let openAPI = Array(
        OpenAPI.text(and: [NodeRoutes.backup] + routes.map(\.declaration)).utf8)

    private func description() -> HTTPResponse {
        HTTPResponse(.ok, fields: ["Content-Type": "application/yaml"], body: Self.openAPI)
    }

    private func file(_ request: HTTPRequest) -> HTTPResponse {
        let path = (try? HTTPTarget(request.target))?.segments ?? []
        return BrowserFile.at(path) ?? problem(.notFound, "No such file", "There is no such file.")
    }

    /// Returns the console to browsers, and a short JSON summary to other clients.
    private func greeting(_ request: HTTPRequest, _ access: Access?) -> HTTPResponse {
        if request.fields["accept"]?.contains("text/html") == true,
            var console = BrowserFile.at(["clients", "console", "index.html"])
        {
            console.fields.append("Vary", "Accept")
            return console
        }
        return NodeRoutes.hello.response((settings, access))
    }

    /// 200 as long as the process could serve requests, given a leader.
    private func liveness() -> HTTPResponse {
        if node.notReady == .diskStalled, !isWaitingForSpace {
            return problem(.serviceUnavailable, "Not healthy", text(of: .diskStalled))
        }
        return NodeRoutes.alive.response(settings.node)
    }

    private func ready() -> HTTPResponse {
        node.notReady.map(notReady) ?? NodeRoutes.isReady.response(())
    }

    private func notReady(_ reason: NotReady) -> HTTPResponse {
        problem(.serviceUnavailable, "Not ready", text(of: reason))
    }

    /// A one-line, human-readable status.
    var summary: String {
        node.notReady.map(text(of:))
            ?? "\(node.raft.role.name) of \(node.members.count) members, \(clients.count) clients"
    }

    func text(of reason: NotReady) -> String {
        switch reason {
        case .draining: "This node is being stopped."
        case .waitingForMembers(let missing):
            "The first start waits for \(missing.map(\.description).joined(separator: ", "))."
        case .diskFull:
            "The disk below \(settings.dataDirectory) is full: free space there, or delete data through "
                + "Parley. The node then continues by itself."
        case .diskStalled where isWaitingForSpace:
            "The disk below \(settings.dataDirectory) is full, and the preallocated space is used up: "
                + "free space there. The node then continues by itself."
        case .diskStalled:
            "The disk below \(settings.dataDirectory) does not complete writes: check the device and "
                + "the file system."
        case .contradicted:
            "The leader lacks entries that are committed here: most members have lost data. Copy "
                + "\(settings.dataDirectory) before this node is started again."
        case .waitingForRepair(let missing):
            "The end of this node's log is damaged. It waits for "
                + "\(missing.map(\.description).joined(separator: ", ")), which may have the lost entries. "
                + "If they never come back, start this node once with --accept-loss."
        case .fetchingBlocks:
            "This node is fetching chat history and jobs from the other members. If that does not "
                + "end, check that the data fits on the disk below \(settings.dataDirectory)."
        case .entryStalled:
            "An entry needs a damaged block that no connected member has: start the absent members."
        case .notAdded:
            "\(settings.node) is not a member yet. On another node, run: \(settings.node.joinCommand)"
        case .retiring:
            "\(settings.node) is being removed. Keep it running: it exits once the other members "
                + "have verified their copies, and have fetched what they need from it."
        case .noLeader: "There is no leader: a majority of the members must reach each other."
        case .behind:
            "This node is too far behind the leader to answer in time, or was a moment ago. Check its "
                + "link to the leader, its disk and its CPU."
        // It cannot store the entries up to its session.
        case .noSession where isDiskFull: text(of: NotReady.diskFull)
        case .noSession: "This node has no session with the leader yet."
        case .founding(let obstacle): text(of: obstacle)
        case .checkingPeers:
            "This restored node is checking that no peer belongs to a live cluster."
        case .secondCluster(let peers):
            "This node was restored from a backup, but another cluster is live on "
                + "\(peers.map(\.description).joined(separator: ", ")). To rejoin that cluster, start "
                + "this node with an empty data directory, and run: \(replaceCommand). To go back to "
                + "the backup instead, stop all other nodes, and restart this one."
        case .outdatedCopy:
            "\(settings.dataDirectory) is an outdated copy: the cluster has since seen another "
                + "\(settings.node) with the same identity. If that one still exists, shut this one "
                + "down for good. Otherwise start this node with an empty data directory, and run: "
                + replaceCommand
        }
    }

    func text(of obstacle: MemberObstacle) -> String {
        switch obstacle {
        case .learner(let node): "\(node) has not caught up with the log yet"
        case .majority(let leaver, let missing):
            "\(leaver) can leave when \(missing.map(\.description).joined(separator: ", ")) answers"
        case .images(let leaver, let count):
            "\(leaver) can leave when the others have \(count) more of its images"
        case .verification(let leaver, let member, let count):
            "\(leaver) can leave when \(member) has verified its data (\(count) parts read)"
        case .repairs(let leaver, let member, let count):
            "\(leaver) can leave when \(member) has fetched \(count) more parts of its data"
        case .lastCopy(let leaver):
            "\(leaver) is down, and may have the only good copy of data: see parley blocks list"
        }
    }

    var replaceCommand: String { "parley cluster replace node\(settings.node.number)" }

    private func cluster(_ request: HTTPRequest) -> HTTPResponse {
        let urls = AllowedOrigins.addresses(settings.publicURLs, requestHost: request.host)
        checkSources(loop.now)
        checkHealth()
        return NodeRoutes.view.response((self, urls))
    }

    /// Bootstraps a new cluster at an operator's request.
    private func create() -> HTTPResponse {
        guard node.state.founders.isEmpty, node.cluster == nil else {
            return problem(
                .conflict, "There is a cluster", "\(settings.node) already belongs to one.")
        }
        if let obstacle = node.base.foundingObstacle, !node.base.peering.mayFoundOnRequest {
            return problem(.conflict, "The restore is not complete", text(of: obstacle))
        }
        guard node.base.peering.restored != nil || !node.configuration.hasImages else {
            return problem(.conflict, "There are images", leftoverImagesMessage)
        }
        step(.found)
        return NodeRoutes.created.response(())
    }

    private func problem(_ status: HTTPStatus, _ title: String, _ detail: String) -> HTTPResponse {
        HTTPProblem(status, title, detail).response
    }
}

extension Role {
    /// The name in status reports.
    var name: String { self == .preCandidate ? "pre-candidate" : "\(self)" }
}
