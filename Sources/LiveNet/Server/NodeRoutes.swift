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
        .ok(
            "the greeting",
            [
                "message": .string("A greeting with the node's name."),
                "port": .integer("Its HTTP port."),
                "websocket": .integer("Its WebSocket port, or 0."),
                "peers": .strings("The other nodes, unless the cluster requires tokens.").optional,
            ]
        ).with("text/html"))
    static let health = read(
        "node.health", "/health", "Whether the node is alive",
        .ok("it is alive", ["status": .status("ok"), "node": name]))
    static let ready = read(
        "node.ready", "/ready", "Whether the node is ready to serve",
        .ok("it is ready", ["status": .status("ready")]))
    static let cluster = read(
        "cluster.get", "/cluster", "The node's view of the cluster", .ok("the view", view))
    static let metrics = read(
        "node.metrics", "/metrics", "Metrics",
        .ok("one member for each metric; with `Accept: text/plain`, the Prometheus format", [:])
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
        "Record in this node's metrics that a complete backup was stored", body: .ignored,
        responses: [.ok("it is recorded", ["status": .status("confirmed")])])

    static let create = HTTPRoute(
        "cluster.create", .post, "/cluster/create", "Bootstrap a new cluster with only this node",
        body: .ignored,
        responses: [
            .ok("it is created", ["status": .status("created")]),
            HTTPResponseSpec(409, "there is a cluster"),
        ])
    static let transfer = HTTPRoute(
        "cluster.transfer", .post, "/cluster/transfer",
        "For older scripts: POST /members/{node}/lead does this at any node", query: [successor],
        body: .optional([]),
        responses: [
            HTTPResponseSpec(
                202, "another member will lead",
                .object(["status": .status("handing over"), "to": .string("The next leader.")])),
            HTTPResponseSpec(409, "this node does not lead"),
        ])
    static let successor = Field(
        "to", .string.example("node2"),
        "The next leader. Without it, that is the member whose log reaches furthest."
    )

    private static let view: Schema.Properties = [
        "node": name, "role": .string("Its role in Raft, such as `leader` or `follower`."),
        "term": .integer("Its current term."),
        "leader": .string("The leader, if it knows one.").nullable,
        "coordinator": .string("The node that coordinates uploads.").optional,
        "members": .strings("The members that vote."),
        "urls": .strings("The addresses at which browsers reach the nodes."),
        "learners": .strings("The members that catch up before they vote."),
        "newcomers": .strings("The connected nodes that ask to join."),
        "leavers": .strings("The members that are being removed."),
        "change_waits": .string("What a change of membership waits for.").nullable,
        "missing_images": .array(
            .object([
                "node": .string("The name of a node."),
                "count": .integer("The number of images that it lacks."),
            ]),
            "The nodes that lack copies of images."),
        "connected": .strings("The nodes to which this one has a link."),
        "duplicates": .array(
            .object([
                "node": .string("The name of a node."),
                "linked": .string("The host to which this node has a link."),
                "refused": .string("Another host that connects under that name."),
            ]),
            "The peers that run twice, such as a virtual machine and its clone."
        ).optional,
        "commit_index": .integer("The last log entry that it knows to be committed."),
        "applied_index": .integer("The last entry that it has applied."),
        "durable_index": .integer("The last entry on its disk."),
        "snapshot_index": .integer("The last entry in its snapshot, or 0."),
        "blocks_sent": .integer("The blocks of history and jobs that it has sent to other nodes."),
        "cluster_version": .integer("The version whose features the cluster uses."),
        "newest_version": .integer("The newest cluster version that this program supports."),
        "time": .integer("Its clock, in milliseconds since 1970."),
        "has_tzdata": .boolean("It has a time zone database."),
        "time_zones": .array(
            .object([
                "name": .string("The name of a zone."),
                "rules": .string("A fingerprint of this node's rules for it.").nullable,
            ]),
            "The time zones that schedules use."),
        "cluster_id": .string("The ID of the cluster, once it is founded.").nullable,
        "state_digest": .string("Equal on all nodes that have the same `applied_index`."),
        "ready": .boolean("It is ready to serve."), "access": .string("Its setting `ACCESS`."),
    ]
}
