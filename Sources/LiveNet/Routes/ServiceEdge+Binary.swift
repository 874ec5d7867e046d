import LiveCodecs
import Protocols

/// The default WebSocket messages, for services that define none. Only simulated clients and tests
/// use them.
///
/// ```
/// {"type": "lock", "data": {"message": "<a ServiceMessage in hexadecimal>"}}
/// {"type": "lock_answer", "data": {"message": "..."}}
/// {"type": "lock_error", "data": {"key": "report", "error": "...", "error_code": "..."}}
/// ```
extension ServiceEdge {
    public static var messageTypes: [MessageType] { [binaryMessageType] }

    static var binaryMessageType: MessageType {
        let field = Field(required: "message", .string, "")
        return MessageType(name, [field] + MessageRequest.numberingFields, change: []) {
            encode(failure: $2, $1, message(in: $0.reader)?.key, into: &$3)
        } handler: { request in
            let message = message(in: request.reader)
            if message?.isAnswer != false { request.reject(field, mustBe: "an encoded request") }
            let numbering = request.numbering
            return message.map { .service($0, request: numbering) }
        }
    }

    public static func encode(answer: ServiceMessage, into out: inout [UInt8]) {
        encodeBinary(answer: answer, into: &out)
    }

    static func encodeBinary(answer: ServiceMessage, into out: inout [UInt8]) {
        out.text(#"{"type":"#, name + "_answer")
        out.text(#","data":{"message":"#, hexString(answer.encoded()))
    }

    public static func encode(
        failure text: String, _ error: RequestError, _ key: String?, into out: inout [UInt8]
    ) {
        out.text(#"{"type":"#, name + "_error")
        out.text(#","data":{"key":"#, key)
        out.text(#","error":"#, text)
        out.text(#","error_code":"#, error.code)
    }

    public static func encode(request: ServiceMessage, into out: inout [UInt8]) {
        encodeBinary(request: request, into: &out)
    }

    static func encodeBinary(request: ServiceMessage, into out: inout [UInt8]) {
        out.text(#"{"type":"#, name)
        out.text(#","data":{"message":"#, hexString(request.encoded()))
    }

    public static func message(
        _ type: String, _ reader: JSONReader
    ) throws(ChatJSON.DecodeError) -> ServerMessage? {
        try binaryMessage(type, reader)
    }

    static func binaryMessage(
        _ type: String, _ reader: JSONReader
    ) throws(ChatJSON.DecodeError) -> ServerMessage? {
        switch type {
        case "\(name)_answer":
            guard let answer = message(in: reader), answer.isAnswer else { throw .malformed(type) }
            return .answered(answer)
        case "\(name)_error":
            let error = ChatJSON.error(reader)
            guard let key = reader.string("data", "key") else { return .failed(error) }
            return .serviceFailed(service: service, key: key, error)
        default: return nil
        }
    }

    private static func message(in reader: JSONReader) -> ServiceMessage? {
        guard let bytes = reader.bytes("data", "message").flatMap(decodeHex),
            let message = try? ServiceMessage(decoding: bytes), message.service == service
        else { return nil }
        return message
    }
}
