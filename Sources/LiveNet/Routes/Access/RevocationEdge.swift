import LiveCodecs
import Protocols

/// Revocations over HTTP, for operators.
///
/// ```
/// GET    /access/revoked             {"revoked": [{"name": "web/ann"}]}
/// POST   /access/revoked/web%2Fann   revokes the tokens of ann
///                                    with ?issued_before=now, only those issued so far
/// DELETE /access/revoked/web%2Fann   lifts the revocation
/// ```
public enum RevocationEdge: ServiceEdge {
    public static var service: UInt8 { Revocations.number }
    public static var name: String { "revocation" }

    public static let routes = [
        HTTPRoute(
            "access.list", .get, "/access/revoked", "List the revoked callers",
            responses: [.ok("all of them", list)]
        ) { _ in ServiceMessage(Revocations.self, "", query: Nothing()) },
        HTTPRoute(
            "access.revoke", .post, "/access/revoked/{name}",
            "Revoke the tokens of a user, as web/ann, or of a whole issuer, as web",
            path: [caller], query: [issuedBefore], responses: [done]
        ) { request in
            let command = request[issuedBefore].map {
                RevocationCommand.revokeIssued(before: $0 ?? .now)
            }
            return ServiceMessage(Revocations.self, request[caller], command: command ?? .revoke)
        },
        HTTPRoute(
            "access.allow", .delete, "/access/revoked/{name}", "Lift a revocation",
            responses: [done, HTTPResponseSpec(404, "they were not revoked")]
        ) { ServiceMessage(Revocations.self, $0.key, command: RevocationCommand.allow) },
    ]

    private static let caller = Field(
        required: "name",
        .reference.map { name, _ throws(HTTPProblem) in
            try checkName(name)
            return name
        }, "An issuer, or an issuer and a user. Write the slash as `%2F`.")
    /// Nil stands for now.
    private static let issuedBefore = Field(
        "issued_before",
        FieldType<WallTime?>(.string, "now, or a time in the past in seconds since 1970") {
            raw throws(HTTPProblem) in
            let text = try raw.text().asName
            guard text != "now" else { return nil }
            guard let seconds = Double(text), seconds >= 0 else {
                throw raw.invalid("is not a number of seconds")
            }
            let latest = Double(WallTime.now.milliseconds + Access.leeway.milliseconds) / 1_000
            guard seconds <= latest else {
                throw raw.invalid("is in the future, or in milliseconds")
            }
            return WallTime(milliseconds: Int64((seconds * 1_000).rounded()))
        }.example("now"),
        "`now`, or seconds since 1970. Tokens whose `iat` is later stay valid.")

    private static let done = HTTPResponseSpec.ok("it is recorded", recorded)
    private static let recorded = Shape.status("done")
    private static let revocation = Shape<(String, WallTime?)> {
        $0.member("name", "An issuer, or an issuer and a user.") { $0.0 }
        $0.optional("issued_before", "Tokens that were issued later are valid.") { $0.1 }
    }
    private static let list = Shape<(names: [String], times: [WallTime?])> {
        $0.list("revoked", of: revocation, "The revocations.") { zip($0.names, $0.times) }
    }

    /// Throws if no caller can have this name, regardless of the configured issuers.
    private static func checkName(_ name: String) throws(HTTPProblem) {
        // A user name is whatever the issuer signed, and any such name must be revocable.
        let last = name.utf8.contains(UInt8(ascii: "/")) ? nil : name.unicodeScalars.last
        let ends = [name.unicodeScalars.first, last].compactMap { $0 }
        let reason: String
        if ends.contains(where: { $0.properties.isWhitespace || $0.isInvisible }) {
            reason = "it begins or ends with a space or an invisible character"
        } else if name == "*" {
            reason = "there are no wildcards. An issuer's name alone stands for all its users"
        } else if name.hasPrefix("/") {
            reason = "the issuer is missing, as in web/ann"
        } else if name.utf8.drop(while: { $0 != UInt8(ascii: "/") }).count == 1 {
            reason = "the user is missing, as in web/ann. Without the slash it is the whole issuer"
        } else {
            return
        }
        throw matchesNobody(name, reason)
    }

    /// The error for a message that revokes a URL that belongs to none of these identity providers,
    /// or a user's name in chat; otherwise nil.
    public static func problem(
        with message: ServiceMessage, issuers: [String: Issuer]
    ) -> HTTPProblem? {
        for command in message.batch?.commands ?? [message]
        where command.service == service && !command.isQuery {
            guard command.command(to: Revocations.self) != .allow else { continue }
            let name = command.key
            func belongs(to issuer: String) -> Bool {
                let base = issuer.hasSuffix("/") ? String(issuer.dropLast()) : issuer
                return name == issuer || name == base
                    || name.utf8.starts(with: (base + "/").utf8) && name != base + "/"
            }
            if let caller = issuers.values.compactMap({ $0.caller(misnamed: name) }).min() {
                return matchesNobody(name, "the prefix is only for chat. Revoke \(caller)")
            }
            let known = Set(issuers.values.map(\.name)).sorted()
            // A backend's user may be a URL, too: web/spiffe://example.org/job.
            let scheme = name.utf8.prefix { $0 != UInt8(ascii: "/") }.dropLast()
            let isURL = name.utf8.dropFirst(scheme.count).starts(with: "://".utf8)
            // Any other name may be a backend's, and nodes have no list of backends.
            guard !known.contains(where: belongs),
                isURL || issuers.keys.contains(where: belongs)
            else { continue }
            return matchesNobody(
                name,
                "it must be ISSUER or ISSUER/USER, and ACCESS_ISSUERS has "
                    + (known.isEmpty ? "no issuer" : known.joined(separator: ", ")))
        }
        return nil
    }

    private static func matchesNobody(_ name: String, _ reason: String) -> HTTPProblem {
        .invalid("name", "No token can match \(name.debugDescription): \(reason).")
    }

    public static func httpRequest(for message: ServiceMessage) -> HTTPRequest? {
        switch message.command(to: Revocations.self) {
        case .revoke?: return HTTPRequest(.post, "access", "revoked", message.key)
        case .revokeIssued(let time)?:
            var request = HTTPRequest(.post, "access", "revoked", message.key)
            request.target += "?issued_before=\(secondsText(.milliseconds(time.milliseconds)))"
            return request
        case .allow?: return HTTPRequest(.delete, "access", "revoked", message.key)
        case nil: return HTTPRequest(.get, "access", "revoked")
        }
    }

    public static func response(
        _ answer: ServiceMessage, in context: ResponseContext
    ) -> HTTPResponse {
        switch answer.answer(of: Revocations.self) {
        case .names(let names, let times)?: list.response((names, times))
        case .done?: recorded.response(())
        case .absent?:
            HTTPProblem(.notFound, "Not revoked", "The tokens of \(answer.key) are not revoked.")
                .response
        case .full?: context.refuse(.revocations)
        case nil: HTTPProblem(.outcomeUnknown).response
        }
    }
}
