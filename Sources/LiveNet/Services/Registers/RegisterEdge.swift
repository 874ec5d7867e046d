import LiveCodecs
import Protocols

/// Registers over HTTP: `GET`, `PUT` and `DELETE /registers/{key}`. The entity tag is the version.
///
/// ```
/// PUT /registers/color  If-Match: "3"  {"value": "blue"}
/// 200                   ETag: "4"      {"key": "color", "version": 4}
/// ```
public enum RegisterEdge: ServiceEdge {
    public static var service: UInt8 { Registers.number }
    public static var name: String { "register" }
    public static let routes = [
        HTTPRoute(
            "register.get", .get, "/registers/{key}", "Read a register", query: KeyFields.ofValue,
            headers: CommonFields.readConditions,
            responses: [
                .ok("its value", read, headers: CommonFields.entityTag + CommonFields.age),
                CommonFields.notModified, HTTPResponseSpec(404, "it does not exist"),
                CommonFields.conditionFailed,
            ], isShareable: true
        ) { ServiceMessage(Registers.self, $0.key, query: .value) },
        HTTPRoute(
            "register.set", .put, "/registers/{key}", "Replace a register",
            headers: CommonFields.writeConditions,
            body: .object([value], example: #"{"value": "blue"}"#),
            responses: [
                .ok("it is written", written, headers: CommonFields.entityTag),
                CommonFields.conditionFailed,
            ],
            isShareable: true, handler: write),
        HTTPRoute(
            "register.delete", .delete, "/registers/{key}", "Delete a register",
            headers: CommonFields.writeConditions,
            responses: [
                .ok("it is deleted", deleted), HTTPResponseSpec(404, "there was none"),
                CommonFields.conditionFailed,
            ], isShareable: true
        ) {
            ServiceMessage(
                Registers.self, $0.key, command: .remove(ifVersion: $0[CommonFields.ifMatch]))
        },
        HTTPRoute(
            "register.list", .get, "/registers", "List the registers, with their values",
            query: KeyFields.ofList, responses: [.ok("one page", page), KeyFields.tooManyKeys]
        ) { request throws(HTTPProblem) in
            let query = RegisterQuery.list(try KeyFields.listing(request))
            return ServiceMessage(Registers.self, request[KeyFields.prefix] ?? "", query: query)
        },
    ]

    private static let sizeRule = "With its key, it has at most \(Registers.registerLimit) bytes."
    private static let value = Field(required: "value", .string, "The value. " + sizeRule)
    private static let registerName = Schema.string("The name of the register.")
    private static let read = Shape<(key: String, content: RegisterValue)> {
        $0.member("key", registerName) { $0.key }
        $0.member("value", "The value.") { text($0.content.value) }
        $0.member("version", CommonFields.version) { $0.content.version }
    }
    private static let written = Shape<(key: String, version: UInt64)> {
        $0.member("key", registerName) { $0.key }
        $0.member("version", CommonFields.version) { $0.version }
    }
    private static let deleted = Shape<String> { $0.member("key", registerName) { $0 } }
    private static let page = read.watchablePage("registers", "The registers, in order.")

    private static func listing(_ message: ServiceMessage) -> KeyListing? {
        guard message.isQuery, case .list(let listing)? = try? RegisterQuery(decoding: message.body)
        else { return nil }
        return listing
    }

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        func write(_ value: [UInt8]) -> HTTPRequest {
            var body = Array("{\"value\":".utf8)
            text(value).appendJSON(to: &body)
            return HTTPRequest(.put, "registers", message.key, body: body + Array("}".utf8))
        }
        return switch message.command(to: Registers.self) {
        case .set(let value)?: write(value)
        case .compareAndSet(let version, let value)?: write(value).ifVersion(version)
        case .remove(let version)?:
            HTTPRequest(.delete, "registers", message.key).ifVersion(version)
        case nil:
            listing(message).map { KeyFields.request(for: $0, of: message.key, at: "registers") }
                ?? HTTPRequest(.get, "registers", message.key)
        }
    }

    private static func write(_ request: RouteRequest) throws(HTTPProblem) -> ServiceMessage {
        let value = Array(request[value].utf8)
        let operation: RegisterOperation =
            if let version = request[CommonFields.ifMatch] {
                .compareAndSet(expectedVersion: version, value: value)
            } else {
                .set(value: value)
            }
        guard Registers.isValid(operation, for: request.key) else {
            throw HTTPProblem(.invalidRequest).explained(
                by: "value has \(value.count) bytes. " + sizeRule)
        }
        return ServiceMessage(Registers.self, request.key, command: operation)
    }

    /// The content, the new version, or 412 with the current version.
    public static func response(_ answer: ServiceMessage, in context: ResponseContext)
        -> HTTPResponse
    {
        let decoded = answer.answer(of: Registers.self)
        switch decoded {
        case .value(RegisterValue())?, .absent?:
            return HTTPProblem(.notFound, "No such register", "\(answer.key) does not exist.")
                .response
        case .value(let content)?:
            return read.response((answer.key, content)).tagged(content.version)
        case .written(let version)?: return written.response((answer.key, version)).tagged(version)
        case .mismatch(let content)?:
            let now = content.version == 0 ? "does not exist" : "has version \(content.version)"
            return HTTPProblem(HTTPStatus(412), "Another version", "\(answer.key) \(now).")
                .response.tagged(content.version)
        case .removed?: return deleted.response(answer.key)
        case .list(let registers, let next)?:
            let index = listing(context.request)?.after == "" ? decoded?.index : nil
            return page.response((registers.map { ($0.key, $0.content) }, next, index))
        case .tooManyKeys?: return KeyFields.tooManyKeysProblem.response
        case nil: return HTTPProblem(.outcomeUnknown).response
        }
    }
}

