import LiveCodecs
import LiveLoop
import LiveRoutes
import Protocols

/// Declares the routes that describe the node itself. `LiveNode` answers them.
enum NodeRoutes {
    private static let name = Schema.string("The name of this node.")

    private static func read(
        _ id: String, _ path: String, _ summary: String, _ response: HTTPResponseSpec
    ) -> HTTPRoute {
        HTTPRoute(id, .get, path, summary, body: .ignored, responses: [response])
    }

    static let greeting = read(
        "node.greeting", "/", "A greeting; for browsers, the console",
        .ok("the greeting", hello).with("text/html"))
    static let health = read(
        "node.health", "/health", "Whether the node is alive",
        .ok("it is alive", alive))
    static let ready = read(
        "node.ready", "/ready", "Whether the node is ready to serve",
        .ok("it is ready", isReady))
    static let cluster = read(
        "cluster.get", "/cluster", "The node's view of the cluster", .ok("the view", view))
    static let metrics = read(
        "node.metrics", "/metrics", "Metrics",
        .ok(
            "one member for each metric; with `Accept: text/plain`, the Prometheus format",
            Shape<Void> { _ in }
        )
        .with("text/plain"))
    static let description = read(
        "node.openapi", "/openapi.yaml", "This description",
        HTTPResponseSpec(200, "the description").with("application/yaml"))
    static let file = HTTPRoute(
        "node.file", .get, "/clients/{file}",
        "A file of the console or of the JavaScript library",
        path: [
            Field(required: "file", .string.example("javascript/index.js"), "Its folder and name.")
        ],
        body: .ignored,
        responses: [
            HTTPResponseSpec(200, "the file").with("text/javascript").with("*/*"),
            HTTPResponseSpec(404, "there is no such file"),
        ])
    static let backup = read(
        "node.backup", "/backup", "The state, for parley restore",
        HTTPResponseSpec(200, "all of it").with("application/octet-stream", .bytes))
    static let confirmBackup = HTTPRoute(
        "backup.confirm", .post, "/backup/confirm",
        "Record in this node's metrics that a complete backup was stored",
        responses: [.ok("it is recorded", confirmed)])

    static let create = HTTPRoute(
        "cluster.create", .post, "/cluster/create", "Bootstrap a new cluster with only this node",
        responses: [
            .ok("it is created", created),
            HTTPResponseSpec(409, "there is a cluster, or a restore waits for its founders"),
        ])

    // MARK: Responses

    static let isReady = Shape.status("ready")
    static let confirmed = Shape.status("confirmed")
    static let created = Shape.status("created")
    static let alive = Shape<NodeID> {
        $0.status("ok")
        $0.member("node", name) { $0 }
    }
    static let hello = Shape<(settings: NodeSettings, access: Access?)> {
        $0.member("message", "A greeting with the node's name.") {
            "Hello from Node \($0.settings.node)"
        }
        $0.member("port", "Its HTTP port.") { Int($0.settings.http?.port ?? 0) }
        $0.member("websocket", "Its WebSocket port, or 0.") {
            Int($0.settings.webSocket?.port ?? 0)
        }
        // Do not reveal the peers' addresses to unauthenticated clients.
        $0.optional("peers", "The other nodes, unless the cluster requires tokens.") {
            settings, _ in
            let peers = settings.members.filter { $0.id != settings.node }
            return settings.access == .closed ? nil : peers.map { "http://\($0.endpoint)" }
        }
        $0.when({ !$0.settings.prefixedIssuers(shownTo: $0.access).isEmpty }) {
            $0.list(
                "user_prefixes", of: userPrefix,
                "The identity providers whose users have a prefix in chat. Only for moderators."
            ) { $0.settings.prefixedIssuers(shownTo: $0.access) }
        }
    }
    private static let userPrefix = Shape<Issuer> {
        $0.member("issuer", "The name of a provider.") { $0.name }
        $0.member("prefix", "What precedes its users' names.") { $0.policy.userPrefix.text }
    }

