import LiveCodecs
import Protocols

/// Authentication over WebSocket. The token is sent in a message because URLs end up in logs.
///
/// ```
/// {"type": "authenticate", "data": {"token": "eyJ..."}}
/// {"type": "authenticated", "data": {"expires_in": 3600, "user": "ann"}}
/// {"type": "authenticate_error", "data": {"error": "...", "error_code": "UNAUTHENTICATED"}}
/// ```
extension ChatJSON {
    /// The token in the most recently parsed message; nil if that is not `authenticate`.
    static func token(in reader: JSONReader) -> String? {
        guard reader.string("type")?.asName == "authenticate" else { return nil }
        return reader.string("data", "token") ?? reader.string("token") ?? ""
    }

    /// The reply to a valid token. `access` is nil if the node does not require tokens.
    static func authenticated(_ access: Access?, at now: WallTime) -> [UInt8] {
        let expiresIn = access.map { max(0, $0.expires.milliseconds - now.milliseconds) / 1_000 }
        var text: [UInt8] = []
        text.text(#"{"type":"authenticated","data":{"expires_in":"#, expiresIn)
        text.text(#","user":"#, access?.user)
        text.text("}}")
        return text
    }

    /// The reply to a rejected token.
    static func notAuthenticated(_ problem: HTTPProblem) -> [UInt8] {
        var text: [UInt8] = []
        text.text(#"{"type":"authenticate_error","data":{"error":"#, problem.detail)
        text.text(#","error_code":"#, RequestError.unauthenticated.code)
        text.text(#","cause":"#, ifAny: problem.cause?.rawValue)
        if let times = problem.tokenTimes {
            HTTPProblem.timesShape.appendMembers(of: times, to: &text)
        }
        text.text("}}")
        return text
    }
}
