import LiveCodecs
import Protocols

// Decodes the requests that a node receives over WebSocket, and builds the replies to those that are
// invalid or not allowed there.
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

    /// The reply to the most recently parsed message, if that is `ping`; web pages cannot send ping
    /// frames. A node without a leader receives no new messages, so `has_leader` tells a client
    /// that only listens to fail over.
    public static func pong(to reader: JSONReader, hasLeader: Bool) -> [UInt8]? {
        guard reader.string("type")?.asName == "ping" else { return nil }
        return Array(#"{"type":"pong","data":{"has_leader":\#(hasLeader)}}"#.utf8)
    }

    /// Why a request is not accepted over WebSocket; nil if it is. Clients may chat and use the
    /// services, but not change membership; a cross-origin page (`isCrossOrigin`) may only chat.
    /// The simulator does not call this, so that its operators can change membership.
    public static func refusal(
        of request: ClientRequest, isCrossOrigin: Bool, isClosed: Bool = false
    ) -> Refusal? {
        if case .chat = request { return nil }
        func refuse(_ text: String, _ error: RequestError = .unauthorized) -> Refusal {
            Refusal { failed(error, text, &$0) }
        }
        if case .service(let message, _) = request {
            if isClosed, message.operations.contains(where: \.hasIdempotencyKey) {
                let text = "Idempotency keys are only supported over HTTP, where they have an owner"
                return refuse(text, .forbidden)
            }
            let commands = message.batch?.commands ?? [message]
            if commands.contains(where: { Services.scope(of: $0.service) == Permission.node }) {
                return refuse("Members and revocations are changed over HTTP only")
            }
            // Over HTTP the node chooses the id. A caller that chose it could reuse a deleted image's.
            if isClosed, commands.contains(where: { $0.command(to: Images.self)?.newImage != nil })
            {
                return refuse("Images are uploaded over HTTP only")
            }
        }
        guard isCrossOrigin else { return nil }
        return refuse("A page of another site may only chat; send this request from a program")
    }

    /// The start of a JSON value, for an error.
    static func excerpt(_ json: [UInt8]) -> String {
        String(decoding: json.prefix(maximumEcho), as: UTF8.self)
            + (json.count > maximumEcho ? "..." : "")
    }
}

extension MessageRequest {
    package typealias Refusal = ChatJSON.Refusal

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
            let text = "Not understood, and without it the request would mean something else: "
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
