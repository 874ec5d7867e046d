import Protocols

/// Generates the OpenAPI description of the routes.
public enum OpenAPI {
    /// An OpenAPI 3.1 document in YAML, with the services' routes and `others`.
    public static func text(and others: [HTTPRoute]) -> String {
        let routes = ServiceRoutes.all.map(\.route) + ImageEdge.streamingRoutes + others
        var statuses = ["ADMIN_NODE_UNAVAILABLE": HTTPProblem(.unavailable).status]
        for error in RequestError.allCases { statuses["\(error.code)"] = HTTPProblem(error).status }
        var lines = [
            introduction, "x-cluster-version: \(NodeConfiguration.newestVersion)",
            "x-error-statuses:",
        ]
        lines += statuses.map { "  \($0): \($1.code)" }.sorted() + ["tags:"]
        lines += tags.map { "  - {name: \($0.name), description: \(Schema.literal($0.summary))}" }
        lines.append("paths:")
        var paths: Set<String> = []
        for path in routes.map(\.path) where paths.insert(path).inserted {
            lines += ["  \(path):"] + routes.filter { $0.path == path }.flatMap(operation)
        }
        lines += ["components:", "  parameters:", clusterVersion, "  responses:"]
        lines += errors.map { "    \($0.key): \(response($0.value))" }
        lines += [
            "    Refused: \(response(HTTPResponseSpec(400, "why it was not done")))",
            "  securitySchemes:",
            "    bearer: {type: http, scheme: bearer, bearerFormat: JWT, description: Required with ACCESS=closed}",
            "  schemas:",
        ]
        let schemas = routes.flatMap {
            $0.responses.flatMap(\.content).map(\.schema) + $0.body.fields.map(\.schema)
        }
        lines += Set(schemas.flatMap(\.components)).sorted().map { "    " + $0 }
        return lines.joined(separator: "\n") + "\n"
    }

    private static let introduction = """
        openapi: 3.1.0
        info:
          title: Parley
          version: "1"
          description: >-
            Chat, locks, queues, cache, registers and images. Any node answers any request.
            The length of a string counts its bytes in UTF-8, unless it has `x-unit`.
            A change with an unknown field is refused.
            Any JSON response may have `ignored`, which lists the request's fields that had no effect.
            `x-default` is the value of an absent field. It is not a `default`, which generated clients
            would send, even beside another name or place for the same field.
            `x-retry` says how a request is retried after a lost response: `repeat` it, use the same `key`,
            make a new `attempt`, or `never` retry it.
            `x-cluster-version` is the newest cluster version that this node supports.
            A node that has forwarded a change names the leader in the response header `Parley-Leader`.
        # An open node needs no token.
        security: [{bearer: []}, {}]
        """

    /// Generated clients and the reference group the operations by these. `prefixes` are the first
    /// parts of their IDs. The last tag has all other operations.
    private static let tags: [(name: String, prefixes: [String], summary: String)] = [
        ("Rooms", ["room", "user"], "Chat rooms, their messages and their users."),
        ("Queues", ["queue"], "Jobs, schedules and sources."),
        ("Locks", ["lock"], "Locks with leases and fences."),
        ("Cache", ["cache"], "Values and counters that may expire."),
        ("Registers", ["register"], "Strings with versions."),
        ("Batches", ["batch", "bulk"], "Several operations in one request."),
        ("Images", ["image"], "Resumable uploads, and downloads."),
        ("Cluster", [], "Members, health, backups, repairs and revoked tokens."),
    ]

    private static let clusterVersion = """
            ClusterVersion:
              name: \(CommonFields.clusterVersion.name)
              in: query
              required: false
              description: >-
                The lowest cluster version that may execute this request. A cluster at a lower one answers 503.
                All routes accept it, except those about the node itself, `image.get` and `image.append`.
              schema: \(CommonFields.clusterVersion.schema.text)
        """

    private static func operation(_ route: HTTPRoute) -> [String] {
        var lines = ["operationId: \(route.id)", "summary: \(Schema.literal(route.summary))"]
        let prefix = String(route.id.prefix { $0 != "." })
        let tag = tags.first { $0.prefixes.contains(prefix) } ?? tags[tags.count - 1]
        lines += ["tags: [\(tag.name)]", "x-retry: \(route.retry.rawValue)"]
        if route.isShareable { lines.append("x-shareable: true") }
        let isPublic = HTTPRequest(method: route.method, target: route.path).isPublic
        if isPublic { lines.append("security: []") }
        lines += body(route.body)
        let parameters = [
            ("path", route.placeholders), ("query", route.query), ("header", route.headers),
        ]
        .flatMap { place, fields in
            fields.filter(\.isDocumented).flatMap { parameter($0, in: place) }
        }
        if !parameters.isEmpty { lines += ["parameters:"] + parameters }
        lines += ["responses:"] + route.responses.map { "  \"\($0.status)\": \(response($0))" }
        for (name, error) in errors
        where !route.responses.contains(where: { $0.status == error.status }) {
            lines.append("  \"\(error.status)\": {$ref: \"#/components/responses/\(name)\"}")
        }
        lines.append("  default: {$ref: \"#/components/responses/Refused\"}")
        return ["    \(route.method.name.lowercased()):"] + lines.map { "      " + $0 }
    }

