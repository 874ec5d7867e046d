import Protocols

/// Revocations over HTTP, for operators.
///
/// ```
/// GET    /access/revoked             {"revoked": [{"name": "web/ann"}]}
/// POST   /access/revoked/web%2Fann   the tokens of ann count no more
/// DELETE /access/revoked/web%2Fann   they count again
/// ```
public enum RevocationEdge: ServiceEdge {
    /// The number of the service.
    public static var service: UInt8 { Revocations.number }
    /// The name of its messages over WebSocket.
    public static var name: String { "revocation" }

    /// Operators list, make and take back revocations.
    public static let routes = [
        HTTPRoute(
            "access.list", .get, "/access/revoked", "The callers whose tokens do not count",
            answers: [HTTPAnswerForm(200, "all of them", #"{"revoked": [{"name": "web/ann"}]}"#)]
        ) { _ in ServiceMessage(Revocations.self, "", query: Nothing()) },
        HTTPRoute(
            "access.revoke", .post, "/access/revoked/{name}",
            "Revoke the tokens of a user, as web/ann, or of a whole issuer, as web", body: .unread
        ) { ServiceMessage(Revocations.self, $0.key, command: RevocationCommand.revoke) },
        HTTPRoute(
            "access.allow", .delete, "/access/revoked/{name}", "Let them count again",
            answers: [
                HTTPAnswerForm(200, "done"), HTTPAnswerForm(404, "they were not revoked"),
            ]
        ) { ServiceMessage(Revocations.self, $0.key, command: RevocationCommand.allow) },
    ]

    /// The HTTP request for a message.
    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        switch message.command(to: Revocations.self) {
        case .revoke?: HTTPRequest(.post, "access", "revoked", message.key)
        case .allow?: HTTPRequest(.delete, "access", "revoked", message.key)
        case nil: HTTPRequest(.get, "access", "revoked")
        }
    }

    /// The list, or the answer to a change.
    public static func response(
        _ answer: ServiceMessage, in context: AnswerContext
    ) -> HTTPResponse {
        switch answer.answer(of: Revocations.self) {
        case .names(let names)?:
            .json { $0.field("revoked", objects: names) { $0.field("name", $1) } }
        case .done?: .json { $0.field("status", "done") }
        case .absent?:
            HTTPProblem(.notFound, "Not revoked", "The tokens of \(answer.key) count.").response
        case .full?:
            HTTPProblem(
                HTTPStatus(507), "Too many revocations",
                "Take back old ones, or revoke a whole issuer and sign with another."
            ).response
        case nil: HTTPProblem(.outcomeUnknown).response
        }
    }
}
