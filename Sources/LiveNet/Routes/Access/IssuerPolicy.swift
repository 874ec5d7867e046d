import LiveCodecs
import Protocols

/// Maps the claims of an identity provider's tokens to a user and permissions.
public struct IssuerPolicy: Sendable {
    /// Other values of `iss` that mean the same provider.
    public var aliases: [String] = []
    /// A token's `aud` must name one of these, because providers sign tokens for many services.
    public var audiences = [AccessKeys.audience]
    /// The claim that takes the place of `aud`.
    public var audienceClaim = "aud"
    /// The claim that names the user. If nil, it is `sub`, which may be missing.
    public var userClaim: String?
    /// Precedes the user's name in chat.
    public var userPrefix = UserPrefix.empty
    /// The prefixes of all providers. No user's own name may begin with one.
    public var reservedPrefixes: [UserPrefix] = []
    /// A token gets the permissions of all matching rules. If nil, it gets those in its own `read`
    /// and `write` claims.
    public var rules: [Rule]?

    /// The default policy, for a provider that issues tokens specifically for Parley.
    public init() {}

    /// Grants permissions to the tokens that meet all conditions.
    public struct Rule: Sendable {
        let conditions: [Condition]
        let write: [Scope]
        let read: [Scope]
        /// A token is read-only if all its matching rules are.
        var isReadOnly: Bool
        /// A token cannot send unless one of its matching rules lets it.
        var forbidsSending: Bool
        /// The same for creating and deleting rooms.
        var forbidsCreating: Bool

        /// A rule without conditions applies to every token.
        public init(
            when conditions: [Condition], write: [Scope], read: [Scope], isReadOnly: Bool = false,
            forbidsSending: Bool = false, forbidsCreating: Bool = false
        ) {
            self.conditions = conditions
            self.write = write
            self.read = read
            self.isReadOnly = isReadOnly
            self.forbidsSending = forbidsSending
            self.forbidsCreating = forbidsCreating
        }
    }

    /// Requires that a claim, or one of its elements, matches one of the patterns.
    public struct Condition: Sendable {
        let path: [String]
        let patterns: [String]

        /// `path` is the claim's name, followed by the names of nested members. A pattern that ends
        /// with `*` matches a prefix.
        public init(path: [String], patterns: [String]) {
            precondition(!path.isEmpty, "a condition names a claim")
            self.path = path
            self.patterns = patterns
        }

        /// Only scopes are space-separated lists (RFC 8693, 4.2). Splitting other claims would be
        /// unsafe, because users may choose them, as with a name.
        var isSpaceSeparated: Bool { path == ["scope"] || path == ["scp"] }

        func isMet(by claims: JSONObject) -> Bool {
            let parent = path.dropLast().reduce(Optional(claims)) { $0?.object($1) }
            var values = parent?.values(path[path.count - 1]) ?? []
            if isSpaceSeparated {
                values = values.flatMap { $0.split(separator: " ").map(String.init) }
            }
            return matches(values)
        }

        func matches(_ values: [String]) -> Bool {
            patterns.contains { pattern in
                pattern.utf8.last == UInt8(ascii: "*")
                    ? values.contains { $0.utf8.starts(with: pattern.utf8.dropLast()) }
                    : values.contains { $0.utf8.elementsEqual(pattern.utf8) }
            }
        }
    }

    func checkAudience(of claims: JSONObject, isRequired: Bool = true) throws(TokenError) {
        guard claims.has(audienceClaim) || !isRequired else {
            throw audienceClaim == "aud" && claims.has("client_id")
                ? .onlyClientID : .missing(audienceClaim)
        }
        // `clientId` may mean something else than `client_id`, but `AUD` is an audience.
        for (name, claim) in claims.spellings(of: audienceClaim)
        where name == audienceClaim || audienceClaim == "aud" && claim.compactJSON(name) != "null" {
            guard claim.values(name).contains(where: audiences.contains) else {
                throw .audience(expected: audiences, claim: name)
            }
        }
    }

    /// Refuses a claim that grants something and has two values, of which neither is the more
    /// restrictive (RFC 7519, section 4).
    func checkDuplicates(in claims: JSONObject) throws(TokenError) {
        let granting = rules?.flatMap { $0.conditions.map(\.path) } ?? [["read"], ["write"]]
        for path in [["iss"], [userClaim ?? "sub"]] + granting where claims.isAmbiguous(path[...]) {
            throw .invalid(path.joined(separator: "."), mustBe: "there only once")
        }
    }

    /// The value of `userClaim`.
    func user(in claims: JSONObject) throws(TokenError) -> String {
        let claim = userClaim ?? "sub"
        guard claims.has(claim) else { throw .missing(claim) }
        guard let user = claims.string(claim), !user.isEmpty else {
            throw .invalid(claim, mustBe: "a string")
        }
        guard claim != "email" || !Self.hasUnverifiedEmail(claims) else {
            throw .invalid("email_verified", mustBe: "true")
        }
        return user
    }

    /// The union of the matching rules; nil if there are no rules. Throws if none matches.
    func permissions(for claims: JSONObject) throws(TokenError) -> Rule? {
        guard let rules else { return nil }
        let isUnverified = Self.hasUnverifiedEmail(claims)
        let matching = rules.filter { rule in
            rule.conditions.allSatisfy {
                $0.isMet(by: claims) && !(isUnverified && $0.path == ["email"])
            }
        }
        guard !matching.isEmpty else {
            // Entra ID replaces more than 200 groups with one of these claims.
            throw .noRule(
                lacksGroups: claims.has("hasgroups")
                    || claims.object("_claim_names")?.has("groups") == true)
        }
        let writing = matching.filter { !$0.isReadOnly }
        return Rule(
            when: [], write: matching.flatMap(\.write), read: matching.flatMap(\.read),
            isReadOnly: writing.isEmpty,
            forbidsSending: !writing.isEmpty && writing.allSatisfy(\.forbidsSending),
            forbidsCreating: !writing.isEmpty && writing.allSatisfy(\.forbidsCreating))
    }

    /// Some providers let anybody enter any email address (OpenID Connect Core, 5.1).
    private static func hasUnverifiedEmail(_ claims: JSONObject) -> Bool {
        claims.spellings(of: "email_verified").contains { $0.object.values($0.name) != ["true"] }
    }
}
