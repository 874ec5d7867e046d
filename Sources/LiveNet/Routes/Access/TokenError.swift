import Protocols

/// Why a token is rejected. The description is one line for the caller, and never includes the
/// token.
public enum TokenError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The token is not three parts of which the first two are JSON objects.
    case malformed
    /// A token with quotes, white space or another `Bearer` around it.
    case wrapped
    /// Longer than `AccessKeys.maximumLength`.
    case tooLong
    /// The header's algorithm is missing, or is not that of the issuer's key.
    case algorithm(expected: String)
    /// The header requires an extension (`crit`, RFC 7515, 4.1.11).
    case critical
    /// A required claim is missing.
    case missing(String)
    /// A claim has the wrong type or value.
    case invalid(String, mustBe: String)
    /// The issuer is not a configured identity provider, and cannot be a backend. `similar` is a
    /// provider whose name differs only in case, scheme or a trailing slash.
    case unknownIssuer(String, similar: String?)
    /// The issuer may be a backend, but there is no cluster key to derive its key from.
    case noClusterKey(issuer: String)
    /// No key of the provider has the token's `kid`, and no key without an id verifies it. Newer
    /// keys might.
    case unknownKey(issuer: String, id: String?)
    /// Like `unknownKey`, but the provider's keys cannot be loaded, so the token may be valid.
    case keysUnavailable(issuer: String)
    /// No rule of the provider matches. `lacksGroups` is true if the provider omitted the groups
    /// from the token.
    case noRule(lacksGroups: Bool)
    /// The signature is wrong. A provider may have replaced its key and kept the `kid`.
    case signature(issuer: String)
    /// The token is for other services.
    case audience(expected: [String], claim: String = "aud")
    /// The token has `client_id` in place of `aud`, as the access tokens of Amazon Cognito do.
    case onlyClientID
    /// The token's `nbf` is in the future.
    case notYetValid(from: WallTime, now: WallTime)
    case expired(WallTime, now: WallTime)

    /// The provider whose latest keys might verify the token; nil if no key would help.
    public var issuerToRefresh: String? {
        switch self {
        case .unknownKey(let issuer, _), .keysUnavailable(let issuer), .signature(let issuer):
            issuer
        default: nil
        }
    }

    package var times: TokenTimes? {
        switch self {
        case .notYetValid(let start, let now): TokenTimes(now: now, validFrom: start)
        case .expired(let end, let now): TokenTimes(now: now, expiredAt: end)
        default: nil
        }
    }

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
        case .invalid(let claim, let requirement): "the token's `\(claim)` must be \(requirement)"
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
        case .onlyClientID:
            "the token has no `aud`: to check its `client_id` instead, set \"audience_claim\" in the issuer's file"
        case .audience(let expected, let claim):
            "the token is for another service: its `\(claim)` must be "
                + expected.map { "`\($0)`" }.joined(separator: " or ")
        case .notYetValid(let start, let now):
            "the token is valid from \(CivilTime(start).text); here it is \(CivilTime(now).text)"
        case .expired(let end, let now):
            "the token expired at \(CivilTime(end).text); here it is \(CivilTime(now).text)"
        }
    }

    /// Quotes an untrusted name from a token: truncated, with control characters escaped.
    private static func quoted(_ name: String) -> String {
        String(name.unicodeScalars.prefix(160)).debugDescription
    }
}
