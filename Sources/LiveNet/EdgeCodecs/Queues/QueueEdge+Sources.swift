/// The sources of a queue over HTTP.
extension QueueEdge {
    static let sourceRoutes = [
        HTTPRoute(
            "queue.source", .put, "/queue/{name}/sources/{id}",
            "Create or replace a source, which sends a job for each event of some rooms",
            body: .object(
                """
                {"rooms": "ticket/", "events": ["message", "edited", "deleted"], "priority": 0, \
                "attempts": 5, "keep": 0, "time_limit": null, "backoff": null, "limit": 1000000}
                """),
            responses: [
                HTTPResponseSpec(200, "the source", sourceExample),
                HTTPResponseSpec(429, "too many sources match one room, or exist"),
            ], request: putSource),
        HTTPRoute(
            "queue.getSource", .get, "/queue/{name}/sources/{id}", "Look up a source",
            responses: [HTTPResponseSpec(200, "the source", sourceExample), unknownSource]
        ) { .queues(.source($0.item), $0.key) },
        HTTPRoute(
            "queue.deleteSource", .delete, "/queue/{name}/sources/{id}",
            "Delete a source; its jobs stay",
            responses: [
                HTTPResponseSpec(
                    200, "the source is gone",
                    #"{"status": "source deleted", "id": "search", "queue": "jobs"}"#),
                unknownSource,
            ]
        ) { request throws(HTTPProblem) in
            try request.expectNoBody()
            return .queue(request.key, .deleteSource(request.item))
        },
        HTTPRoute(
            "queue.sources", .get, "/queue/{name}/sources", "List the sources of a queue",
            ["after": "only sources with a later ID; pass the next of the previous page"],
            responses: [
                HTTPResponseSpec(
                    200, "one page, in order of ID",
                    #"{"queue": "jobs", "sources": [\#(sourceExample)], "next": null}"#)
            ]
        ) { .queues(.sources(after: $0["after"] ?? ""), $0.key) },
    ]

    private static let unknownSource = HTTPResponseSpec(404, "there is no such source")
    private static let sourceExample = """
        {"id": "search", "queue": "jobs", "rooms": "ticket/", \
        "events": ["message", "edited", "deleted"], "priority": 0, "attempts": 5, "keep": 0, \
        "time_limit": null, "backoff": null, "limit": 1000000, "creator": null, \
        "suspended": false, "cluster_full": false, "jobs": 12, "skipped": 0, "gaps": 0}
        """

    static let tooManySources = HTTPProblem(
        HTTPStatus(429), "Too many sources",
        "At most \(Queues.maxSourcesPerRoom) sources match one room, and a cluster has up to "
            + "\(Queues.maxSources), shared by all callers.")

    private static func putSource(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let request = try request.withBodyAsParameters(#"{"rooms": "ticket/"}"#)
        guard let rooms = request.reader.string("rooms"), rooms.utf8.count <= TextRules.maximumName
        else {
            throw .invalid(
                "rooms", "rooms must be the prefix of the rooms' names, or \"\" for all rooms.")
        }
        var definition = SourceDefinition(rooms: rooms)
        if request["events"] != nil {
            let (names, all) = (request.reader.strings("events") ?? [], RoomChange.Kind.allCases)
            definition.events = all.filter { names.contains($0.name) }
            guard !names.isEmpty, Set(names).count == definition.events.count else {
                let known = all.map(\.name).joined(separator: ", ")
                throw .invalid("events", "events must be a list of some of \(known).")
            }
        }
        definition.priority = try request.number("priority", 0, Queues.priorities)
        definition.attempts = try request.number("attempts", definition.attempts, Queues.attempts)
        definition.limit = try request.number("limit", definition.limit, 1...Queues.maxLimit)
        definition.options = try jobOptions(request)
        return .queue(request.key, .putSource(request.item, definition))
    }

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
