import LiveCodecs
import LiveRoutes
import Protocols
import TestTiers
import Testing

@testable import IntegrationSupport

/// Unpadded base64url, as used in JWTs.
private func encoded(_ bytes: [UInt8]) -> String {
    String(
        Base64.encode(bytes).compactMap { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 == "=" ? nil : $0 }
    )
}

@Suite("access tokens")
struct AccessTokenTests {
    private let cluster = EncryptionKey(bytes: Array(1...32))
    private let now = WallTime(milliseconds: 1_798_000_000_000)
    private var key: String { AccessKeys.key(of: "web", cluster: cluster) }

    /// A token from the issuer `web` with these claims.
    private func token(_ claims: String) -> String {
        AccessKeys.token(claims: Array(#"{"iss":"web",\#(claims)}"#.utf8), key: key)
    }

    private func refusal(_ token: String, _ keys: AccessKeys? = nil) -> String {
        do throws(TokenError) {
            _ = try (keys ?? AccessKeys(cluster: cluster)).access(in: token, at: now)
            return "none"
        } catch {
            #expect(!error.description.contains("\n"))
            return error.description
        }
    }

    @Test("a token grants what it was signed for, whether passed as a string or as bytes")
    func roundTrip() throws {
        let keys = AccessKeys(cluster: cluster)
        let end = WallTime(milliseconds: now.milliseconds + 300_000)
        let (room, nodes) = (Scope("room:tea \"1\"")!, Scope("node*:")!)
        let token = AccessKeys.token(
            issuer: "web", user: "ann", read: [nodes], write: [room], expires: end, cluster: cluster
        )
        let access = try keys.access(in: token, at: now)
        #expect(
            access
                == Access(issuer: "web", user: "ann", expires: end, write: [room], read: [nodes]))
        #expect(try keys.access(in: Array(token.utf8), at: now) == access)
        #expect(refusal(token, AccessKeys(cluster: EncryptionKey(bytes: Array(2...33)))) != "none")
    }

    @Test("HS256 matches the example in RFC 7515, A.1")
    func publicExample() throws {
        let signed =
            "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9"
            + ".eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFt"
            + "cGxlLmNvbS9pc19yb290Ijp0cnVlfQ"
        let key =
            "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ+EstJQLr/T+1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow=="
        let code = hmacSHA256(key: Base64.decode(key.utf8)!, signed.utf8)
        #expect(encoded(code) == "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk")
    }

    @Test("60 seconds of clock skew are tolerated, also for a cached token")
    func clockSkew() throws {
        let keys = AccessKeys(cluster: cluster)
        let token = token(#""exp":1798000000.5,"nbf":1797999000"#)
        func isValid(_ seconds: Int64) -> Bool {
            (try? keys.access(in: token, at: WallTime(milliseconds: seconds * 1000))) != nil
        }
        #expect(!isValid(1_797_998_939) && isValid(1_797_998_940) && isValid(1_798_000_060))
        #expect(!isValid(1_798_000_061) && isValid(1_798_000_000))
        #expect(
            refusal(self.token(#""exp":1797990000"#))
                == "the token expired at 2026-12-23T01:40:00.000+00:00;"
                + " here it is 2026-12-23T04:26:40.000+00:00")
    }

    @Test(
        "invalid claims are refused, and the error says what is expected",
        arguments: [
            (#""sub":"ann""#, "no `exp`"),
            (#""exp":"tomorrow""#, "seconds since 1970"),
            (#""exp":1798100000000"#, "seconds since 1970"),
            (#""exp":1e999"#, "seconds since 1970"),
            (#""exp":1798100000,"nbf":1798000061"#, "valid from"),
            (#""exp":1798100000,"aud":"shop""#, "`aud`"),
            (#""exp":1798100000,"aud":7"#, "`aud`"),
            (#""exp":1798100000,"sub":7"#, "`sub` must be a string"),
            (#""exp":1798100000,"write":{}"#, "`write` must be a list"),
            (
                #""exp":1798100000,"read":["# + String(repeating: #""lock:a","#, count: 100)
                    + #""lock:a"]"#, "100 entries"
            ),
        ])
    func claims(claims: String, reason: String) {
        let refusal = refusal(token(claims))
        #expect(refusal.contains(reason), "\(refusal)")
    }

    @Test("scopes are a list or a space-separated string, and unknown ones grant nothing")
    func entries() throws {
        let keys = AccessKeys(cluster: cluster)
        let claims = #""exp":1798100000,"aud":["shop","parley"],"#
        let list = try keys.access(
            in: token(claims + #""write":["lock",7,"lock:a b","*"]"#), at: now)
        #expect(list.write == [Scope("lock:a b")!, Scope("*")!] && list.user == nil)
        let text = try keys.access(in: token(claims + #""read":"lock*:a room:b openid""#), at: now)
        #expect(text.read == [Scope("lock*:a")!, Scope("room:b")!] && text.write.isEmpty)
    }

    @Test("the header cannot choose the algorithm, and malformed JWTs are refused (RFC 8725)")
    func headers() throws {
        let valid = token(#""exp":1798100000"#)
        let parts = valid.split(separator: ".").map(String.init)
        func with(_ header: String) -> String {
            refusal("\(encoded(Array(header.utf8))).\(parts[1]).\(parts[2])")
        }
        #expect(refusal(valid) == "none")
        for header in [#"{"alg":"none"}"#, #"{"alg":"hs256"}"#, "{}"] {
            #expect(with(header).contains("signed with HS256"))
        }
        #expect(with(#"{"alg":"RS256"}"#).contains("not in ACCESS_ISSUERS"))
        #expect(with(#"{"alg":"HS256","crit":["b64"]}"#).contains("`crit`"))
        #expect(with(#"{"alg":"HS256"}"#).contains("another key than that of the issuer \"web\""))
        #expect(with("[]").contains("not a signed JWT"))
        // The last two bits of a signature are padding. They must be zero, or one token would have
        // several encodings.
        let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")
        let other = String(digits[digits.firstIndex(of: valid.last!)! + 1])
        for bad in [
            "", "a", "..", "\(parts[0]).\(parts[1])", valid + ".", valid + "=", " " + valid,
            valid + "." + valid, valid.dropLast() + other,
        ] { #expect(refusal(bad).contains("not a signed JWT"), "\(bad)") }
        #expect(refusal("\(parts[0]).\(parts[1]).").contains("another key"))
        #expect(refusal(String(repeating: "a", count: 16_385)).contains("longer than 16384"))
        #expect(
            refusal(valid, AccessKeys(cluster: EncryptionKey.none)).contains("no CLUSTER_KEY"),
            "the all-zero key is public")
    }

    @Test("a token that was evicted from the cache is verified again", .long)
    func manyTokens() throws {
        let keys = AccessKeys(cluster: cluster)
        let first = token(#""exp":1798100000"#)
        let access = try keys.access(in: first, at: now)
        for number in 0..<12_000 {
            _ = try keys.access(in: token(#""exp":1798100000,"sub":"\#(number)""#), at: now)
        }
        let again = try keys.access(in: first, at: now)
        #expect(again == access)
    }
}

extension Live {
    @Suite("parley access")
    struct AccessCommands {
        private let key = String(repeating: "0a", count: 32)

        private func run(_ arguments: String...) throws -> (end: ProcessEnd, text: String) {
            try runToEnd(try program("parley"), ["access"] + arguments, ["CLUSTER_KEY": key])
        }

        @Test("it prints tokens and issuer keys that a node accepts")
        func tokens() throws {
            let cluster = try EncryptionKey(hex: key)
            #expect(
                try run("key", "web").text == AccessKeys.key(of: "web", cluster: cluster) + "\n")
            let (end, text) = try run(
                "token", "--user", "ann", "--write", "room:tea", "--read=node*:", "--for", "30d")
            #expect(end == .exited(0))
            let access = try AccessKeys(cluster: cluster).access(
                in: String(text.dropLast()), at: .now)
            #expect(access.caller == "parley/ann" && access.read == [Scope("node*:")!])
            #expect(access.write == [Scope("room:tea")!])
            #expect(try run("show", String(text.dropLast())).text.contains("\n  write room:tea\n"))
        }

        @Test("a scope that would grant nothing is refused, and the error shows the correct form")
        func invalidScopes() throws {
            for (entry, expected) in [
                ("locks:a", "there is no 'locks'"), ("lock", "lock*:a for all that begin with a"),
                ("lock:a*", "lock*:a for all that begin with a"), ("lock:", "the name is missing"),
            ] {
                let (end, text) = try run("token", "--user", "ann", "--for", "1h", "--write", entry)
                #expect(end == .exited(2) && text.contains(expected), "\(text)")
            }
        }
    }
}
