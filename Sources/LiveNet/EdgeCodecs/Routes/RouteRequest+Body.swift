import LiveCodecs
import Protocols

/// Reads the body of an HTTP request as its route declares it: as fields, JSON data or raw bytes.
extension RouteRequest {
    typealias Member = (name: String, value: RawValue.Content)

    func readBody(of request: HTTPRequest, _ route: HTTPRoute) throws(HTTPProblem) {
        var body = request.body
        if body.first == 0xEF, body.starts(with: "\u{FEFF}".utf8) { body.removeFirst(3) }
        switch route.body {
        case .ignored: break
        case .bytes(let type, _) where request.fields.mediaType == type:
            dataLength = request.fields["content-length"].flatMap { UInt64($0) } ?? 0
        case .bytes(let type, let isRequired):
            guard !isRequired && Self.isBlank(body) else {
                throw HTTPProblem(
                    .unsupportedMediaType, "Another type",
                    "The body must have the Content-Type \(type). Forms are not understood.")
            }
        case .data:
            do throws(JSONError) {
                try context.reader.parse(body)
            } catch {
                throw unreadable(body, request.fields, route, "\(error)")
            }
            guard context.reader.root == .object else {
                throw unreadable(body, request.fields, route)
            }
            data = body
        case .none, .optional:
            guard !body.isEmpty, !Self.isBlank(body) else { return }
            guard try !read(object: body, route) else { return }
            guard let members = Self.form(body, request.fields) else {
                throw unreadable(body, request.fields, route)
            }
            try read(members.indices, route, inBody: true) { members[$0] }
        case .object(_, _, let repair):
            guard try !read(object: body, route) else { return }
            guard let repaired = repair?(body), try read(object: repaired, route) else {
                throw unreadable(body, request.fields, route)
            }
        }
    }

    /// Returns false, without reading anything, unless the body is a JSON object.
    private func read(object body: [UInt8], _ route: HTTPRoute) throws(HTTPProblem) -> Bool {
        var scanner = JSONScanner(body)
        guard let found = (try? scanner.members()) ?? nil, scanner.isAtEnd else { return false }
        try read(found.indices, route, inBody: true) {
            (found[$0].name, .json(body[found[$0].value], context.reader))
        }
        return true
    }

    /// Reads the members of a body, or those of an operation.
    func read(_ positions: Range<Int>, _ route: HTTPRoute, inBody: Bool, _ member: (Int) -> Member)
        throws(HTTPProblem)
    {
        let fields = inBody ? route.memberFields : route.operationFields
        let bodyFieldCount = inBody ? route.body.fields.count : 0
        var names: (known: [String], echoed: [String])?
        for position in positions {
            let (name, value) = member(position)
            let isNull =
                if case .json(let bytes, _) = value { bytes.first == UInt8(ascii: "n") } else {
                    false
                }
            var index = fields.firstIndex { $0.memberName == name }
            if index == nil {
                try context.counts.addName()
                let known = names?.known ?? fields.map(\.memberName)
                let echoed =
                    names?.echoed
                    ?? (inBody ? echoedNames(among: positions.map(member), known, route) : [])
                names = (known, echoed)
                let meaning = FieldNames.meaning(of: name, among: known, echoed: echoed)
                if case .known(let name) = meaning {
                    index = known.firstIndex(of: name)
                } else if !isNull {
                    // Without the name, a request might remove all messages instead of one.
                    let isRisky = inBody && route.takesOnlyParameters && !echoed.contains(name)
                    guard meaning == .ignorable, !isRisky else {
                        throw unknown(name, among: fields, route)
                    }
                    ignoredNames.append(name)
                }
            }
            guard let index, !isNull || fields[index].acceptsNull else { continue }
            try add(
                RawValue(field: fields[index], content: value, isParameter: index >= bodyFieldCount)
            )
        }
    }

