import LiveCodecs
import Protocols

// Decodes the messages that a node receives over WebSocket, and encodes the answers that do not involve
// the node.
extension ChatJSON {
    /// The reply to an invalid request.
    public struct Refusal: Error, Equatable, Sendable {
        /// The encoded reply.
        public private(set) var answer: [UInt8] = []

        /// `write` appends the reply without its two closing braces.
        init(_ write: (inout [UInt8]) -> Void) {
            write(&answer)
            answer.text("}}")
        }

        /// The text is not a JSON object.
        public static let notJSON = Refusal(detail: nil)

        /// The reply to a message that is not a request.
        init(message: String = "Invalid JSON format", detail: String?) {
            self.init {
                $0.text(#"{"type":"error","data":{"success":false,"message":"#, message)
                $0.text(#","detail":"#, ifAny: detail)
            }
        }
    }

    /// Decodes a client's request. Replaces the document in the reader.
    public static func request(
        parsing text: [UInt8], with reader: JSONReader
    ) -> Result<ClientRequest, Refusal> {
        Result { () throws(Refusal) in try MessageRequest(reader).parse(text) }
    }

    /// Encodes an answer of a WebSocket's session. The lifetime of a token counts from `now`.
    public static func encode(_ answer: LocalAnswer, at now: WallTime) -> [UInt8] {
        switch answer {
        case .authenticated(let access): authenticated(access, at: now)
        case .notAuthenticated(let problem): notAuthenticated(problem)
        case .pong(let hasLeader):
            Array(#"{"type":"pong","data":{"has_leader":\#(hasLeader)}}"#.utf8)
        case .refused(let error, let text): Refusal { failed(error, text, &$0) }.answer
        case .notJSON: Refusal.notJSON.answer
        }
    }

    /// The start of a JSON value, for an error.
    static func excerpt(_ json: [UInt8]) -> String {
        String(decoding: json.prefix(maximumEcho), as: UTF8.self)
            + (json.count > maximumEcho ? "..." : "")
    }
}

extension MessageRequest {
    package typealias Refusal = ChatJSON.Refusal

    /// Decodes any message of a client. Replaces the document in the reader.
    package func decode(_ text: [UInt8]) -> WebSocketInput {
        do throws(Refusal) {
            let request = try parse(text)
            return .request(request, ignored: ignored)
        } catch {
            if let token = ChatJSON.token(in: reader) { return .authenticate(token: token) }
            return reader.string("type")?.asName == "ping" ? .ping : .invalid(reply: error.answer)
        }
    }

    /// Decodes a client's request. Replaces the document in the reader.
    package func parse(_ text: [UInt8]) throws(Refusal) -> ClientRequest {
        let isJSON = (try? reader.parse(text)) != nil
        // Nearly all requests use only documented names.
        let names = load() && isCanonical ? nil : try normalize(text, isJSON: isJSON)
        guard let request = type.handler(self), rejections.isEmpty else {
            let fields = rejections.map(\.names).joined(separator: ", ")
            throw refusal(.invalidRequest, "Missing or invalid fields: " + fields, names)
        }
        if let refused = names?.refused, !refused.isEmpty {
            let text = "Unknown or misplaced fields: "
            throw refusal(.invalidRequest, text + refused.joined(separator: ", "), names)
        }
        if let error { throw refusal(error, "\(error.explanation)", names) }
        return request
    }

    /// Loads the fields under their documented names.
    private func normalize(_ text: [UInt8], isJSON: Bool) throws(Refusal) -> ChatJSON.Names {
        guard reader.root == .object else {
            let problem = isJSON ? nil : JSONSyntax.unicodeProblem(in: text)
            throw Refusal(detail: problem.map { "The message is refused: \($0)." })
        }
        // A missing type is reported as None, as clients of the documented protocol expect.
        let name = reader.string("type")?.asName ?? "None"
        let names = ChatJSON.normalize(text, reader)
        // The reader is empty if the normalized message exceeds its limits.
        guard load(defaultType: name) else {
            throw Refusal(
                message: "Unknown message type: " + name.prefix(ChatJSON.maximumEcho),
                detail: names.problems.joined(separator: " ").unlessEmpty)
        }
        ignored = names.ignored
        return names
    }

    private func refusal(_ error: RequestError, _ text: String, _ names: ChatJSON.Names?) -> Refusal
    {
        // Clients compare the error's own text, so the reasons go into `detail`.
        let detail = ((names?.problems ?? []) + rejections.map(\.problem)).joined(separator: " ")
        return Refusal {
            type.writeError(self, error, text, &$0)
            $0.text(#","detail":"#, ifAny: detail.unlessEmpty)
        }
    }
}
