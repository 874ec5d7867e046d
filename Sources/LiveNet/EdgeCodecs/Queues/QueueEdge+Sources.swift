/// The sources of a queue over HTTP.
extension QueueEdge {
    static let sourceRoutes = [
        HTTPRoute(
            "queue.source", .put, "/queue/{name}/sources/{id}",
            "Create or replace a source, which sends a job for each event of some rooms",
            body: .object(
                [rooms, events] + QueueFields.options + [QueueFields.limit],
                example: #"{"rooms": "ticket/", "events": ["message", "edited", "deleted"]}"#),
            responses: [
                HTTPResponseSpec(200, "the source", source),
                HTTPResponseSpec(429, "too many sources match one room, or exist"),
            ]
        ) { request in
            var definition = SourceDefinition(rooms: request[rooms])
            definition.events = RoomChange.Kind.allCases.filter(request[events].contains)
            definition.priority = request[QueueFields.priority]
            definition.attempts = request[QueueFields.attempts]
            definition.limit = request[QueueFields.limit]
            definition.options = JobOptions(request)
            return .queue(request.key, .putSource(request.item, definition))
        },
        HTTPRoute(
            "queue.getSource", .get, "/queue/{name}/sources/{id}", "Look up a source",
            responses: [HTTPResponseSpec(200, "the source", source), unknownSource]
        ) { .queues(.source($0.item), $0.key) },
        HTTPRoute(
            "queue.deleteSource", .delete, "/queue/{name}/sources/{id}",
            "Delete a source; its jobs stay",
            responses: [
                .ok("the source is gone", ["status": .status("source deleted")] + sourceName),
                unknownSource,
            ]
        ) { .queue($0.key, .deleteSource($0.item)) },
        HTTPRoute(
            "queue.sources", .get, "/queue/{name}/sources", "List the sources of a queue",
            query: [CommonFields.after],
            responses: [
                .ok(
                    "one page",
                    [
                        "queue": QueueSchemas.name,
                        "sources": .array(source, "The sources, by ID."), "next": .next,
                    ])
            ]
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
            + "message to read again, and its `revision` the one before the gap.")

    private static let unknownSource = HTTPResponseSpec(404, "there is no such source")
    private static let sourceName: Schema.Properties = [
        "id": .string("The ID of the source."), "queue": QueueSchemas.name,
    ]
    private static let source = Schema.object(
        sourceName + [
            "rooms": .string("The beginning of the rooms' names."),
            "events": events.schema("The events that get a job."),
            "limit": QueueFields.limit.schema,
            "cluster_full": .boolean(
                "Events are skipped, because the cluster's data is close to `STATE_LIMIT`."),
            "jobs": .integer("The jobs that it has sent."),
            "skipped": .integer("The events that got no job."),
            "gaps": .integer(
                "The rooms that are owed a gap job. Until there are none, further events are skipped."
            ),
        ] + QueueSchemas.options, named: "Source")

    static let tooManySources = HTTPProblem(
        HTTPStatus(429), "Too many sources",
        "At most \(Queues.maxSourcesPerRoom) sources match one room, and a cluster has up to "
            + "\(Queues.maxSources), shared by all callers.")

    static func sourceResponse(_ answer: QueueAnswer, in name: String) -> HTTPResponse {
        switch answer {
        case .source(let source): return .json { $0.fields(of: source, in: name) }
        case .sources(let sources, let next):
            return .json {
                $0.field("queue", name)
                $0.field("sources", objects: sources) { $0.fields(of: $1, in: name) }
                $0.field("next", next)
            }
        default:
            var problem = HTTPProblem(.forbidden)
            problem.detail =
                "This needs a token with `read moderate*:PREFIX`, where PREFIX is the rooms of the "
                + "existing source; nothing was done."
            return problem.response
        }
    }
}

extension JSONWriter {
    mutating func fields(of source: JobSource, in queue: String) {
        field("id", source.id)
        field("queue", queue)
        fields(of: source.definition)
        field("creator", source.creator?.caller)
        field("suspended", source.status == .suspended)
        field("cluster_full", source.status == .stateFull)
        field("jobs", source.jobs)
        field("skipped", source.skipped)
        field("gaps", source.gaps)
    }

    /// The same fields in requests and in responses.
    mutating func fields(of definition: SourceDefinition) {
        field("rooms", definition.rooms)
        field("events", definition.events.map(\.name))
        field("priority", definition.priority)
        field("attempts", definition.attempts)
        field("keep", seconds: definition.options.keep)
        field("time_limit", seconds: definition.options.timeLimit.unlessZero)
        field("backoff", seconds: definition.options.backoff.unlessZero)
        field("limit", definition.limit)
    }
}
