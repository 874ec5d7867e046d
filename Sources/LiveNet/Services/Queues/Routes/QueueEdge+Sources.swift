import Protocols

/// The sources of a queue over HTTP.
extension QueueEdge {
    static let sourceRoutes = [
        HTTPRoute(
            "queue.source", .put, "/queue/{name}/sources/{id}",
            "Create or replace a source, which sends a job for each event of some rooms, or for each finished upload",
            body: .object(
                [rooms, events] + QueueFields.options + [QueueFields.limit],
                example: #"{"rooms": "", "events": ["message", "edited", "deleted"]}"#),
            responses: [
                .ok("the source", source),
                HTTPResponseSpec(429, "too many sources match one room, or exist"),
            ]
        ) { request in
            var definition = SourceDefinition(rooms: request[rooms])
            definition.events = RoomChange.Kind.allCases.filter(request[events].contains)
            definition.priority = request[QueueFields.priority]
            definition.attempts = QueueFields.attempts(in: request)
            definition.limit = request[QueueFields.limit]
            definition.options = JobOptions(request)
            return .queue(request.key, .putSource(request.item, definition))
        },
        HTTPRoute(
            "queue.getSource", .get, "/queue/{name}/sources/{id}", "Look up a source",
            responses: [.ok("the source", source), unknownSource]
        ) { .queues(.source($0.item), $0.key) },
        HTTPRoute(
            "queue.deleteSource", .delete, "/queue/{name}/sources/{id}",
            "Delete a source; its jobs stay",
            responses: [.ok("the source is gone", sourceDeleted), unknownSource]
        ) { .queue($0.key, .deleteSource($0.item)) },
        HTTPRoute(
            "queue.sources", .get, "/queue/{name}/sources", "List the sources of a queue",
            query: [CommonFields.after],
            responses: [.ok("one page", sourcePage)]
        ) { .queues(.sources(after: $0[CommonFields.after] ?? ""), $0.key) },
    ]

    private static let rooms = Field(
        required: "rooms",
        .string.bytes(0...TextRules.maximumName).map { prefix, raw throws(HTTPProblem) in
            guard prefix.hasSuffix("*") else { return prefix }
            throw .invalid(
                "rooms",
                "rooms is a prefix and has no wildcards: \(raw.excerpt). Leave out the star; an empty prefix matches all rooms."
            )
        } as FieldType<String>,
        "The beginning of the rooms' names; empty for all rooms. It is not a pattern, and cannot end in `*`."
    )
    private static let events = Field(
        "events", .list(of: .choice(RoomChange.Kind.allCases, name: \.name), 1...1_024),
        default: SourceDefinition(rooms: "").events.map(\.name),
        "The events that get a job. A job has `kind`, `source`, `room_id`, `room_name`, `username`, `sequence_number` and `revision`, and `changed_by` if another user made the change. "
            + "A job for skipped events, a gap, also has `skipped` and `room_deleted`; its `sequence_number` is the first "
            + "message to read again, and its `revision` the one before the gap. "
            + "The jobs of finished uploads, `attachment` and `image`, also have `image_id`, `name`, `length` and `owner`. "
            + "`image` is for those without a room, and needs empty `rooms` and the permission `read image*:`."
    )

    private static let unknownSource = HTTPResponseSpec(404, "there is no such source")
    private static let sourceID = Schema.string("The ID of the source.")
    static let sourceDeleted = QueueShapes.changed("source deleted", id: sourceID)
    static let sourcePage = QueueShapes.page("sources", of: source, "The sources, by ID.")
    static let source = Shape<(queue: String, source: JobSource)>(named: "Source") {
        $0.member("id", sourceID) { $0.source.id }
        $0.member("queue", QueueShapes.name) { $0.queue }
        $0.include(sourceDefinition) { $0.source.definition }
        $0.member(QueueFields.attempts) { $0.source.definition.attempts }
        $0.member("creator", QueueShapes.creator) { $0.source.creator?.caller }
        $0.member("suspended", QueueShapes.suspended) { $0.source.status == .suspended }
        $0.member(
            "cluster_full",
            "Events are skipped, because the cluster's data is close to `STATE_LIMIT`."
        ) { $0.source.status == .stateFull }
        $0.member("jobs", "The jobs that it has sent.") { $0.source.jobs }
        $0.member("skipped", "The events that got no job.") { $0.source.skipped }
        $0.member(
            "gaps",
            "The rooms that are owed a gap job. Until there are none, further events are skipped."
        ) { $0.source.gaps }
    }

    /// What is the same in requests and in responses.
    static let sourceDefinition = Shape<SourceDefinition> {
        $0.member("rooms", "The beginning of the rooms' names.") { $0.rooms }
        $0.member("events", events.schema("The events that get a job.")) { $0.events.map(\.name) }
        $0.member(QueueFields.priority) { $0.priority }
        $0.include(QueueShapes.options) { $0.options }
        $0.member(QueueFields.limit) { $0.limit }
    }

    static let notModerator = HTTPProblem(.forbidden).explained(
        by: "This needs a token with `read moderate*:PREFIX`, where PREFIX is the rooms of the "
            + "existing source, and with `read image*:` if that has the kind `image`; nothing was done."
    )
}
