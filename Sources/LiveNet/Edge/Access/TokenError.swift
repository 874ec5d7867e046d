/// Why a token gives no access: one line for the caller. It never shows the token.
public enum TokenError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The text does not consist of three parts with a JSON object in the first two.
    case malformed
    /// A token with quotes, white space or another `Bearer` around it.
    case wrapped
    /// Longer than `AccessKeys.maximumLength`.
    case tooLong
    /// The header names another algorithm than that of the issuer's key, or none.
    case algorithm(expected: String)
    /// The header demands an extension (`crit`, RFC 7515, 4.1.11).
    case critical
    /// A claim that every token must have.
    case missing(String)
    /// A claim that is not what it must be.
    case invalid(String, mustBe: String)
    /// The token is not in the name of a configured identity provider, and cannot be that of a backend. `similar` is a
    /// provider whose name differs only in letter case, scheme or a final slash.
    case unknownIssuer(String, similar: String?)
    /// The token may be that of a backend, but there is no key to derive the backend's from.
    case noClusterKey(issuer: String)
    /// No key of the provider has the token's `kid`, and none without an id fits. Newer keys might.
    case unknownKey(issuer: String, id: String?)
    /// The same, while the provider's keys cannot be loaded: the token may be valid.
    case keysUnavailable(issuer: String)
    /// No rule of the provider applies. `lacksGroups`: the provider has left the groups out of the token.
    case noRule(lacksGroups: Bool)
    /// The signature is not that of the issuer.
    case signature(issuer: String)
    /// The token is for other services.
    case audience(expected: [String])
    /// Its time has not come.
    case early(from: WallTime, now: WallTime)
    /// Its time is over.
    case expired(WallTime, now: WallTime)

    /// The provider whose latest keys might verify the token; nil if no key would help.
    public var issuerToRefresh: String? {
        switch self {
        case .unknownKey(let issuer, _), .keysUnavailable(let issuer): issuer
        default: nil
        }
    }

    /// One line that says what is wrong and what would be right.
    public var description: String {
        switch self {
        case .malformed: "this is not a signed JWT, which has three parts with dots between them"
        case .wrapped:
            "this is not a signed JWT: remove the quotes, the spaces or the extra `Bearer` around it"
        case .tooLong: "the token is longer than \(AccessKeys.maximumLength) bytes"
        case .algorithm(let expected):
            "the token must be signed with \(expected), and its header must say so"
        case .critical: "the token's header has `crit`, which is not supported"
        case .missing(let claim): "the token has no `\(claim)`"
        case .invalid(let claim, let right): "the token's `\(claim)` must be \(right)"
        case .unknownIssuer(let issuer, let similar):
            "the issuer \(Self.quoted(issuer)) is not in ACCESS_ISSUERS"
                + (similar.map { ", which has \(Self.quoted($0)): the names must be identical" }
                    ?? "")
        case .noClusterKey(let issuer):
            "the key of the issuer \(Self.quoted(issuer)) is not known here:"
                + " it is not in ACCESS_ISSUERS, and there is no CLUSTER_KEY"
        case .unknownKey(let issuer, let id):
            "the token is signed with another key than those of the issuer \(Self.quoted(issuer))"
                + (id.map { ": none has the `kid` \(Self.quoted($0))" } ?? "")
        case .keysUnavailable(let issuer):
            "the token's key is not known yet, and the keys of the issuer \(Self.quoted(issuer))"
                + " cannot be loaded now; the node's log says why"
        case .noRule(let lacksGroups):
            "the token is valid, but no rule for its issuer gives it a permission"
                + (lacksGroups
                    ? ": the provider has left out `groups`, because the user is in too many" : "")
        case .signature(let issuer):
            "the token is signed with another key than that of the issuer \(Self.quoted(issuer))"
        case .audience(let expected):
            "the token is for another service: its `aud` must be "
                + expected.map { "`\($0)`" }.joined(separator: " or ")
        case .early(let start, let now):
            "the token is valid from \(CivilTime(start).text); here it is \(CivilTime(now).text)"
        case .expired(let end, let now):
            "the token expired at \(CivilTime(end).text); here it is \(CivilTime(now).text)"
        }
    }

    /// A name from a token that may be anybody's: short, and without control characters.
    private static func quoted(_ name: String) -> String {
        String(name.unicodeScalars.prefix(160)).debugDescription
    }
}
