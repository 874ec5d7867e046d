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
        parsedRequest(parsing: text, with: reader).map(\.request)
    }

    /// Like `request`, but also returns the names that were ignored.
    public static func parsedRequest(
        parsing text: [UInt8], with reader: JSONReader
    ) -> Result<Request, Refusal> {
        let isJSON = (try? reader.parse(text)) != nil
        guard reader.root == .object else {
            let problem = isJSON ? nil : JSONSyntax.unicodeProblem(in: text)
            return .failure(Refusal(detail: problem.map { "The message is refused: \($0)." }))
        }
        // A missing type is reported as None, as clients of the documented protocol expect.
        let name = reader.string("type")?.asName ?? "None"
        // Fast path: nearly all requests use only documented names.
        if let type = MessageType.all[name] {
            let request = MessageRequest(type, in: reader)
            if request.isCanonical { return decode(request, Names()) }
        }
        let names = normalize(text, reader)
        guard let type = MessageType.all[reader.string("type")?.asName ?? name] else {
            let message = "Unknown message type: " + name.prefix(maximumEcho)
            let detail = names.problems.joined(separator: " ").unlessEmpty
            return .failure(Refusal(message: message, detail: detail))
        }
        return decode(MessageRequest(type, in: reader), names)
    }

    private static func decode(_ fields: MessageRequest, _ names: Names) -> Result<Request, Refusal>
    {
        let request = fields.type.handler(fields)
        var (error, text) = (RequestError.invalidRequest, "Missing or invalid fields: ")
        if let request, fields.rejections.isEmpty {
            if !names.refused.isEmpty {
                text = "Not understood, and without it the request would mean something else: "
                text += names.refused.joined(separator: ", ")
            } else if let other = fields.error {
                (error, text) = (other, "\(other.explanation)")
            } else {
                return .success(Request(request: request, ignored: names.ignored))
            }
        }
        text += fields.rejections.map(\.names).joined(separator: ", ")
        // Clients compare the error's own text, so the reasons go into `detail`.
        let detail = (names.problems + fields.rejections.map(\.problem)).joined(separator: " ")
        return .failure(
            Refusal {
                fields.type.writeError(fields, error, text, &$0)
                $0.text(#","detail":"#, ifAny: detail.unlessEmpty)
            })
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
