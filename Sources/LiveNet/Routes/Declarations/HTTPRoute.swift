import Protocols

/// One operation of the HTTP API, with the fields of its request and its responses. `RouteRequest`
/// reads requests from this declaration, and `OpenAPI` describes it.
///
/// This is a class to avoid copies, because each request is matched against several routes.
public final class HTTPRoute: Sendable {
    /// Converts a request to a command or query.
    public typealias Handler = @Sendable (RouteRequest) throws(HTTPProblem) -> ServiceMessage

    /// The operation id that client libraries use, such as `lock.renew`.
    public let id: String
    public let method: HTTPMethod
    /// The path template. `{name}` matches any one segment, which is the key of the resource. A
    /// second placeholder names an item within it, such as a job.
    public let path: String
    public let segments: [String]
    let summary: String
    let query: [AnyField]
    let headers: [AnyField]
    let body: HTTPBody
    /// The possible responses, the successful one first, apart from the errors that any request can get.
    let responses: [HTTPResponseSpec]
    /// The libraries may put concurrent calls into one bulk. That does not suit a request that takes
    /// a lock or a job, because they cancel it by closing its connection.
    let isShareable: Bool
    /// It must be the `RetryRule` of the route's messages, which seeds check.
    public let retry: RetryRule
    /// A change refuses a field that it does not know. A read ignores it, except in the query.
    let isChange: Bool
    /// The route's own response, and those that its declaration names.
    let echoes: Echoes
    /// Nil for a route that belongs to no service.
    let handler: Handler?

    /// The placeholders that are more than a name, with the indexes of their segments.
    let pathFields: [(index: Int, field: AnyField)]
    /// The fields that may be members of the body, beginning with `body.fields`.
    let memberFields: [AnyField]
    /// The fields that may be members of an operation in a batch or bulk.
    let operationFields: [AnyField]
    let requiredFields: [AnyField]
    let headerSpellings: [(spelling: HTTPFields.Spelling, field: AnyField)]
    /// The index of the `{name}` segment.
    private let nameIndex: Int?
    /// The index of the second placeholder.
    private let itemIndex: Int?
    private let allowsSlash: Bool
    /// The maximum length of the name in bytes. An ack token is longer, because it contains an
    /// encoded queue name.
    private let maxNameBytes: Int

    var title: String { "\(method.name) \(path)" }

    /// A route of a service also gets the `CommonFields` of reads or of changes, unless it declares
    /// fields with the same names.
    public init(
        _ id: String, _ method: HTTPMethod, _ template: String, _ summary: String,
        path: [AnyField] = [], query: [AnyField] = [], headers: [AnyField] = [],
        body: HTTPBody = .none, echoes: [Schema] = [], responses: [HTTPResponseSpec],
        isShareable: Bool = false, retry: RetryRule? = nil, handler: Handler? = nil
    ) {
        func merged(_ own: [AnyField], _ others: [AnyField], if isWanted: Bool = true) -> [AnyField]
        {
            own + others.filter { other in isWanted && !own.contains { $0.name == other.name } }
        }
        let isChange = method != .get && method != .head && retry != .unchanged
        self.id = id
        self.method = method
        self.path = template
        self.summary = summary
        let ofReads = [CommonFields.consistency, CommonFields.index, CommonFields.wait]
        self.query = merged(
            query, (method == .get ? ofReads : []) + [CommonFields.clusterVersion],
            if: handler != nil)
        self.headers = merged(
            headers, [CommonFields.idempotencyKey], if: isChange && handler != nil)
        self.body = body
        self.responses = responses
        self.isShareable = isShareable
        self.retry = retry ?? (!isChange ? .unchanged : handler == nil ? .never : .key)
        // `GET /queue/{name}` takes a job.
        self.isChange = isChange || retry == .attempt
        self.echoes = Echoes(
            responses[0].content.prefix(1).map(\.schema) + echoes, mustBeWhole: body.fields.isEmpty)
        self.handler = handler

        // Only a request of its own can carry the bytes that an upload's header fields describe.
        let parameters = if case .bytes = body { self.query } else { self.query + self.headers }
        memberFields = merged(body.fields, parameters)
        operationFields = parameters.filter { $0.name != CommonFields.idempotencyKey.name }
        requiredFields = (body.fields + query + headers).filter {
            $0.isRequired || $0.isRequiredWithoutToken
        }
        headerSpellings = merged(self.headers, CommonFields.noConditions, if: isChange).map {
            (HTTPFields.Spelling($0.name), $0)
        }

        let segments = template.split(separator: "/").map(String.init)
        let indexes = segments.indices.filter { segments[$0].hasPrefix("{") }
        pathFields = indexes.flatMap { index in
            path.filter { segments[index] == "{\($0.name)}" }.map { (index, $0) }
        }
        precondition(
            indexes.count <= 2 && pathFields.count == path.count, "\(template) has other names")
        self.segments = segments
        nameIndex = indexes.first
        itemIndex = indexes.dropFirst().first
        allowsSlash = indexes.last != segments.count - 1 || segments.first == "images"
        maxNameBytes =
            template.hasSuffix("{ack_token}") ? HTTPTarget.maxSegmentBytes : TextRules.maximumName
    }

