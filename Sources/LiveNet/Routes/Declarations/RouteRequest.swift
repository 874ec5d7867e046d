import LiveCodecs
import Protocols

/// A request whose fields have all been read and validated, as its route declares them.
///
/// ## Overview
/// This is the only reader of requests, whether they come alone, in a batch or in a bulk. A handler
/// sees typed values, and neither the query nor the header fields.
///
/// ## Function
/// Clients send the same field in the query, a header field or the body, and spell its name in many
/// ways (`FieldNames`). Any field may restrict the request, so what cannot be read is refused, and
/// so is an unknown field of a change. The response lists the accepted fields that had no effect.
///
/// A thread reads all of its requests with one instance, so a handler must not keep it.
public final class RouteRequest {
    /// What the operations of a batch or bulk share with it.
    final class Context {
        let reader: JSONReader
        /// The node that received the request, if there is one.
        var host: (any HTTPHost)?
        var counts = ParseCounts()

        init(_ reader: JSONReader) { self.reader = reader }
    }

    let context: Context
    /// The `trace` of the batch or bulk around this request.
    let outerTrace: TraceContext?
    /// The router parses each target into this one.
    var target = HTTPTarget()
    private(set) var routeID = ""
    /// The name in the path, for example that of a lock.
    private(set) var key = ""
    /// The second name in the path, for example the ID of a schedule; empty if the route has none.
    private(set) var item = ""
    /// The body of a route with `HTTPBody.data` or `HTTPBody.raw`.
    var data: [UInt8] = []
    /// The announced length of a body with `HTTPBody.bytes`, which is streamed later.
    var dataLength: UInt64 = 0
    /// The names that have no effect, apart from those of unused fields.
    var ignoredNames: [String] = []
    private var values: [(id: ObjectIdentifier, value: AnyFieldValue)] = []
    /// The invalid fields that matter only together with another one.
    private var deferred: [(field: AnyField, problem: HTTPProblem)] = []

    public init(_ reader: JSONReader) {
        context = Context(reader)
        outerTrace = nil
    }

    /// For an operation of a batch or bulk.
    init(within outer: RouteRequest) {
        context = outer.context
        outerTrace = outer.trace
    }

    /// Reads a request that the node answers itself.
    public convenience init(_ request: HTTPRequest, to route: HTTPRoute) throws(HTTPProblem) {
        self.init(JSONReader())
        try read(request, try HTTPTarget(sent: request.target), to: route)
    }

    /// `members` are those of an operation of a batch or bulk, other than its method, path and body.
    func read(
        _ request: HTTPRequest, _ target: HTTPTarget, to route: HTTPRoute,
        members: OperationMembers = OperationMembers()
    ) throws(HTTPProblem) {
        routeID = route.id
        (key, item) = try route.names(in: target.segments)
        for parameter in target.query { try read(parameter, route) }
        try read(members, route)
        try readBody(of: request, route)
        if request.fields.count > 0 { try read(request.fields, route) }
        try checkClusterVersion()
        try checkRelations(route)
        for (index, field) in route.pathFields {
            try add(RawValue(field: field, content: .text(target.segments[index])))
        }
    }

    /// Forgets the request. It must be called before the next `read`, also after a refusal.
    func reset() {
        context.host = nil
        context.counts = ParseCounts()
        dataLength = 0
        while !values.isEmpty { values.removeLast() }
        if !data.isEmpty { data = [] }
        if !ignoredNames.isEmpty || !deferred.isEmpty {
            ignoredNames = []
            deferred = []
        }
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
            preconditionFailure("\(routeID) does not declare \(field.name)")
        }
        return fallback
    }

    /// True if the client has sent the field.
    func has(_ field: AnyField) -> Bool { value(of: field) != nil }

    /// The names for the response's `ignored`, once the handler has run. Header fields are left out,
    /// because libraries and proxies add them to every request.
    var unusedNames: [String] {
        if values.isEmpty, ignoredNames.isEmpty { return [] }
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

    private func read(_ parameter: HTTPParameter, _ route: HTTPRoute) throws(HTTPProblem) {
        let sent = parameter.name.asName
        if let field = route.query.first(where: { $0.name == sent }) {
            return try add(RawValue(field: field, content: .text(parameter.value)))
        }
        let isGet = route.method == .get || route.method == .head
        // Clients add names that start with `_` to bypass caches.
        if isGet, sent.utf8.first == UInt8(ascii: "_") { return }
        let known = route.query.map(\.name)
        // The URLs of files and health checks may have any other parameter.
        let mayBeUnknown = isGet && route.handler == nil
        try context.counts.addName()
        let name =
            mayBeUnknown
            ? FieldNames.spelling(of: sent, among: known)
            : FieldNames.meaning(of: sent, among: known)
        if let field = route.query.first(where: { $0.name == name }) {
            return try add(RawValue(field: field, content: .text(parameter.value)))
        }
        guard !mayBeUnknown else { return }
        let isInBody = route.body.fields.contains { $0.name == sent }
        throw .invalid(
            "parameter",
            "\(route.title) knows no '\(sent.prefix(ChatJSON.maximumEcho))' in the query."
                + (isInBody ? " Send it in the body." : Self.hint(for: sent, among: route.query)))
    }

    private func read(_ headers: HTTPFields, _ route: HTTPRoute) throws(HTTPProblem) {
        for index in route.headerSpellings.indices {
            let lines = headers.values(spelled: route.headerSpellings[index].spelling)
            if lines.isEmpty { continue }
            let field = route.headerSpellings[index].field
            for line in lines.count > 1 && field.isList ? [lines.joined(separator: ",")] : lines {
                try add(RawValue(field: field, content: .text(line)))
            }
        }
    }

    private func checkClusterVersion() throws(HTTPProblem) {
        guard let required = self[CommonFields.clusterVersion],
            let current = context.host?.clusterVersion, current < required
        else { return }
        throw HTTPProblem(
            .serviceUnavailable, "Older cluster",
            "The request needs cluster version \(required), but this node is at \(current); nothing "
                + "was done. Update the nodes first. If all are updated, try again in a moment.")
    }

    private func checkRelations(_ route: HTTPRoute) throws(HTTPProblem) {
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

    /// The sentences that follow the refusal of an unknown name. `others` may be meant too.
    static func hint(for name: String, among fields: [AnyField], or others: [String] = []) -> String
    {
        let names = fields.filter(\.isDocumented).map(\.memberName)
        let list = names.isEmpty ? "no parameters" : names.joined(separator: ", ")
        return FieldNames.suggestion(for: name, among: names + others) + " It takes \(list)."
    }
}