    /// The names that are harmless because the client has sent a response back.
    private func echoedNames(among members: [Member], _ known: [String], _ route: HTTPRoute)
        -> [String]
    {
        func isSent(_ name: String) -> Bool { members.contains { $0.name == name } }
        guard let response = route.responses[0].content.first?.schema.properties else { return [] }
        // A single field of the response, such as `count`, would be meant as a parameter.
        guard !route.body.fields.isEmpty else {
            return response.requiredNames.allSatisfy(isSent) ? response.all.map(\.name) : []
        }
        // Nor is `next_run` or `time_limit` an echo without the `id` of its schedule or job.
        let isDelivery = known.contains("receipt")
        guard isSent("id") || !isDelivery && !known.contains("cron") else { return [] }
        return response.requiredNames
            + (isDelivery ? QueueShapes.delivery.properties.all.map(\.name) : [])
    }

    private func unknown(_ name: String, among fields: [AnyField], _ route: HTTPRoute)
        -> HTTPProblem
    {
        .invalid(
            "body",
            "\"\(name.prefix(ChatJSON.maximumEcho))\" is not understood by \(route.title), and without "
                + "it the request could mean something else. " + Self.hint(accepted: fields))
    }

    // MARK: Syntax

    /// True for what clients send instead of no body.
    static func isBlank(_ body: [UInt8]) -> Bool {
        let visible = Array(body.lazy.filter { $0 > 0x20 }.prefix(10))
        return ["", "{}", "[]", "null", "undefined", "false", "\"\""].contains {
            visible.elementsEqual($0.utf8)
        }
    }

    /// The fields of a form, such as `ttl=60&owner=ann`. `curl -d` gives JSON the type of a form too.
    private static func form(_ body: [UInt8], _ headers: HTTPFields) -> [Member]? {
        guard headers.mediaType == "application/x-www-form-urlencoded",
            let text = String(validating: body, as: UTF8.self),
            text.utf8.contains(UInt8(ascii: "=")),
            let fields = try? HTTPTarget("/?" + text).query,
            !fields.contains(where: {
                $0.name.utf8.contains { $0 < 0x20 || "{\"':".utf8.contains($0) }
            })
        else { return nil }
        return fields.map { ($0.name.asName, .text($0.value)) }
    }

    /// Explains to the client why the body is not a JSON object.
    private func unreadable(
        _ body: [UInt8], _ headers: HTTPFields, _ route: HTTPRoute, _ error: String? = nil
    ) -> HTTPProblem {
        var reason = error
        var scanner = JSONScanner(body)
        do throws(JSONScanner.SyntaxError) {
            _ = try scanner.document()
        } catch {
            reason = Self.form(body, headers) == nil ? error.text : "it is a form, not JSON"
        }
        reason = JSONSyntax.unicodeProblem(in: body) ?? reason
        if body.prefix(2).contains(0) { reason = "it is not UTF-8; save or send the text as UTF-8" }
        if headers.mediaType?.hasPrefix("multipart/") == true {
            reason = "it is a form with files, not JSON"
        }
        if body.allSatisfy({ $0 <= 0x20 }) { reason = "it is empty" }
        let form = route.body.example.map { "such as \($0)" } ?? "with parameters, or be left out"
        return HTTPProblem(
            .badRequest, reason == nil ? "No JSON object" : "Invalid JSON",
            "The body must be a JSON object \(form). It is refused: \(reason ?? "it is not an object")."
        )
    }
}

/// A name in a client's request, and its value as JSON.
public struct RequestParameter {
    let name: String
    let value: [UInt8]

    /// The members of a JSON object; nil if the input is not an object.
    static func all(in text: [UInt8]) -> [RequestParameter]? {
        var scanner = JSONScanner(text)
        guard let members = (try? scanner.members()) ?? nil, scanner.isAtEnd else { return nil }
        return members.map { RequestParameter(name: $0.name, value: scanner.compact($0.value)) }
    }

    /// Null counts as absent, unless it is a value to be stored.
    var isNull: Bool { value == Array("null".utf8) }

    /// The value as it would appear in a query string.
    var text: String {
        value.first == UInt8(ascii: "\"")
            ? JSONScanner.string(value[...]) : String(decoding: value, as: UTF8.self)
    }
}