    static let view = Shape<(live: LiveNode, urls: [String])> {
        $0.member("node", name) { $0.live.settings.node }
        $0.member("role", "Its role in Raft, such as `leader` or `follower`.") {
            $0.live.node.raft.role.name
        }
        $0.member("term", "Its current term.") { $0.live.node.raft.term.rawValue }
        $0.member("leader", "The leader, if it knows one.") { $0.live.node.raft.leader }
        $0.optional("coordinator", "The node that coordinates uploads.") {
            $0.live.node.state.images.coordinator?.node
        }
        $0.member("members", "The members that vote.") { $0.live.node.members }
        $0.member("urls", "The addresses at which browsers reach the nodes.") { $0.urls }
        $0.include(membership) { $0.live }
        $0.include(progress) { $0.live }
        $0.list("findings", of: finding, "What is wrong, the most severe first.") {
            $0.live.health.findings
        }
    }
    private static let membership = Shape<LiveNode> {
        $0.member("learners", "The members that do not vote: those that catch up, and `retiring`.")
        {
            $0.node.learners
        }
        $0.member("retiring", "The removed members that stay while data may depend on them.") {
            $0.node.retiringMembers
        }
        // Omit nodes that are no longer connected, such as one that was started once without its disk.
        $0.member("newcomers", "The connected nodes that ask to join.") {
            $0.node.newcomers.filter($0.node.connectedMembers.contains)
        }
        $0.member("leavers", "The members that are being removed.") { $0.node.leavers }
        $0.member("change_waits", "What a change of membership waits for.") {
            $0.node.memberObstacle.map($0.text(of:))
        }
        $0.list("missing_images", of: missingImages, "The nodes that lack copies of images.") {
            $0.node.missingImages
        }
        $0.member("connected", "The nodes to which this one has a link.") {
            $0.node.connectedMembers
        }
        $0.when({ !$0.links.duplicates.recent(at: $0.loop.now).isEmpty }) {
            $0.list(
                "duplicates", of: duplicate,
                "The peers that run twice, such as a virtual machine and its clone."
            ) { $0.links.duplicates.recent(at: $0.loop.now) }
        }
    }
    private static let progress = Shape<LiveNode> {
        $0.member("commit_index", "The last log entry that it knows to be committed.") {
            $0.node.raft.commitIndex.rawValue
        }
        $0.member("applied_index", "The last entry that it has applied.") {
            $0.node.state.applied.index.rawValue
        }
        $0.member("durable_index", "The last entry on its disk.") {
            $0.node.raft.durableIndex.rawValue
        }
        $0.member("snapshot_index", "The last entry in its snapshot, or 0.") {
            $0.node.raft.snapshot?.point.index.rawValue ?? 0
        }
        $0.member("blocks_sent", "The blocks of history and jobs that it has sent to other nodes.")
        { $0.blocksSent }
        $0.member("cluster_version", "The version whose features the cluster uses.") {
            Int($0.node.state.clusterVersion)
        }
        $0.member("newest_version", "The newest cluster version that this program supports.") {
            Int($0.node.configuration.versions.upperBound)
        }
        $0.member("time", "Its clock, in milliseconds since 1970.") {
            Int($0.loop.wallTime.milliseconds)
        }
        $0.member("has_tzdata", "It has a time zone database.") { _ in
            SystemTimeZones.file(named: TimeZoneRules.probeName) != nil
        }
        $0.list("time_zones", of: zone, "The time zones that schedules use.") {
            $0.timeZones.fingerprints
        }
        $0.member("cluster_id", "The ID of the cluster, once it is founded.") {
            $0.node.cluster.map { String(hex: $0.rawValue, width: 16) }
        }
        $0.member("state_digest", "Equal on all nodes that have the same `applied_index`.") {
            String(hex: $0.node.state.rollingDigest, width: 16)
        }
        $0.member("ready", "It is ready to serve.") { $0.node.isReady }
        $0.member("access", "Its mode: `open`, `watch` or `closed`.") { "\($0.settings.access)" }
        $0.member("loopback_only", "It refuses other addresses, because `ACCESS` is not set.") {
            $0.settings.servesOnlyLoopback
        }
    }
    private static let finding = Shape<Finding> {
        $0.member("name", "Its kind, such as `cluster_full`.") { $0.name.rawValue }
        $0.member("subject", "The node, pool, limit or source that it is about; may be empty.") {
            $0.subject
        }
        $0.member("severity", "`critical` if users are affected, `warning` or `notice`.") {
            $0.severity.rawValue
        }
        $0.member("active", "False if it is gone for the moment, but keeps returning.") {
            $0.isActive
        }
        $0.member("facts", "What the node has found.") { $0.facts }
        $0.member("remedy", "What to do about it.") { $0.remedy }
        $0.optional("command", "The command with which `remedy` ends.") { $0.command }
    }
    private static let missingImages = Shape<(id: NodeID, count: Int)> {
        $0.member("node", "The name of a node.") { $0.id }
        $0.member("count", "The number of images that it lacks.") { $0.count }
    }
    private static let duplicate = Shape<DuplicatePeers.Sighting> {
        $0.member("node", "The name of a node.") { $0.node }
        $0.member("linked", "The host to which this node has a link.") { $0.linked }
        $0.member("refused", "Another host that connects under that name.") { $0.refused }
    }
    private static let zone = Shape<(name: String, rules: String?)> {
        $0.member("name", "The name of a zone.") { $0.name }
        $0.member("rules", "A fingerprint of this node's rules for it.") { $0.rules }
    }
}
