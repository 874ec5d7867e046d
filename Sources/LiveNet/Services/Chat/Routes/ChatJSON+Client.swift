import LiveCodecs
import Protocols

/// The client's side of the WebSocket protocol: encodes requests and decodes a node's messages.
extension ChatJSON {
    /// Appends a client's chat request.
    public static func encode(_ request: ChatRequest, into out: inout [UInt8]) {
        encode(.chat(request), into: &out)
    }

    /// Appends a client's request.
    public static func encode(_ request: ClientRequest, into out: inout [UInt8]) {
        switch request {
        case .chat(.listRooms): return out.text(#"{"type":"list_rooms"}"#)
        case .chat(.discoverRooms): return out.text(#"{"type":"discover_rooms"}"#)
        case .openSession: return out.text(#"{"type":"open_session"}"#)
        case .chat(let request):
            var writer = RequestWriter(json: exchange(&out, with: []))
            writer.append(request)
            out = writer.json
        case .service(let message, let request):
            edge(of: message.service).encode(request: message, into: &out)
            if let request {
                out.text(#","session_id":"#, request.session.rawValue)
                out.text(#","request":"#, request.sequence)
                out.text(#","acknowledged_below":"#, request.acknowledgedBelow)
            }
        case .images: preconditionFailure("images travel over HTTP")
        case .watch(let message, _, _):
            // WebSocket has no watches: every query is answered immediately.
            edge(of: message.service).encode(request: message, into: &out)
        }
        out.text("}}")
    }

    // MARK: Reading

    /// Why a client cannot decode a server's message.
    public enum DecodeError: Error, Equatable, Sendable {
        /// The text is not a JSON object.
        case notJSON
        /// The type is unknown. It may come from a newer server, so clients should ignore it.
        case unknownType(String)
        /// A message of this type has a missing or invalid field.
        case malformed(String)
    }

    /// Decodes a server's message. Replaces the document in the reader.
    public static func message(
        parsing text: [UInt8], with reader: JSONReader
    ) throws(DecodeError) -> ServerMessage {
        guard (try? reader.parse(text)) != nil, reader.root == .object else { throw .notJSON }
        let type = reader.string("type") ?? ""
        do {
            if let message = try ReplyObject(reader: reader).serverMessage(type) { return message }
        } catch {
            throw .malformed(type)
        }
        for edge in serviceEdges {
            if let message = try edge.message(type, reader) { return message }
        }
        throw .unknownType(String(type.prefix(maximumEcho)))
    }

    /// The node's explanation of the refusal that `message(parsing:with:)` has just returned; nil
    /// for other messages. It is often more specific than the error's own.
    package static func cause(of message: ServerMessage, in reader: JSONReader) -> FailureCause? {
        var error = message.reportedError
        if case .chat(.globalRoomsList(_, let reach)) = message, reach.isBanned { error = .banned }
        guard let error else { return nil }
        let reply = ReplyObject(reader: reader)
        let text: String? = reply["error"] ?? reply["message"] ?? reply["reason"]
        var cause = FailureCause(text ?? "\(error.explanation)", name: error.cause)
        cause.restriction = reply.restrictionDetails
        return cause
    }

    /// The error in a server's message. An unknown code maps to `outcomeUnknown`.
    static func error(_ reader: JSONReader) -> RequestError {
        guard let code = reader.string("data", "error_code") else { return .invalidRequest }
        guard code != "ADMIN_NODE_UNAVAILABLE" else { return .unavailable }
        return RequestError.decoded(code: code, cause: reader.string("data", "cause"))
            ?? .outcomeUnknown
    }
}
