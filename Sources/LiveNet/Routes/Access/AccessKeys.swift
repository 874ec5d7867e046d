import LiveCodecs
import Protocols
import COpenSSL

/// Signs tokens, verifies them, and returns the permissions that they grant.
///
/// ## Overview
/// A token is a JWT (RFC 7519). A backend signs with a key derived from the cluster key and the
/// backend's name; an identity provider signs with its private key, and the node has the public
/// keys. The token's issuer determines the key, and the key determines the algorithm. The token's
/// header only selects among the issuer's keys (RFC 8725, 3.1).
///
/// ## Function
/// Verified tokens are cached until a provider's keys change. Equal tokens give the same `Access`.
/// Not thread-safe.
public final class AccessKeys {
    /// The maximum length of a token, in bytes.
    public static let maximumLength = 16 << 10
    /// The maximum number of entries in each of `read` and `write`.
    public static let maximumEntries = 100
    /// The required `aud` of a token, unless its issuer is configured with another audience.
    public static let audience = "parley"

    private let cluster: EncryptionKey?
    /// The identity providers by their `iss`.
    public let issuers: [String: Issuer]
    private let reader = JSONReader(maximumBytes: maximumLength)
    private var cache = TokenCache()
    /// The sum of the providers' `keyVersion` when `cache` was last cleared.
    private var keyVersions = 0

    /// `issuers` maps `iss` to the identity provider. `EncryptionKey.none` counts as no cluster
    /// key, because it is public.
    public init(cluster: EncryptionKey?, issuers: [String: Issuer] = [:]) {
        self.cluster = cluster == EncryptionKey.none ? nil : cluster
        self.issuers = issuers
    }

    /// The permissions that a token grants. Throws unless it is authentic and valid at `now`.
    public func access(in token: String, at now: WallTime) throws(TokenError) -> Access {
        try access(in: Array(token.utf8), at: now)
    }

    /// The permissions that a token grants. Throws unless it is authentic and valid at `now`.
    public func access(in token: [UInt8], at now: WallTime) throws(TokenError) -> Access {
        guard token.count <= Self.maximumLength else { throw .tooLong }
        let versions = issuers.values.reduce(0) { $0 + $1.keyVersion }
        if versions != keyVersions {
            cache = TokenCache()
            keyVersions = versions
        }
        let access: Access
        if let cached = cache.access(in: token) {
            access = cached
        } else {
            access = try verified(token, at: now)
            cache.add(token, access)
        }
        guard !access.isExpired(at: now) else { throw .expired(access.expires, now: now) }
        return access
    }

    // MARK: Verifying

