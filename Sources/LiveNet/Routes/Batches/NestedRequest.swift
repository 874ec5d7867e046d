import LiveCodecs
import Protocols

/// The `operations` of a batch or bulk. Each is read only when it is routed, so that an invalid one
/// does not fail its whole bulk.
struct OperationList: Equatable, Sendable {
    let text: [UInt8]
    let operations: [[JSONScanner.Member]]

    static func field(limit: Int) -> Field<OperationList> {
        let type = FieldType<OperationList>(
            .array(schema).bounded("Items", 1...limit), "a list of 1 to \(limit) objects"
        ) { raw throws(HTTPProblem) in
            guard case .json(let bytes, _) = raw.content,
                case var scanner = JSONScanner(Array(bytes)),
                let (operations, count) = try? scanner.objects(limit: limit)
            else { throw raw.invalid("is not a list of objects") }
            guard (1...limit).contains(count) else { throw raw.invalid("has \(count) elements") }
            guard UTF8Validator.isValid(scanner.text) else { throw raw.invalid("is not UTF-8") }
            return OperationList(text: scanner.text, operations: operations)
        }
        return Field(
            required: "operations", type,
            "The operations, in order. Each may also have its route's parameters as members, such as `if_match`."
        )
    }

    static let example =
        #"{"operations": [{"method": "POST", "path": "/cache/a", "body": {"data": 1}}]}"#
    private static let schema = Schema.object(
        [
            "method": NestedRequest.method.schema, "path": NestedRequest.path.schema,
            "body": .object([:])("The body of the request.").optional,
            "headers": .object([:])("Its header fields.").optional,
            "query": .object([:])("Parameters, besides those in the path.").optional,
            "idempotency_key": NestedRequest.key.schema.optional,
        ], named: "Operation"
    ).closed
}

/// One operation of a batch or bulk, as if it were a separate request.
struct NestedRequest {
    var http: HTTPRequest
    let target: HTTPTarget
    private let members: OperationMembers

    fileprivate static let method = Field(
        required: "method", .string, "The method, such as `POST`.")
    fileprivate static let path = Field(required: "path", .string, "The path, with its query.")
    fileprivate static let key = Field(
        "idempotency_key", .string, "In a bulk: the operation's `Idempotency-Key`.")
    static let names = ["method", "path", "body", "idempotency_key", "headers", "query"]

    init(_ sent: [JSONScanner.Member], in text: [UInt8], _ reader: JSONReader) throws(HTTPProblem) {
        var (method, path, key, body): (String?, String?, String?, [UInt8]?)
        var members = OperationMembers()
        func add(_ member: JSONScanner.Member, among names: [String], isHeader: Bool = false)
            throws(HTTPProblem)
        {
            let value = text[member.value]
            func string(_ field: AnyField) throws(HTTPProblem) -> String {
                if let plain = value.withUnsafeBufferPointer({ String(plainJSON: $0) }) {
                    return plain
                }
                return try FieldType.string.parse(
                    RawValue(field: field, content: .json(value, reader)))
            }
            // Null counts as absent.
            guard value.first != UInt8(ascii: "n") else { return }
            var isRepeated = false
            let name = FieldNames.spelling(of: member.name, among: names)
            switch name {
            case "method": isRepeated = exchange(&method, with: try string(Self.method)) != nil
            case "path": isRepeated = exchange(&path, with: try string(Self.path)) != nil
            case "body": isRepeated = exchange(&body, with: Array(value)) != nil
            case "idempotency_key": isRepeated = exchange(&key, with: try string(Self.key)) != nil
            case "headers", "query":
                var scanner = JSONScanner(text, at: member.value.lowerBound)
                guard
                    let fields = (try? scanner.members())
                        ?? (RouteRequest.isBlank(Array(value)) ? [] : nil)
                else {
                    throw .invalid("operation", "\(member.name) must be an object.")
                }
                for field in fields {
                    try add(field, among: ["idempotency_key"], isHeader: name == "headers")
                }
            default:
                let other = RequestParameter(name: member.name, value: Array(value))
                if isHeader {
                    members.headers.append(other)
                } else {
                    members.parameters.append(other)
                }
            }
            if isRepeated { throw .invalid("operation", "\"\(member.name)\" is there twice.") }
        }
        for member in sent { try add(member, among: Self.names) }
        guard let name = method?.asName, let path, !path.isEmpty else {
            throw .invalid("operation", "It needs a \"method\" such as POST and a \"path\".")
        }
        guard let method = HTTPMethod(rawValue: name) ?? HTTPMethod(rawValue: name.uppercased())
        else {
            throw .invalid(
                "operation", "method is \(name), but must be GET, POST, PUT, PATCH or DELETE.")
        }
        let target = try HTTPTarget(sent: path)
        guard target.segments.first != BulkEdge.name else {
            throw .invalid("operation", "A bulk cannot be part of another request.")
        }
        http = HTTPRequest(method: method, target: path, body: body ?? [])
        if let key { http.fields.append("Idempotency-Key", key) }
        self.target = target
        self.members = members
    }

    var title: String { "\(http.method.name) \(http.target.prefix(256))" }

    func routed(within outer: RouteRequest) throws(HTTPProblem) -> ServiceRequest {
        let found: ServiceRequest?
        do throws(HTTPProblem) {
            found = try ServiceRoutes.match(
                http, target, into: RouteRequest(within: outer), members: members)
        } catch {
            throw ChatEdge.addingCode(to: error, of: http)
        }
        if let found { return found }
        // A 404 would be mistaken for an empty queue or a missing value.
        throw .invalid(
            "operation",
            ServiceRoutes.hint(http.method, target)
                ?? "\(title) cannot be part of a \(outer.routeID).")
    }
}
