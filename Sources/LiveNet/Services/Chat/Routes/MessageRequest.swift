import LiveCodecs
import Protocols

/// One type of WebSocket request, declared with the same `Field`s as an `HTTPRoute`.
public final class MessageType: Sendable {
    /// Appends the reply for an error and its explanation, without the two closing braces.
    typealias ErrorWriter = @Sendable (MessageRequest, RequestError, String, inout [UInt8]) -> Void

    let name: TextKey
    /// The members that `data` may have.
    let fields: [AnyField]
    /// Nil for a read, which ignores the members that it does not know. A change refuses them.
    let echoes: Echoes?
    fileprivate let fieldNames: JSONReader.Names
    fileprivate let fieldIDs: [ObjectIdentifier]
    /// The prefix of the reply's `type`.
    let replyPrefix: String
    let writeError: ErrorWriter
    /// The result is discarded if a field was rejected, and may only then be nil.
    let handler: @Sendable (MessageRequest) -> ClientRequest?

    /// `change` is nil for a read. For a change, it has the responses that it accepts as `data`.
    init(
        _ name: String, _ fields: [AnyField], change: [Schema]? = nil, reply: String? = nil,
        error: @escaping ErrorWriter = { ChatJSON.failed($1, $2, &$3) },
        handler: @escaping @Sendable (MessageRequest) -> ClientRequest?
    ) {
        self.name = TextKey(name)
        self.fields = fields
        echoes = change.map { Echoes($0) }
        fieldNames = JSONReader.Names(fields.map(\.name))
        fieldIDs = fields.map(\.id)
        replyPrefix = reply ?? name + "_"
        writeError = error
        self.handler = handler
    }

    static let all = Dictionary(
        uniqueKeysWithValues: serviceEdges.flatMap { $0.messageTypes }.map { ($0.name.text, $0) })
}

/// The fields of the WebSocket request in a reader, valid until that parses another document. One
/// instance can parse any number of requests.
///
/// Only the JSON type of a field is checked here. The service checks its bounds, and replies with
/// codes of its own. An error lists all invalid fields, so reading one yields a placeholder.
package final class MessageRequest: FieldSource {
    let reader: JSONReader
    private(set) var type = ChatEdge.messageTypes[0]
    /// True if the message has nothing but `type` and declared fields in `data`, each only once.
    private(set) var isCanonical = false
    private var members = JSONReader.Members()
    private(set) var rejections: [(names: String, problem: String)] = []
    /// Fails the request although no field is rejected.
    var error: RequestError?
    /// The names without effect, which the reply must list; nil if there are none.
    package internal(set) var ignored: IgnoredFields?

    private static let envelope = JSONReader.Names(["type", "data"])

    package init(_ reader: JSONReader) { self.reader = reader }

    /// Replaces the fields with those in the reader. Returns false unless the type is known.
    func load(defaultType: String = "") -> Bool {
        reader.find(Self.envelope, into: &members)
        let name = members[0]
        let data = members[1].kind
        let hasOthers = members.hasOthers
        // Most requests have the type of the previous one, and hashing the name is slow.
        if !name.equals(type.name) {
            guard let next = MessageType.all[name.string?.asName ?? defaultType] else {
                return false
            }
            type = next
        }
        reader.find(type.fieldNames, in: "data", into: &members)
        isCanonical = !hasOthers && !members.hasOthers && (data == .object || data == .missing)
        if !rejections.isEmpty { rejections = [] }
        error = nil
        ignored = nil
        return true
    }

    /// The value of a field, or its default.
    @inline(__always)
    subscript<Value: MessageValue>(field: Field<Value>) -> Value {
        ifSent(field) ?? field.fallback ?? .placeholder
    }

    /// The value of a field; nil if it is absent or invalid.
    func ifSent<Value: MessageValue>(_ field: Field<Value>) -> Value? {
        let sent = value(of: field)
        if let sent, let value = Value.read(sent, { json(of: field) }) { return value }
        if sent != nil || field.isRequired { reject(field, mustBe: Value.expectation) }
        return nil
    }

    /// A string that this message requires, even if a route does not.
    func nonEmpty(_ field: AnyField) -> String {
        if let text = value(of: field)?.string, !text.isEmpty { return text }
        reject(field, mustBe: "a string that is not empty")
        return ""
    }

    /// The start of a string, for an error that identifies the request.
    func echo(_ field: AnyField, limit: Int = ChatJSON.maximumEcho) -> String? {
        value(of: field)?.string.map { String($0.prefix(limit)) }
    }

    func has(_ field: AnyField) -> Bool { value(of: field) != nil }

    func json(of field: AnyField) -> [UInt8]? { reader.text("data", member: field.name) }

    func reject(_ field: AnyField, mustBe allowed: String) {
        let value = json(of: field).map(ChatJSON.excerpt) ?? "missing"
        reject(field.name, because: "\(field.name) is \(value), but must be \(allowed).")
    }

    func reject(_ names: String, because problem: String) {
        if !rejections.contains(where: { $0.names == names }) {
            rejections.append((names, problem))
        }
    }

    func value(of field: AnyField) -> JSONReader.Value? {
        let id = field.id
        guard let index = type.fieldIDs.firstIndex(of: id) else { return nil }
        let value = members[index]
        guard value.kind != .missing else { return nil }
        return value.kind != .null || field.acceptsNull ? value : nil
    }
}

// MARK: Sessions

extension MessageRequest {
    static let numberingFields = ["session_id", "request", "acknowledged_below"].map {
        Field($0, .unsigned, "")
    }

    /// The client's session and request number; nil if it leaves numbering to the node.
    var numbering: RequestNumbering? {
        let sent = Self.numberingFields.map { self[$0] }
        guard sent.contains(where: { $0 != nil }) else { return nil }
        if let session = sent[0], let number = sent[1], number > 0, sent[2] ?? 0 <= number {
            return RequestNumbering(
                session: SessionID(session), sequence: number, acknowledgedBelow: sent[2] ?? 0)
        }
        reject(
            "session_id with request and acknowledged_below",
            because:
                "session_id and request are needed together; request must be at least 1, and at least acknowledged_below."
        )
        return nil
    }
}
