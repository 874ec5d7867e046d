import Console
import EdgeCodecs
import Glibc
import LiveNet
import Protocols

/// `parley access`: derives keys, and issues, inspects and revokes tokens.
enum AccessCommand {
    static let usage = """
        usage: parley access key NAME
               parley access token --user NAME [--write ENTRY] [--read ENTRY] --for TIME [--issuer NAME]
               parley access show [TOKEN]
               parley access revoke NAME [--issued-before-now]
               parley access allow NAME

        key      prints the key with which your backend NAME signs tokens (JWT with HS256). The text itself is
                 the key, not the bytes that its digits stand for
        token    prints a token that you need by hand
        show     who is revoked; with a TOKEN, whose it is and what it may do
        revoke   refuses all tokens of a backend, such as web, or of one of its users, such as web/ann.
                 For an identity provider, NAME is its iss, or that and /USER
        allow    takes that back

          --user NAME      the person or program that gets the token
          --write ENTRY    what it may read and change; several times for several
          --read ENTRY     what it may only read
          --for TIME       how long it is valid: 45m, 12h, 30d
          --issuer NAME    the backend in whose name it is signed (parley)
          --issued-before-now   revoke only the tokens that exist already, and those without iat

        An ENTRY is lock:a for the lock a, lock*:a for all locks whose names begin with a, lock*: for all
        locks, or * for everything. There are \(Scope.kinds.joined(separator: ", ")).

        \(OwnToken.usage)
        key and token ask no node, but need that CLUSTER_KEY.

        \(NodeClient.usage)
        """

    static func run(_ words: inout Arguments) throws -> Int32 {
        let action = words.next() ?? ""
        var plain: [String] = []
        var wanted = Wanted()
        var keepsNewTokens = false
        let nodes = try NodeClient(&words) { word, words throws(UsageError) in
            if action == "revoke", word == "--issued-before-now" {
                keepsNewTokens = true
                return true
            }
            if action == "token", try wanted.take(word, &words) { return true }
            guard !word.hasPrefix("-") else { return false }
            plain.append(word)
            return true
        }
        switch (action, plain.count) {
        case ("key", 1):
            Output.line(AccessKeys.key(of: try issuer(plain[0]), cluster: try clusterKey()))
        case ("token", 0): Output.line(try wanted.token(with: try clusterKey()))
        case ("show", 0):
            return try nodes.list("/access/revoked", ["REVOKED", "TOKENS"], of: "revoked") {
                [
                    $0.string("name") ?? "",
                    $0.string("issued_before").map { "issued before \($0)" } ?? "all",
                ]
            }
        case ("show", 1): return try show(plain[0])
        case ("revoke", 1):
            guard plain[0] != "parley" else {
                throw UsageError(
                    "this command itself has a token of parley: revoke one user, such as parley/ann"
                )
            }
            return try revoke(plain[0], keepsNewTokens: keepsNewTokens, nodes)
        case ("allow", 1):
            return report(
                try nodes.ask("DELETE", path(of: plain[0])), nodes,
                "Tokens of \(plain[0]) count again, until they expire.")
        default:
            throw UsageError(
                "access takes key NAME, token, show, revoke NAME or allow NAME"
                    + (plain.dropFirst().first.map { "; '\($0)' is one word too many" } ?? ""))
        }
        return 0
    }

    private static func clusterKey() throws(UsageError) -> EncryptionKey {
        if let key = try OwnToken.clusterKey() { return key }
        throw UsageError("there is no CLUSTER_KEY here: run this on a server of the cluster")
    }

    /// Validates a backend's name. With a slash, it would be indistinguishable from `ISSUER/USER`.
    private static func issuer(_ name: String) throws(UsageError) -> String {
        guard !name.isEmpty, !name.contains("/") else {
            throw UsageError("'\(name)' is no name for a backend: give one without a slash")
        }
        return name
    }

    private static func path(of caller: String) -> String {
        "/access/revoked/\(pathSegment(caller))"
    }

    private static func revoke(
        _ name: String, keepsNewTokens: Bool, _ nodes: NodeClient
    ) throws -> Int32 {
        let query = keepsNewTokens ? "?issued_before=now" : ""
        let response = try nodes.ask("POST", path(of: name) + query)
        // `iat` has a resolution of one second. Wait, so that a token issued right after this
        // command is not revoked too.
        if keepsNewTokens, response.status.code < 300 { sleep(1) }
        // Nodes have no list of backends, so they cannot detect a user name that lacks its issuer.
        let hint =
            name.contains("/")
            ? "" : " \(name) is taken as an issuer; a user is written ISSUER/\(name)."
        return report(
            response, nodes,
            (keepsNewTokens
                ? "Tokens of \(name) that were issued until now, or have no iat, are refused."
                : "All tokens of \(name) are refused from now on.") + hint)
    }

