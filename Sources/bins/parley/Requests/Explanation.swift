import LiveCodecs
import Protocols
import TerminalClient

// Interprets a node's refusal, and rewords its advice for the command line. Only reads.

extension HTTPResponse {
    /// The node's explanation of a refusal, for a user of this program.
    ///
    /// It shadows the library's property on purpose, so that no command prints advice for HTTP.
    var detail: String {
        guard let problem, var text = problem.string("detail") else {
            return "HTTP status \(status.code)"
        }
        for advice in HTTPAdvice.allCases {
            text = text.replacing(advice.rawValue, with: advice.replacement)
        }
        return text + (RestrictionDetails(problem)?.text ?? "")
    }

    /// The item does not exist. A path without a route says nothing about it.
    var isAbsent: Bool { status == .notFound && problem?.cell("unknown_route") != "true" }

    /// True if the user is banned, muted or revoked, which no other token would change.
    var refusesUser: Bool { problem?.string("cause") != nil }

    /// The refusal comes from the log, so no attempt of its call can take effect any more.
    var isDefinite: Bool { problem?.cell("definite") == "true" }

    var problem: JSONObject? {
        (try? JSONReader(maximumBytes: 64 << 20).parse(body)) == nil ? nil : JSONObject(body)
    }

}

extension HTTPAdvice {
    fileprivate var replacement: String {
        switch self {
        case .findRoom: "No room that you may see has this name or ID; parley room list lists them"
        case .listMembers: "parley cluster status lists all nodes"
        case .listRoutes: "The node may be older than this program"
        case .waitForLock: "--wait sets how long to wait for it"
        case .acceptLoss: ""
        }
    }
}

extension RestrictionDetails {
    /// Nil if the object has none, as for a restriction that an older cluster has stored.
    init?(_ object: JSONObject) {
        guard let at = CivilTime.parse(object.cell("restricted_at")) else { return nil }
        self.init(
            at: at, until: CivilTime.parse(object.cell("restricted_until")),
            reason: object.cell("restriction_reason"))
    }
}
