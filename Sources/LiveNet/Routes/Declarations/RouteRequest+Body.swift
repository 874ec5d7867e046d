import LiveCodecs
import Protocols

/// Reads the body of an HTTP request as its route declares it: as fields, JSON data or raw bytes.
extension RouteRequest {
    func readBody(of request: HTTPRequest, _ route: HTTPRoute) throws(HTTPProblem) {
        var body = request.body
        if case .raw(let type) = route.body, request.fields.mediaType == type { return data = body }
        if body.first == 0xEF, body.starts(with: "\u{FEFF}".utf8) { body.removeFirst(3) }
        switch route.body {
        case .ignored: break
        case .raw(let type):
            throw HTTPProblem(
                .unsupportedMediaType, "Another type",
                "\(route.title) needs the Content-Type \(type), and a request of its own. Send JSON with POST."
            )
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
            try read(members.indices, at: .body, route) { members[$0] }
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
        try read(found.indices, at: .body, route) {
            (found[$0].name, .json(body[found[$0].value], context.reader))
        }
        return true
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
        // No text has a zero byte, although it is valid UTF-8.
        if String(validating: body, as: UTF8.self) == nil || body.contains(0) {
            reason = "it is not UTF-8; save or send the text as UTF-8"
        }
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