    private func verified(_ token: [UInt8], at now: WallTime) throws(TokenError) -> Access {
        let parts = token.split(
            separator: UInt8(ascii: "."), maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 3 else { throw .malformed }
        guard !token.contains(where: { $0 <= 0x20 || $0 == 0x22 || $0 == 0x27 }) else {
            throw .wrapped
        }
        guard let signature = Base64URL.decode(parts[2]) else { throw .malformed }
        try parse(parts[0])
        let algorithm = reader.string("alg")?.asName
        let keyID = reader.string("kid")
        guard reader.kind("crit") == .missing else { throw .critical }
        let claims = JSONObject(try parse(parts[1]))
        guard let name = try text("iss")?.asName else { throw .missing("iss") }

        let signed = token[..<parts[1].endIndex]
        if let issuer = issuers[name] {
            try issuer.verify(signed, signature, algorithm: algorithm, keyID: keyID)
            try issuer.policy.checkAudience(of: claims)
            return try access(issuer: issuer.name, issuer.policy, claims, at: now)
        }
        // Only identity providers have URLs as names, or sign with a private key.
        let isAsymmetric = ["RS", "PS", "ES", "Ed"].contains(algorithm?.prefix(2))
        guard !isAsymmetric, algorithm == "HS256" || !name.contains("/") else {
            throw .unknownIssuer(name, similar: similarIssuer(to: name))
        }
        guard let cluster else { throw .noClusterKey(issuer: name) }
        guard algorithm == "HS256" else { throw .algorithm(expected: "HS256") }
        let mac = hmacSHA256(key: Array(Self.key(of: name, cluster: cluster).utf8), signed)
        guard signature.count == mac.count, CRYPTO_memcmp(signature, mac, 32) == 0 else {
            throw name.contains("://")
                ? .unknownIssuer(name, similar: similarIssuer(to: name)) : .signature(issuer: name)
        }
        // A backend's key is specific to Parley, so its tokens need no audience.
        try IssuerPolicy().checkAudience(of: claims, isRequired: false)
        return try access(issuer: name, IssuerPolicy(), claims, at: now)
    }

    /// Reads the claims of a token whose signature has been verified.
    ///
    /// A claim restricts in every spelling and each time it occurs, but grants only in its own.
    private func access(
        issuer: String, _ policy: IssuerPolicy, _ claims: JSONObject, at now: WallTime
    ) throws(TokenError) -> Access {
        try policy.checkDuplicates(in: claims)
        let user = policy.userClaim == nil ? try subject(claims) : try policy.user(in: claims)
        if let user, let taken = policy.reservedPrefixes.first(where: { $0.begins(user) }) {
            throw .invalid(
                policy.userClaim ?? "sub", mustBe: "a name that does not begin with \(taken.text)")
        }
        var granted: IssuerPolicy.Rule
        if let rule = try policy.permissions(for: claims) {
            granted = rule
        } else {
            granted = .init(when: [], write: try scopes("write"), read: try scopes("read"))
        }
        if try Self.isSet("read_only", claims) { granted.isReadOnly = true }
        if try Self.isSet("no_send", claims) { granted.forbidsSending = true }
        if try Self.isSet("no_create", claims) { granted.forbidsCreating = true }
        guard claims.has("exp"), let expires = try Self.times("exp", claims).min() else {
            throw .missing("exp")
        }
        let latest = now.milliseconds + Access.leeway.milliseconds
        if let start = try Self.times("nbf", claims).max(), start.milliseconds > latest {
            throw .notYetValid(from: start, now: now)
        }
        // An invalid or future `iat` counts as missing, so that it cannot evade a revocation.
        let times = claims.has("iat") ? (try? Self.times("iat", claims)) ?? [] : []
        let issued = times.allSatisfy { $0.milliseconds <= latest } ? times.min() : nil
        let access = Access(
            issuer: issuer, user: user.map(policy.userPrefix.user), issued: issued,
            expires: expires, write: granted.write, read: granted.read,
            isReadOnly: granted.isReadOnly,
            forbidsSending: granted.forbidsSending, forbidsCreating: granted.forbidsCreating,
            maxUploadSize: try Self.maxUploadSize(claims), userPrefix: policy.userPrefix)
        // Callers are revoked by name, so the name must fit in a revocation's key.
        guard access.caller.utf8.count <= TextRules.maximumName else {
            throw .invalid(
                "iss", mustBe: "at most \(TextRules.maximumName) bytes long together with `sub`")
        }
        return access
    }

    /// The claim `sub`. It binds a token to a user, but also opens that user's private rooms. So
    /// another spelling can be neither ignored nor honored.
    private func subject(_ claims: JSONObject) throws(TokenError) -> String? {
        if let user = try text("sub") { return user }
        for (name, claim) in claims.spellings(of: "sub") where claim.values(name).joined() != "" {
            throw .invalid(name, mustBe: "spelled `sub`")
        }
        return nil
    }

    /// A Boolean claim that restricts. Some providers can only add strings to a token.
    private static func isSet(_ restriction: String, _ claims: JSONObject) throws(TokenError)
        -> Bool
    {
        var isSet = false
        for (name, claim) in claims.spellings(of: restriction)
        where claim.compactJSON(name) != "null" {
            let value = claim.string(name) ?? claim.compactJSON(name) ?? ""
            // Another spelling may be meant for a service with other conventions.
            let word = value.lowercased()
            let converted =
                ["": false, "0": false, "no": false, "1": true, "yes": true][word] ?? Bool(word)
            guard let flag = name == restriction ? Bool(value) : converted else {
                throw .invalid(name, mustBe: "true or false")
            }
            if flag { isSet = true }
        }
        return isSet
    }

    /// The claim `max_upload_size`, as a number or a string of digits.
    private static func maxUploadSize(_ claims: JSONObject) throws(TokenError) -> UInt64? {
        var sizes: [UInt64] = []
        for (name, claim) in claims.spellings(of: "max_upload_size")
        where claim.compactJSON(name) != "null" {
            // Languages without integers write ten million as 1.0E7.
            guard let size = Double(claim.string(name) ?? claim.compactJSON(name) ?? ""), size >= 0
            else { throw .invalid(name, mustBe: "a number of bytes") }
            sizes.append(UInt64(min(size, Double(Images.maxLength))))
        }
        return sizes.min()
    }

    private func similarIssuer(to name: String) -> String? {
        func folded(_ name: String) -> [Substring] {
            name.lowercased().split(separator: "/").filter { $0 != "http:" && $0 != "https:" }
        }
        return issuers.keys.sorted().first { folded($0) == folded(name) }
    }

    /// Parses the header or the claims into `reader`, and returns their JSON.
    @discardableResult
    private func parse(_ part: ArraySlice<UInt8>) throws(TokenError) -> [UInt8] {
        guard let json = Base64URL.decode(part) else { throw .malformed }
        do { try reader.parse(json) } catch { throw .malformed }
        guard reader.root == .object else { throw .malformed }
        return json
    }

    /// A string claim; nil if it is absent or empty.
    private func text(_ claim: StaticString) throws(TokenError) -> String? {
        guard reader.kind(claim) != .missing else { return nil }
        guard let text = reader.string(claim) else {
            throw .invalid("\(claim)", mustBe: "a string")
        }
        return text.unlessEmpty
    }

    /// The values of a time claim: seconds since 1970, possibly fractional (RFC 7519, section 2). A
    /// year beyond 9999 is rejected, because it means that the issuer wrote milliseconds.
    private static func times(_ claim: String, _ claims: JSONObject) throws(TokenError)
        -> [WallTime]
    {
        var times: [WallTime] = []
        for (name, object) in claims.spellings(of: claim) {
            let value = object.compactJSON(name) ?? ""
            if value == "null", name != claim { continue }
            guard let seconds = Double(value), (0..<253_402_300_800).contains(seconds) else {
                throw .invalid(name, mustBe: "in seconds since 1970")
            }
            times.append(WallTime(milliseconds: Int64(seconds * 1000)))
        }
        return times
    }

    /// The entries of `read` or `write`: an array, or one space-separated string, as identity
    /// providers write it. Unparsable entries grant nothing.
    private func scopes(_ claim: StaticString) throws(TokenError) -> [Scope] {
        var entries: [String] = []
        switch reader.kind(claim) {
        case .missing, .null: return []
        case .string:
            entries = reader.string(claim)!.split(separator: " ").map(String.init)
        case .array:
            reader.forEach(claim) {
                entries.append(reader.rootString ?? "")
                return entries.count <= Self.maximumEntries
            }
        default: throw .invalid("\(claim)", mustBe: "a list such as [\"room:tea\"]")
        }
        guard entries.count <= Self.maximumEntries else {
            throw .invalid("\(claim)", mustBe: "a list of at most \(Self.maximumEntries) entries")
        }
        return entries.compactMap(Scope.init)
    }

    // MARK: Signing

    /// An issuer's HS256 signing key: 64 hexadecimal digits. The key is the string itself, not the
    /// bytes that it encodes, because every JWT library accepts a string.
    public static func key(of issuer: String, cluster: EncryptionKey) -> String {
        hexString(
            hkdfSHA256(
                key: cluster.bytes, salt: [], info: Array("access \(issuer)".utf8), length: 32))
    }

    /// Creates a token signed with the issuer's derived key.
    public static func token(
        issuer: String, user: String? = nil, read: [Scope] = [], write: [Scope] = [],
        isReadOnly: Bool = false, forbidsSending: Bool = false, forbidsCreating: Bool = false,
        maxUploadSize: Int? = nil,
        issued: WallTime? = nil, expires: WallTime, cluster: EncryptionKey
    ) -> String {
        var claims = JSONWriter()
        claims.beginObject()
        claims.field("iss", issuer)
        if let user { claims.field("sub", user) }
        if let issued { claims.field("iat", issued.milliseconds / 1000) }
        claims.field("exp", expires.milliseconds / 1000)
        if !read.isEmpty { claims.field("read", read.map(\.description)) }
        if !write.isEmpty { claims.field("write", write.map(\.description)) }
        if isReadOnly { claims.field("read_only", true) }
        if forbidsSending { claims.field("no_send", true) }
        if forbidsCreating { claims.field("no_create", true) }
        if let maxUploadSize { claims.field("max_upload_size", maxUploadSize) }
        claims.endObject()
        return token(claims: claims.bytes, key: key(of: issuer, cluster: cluster))
    }

    /// Signs a JSON object of claims with an issuer's key (HS256).
    public static func token(claims: [UInt8], key: String) -> String {
        let header = Array(#"{"alg":"HS256","typ":"JWT"}"#.utf8)
        let signed = "\(Base64URL.encode(header)).\(Base64URL.encode(claims))"
        return "\(signed).\(Base64URL.encode(hmacSHA256(key: Array(key.utf8), signed.utf8)))"
    }
}
