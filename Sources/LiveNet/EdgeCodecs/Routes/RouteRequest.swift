/// A request whose fields have all been read and validated, as its route declares them.
///
/// ## Overview
/// This is the only reader of requests, whether they come alone, in a batch or in a bulk. A handler
/// sees typed values, and neither the query nor the header fields.
///
/// ## Function
/// Clients send the same field in the query, a header field or the body, and spell its name in many
/// ways (`FieldNames`). Any field may restrict the request, so what cannot be read is refused. A
/// field that is unknown but harmless, or that the handler does not use, is listed in the response.
public final class RouteRequest {
    /// What the operations of a batch or bulk share with it.
    struct Context {
        let reader: JSONReader
        /// The node that received the request, if there is one.
        let host: (any HTTPHost)?
        let counts = ParseCounts()

        init(_ reader: JSONReader, at host: (any HTTPHost)? = nil) {
            self.reader = reader
            self.host = host
        }
    }

    let route: HTTPRoute
    let context: Context
    /// The name in the path, for example that of a lock.
    let key: String
    /// The second name in the path, for example the ID of a schedule; empty if the route has none.
    let item: String
    /// The JSON object of a route with `HTTPBody.data`.
    var data: [UInt8] = []
    /// The announced length of a body with `HTTPBody.bytes`, which is streamed later.
    var dataLength: UInt64 = 0
    /// The names that have no effect, apart from those of unused fields.
    var ignoredNames: [String] = []
    private var values: [(id: ObjectIdentifier, value: AnyFieldValue)] = []
    /// The invalid fields that matter only together with another one.
    private var deferred: [(field: AnyField, problem: HTTPProblem)] = []

    /// `members` are those of an operation of a batch or bulk, other than its method, path and body.
    init(
        _ request: HTTPRequest, _ target: HTTPTarget, to route: HTTPRoute, in context: Context,
        members: [RequestParameter] = []
    ) throws(HTTPProblem) {
        self.route = route
        self.context = context
        (key, item) = try route.names(in: target.segments)
        for parameter in target.query { try read(parameter) }
        if !members.isEmpty {
            try read(members.map { ($0.name, .json($0.value[...], context.reader)) }, inBody: false)
        }
        try readBody(of: request)
        if request.fields.count > 0 { try read(request.fields) }
        try checkRelations()
        for (index, field) in route.pathFields {
            try add(RawValue(field: field, content: .text(target.segments[index])))
        }
    }

    /// Reads a request that the node answers itself.
    public convenience init(_ request: HTTPRequest, to route: HTTPRoute) throws(HTTPProblem) {
        let target = try HTTPTarget(sent: request.target)
        try self.init(request, target, to: route, in: Context(JSONReader()))
    }

    // MARK: Values

    /// The value of a field of the route, or its default.
    @inline(__always)
    public subscript<Value>(field: Field<Value>) -> Value {
        if let found = value(of: field) {
            found.wasUsed = true
            return unsafeDowncast(found, to: FieldValue<Value>.self).value
        }
        guard let fallback = field.fallback else {
            preconditionFailure("\(route.id) does not declare \(field.name)")
        }
        return fallback
    }

    /// True if the client has sent the field.
    func has(_ field: AnyField) -> Bool { value(of: field) != nil }

    /// The names for the response's `ignored`, once the handler has run. Header fields are left out,
    /// because libraries and proxies add them to every request.
    var unusedNames: [String] {
        var names = ignoredNames
        for (_, value) in values where !value.wasUsed && value.field.name == value.field.memberName
        {
            names.append(value.field.name)
        }
        return names.isEmpty ? [] : FieldNames.truncated(names)
    }

    @inline(__always)
    private func value(of field: AnyField) -> AnyFieldValue? {
        let id = field.id
        for index in values.indices where values[index].id == id { return values[index].value }
        return nil
    }

    // MARK: Reading

    func add(_ raw: RawValue) throws(HTTPProblem) {
        let field = raw.field
        let value: AnyFieldValue
        do throws(HTTPProblem) {
            value = try field.parse(raw)
        } catch {
            guard field.activators.isEmpty else { return deferred.append((field, error)) }
            throw error
        }
        values.reserveCapacity(4)
        guard let first = self.value(of: field) else { return values.append((field.id, value)) }
        guard !first.equals(value) else { return }
        let subject =
            first.field === field
            ? "\(field.name) is there twice, and its values"
            : "\(first.field.name) and \(field.name)"
        throw .invalid("parameter", "\(subject) differ: one is \(raw.excerpt). Send only one.")
    }

    private func read(_ parameter: HTTPParameter) throws(HTTPProblem) {
        let sent = parameter.name.asName
        // Clients add names that start with `_` only to bypass caches.
        guard sent.utf8.first != UInt8(ascii: "_") else { return }
        if let field = route.query.first(where: { $0.name == sent }) {
            return try add(RawValue(field: field, content: .text(parameter.value)))
        }
        let known = route.query.map(\.name)
        // The URLs of files and health checks may have any other parameter.
        let mayBeUnknown = route.handler == nil
        try context.counts.addName()
        let meaning =
            mayBeUnknown
            ? FieldNames.spelling(of: sent, among: known).map(FieldNames.Meaning.known)
            : FieldNames.meaning(of: sent, among: known)
        if case .known(let name)? = meaning, let index = known.firstIndex(of: name) {
            return try add(RawValue(field: route.query[index], content: .text(parameter.value)))
        }
        guard !mayBeUnknown else { return }
        let isInBody = route.body.fields.contains { $0.name == sent }
        throw .invalid(
            "parameter",
            "\(route.title) knows no '\(sent.prefix(ChatJSON.maximumEcho))' in the query. "
                + (isInBody ? "Send it in the body." : Self.hint(accepted: route.query)))
    }

    private func read(_ headers: HTTPFields) throws(HTTPProblem) {
        for (spelling, field) in route.headerSpellings {
            let lines = headers.values(spelled: spelling)
            if lines.isEmpty { continue }
            for line in lines.count > 1 && field.isList ? [lines.joined(separator: ",")] : lines {
                try add(RawValue(field: field, content: .text(line)))
            }
        }
    }

    private func checkRelations() throws(HTTPProblem) {
        func isSet(_ field: AnyField) -> Bool { value(of: field)?.isDefault == false }
        for field in route.requiredFields where value(of: field) == nil {
            guard field.isRequired || context.host?.requiresTokens == false else { continue }
            throw .invalid(field.name, "\(field.name) is missing. It must be \(field.expectation).")
        }
        for (field, problem) in deferred {
            guard field.activators.allSatisfy({ value(of: $0) == nil }) else { throw problem }
            ignoredNames.append(field.name)
        }
        for field in values.lazy.map({ $0.value.field }) {
            if let other = field.prerequisite, isSet(field), !isSet(other) {
                let needed = other is Field<Bool> ? "\"\(other.name)\": true" : other.name
                throw .invalid(field.name, "\(field.name) can only be used with \(needed).")
            }
            if let other = field.excluded, isSet(other), isSet(field) {
                let choice = (value(of: other) as? FieldValue<String>).map { "=" + $0.value } ?? ""
                throw .invalid(
                    field.name, "Send \(field.name) or \(other.name)\(choice), not both.")
            }
        }
    }

    static func hint(accepted fields: [AnyField]) -> String {
        let names = fields.filter(\.isDocumented).map(\.memberName)
        return names.isEmpty
            ? "It takes no parameters." : "It takes \(names.joined(separator: ", "))."
    }
}