/// Registers over WebSocket: `register_get`, `register_set` and `register_cas`. Simulated clients
/// also delete and list them, in the default messages.
extension RegisterEdge {
    private static let keyField = Field(required: "key", .string, "")
    private static let expectedVersion = Field(required: "expected_version", .unsigned, "")

    public static let messageTypes = [
        MessageType("open_session", [], reply: "session_opened") { _ in .openSession },
        MessageType(
            "register_get", [keyField], reply: "register_",
            error: { encode(failure: $2, $1, nil, into: &$3) },
            handler: { .readRegister(key: $0.nonEmpty(keyField)) }),
        writeType("register_set", [keyField, value]) { _, value in .set(value: value) },
        writeType("register_cas", [keyField, value, expectedVersion]) {
            .compareAndSet(expectedVersion: $0[expectedVersion], value: $1)
        },
        binaryMessageType,
    ]

    private static func writeType(
        _ name: String, _ fields: [AnyField],
        _ operation: @escaping @Sendable (MessageRequest, [UInt8]) -> RegisterOperation
    ) -> MessageType {
        MessageType(
            name, fields + MessageRequest.numberingFields, change: [read.schema], reply: "register_"
        ) {
            encode(failure: $2, $1, $0.echo(keyField)?.unlessEmpty, into: &$3)
        } handler: {
            let key = $0.nonEmpty(keyField)
            let value = Array($0[value].utf8)
            return .writeRegister(key: key, operation($0, value), request: $0.numbering)
        }
    }

    /// Appends `register_value`, `register_written` or `register_mismatch`.
    public static func encode(answer: ServiceMessage, into out: inout [UInt8]) {
        switch answer.answer(of: Registers.self) {
        case .value(let content)?:
            out.text(#"{"type":"register_value","data":{"#)
            read.appendMembers(of: (answer.key, content), to: &out)
        case .mismatch(let content)?:
            out.text(#"{"type":"register_mismatch","data":{"#)
            read.appendMembers(of: (answer.key, content), to: &out)
        case .written(let version)?:
            out.text(#"{"type":"register_written","data":{"#)
            written.appendMembers(of: (answer.key, version), to: &out)
        case .removed?, .absent?, .list?, .tooManyKeys?: encodeBinary(answer: answer, into: &out)
        case nil:
            let error = RequestError.outcomeUnknown
            encode(failure: "\(error.explanation)", error, answer.key, into: &out)
        }
    }

    /// Bytes that are not UTF-8 are shown as U+FFFD, because JSON cannot express them.
    private static func text(_ value: [UInt8]) -> String { String(decoding: value, as: UTF8.self) }

    /// Appends `register_error`.
    public static func encode(
        failure text: String, _ error: RequestError, _ key: String?, into out: inout [UInt8]
    ) {
        if let key {
            out.text(#"{"type":"register_error","data":{"key":"#, key)
            out.text(#","error":"#, text)
        } else {
            out.text(#"{"type":"register_error","data":{"error":"#, text)
        }
        out.text(#","error_code":"#, error.code)
    }

    // MARK: For clients

    public static func encode(request: ServiceMessage, into out: inout [UInt8]) {
        switch request.command(to: Registers.self) {
        case .remove?: encodeBinary(request: request, into: &out)
        case nil where listing(request) != nil: encodeBinary(request: request, into: &out)
        case nil: out.text(#"{"type":"register_get","data":{"key":"#, request.key)
        case .set(let value)?:
            out.text(#"{"type":"register_set","data":{"key":"#, request.key)
            out.text(#","value":"#, text(value))
        case .compareAndSet(let version, let value)?:
            out.text(#"{"type":"register_cas","data":{"key":"#, request.key)
            out.text(#","expected_version":"#, version)
            out.text(#","value":"#, text(value))
        }
    }

    public static func message(
        _ type: String, _ reader: JSONReader
    ) throws(ChatJSON.DecodeError) -> ServerMessage? {
        guard type.hasPrefix("register_") else { return nil }
        if type == "register_answer" { return try binaryMessage(type, reader) }
        let key = reader.string("data", "key")
        if type == "register_error" {
            // There is no key if the request had none.
            guard let key else { return .failed(ChatJSON.error(reader)) }
            return .serviceFailed(service: service, key: key, ChatJSON.error(reader))
        }
        guard let key, let version: UInt64 = ReplyObject(reader: reader)["version"] else {
            throw .malformed(type)
        }
        func answer(_ answer: RegisterAnswer, toQuery: Bool = false) -> ServerMessage {
            .answered(ServiceMessage(Registers.self, key, answer: answer, toQuery: toQuery))
        }
        if type == "register_written" { return answer(.written(version: version)) }
        guard let value = reader.bytes("data", "value") else { throw .malformed(type) }
        let content = RegisterValue(value: value, version: version)
        switch type {
        case "register_value": return answer(.value(content), toQuery: true)
        case "register_mismatch": return answer(.mismatch(content))
        default: return nil
        }
    }
}