    private static func parameter(_ field: AnyField, in place: String) -> [String] {
        let schema = schema(of: field)
        return [
            "  - name: \(field.name)", "    in: \(place)", "    required: \(field.isRequired)",
            "    description: \(Schema.literal(schema.description))",
            "    schema: \(schema("").text)",
        ]
    }

    private static func schema(of field: AnyField) -> Schema {
        var schema = field.isRequired ? field.schema : field.schema.optional
        if let json = field.defaultText {
            schema.keywords.append("x-default: \(json)")
            let isWord = json.hasPrefix("\"") && json != "\"\""
            let shown = isWord ? String(json.dropFirst().dropLast()) : json
            schema = schema("\(schema.description) Default: `\(shown)`.")
        }
        if let other = field.prerequisite { schema = schema.with("x-requires", [other.name]) }
        if let other = field.excluded ?? field.original, other.name != field.name {
            schema = schema.with("x-excludes", [other.name])
        }
        if field.isList { schema = schema.with("x-list", true) }
        guard !field.activators.isEmpty else { return schema }
        return schema.with("x-ignored-without", field.activators.map(\.name))
    }

    private static func body(_ body: HTTPBody) -> [String] {
        func line(_ schema: Schema, type: String = "application/json", isRequired: Bool = true)
            -> String
        {
            let example = body.example.map { ", example: \($0)" } ?? ""
            return
                "requestBody: {required: \(isRequired), content: {\(type): {schema: \(schema.text)\(example)}}}"
        }
        let fields = body.fields.filter(\.isDocumented)
        let members = Schema.Properties(fields.map { ($0.name, schema(of: $0)) })
        let object = Schema.object(members).closed
        return switch body {
        case .none: []
        case .ignored: ["x-ignores-body: true"]
        case .optional: [line(object, isRequired: false)]
        case .object: [line(object)]
        case .data: ["x-body-is-data: true", line(object)]
        case .raw(let type), .bytes(let type, isRequired: true): [line(.bytes, type: type)]
        // Generated clients cannot leave out a binary `requestBody`.
        case .bytes(let type, isRequired: false): ["x-optional-body: \(type)"]
        }
    }

    private static func response(_ spec: HTTPResponseSpec) -> String {
        var entries = ["description: \(Schema.literal(spec.meaning))"]
        let headers = spec.headers.all.map {
            "\($0.name): {description: \(Schema.literal($0.schema.description)), schema: \($0.schema("").text)}"
        }
        if !headers.isEmpty { entries.append("headers: \(Schema.mapping(headers))") }
        let content = spec.content.map { "\(Schema.literal($0.type)): {schema: \($0.schema.text)}" }
        if !content.isEmpty { entries.append("content: \(Schema.mapping(content))") }
        return Schema.mapping(entries)
    }

    /// The errors that any request may get.
    private static let errors: KeyValuePairs = [
        "Invalid": HTTPResponseSpec(400, "the request is invalid: detail says why"),
        "Unauthenticated": HTTPResponseSpec(
            401, "the token is missing, invalid, expired or revoked"),
        "Forbidden": HTTPResponseSpec(
            403, "the token or the origin does not allow it; nothing was done"),
        "TooLarge": HTTPResponseSpec(413, "the body or one of its fields is too large"),
        "Unsupported": HTTPResponseSpec(415, "the body is compressed, or has another type"),
        "KeyReused": HTTPResponseSpec(422, "the Idempotency-Key came with another request"),
        "NoPosition": HTTPResponseSpec(428, "the call needs this position; nothing was done"),
        "Limited": HTTPResponseSpec(429, "a rate or another limit is exceeded; nothing was done"),
        "Unavailable": HTTPResponseSpec(
            503, "nothing was done; ask again, here or at another node"),
        "Unknown": HTTPResponseSpec(504, "it may or may not have been done"),
        "Full": HTTPResponseSpec(507, "the state, the disks or a quota is full; nothing was done"),
    ]
}