    /// True if the segments of a path match the route.
    ///
    /// A trailing slash is ignored (`/images/`), except where it could be part of a name.
    func matches(_ requestSegments: [String]) -> Bool {
        guard
            requestSegments.count == segments.count
                || allowsSlash && requestSegments.count == segments.count + 1
                    && requestSegments[segments.count].isEmpty
        else { return false }
        for index in segments.indices
        where index != nameIndex && index != itemIndex && segments[index] != requestSegments[index]
        {
            return false
        }
        if let itemIndex, requestSegments[itemIndex].isEmpty { return false }
        return nameIndex.map { !requestSegments[$0].isEmpty } ?? true
    }

    /// The path that the client meant, assuming that the extra slashes belong to the name; nil if
    /// they cannot.
    func path(ofNameIn requestSegments: [String]) -> String? {
        guard let index = nameIndex, itemIndex == nil, requestSegments.count > segments.count else {
            return nil
        }
        let start = segments[..<index]
        let end = segments[(index + 1)...]
        guard requestSegments.starts(with: start),
            requestSegments.suffix(end.count).elementsEqual(end)
        else {
            return nil
        }
        let name = requestSegments.dropFirst(start.count).dropLast(end.count).joined(separator: "/")
        return (start + [pathSegment(name)] + end).map { "/" + $0 }.joined()
    }

    /// The names in a path that matches the route.
    func names(in requestSegments: [String]) throws(HTTPProblem) -> (key: String, item: String) {
        func name(at index: Int, _ label: String, limit: Int) throws(HTTPProblem) -> String {
            let name = requestSegments[index]
            // What earlier versions stored under an invalid name can still be deleted.
            let isExempt = method == .delete && index == nameIndex
            let isShort = name.utf8.count <= limit
            if isShort, isExempt || !TextRules.hasASCIIControl(name) { return name }
            throw .invalid(
                label,
                "\(segments[index]) in the path has "
                    + (isShort ? "a control character. " : "\(name.utf8.count) bytes. ")
                    + "A name has 1 to \(limit) bytes and no control characters.")
        }
        guard let nameIndex, handler != nil else { return ("", "") }
        let key = try name(at: nameIndex, "name", limit: maxNameBytes)
        guard let itemIndex else { return (key, "") }
        return (key, try name(at: itemIndex, "id", limit: TextRules.maximumName))
    }

    /// A field for each name in the path.
    var placeholders: [AnyField] {
        [nameIndex, itemIndex].compactMap(\.self).map { index in
            pathFields.first { $0.index == index }?.field
                ?? Field(
                    required: String(segments[index].dropFirst().dropLast()),
                    handler == nil ? .string : .reference, "A name. Write a slash as `%2F`.")
        }
    }
}

/// The kind of request body that a route accepts.
public enum HTTPBody: Sendable {
    /// No body, although the other fields may also be sent as a JSON object or a form.
    case none
    /// Any body, which is not read. Clients of older systems send one.
    case ignored
    /// No body, or a JSON object with these fields.
    case optional([AnyField])
    /// A JSON object with these fields. `repair` may replace a body that is not one.
    case object([AnyField], example: String, repair: (@Sendable ([UInt8]) -> [UInt8]?)? = nil)
    /// Any JSON object, stored as is.
    case data(example: String)
    /// Any bytes, stored as they are. They must have this media type.
    case raw(String)
    /// The same, but they are streamed.
    case bytes(String, isRequired: Bool)

    var fields: [AnyField] {
        switch self {
        case .optional(let fields), .object(let fields, _, _): fields
        case .none, .ignored, .data, .raw, .bytes: []
        }
    }

    var example: String? {
        switch self {
        case .object(_, let example, _), .data(let example): example
        case .none, .ignored, .optional, .raw, .bytes: nil
        }
    }
}
