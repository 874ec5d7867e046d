import COpenSSL
import LiveCodecs
import LiveRoutes
import LiveServer
import Protocols
import Testing

@testable import IntegrationSupport

@Suite("tokens from identity providers")
struct IdentityProviderTests {
    private let directory = TemporaryDirectory()
    private static let issuer = "https://id.example.org"
    private static let claims = #""iss":"\#(issuer)","aud":"parley","sub":"ann","write":"room:tea""#

    private func providers(_ list: String) throws -> [IdentityProvider] {
        try NodeSettings.providers(in: ["ACCESS_ISSUERS": list, "USER_NAMES": "shared"])
    }

    private func keys(_ providers: [IdentityProvider]) -> AccessKeys {
        AccessKeys(
            cluster: EncryptionKey(bytes: Array(1...32)),
            issuers: IdentityProvider.issuers(of: providers))
    }

    private func keys(in content: String) throws -> AccessKeys {
        keys(try providers("\(Self.issuer)=\(try directory.save(content, as: "keys"))"))
    }

    /// A provider with one key and these settings.
    private func keys(of issuer: String, _ key: SigningKey, _ settings: String) throws -> AccessKeys
    {
        try directory.save(jwkSet(key), as: "jwks")
        let path = try directory.save(#"{"keys_from": "jwks", \#(settings)}"#, as: "issuer.json")
        return keys(try providers("\(issuer)=\(path)"))
    }

    /// The caller and its permissions, or why the token is refused.
    private func result(_ token: String, _ keys: AccessKeys) -> String {
        do throws(TokenError) {
            let access = try keys.access(in: token, at: .now)
            return "\(access.caller) \(access.write) \(access.read)"
        } catch { return error.description }
    }

    private func refusal(of list: String) -> String {
        do { return "accepted: \(try providers(list).map(\.issuer.name))" } catch {
            return "\(error)"
        }
    }

    // MARK: Keys

    @Test(
        "the key determines the algorithm, and `aud` must be parley",
        arguments: ["EdDSA", "ES256", "ES384", "RS256"])
    func algorithms(name: String) throws {
        let key = try SigningKey("a", name)
        for content in [key.pem, key.jwk, jwkSet(key)] {
            let keys = try keys(in: content)
            #expect(result(key.token(Self.claims), keys) == "\(Self.issuer)/ann [room:tea] []")
            let withoutAudience = key.token(#""iss":"\#(Self.issuer)""#)
            #expect(result(withoutAudience, keys) == "the token has no `aud`")
            // Algorithm confusion: a token that uses the public key as its HMAC secret is rejected.
            let forged = AccessKeys.token(
                claims: Array(#"{\#(Self.claims),"exp":4102444800}"#.utf8), key: content)
            #expect(throws: TokenError.algorithm(expected: name)) {
                try keys.access(in: forged, at: .now)
            }
            var parts = key.token(Self.claims).split(separator: ".")
            parts[2] = withoutAudience.split(separator: ".")[2]
            #expect(result(parts.joined(separator: "."), keys).contains("signed with another key"))
        }
    }

    @Test("`kid` selects among the keys of a JWK set, and all keys from PEM are tried")
    func severalKeys() throws {
        let all = [
            try SigningKey("a", "ES256"), try SigningKey("b", "ES256"),
            try SigningKey("c", "EdDSA"),
        ]
        let encryption = all[0].jwk.replacing(#""a","use":"sig""#, with: #""e","use":"enc""#)
        let others = #"{"kid":"p","kty":"EC","crv":"P-521"},\#(encryption),"#
        let set = try keys(in: jwkSet(all[0], all[1], all[2]).replacing("[", with: "[" + others))
        let pem = try keys(in: all.map(\.pem).joined(separator: "# the next one\n"))
        for key in all {
            #expect(try set.access(in: key.token(Self.claims), at: .now).user == "ann")
            #expect(try pem.access(in: key.token(Self.claims), at: .now).user == "ann")
        }
        #expect(throws: TokenError.signature(issuer: Self.issuer)) {
            try set.access(in: all[0].token(Self.claims, keyID: "b"), at: .now)
        }
        #expect(throws: TokenError.unknownKey(issuer: Self.issuer, id: "e")) {
            try set.access(in: all[0].token(Self.claims, keyID: "e"), at: .now)
        }
    }

    @Test("a damaged file keeps the last good keys, and removing a key invalidates cached tokens")
    func reloading() throws {
        let (old, new) = (try SigningKey("old", "EdDSA"), try SigningKey("new", "EdDSA"))
        let providers = try providers("\(Self.issuer)=\(try directory.save(jwkSet(old), as: "k"))")
        let (keys, token) = (self.keys(providers), old.token(Self.claims))
        try directory.save(String(jwkSet(new).dropLast(9)), as: "k")
        #expect(providers[0].refresh().count == 1)
        #expect(try keys.access(in: token, at: .now).user == "ann")
        #expect(result(new.token(Self.claims), keys).contains("cannot be loaded now"))
        try directory.save(jwkSet(new), as: "k")
        #expect(providers[0].refresh() == [])
        #expect(result(token, keys).hasSuffix(#"none has the `kid` "old""#))
        #expect(try keys.access(in: new.token(Self.claims), at: .now).user == "ann")
        try directory.save(#"{"keys": []}"#, as: "k")
        #expect(providers[0].refresh().count == 1)
        #expect(throws: TokenError.self) { try keys.access(in: new.token(Self.claims), at: .now) }
    }

    @Test("an issuer file with an inline key is not mistaken for a key file, which has no rules")
    func inlineKey() throws {
        let pem = try SigningKey("a", "EdDSA").pem.split(separator: "\n").joined(separator: "\\n")
        let file = try directory.save(#"{"keys_from": "\#(pem)", "audience": "x"}"#, as: "issuer")
        #expect(throws: (any Error).self) { try providers("\(Self.issuer)=\(file)") }
    }

    @Test("a file without a usable public key is refused, and the error says what is expected")
    func badKeys() throws {
        try runScript(
            """
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=a -keyout secret -out certificate
            openssl genrsa 1024 | openssl rsa -pubout -out short
            openssl ecparam -name secp256k1 -genkey | openssl ec -pubout -out curve
            openssl pkey -pubout -in secret | head -n 4 >cut
            echo nothing >other
            echo '{"keys": []}' >empty
            echo '{"keys": [{"kty": "oct", "k": "AAAA"}]}' >symmetric
            echo '{"keys": [{"kty": "EC", "crv": "P-256", "x": "AAAA", "y": "AAAA"}]}' >point
            echo '{"issuer": "a", "jwks_uri": "b"}' >discovery
            """, in: directory)
        let cases: [(String, IssuerKeyError)] = [
            ("secret", .secret), ("certificate", .certificate), ("short", .unsupported),
            ("curve", .unsupported), ("cut", .damagedPEM), ("other", .missing), ("empty", .empty),
            ("symmetric", .secretJWK), ("point", .invalidJWK), ("discovery", .discovery),
        ]
        for (name, error) in cases {
            let path = "\(directory.path)/\(name)"
            #expect(refusal(of: "a=\(path)") == "ACCESS_ISSUERS=\(path): \(error)")
            #expect(ERR_peek_error() == 0, "\(name)")
        }
    }

    @Test(
        "a complete set without a usable key withdraws the earlier keys",
        arguments: [
            #"{"kty":"EC","crv":"P-521"}"#, #"{"kty":"oct","k":"AAAA"}"#, #"{"kty":"RSA"}"#,
        ])
    func withdrawal(jwk: String) throws {
        let key = try SigningKey("old", "EdDSA")
        let providers = try providers("\(Self.issuer)=\(try directory.save(jwkSet(key), as: "k"))")
        try directory.save(#"{"keys": [\#(jwk)]}"#, as: "k")
        #expect(providers[0].refresh().count == 1)
        #expect(result(key.token(Self.claims), keys(providers)).hasSuffix(#"`kid` "old""#))
    }

    @Test("another key under a known `kid` asks for a reload", arguments: ["EdDSA", "ES384"])
    func sameKeyID(algorithm: String) throws {
        let keys = try keys(in: jwkSet(try SigningKey("a", "EdDSA")))
        let token = try SigningKey("a", algorithm).token(Self.claims)
        let error = #expect(throws: TokenError.self) { try keys.access(in: token, at: .now) }
        #expect(error?.issuerToRefresh == Self.issuer)
    }

    // MARK: Providers

    @Test("Firebase: `kid` selects among certificates")
    func firebase() throws {
        let all = [try SigningKey("a"), try SigningKey("b", "ES256")]
        let members = all.map { "\"\($0.id)\": \($0.certificate.debugDescription)" }
        let keys = try keys(in: "{\(members.joined(separator: ",\n"))}")
        for key in all { #expect(result(key.token(Self.claims), keys).hasPrefix(Self.issuer)) }
        #expect(result(all[0].token(Self.claims, keyID: "b"), keys).contains("another key"))
    }

    @Test("Cognito: `client_id` is the audience only if the issuer file says so")
    func cognito() throws {
        let key = try SigningKey("a", "EdDSA")
        let plain = try keys(of: "pool", key, #""audience": "app""#)
        let keys = try keys(of: "pool", key, #""audience": "app", "audience_claim": "client_id""#)
        let token = key.token(#""iss":"pool","sub":"ann","client_id":"app""#)
        #expect(result(token, keys) == "pool/ann [] []")
        #expect(result(token, plain).contains("audience_claim"))
        let other = key.token(#""iss":"pool","aud":"app","client_id":"other""#)
        #expect(result(other, keys).hasSuffix("`client_id` must be `app`"))
    }

    @Test("a token is read-only if all its rules are, and stays so in a recording")
    func readOnlyRules() throws {
        let key = try SigningKey("a", "EdDSA")
        let keys = try keys(
            of: "x", key,
            #""rules": [{"read": "*", "read_only": true}, {"when": {"sub": "ann"}, "read": "*"}]"#)
        for user in ["ann", "ben"] {
            let access = try keys.access(
                in: key.token(#""iss":"x","aud":"parley","sub":"\#(user)""#), at: .now)
            #expect(access.isReadOnly == (user == "ben"))
            #expect(try Access(decoding: access.encoded()) == access)
        }
        let claims = #""iss":"x","aud":"parley","sub":"ann","read_only":true"#
        #expect(try keys.access(in: key.token(claims), at: .now).isReadOnly)
    }

    @Test("a token sends only if one of its rules is neither read-only nor has no_send")
    func noSendRules() throws {
        let key = try SigningKey("a", "EdDSA")
        let keys = try keys(
            of: "x", key,
            #""rules": [{"read": "*", "read_only": true}, {"write": "room*:", "no_send": true, "#
                + #""no_create": true}, "#
                + #"{"when": {"sub": "ann"}, "write": "room*:"}]"#)
        for user in ["ann", "ben"] {
            let access = try keys.access(
                in: key.token(#""iss":"x","aud":"parley","sub":"\#(user)""#), at: .now)
            #expect(access.forbidsSending == (user == "ben") && !access.isReadOnly)
            #expect(access.forbidsCreating == (user == "ben"))
            #expect(try Access(decoding: access.encoded()) == access)
        }
    }

    @Test(
        "a rule that is probably misread gets a warning",
        arguments: [
            (#"{"scp": "a,b"}"#, "*", "one scope"), (#"{"roles": "a, b"}"#, "*", "one value"),
            (#"{" roles": "a"}"#, "*", "white space"), ("{\"roles\": \"a\u{AD}b\"}", "*", "U+00AD"),
            (#"{"realm_access.roles": "a"}"#, "*", "nested"), (#"{"iss": "y"}"#, "*", "never"),
            (#"{"a": "b"}"#, "lock:a,cache:b", "one permission"),
            (#"{"a": "b"}"#, "lock:{sub}", "literally"),
            (
                #"{"kubernetes.io": {"a": "cn=Domain Admins,dc=x"}, "iss": "x"}"#, "room:Team: tea",
                ""
            ),
        ])
    func ruleWarnings(when: String, entry: String, expected: String) throws {
        let rules = #""rules": [{"when": \#(when), "read": "\#(entry)"}]"#
        let issuer = try keys(of: "x", try SigningKey("a", "EdDSA"), rules).issuers["x"]
        #expect(
            issuer?.ruleWarnings.map { $0.contains(expected) } == (expected.isEmpty ? [] : [true]))
    }

    @Test(
        "Entra ID: the client ID is the audience, and roles, scopes and 200 groups grant permissions"
    )
    func entra() throws {
        let key = try SigningKey("nOo3ZDrODXEK1jKWhXslHR_KXEg")
        let issuer = "https://login.microsoftonline.com/aaaabbbb-0000-cccc-1111-dddd2222eeee/v2.0"
        let groups = (1000..<1200).map { #""00000000-0000-0000-0000-00000000\#($0)""# }
        let keys = try keys(
            of: issuer, key,
            #"""
            "audience": ["api://parley", "00001111-aaaa"], "user_claim": "oid", "rules": [
              {"when": {"roles": "Jobs.Write"}, "write": ["queue*:"]},
              {"when": {"scp": "Chat.Use", "groups": [\#(groups[199]), "x"]}, "read": "room*:"}]
            """#)
        func result(_ rest: String) -> String {
            let claims = #""aud":"00001111-aaaa","iss":"\#(issuer)","sub":"pairwise","ver":"2.0""#
            return self.result(key.token("\(claims),\(rest)"), keys)
        }
        let many = #""groups":[\#(groups.joined(separator: ","))]"#
        #expect(
            result(#""oid":"7","roles":["Jobs.Write"],"write":"*""#) == "\(issuer)/7 [queue*:] []")
        #expect(
            result(#""oid":"7","scp":"User.Read Chat.Use",\#(many)"#) == "\(issuer)/7 [] [room*:]")
        #expect(result(#""oid":"7","scp":"Chat.User",\#(many)"#).hasSuffix("gives it a permission"))
        #expect(result(#""oid":"7","roles":["My Jobs.Write"]"#).hasSuffix("gives it a permission"))
        #expect(
            result(#""oid":"7","scp":"Chat.Use","_claim_names":{"groups":"src1"}"#).hasSuffix(
                "too many"))
        #expect(result(#""roles":["Jobs.Write"]"#) == "the token has no `oid`")
    }

    @Test("Kubernetes: subjects and nested claims grant permissions")
    func kubernetes() throws {
        let key = try SigningKey("OAjVVaejWFc0Yt9ykr0_8lMMuRNs67OXTWHsN02Pkyw", "ES256")
        let issuer = "https://kubernetes.default.svc.cluster.local"
        let keys = try keys(
            of: issuer, key,
            #"""
            "rules": [{"when": {"sub": "system:serviceaccount:shop:*"}, "write": ["lock*:shop/"]},
              {"when": {"kubernetes.io": {"serviceaccount": {"name": "prometheus"}}}, "read": ["node*:"]}]
            """#)
        func result(_ namespace: String, _ name: String, audience: String = "parley") -> String {
            let claims =
                #""aud":["\#(audience)"],"iss":"\#(issuer)","sub":"system:serviceaccount:\#(namespace):\#(name)","#
                + #""kubernetes.io":{"namespace":"\#(namespace)","serviceaccount":{"name":"\#(name)"}}"#
            return self.result(key.token(claims), keys)
        }
        #expect(
            result("shop", "web") == "\(issuer)/system:serviceaccount:shop:web [lock*:shop/] []")
        #expect(result("shop", "prometheus").hasSuffix("[lock*:shop/] [node*:]"))
        #expect(result("shopping", "web").contains("no rule"))
        #expect(result("shop", "web", audience: issuer).contains("`aud` must be `parley`"))
    }

    @Test(
        "Google: both spellings of the issuer are equivalent, and email addresses must be verified")
    func google() throws {
        let key = try SigningKey("a3b762f871cdb3bae0044c649622fc1396eda3e3")
        let rules =
            #""audience": "1.apps.googleusercontent.com", "aliases": "accounts.google.com", "rules": "#
            + #"[{"when": {"hd": "example.org"}, "write": "room*:"}, {"when": {"email": "op@x.org"}, "read": "*"}]"#
        let bySubject = try keys(of: "https://accounts.google.com", key, rules)
        let byEmail = try keys(
            of: "https://accounts.google.com", key, rules + #", "user_claim": "email""#)
        func token(_ issuer: String, _ rest: String) -> String {
            key.token(
                #""iss":"\#(issuer)","aud":"1.apps.googleusercontent.com","sub":"1076",\#(rest)"#)
        }
        for issuer in ["https://accounts.google.com", "accounts.google.com"] {
            let ann = token(
                issuer, #""email":"ann@example.org","email_verified":true,"hd":"example.org""#)
            #expect(
                result(ann, byEmail) == "https://accounts.google.com/ann@example.org [room*:] []")
            let unverified = token(issuer, #""email":"op@x.org","email_verified":false"#)
            #expect(result(unverified, byEmail).contains("`email_verified` must be true"))
            #expect(result(unverified, bySubject).contains("no rule"))
            let respelled = token(issuer, #""email":"op@x.org","emailVerified":false"#)
            #expect(result(respelled, bySubject).contains("no rule"))
            let twice = token(issuer, #""hd":"example.org","hd":"x.org""#)
            #expect(result(twice, bySubject).contains("`hd` must be there only once"))
        }
    }

    @Test("a token may be 16 KiB long, and the error names an unknown issuer")
    func causes() throws {
        let key = try SigningKey("a", "EdDSA")
        let keys = try keys(in: key.pem)
        let long = key.token(Self.claims + #","x":"\#(String(repeating: "a", count: 12_000))""#)
        #expect(long.utf8.count > 16_000 && result(long, keys).hasPrefix(Self.issuer))
        #expect(
            result(key.token(#""iss":"https://other.example.org""#), keys)
                == #"the issuer "https://other.example.org" is not in ACCESS_ISSUERS"#)
        #expect(
            result(key.token(#""iss":"http://ID.example.org/""#), keys).contains(
                #"has "\#(Self.issuer)""#))
    }

    // MARK: Settings

    @Test("ACCESS_ISSUERS accepts the same syntax as other list settings")
    func lists() throws {
        let pem = try SigningKey("a", "EdDSA").pem
        let (a, spaced) = (try directory.save(pem, as: "a"), try directory.save(pem, as: "my key"))
        let url = "http://127.0.0.1:9/keys?p=1"
        for list in [
            "x:a=\(a);x:b=\(a)", "x:a = \(a)\n  x:b=\(url),", "'x:a=\(a)', \"x:b=\(a)\"",
            "x:a=\"\(spaced)\" , x:b=\(spaced)", #"["x:a=\#(a)", "x:b=\#(url)"]"#,
            #"{"x:a": "\#(a)", "x:b": "\#(spaced)"}"#, "x:a=\(a) x:b=\(a) x:a=\(url)",
        ] { #expect(refusal(of: list) == #"accepted: ["x:a", "x:b"]"#, "\(list)") }
        #expect(try providers("x=\(a),x=\(spaced)")[0].issuer.keyCount == 2)
        let file = try directory.save(#"{"access_issuers": {"x": "\#(a)"}}"#, as: "config")
        #expect(try NodeSettings.providers(in: ["CONFIG_FILE": file]).count == 1)
        for (list, cause) in [
            ("x:a x:b=\(a)", "its own entry"), ("x:a=\(a),x:b", "expected an issuer and its keys"),
            ("x:a=\(a)x:b=\(a)", "its own entry"), ("x\u{AD}y=\(a)", "U+00AD"),
            ("x=\(a).pem", "cannot be read"), ("x=", "expected an issuer and its keys"),
            ("x=http://id.invalid/keys", "https://"), ("x=http://127.0.0.1.invalid/", "https://"),
        ] { #expect(refusal(of: list).contains(cause), "\(list): \(refusal(of: list))") }
    }

    @Test(
        "unknown or invalid fields in an issuer file are refused",
        arguments: [
            (#""audiences": "a""#, #"no field "audiences""#),
            (#""audience": "a", "audience": "b""#, "twice"), (#""audience": []"#, "not empty"),
            (#""keys": []"#, #"no field "keys""#), (#""ca_file": "jwks""#, "holds no certificate"),
            (#""aliases": "x""#, "named twice"), (#""rules": []"#, "at least one rule"),
            (#""rules": [{"wen": {"a": "b"}, "read": "*"}]"#, #"rule 1: there is no field "wen""#),
            (#""rules": [{"when": {}, "read": "*"}]"#, "must name claims"),
            (#""rules": [{"when": {"a": []}, "read": "*"}]"#, "needs a value"),
            (#""rules": [{"when": {"email": "*@x.org"}, "read": "*"}]"#, "only allowed at the end"),
            (#""rules": [{"when": {"a": 5.0}, "read": "*"}]"#, "write 5.0 as an integer"),
            (#""rules": [{"when": {"a": "b"}}]"#, "allows nothing"),
            (
                #""rules": [{"read": "*"}, {"write": "locks:a"}]"#,
                "rule 2: write locks:a: there is no"
            ),
        ])
    func issuerFiles(settings: String, cause: String) throws {
        try directory.save(jwkSet(try SigningKey("a", "EdDSA")), as: "jwks")
        let path = try directory.save(#"{"keys_from": "jwks", \#(settings)}"#, as: "issuer.json")
        let refusal = refusal(of: "x=\(path)")
        #expect(refusal.hasPrefix("ACCESS_ISSUERS=") && refusal.contains(cause), "\(refusal)")
    }

    // MARK: Copied files

    @Test("PEM may have a byte order mark, CR LF and text around it, but no block is skipped")
    func copiedPEM() throws {
        try runScript(
            "openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout secret -out certificate",
            in: directory)
        let key = try SigningKey("a")
        func text(_ name: String) -> String {
            String(decoding: contents(of: "\(directory.path)/\(name)"), as: UTF8.self)
        }
        let (certificate, secret) = (text("certificate"), text("secret"))
        let accepted: [(String) -> String] = [
            { "\u{FEFF}" + $0.replacing("\n", with: "\r\n") }, { "Zoë's:\n\n\($0)\nThe end" },
        ]
        for form in accepted {
            #expect(
                try keys(in: form(key.pem)).access(in: key.token(Self.claims), at: .now).user
                    == "ann")
            _ = try TLSContext.server(
                certificate: Array(form(certificate).utf8), key: Array(form(secret).utf8))
        }
        // OpenSSL alone would read the first block, and take the second for a comment.
        let refused: [(String) -> String] = [
            { $0 + "  " + $0.replacing("\n", with: "\n  ") },
            { $0 + "\"" + $0.replacing("\n", with: "\\n") + "\"" },
            { $0 + $0.replacing("\n", with: " ") },
        ]
        for form in refused {
            #expect(throws: IssuerKeyError.damagedPEM) { try KeySet(Array(form(key.pem).utf8)) }
            let error = #expect(throws: TLSError.self) {
                try TLSContext.client(authorities: Array(form(certificate).utf8))
            }
            #expect(error?.description.contains("without indentation or quotes") == true)
        }
        #expect(throws: IssuerKeyError.notUTF8) { try KeySet(key.pem.utf8.flatMap { [$0, 0] }) }
    }

    @Test("a pasted token is cleaned up, or refused with a reason")
    func pastedTokens() throws {
        #expect(try BearerToken.read("Bearer a~/+b==\n", isJWT: false) == "a~/+b==")
        for text in [
            "  a.b-c.d_e\r\n", "\"Bearer a.b-c.d_e\"", "Authorization: bearer 'a.b-c.d_e'",
            "a.b-\n  c.d_e",
        ] { #expect(try BearerToken.read(text) == "a.b-c.d_e") }
        for (text, reason) in [
            ("Bearer \n", "empty"), (#"{"access_token": "a.b.c"}"#, "JSON"),
            ("a.b\u{2026}", "U+2026"), ("\u{201C}a.b.c\u{201D}", "U+201C"),
            ("a.b.c\nd.e.f", "several words"), ("TOKEN=a.b.c", "'='"),
        ] {
            let error = #expect(throws: BearerToken.Invalid.self) { try BearerToken.read(text) }
            #expect(error?.description.contains(reason) == true, "\(text)")
        }
    }
}