    private static func report(
        _ response: HTTPResponse, _ nodes: NodeClient, _ success: String
    ) -> Int32 {
        guard response.status.code < 300 else { return response.refused() }
        Output.line(nodes.isJSON ? String(decoding: response.body, as: UTF8.self) : success)
        return 0
    }

    /// The identity providers from the environment, or else from the settings of the local nodes.
    private static func providers() throws(UsageError) -> [IdentityProvider] {
        let environment = Setting.environment
        do throws(SettingError) {
            if environment["ACCESS_ISSUERS"] != nil {
                return try NodeSettings.providers(in: environment)
            }
            // Ignore errors: CONFIG_FILE may belong to another program.
            let named = (try? NodeSettings.providers(in: environment)) ?? []
            guard named.isEmpty else { return named }
            return try NodeSettings.providers(in: OwnToken.serverVariables ?? [:])
        } catch { throw UsageError("\(error)") }
    }

    /// Verifies a token as a node on this machine would.
    private static func show(_ text: String) throws(UsageError) -> Int32 {
        let providers = try providers()
        let keys = AccessKeys(
            cluster: providers.isEmpty ? try clusterKey() : try OwnToken.clusterKey(),
            issuers: IdentityProvider.issuers(of: providers))
        let token = (try? PastedText.token(text)) ?? text
        do throws(TokenError) {
            _ = try keys.access(in: token, at: .now)
        } catch {
            let provider = providers.first { $0.issuer.name == error.issuerToRefresh }
            if let failure = provider?.refresh().first {
                Output.error("parley: the keys of the issuer cannot be loaded: \(failure)")
                return 1
            }
        }
        do throws(TokenError) {
            let access = try keys.access(in: token, at: .now)
            Output.line("\(access.caller), until \(CivilTime(access.expires).text)")
            for (right, entries) in [("write", access.write), ("read", access.read)] {
                for entry in entries { Output.line("  \(right) \(entry)") }
            }
            return 0
        } catch {
            Output.error("parley: \(error)")
            return 1
        }
    }

    /// The options of `parley access token`.
    private struct Wanted {
        private var user: String?
        private var issuer = "parley"
        private var read: [Scope] = []
        private var write: [Scope] = []
        private var life: Interval?

        /// Parses one option. Returns false if it is unknown.
        mutating func take(_ word: String, _ words: inout Arguments) throws(UsageError) -> Bool {
            switch word {
            case "--user": user = try words.value(of: word)
            case "--issuer": issuer = try AccessCommand.issuer(words.value(of: word))
            case "--read": read.append(try Self.scope(words.value(of: word), of: word))
            case "--write": write.append(try Self.scope(words.value(of: word), of: word))
            case "--for": life = try Self.time(words.value(of: word))
            default: return false
            }
            return true
        }

        func token(with key: EncryptionKey) throws(UsageError) -> String {
            guard let user, !user.isEmpty else {
                throw UsageError("--user is missing: without it the token cannot be revoked alone")
            }
            guard let life else {
                throw UsageError("--for is missing: how long the token is valid, such as 30d")
            }
            guard !(read + write).isEmpty else {
                throw UsageError("the token would allow nothing: give --write or --read")
            }
            let end = WallTime(milliseconds: WallTime.now.milliseconds + life.milliseconds)
            return AccessKeys.token(
                issuer: issuer, user: user, read: read, write: write, issued: .now, expires: end,
                cluster: key)
        }

        /// Parses a scope strictly, because nodes silently ignore invalid ones.
        private static func scope(_ text: String, of option: String) throws(UsageError) -> Scope {
            do { return try Scope(checking: text) } catch {
                throw UsageError("\(option) \(text): \(error)")
            }
        }

        /// Parses a duration in minutes, hours or days, up to ten years.
        private static func time(_ text: String) throws(UsageError) -> Interval {
            let units: [Character: Int64] = ["m": 60, "h": 3_600, "d": 86_400]
            guard let unit = text.last.flatMap({ units[$0] }), let count = Int64(text.dropLast()),
                (1...(3_660 * 86_400 / unit)).contains(count)
            else { throw UsageError("--for \(text): give a time such as 45m, 12h or 30d") }
            return .seconds(count * unit)
        }
    }
}
