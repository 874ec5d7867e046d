import Glibc
import LiveCodecs
import LiveRoutes
import LiveServer
import ProgramKit
import Protocols

/// `parley access`: derives keys, and issues, inspects and revokes tokens.
enum AccessCommand {
    static let usage = """
        usage: parley access key NAME
               parley access token --user NAME [--write ENTRY] [--read ENTRY] --for TIME [--issuer NAME]
                                   [--read-only] [--no-send] [--no-create] [--max-upload-size SIZE]
               parley access show [TOKEN]
               parley access revoke (ISSUER/USER | --issuer NAME) [--issued-before-now]
               parley access allow (ISSUER/USER | --issuer NAME)

        key      print the key with which your backend NAME signs tokens (JWT with HS256). Use the
                 string itself as the key; do not decode it as hexadecimal
        token    issue a token. Without --write it is read-only. With any --write, its user may also
                 write in private rooms that list them, mark messages as read, and signal others
        show     list the revocations; with a TOKEN, show its owner and permissions
        revoke   reject all tokens of one user, such as web/ann, or with --issuer those of a whole
                 backend. An identity provider's name is its iss claim
        allow    undo a revocation

          --user NAME      the person or program that the token is for
          --write ENTRY    what it may read and change; can be repeated
          --read ENTRY     what it may only read; can be repeated
          --read-only      fail if there is a --write
          --no-send        forbid sending and editing messages
          --no-create      forbid creating and deleting rooms
          --max-upload-size SIZE   the largest image that it may upload: 500K, 10M
          --for TIME       how long it is valid: 45m, 12h, 30d
          --issuer NAME    token: the backend whose key signs it (default parley)
          --issued-before-now   revoke only existing tokens, and those without an iat claim

        An ENTRY is lock:a for the lock a, lock*:a for all locks whose names start with a, lock*: for all
        locks, or * for everything. Kinds: \(Scope.kinds.joined(separator: ", ")).

        \(ClientToken.usage)
        key and token do not contact a node, but need that CLUSTER_KEY.

        \(NodeClient.usage)
        """

    static func run(_ arguments: inout Arguments) throws -> Int32 {
        let action = arguments.next() ?? ""
        var positional: [String] = []
        var options = TokenOptions()
        var keepsNewTokens = false
        var issuers: [String] = []
        let nodes = try NodeClient(&arguments) { argument, arguments throws(UsageError) in
            if action == "revoke", argument == "--issued-before-now" {
                keepsNewTokens = true
                return true
            }
            if action == "revoke" || action == "allow", argument == "--issuer" {
                issuers.append(try arguments.value(of: argument))
                return true
            }
            if action == "token", try options.parse(argument, &arguments) { return true }
            guard !argument.hasPrefix("-") else { return false }
            positional.append(argument)
            return true
        }
        switch (action, positional.count) {
        case ("key", 1):
            Output.line(AccessKeys.key(of: try issuer(positional[0]), cluster: try clusterKey()))
        case ("token", 0): Output.line(try options.token(with: try clusterKey()))
        case ("show", 0):
            return try nodes.list("/access/revoked", ["REVOKED", "TOKENS"], of: "revoked") {
                [
                    $0.string("name") ?? "",
                    $0.string("issued_before").map { "issued before \($0)" } ?? "all",
                ]
            }
        case ("show", 1): return try show(positional[0])
        case ("revoke", _):
            let name = try caller(among: positional + issuers)
            if issuers.isEmpty { try requireUser(in: name) }
            guard name != "parley" else {
                throw UsageError(
                    "the issuer parley signs this command's own token: revoke a single user, such as parley/ann"
                )
            }
            return try revoke(name, keepsNewTokens: keepsNewTokens, nodes)
        case ("allow", _):
            let name = try caller(among: positional + issuers)
            // A user and their issuer are revoked separately, so the tokens may still be refused.
            return report(
                try nodes.request("DELETE", path(of: name)), nodes,
                "The revocation of \(name) is lifted.")
        default:
            throw UsageError(
                "access expects key NAME, token, show, revoke or allow"
                    + (positional.dropFirst().first.map { "; '\($0)' is an unexpected argument" }
                        ?? ""))
        }
        return 0
    }

    private static func clusterKey() throws(UsageError) -> EncryptionKey {
        if let key = try ClientToken.clusterKey() { return key }
        throw UsageError("no CLUSTER_KEY found: run this on one of the cluster's servers")
    }

    /// Validates a backend's name. With a slash, it would be indistinguishable from `ISSUER/USER`.
    private static func issuer(_ name: String) throws(UsageError) -> String {
        guard !name.isEmpty, !name.contains("/") else {
            throw UsageError(
                "'\(name)' is not a valid backend name: it must not be empty or contain a slash")
        }
        return name
    }

    /// The only argument of `revoke` or `allow`.
    private static func caller(among names: [String]) throws(UsageError) -> String {
        guard let name = names.first, names.count == 1 else {
            throw UsageError(
                "expected one user, such as web/ann, or --issuer NAME for all its users")
        }
        try RequestFields.checkName(name)
        return name
    }

    /// A node takes any name without a user for an issuer, because it has no list of backends.
    private static func requireUser(in name: String) throws(UsageError) {
        let parts = name.utf8.split(separator: UInt8(ascii: "/"))
        let isURL =
            name.utf8.dropFirst(parts.first?.count ?? 0).starts(with: "//".utf8)
            && parts.first?.last == UInt8(ascii: ":")
        // A provider's own name may have slashes.
        let isProvider = ((try? providers()) ?? []).contains {
            $0.issuer.name == name || $0.issuer.name == name + "/"
        }
        guard parts.count < (isURL ? 3 : 2) || isProvider else { return }
        throw UsageError(
            "'\(name)' is not ISSUER/USER, such as web/ann. To revoke all users of an issuer, "
                + "write --issuer NAME")
    }

    private static func path(of caller: String) -> String {
        "/access/revoked/\(pathSegment(caller))"
    }

    private static func revoke(
        _ name: String, keepsNewTokens: Bool, _ nodes: NodeClient
    ) throws -> Int32 {
        let query = keepsNewTokens ? "?issued_before=now" : ""
        let response = try nodes.request("POST", path(of: name) + query)
        // `iat` has a resolution of one second. Wait, so that a token issued right after this
        // command is not revoked too.
        if keepsNewTokens, response.status.code < 300 { sleep(1) }
        return report(
            response, nodes,
            keepsNewTokens
                ? "Tokens of \(name) that were issued before now or have no iat claim are refused."
                : "All tokens of \(name) are refused from now on.")
    }

    private static func report(
        _ response: HTTPResponse, _ nodes: NodeClient, _ success: String
    ) -> Int32 {
        guard response.status.code < 300 else { return response.reportFailure() }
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
            let configured = (try? NodeSettings.providers(in: environment)) ?? []
            guard configured.isEmpty else { return configured }
            return try NodeSettings.providers(in: ClusterLocator.serverVariables)
        } catch { throw UsageError("\(error)") }
    }

    /// Verifies a token as a node on this machine would.
    private static func show(_ text: String) throws(UsageError) -> Int32 {
        let providers = try providers()
        let keys = AccessKeys(
            cluster: providers.isEmpty ? try clusterKey() : try ClientToken.clusterKey(),
            issuers: IdentityProvider.issuers(of: providers))
        for issuer in providers.map(\.issuer) {
            for warning in issuer.ruleWarnings {
                Output.error("parley: \(issuer.name): \(warning)")
            }
        }
        let token = (try? BearerToken.read(text)) ?? text
        do throws(TokenError) {
            _ = try keys.access(in: token, at: .now)
        } catch {
            let provider = providers.first { $0.issuer.name == error.issuerToRefresh }
            if let failure = provider?.refresh().first {
                Output.error("parley: cannot load the issuer's keys: \(failure)")
                return 1
            }
        }
        do throws(TokenError) {
            let access = try keys.access(in: token, at: .now)
            Output.line("\(access.caller), until \(CivilTime(access.expires).text)")
            for (right, entries) in [("write", access.write), ("read", access.read)] {
                for entry in entries { Output.line("  \(right) \(entry)") }
            }
            if let size = access.maxUploadSize { Output.line("  uploads of up to \(size) bytes") }
            if access.forbidsSending { Output.line("  no sending or editing of messages") }
            if access.forbidsCreating { Output.line("  no creating or deleting of rooms") }
            if access.isReadOnly {
                Output.line("  read-only")
            } else if let user = access.user {
                Output.line(
                    "  as \(user): read and write in private rooms that list this user, and signal other users"
                )
            }
            return 0
        } catch {
            Output.error("parley: \(error)")
            return 1
        }
    }

    /// The options of `parley access token`.
    private struct TokenOptions {
        private var user: String?
        private var issuer = "parley"
        private var read: [Scope] = []
        private var write: [Scope] = []
        private var isReadOnly = false
        private var forbidsSending = false
        private var forbidsCreating = false
        private var maxUploadSize: Int?
        private var lifetime: Interval?

        /// Parses one option. Returns false if it is unknown.
        mutating func parse(_ argument: String, _ arguments: inout Arguments) throws(UsageError)
            -> Bool
        {
            switch argument {
            case "--user": user = try arguments.value(of: argument)
            case "--issuer": issuer = try AccessCommand.issuer(arguments.value(of: argument))
            case "--read": read.append(try Self.scope(arguments.value(of: argument), of: argument))
            case "--write":
                write.append(try Self.scope(arguments.value(of: argument), of: argument))
            case "--read-only": isReadOnly = true
            case "--no-send": forbidsSending = true
            case "--no-create": forbidsCreating = true
            case "--max-upload-size":
                let text = try arguments.value(of: argument)
                guard let size = Int(size: text), size >= 0 else {
                    throw UsageError("\(argument) \(text): expected a size, such as 500K or 10M")
                }
                maxUploadSize = size
            case "--for": lifetime = try Self.duration(arguments.value(of: argument))
            default: return false
            }
            return true
        }

        func token(with key: EncryptionKey) throws(UsageError) -> String {
            guard let user, !user.isEmpty else {
                throw UsageError(
                    "--user is missing: without it the token cannot be revoked individually")
            }
            guard let lifetime else {
                throw UsageError("--for is missing: how long the token is valid, such as 30d")
            }
            guard !(read + write).isEmpty else {
                throw UsageError("the token would allow nothing: pass --write or --read")
            }
            guard !isReadOnly || write.isEmpty else {
                throw UsageError("--read-only contradicts --write")
            }
            let expiry = WallTime(milliseconds: WallTime.now.milliseconds + lifetime.milliseconds)
            return AccessKeys.token(
                issuer: issuer, user: user, read: read, write: write, isReadOnly: write.isEmpty,
                forbidsSending: forbidsSending, forbidsCreating: forbidsCreating,
                maxUploadSize: maxUploadSize, issued: .now, expires: expiry, cluster: key)
        }

        /// Parses a scope strictly, because nodes silently ignore invalid ones.
        private static func scope(_ text: String, of option: String) throws(UsageError) -> Scope {
            do { return try Scope(checking: text) } catch {
                throw UsageError("\(option) \(text): \(error)")
            }
        }

        /// Parses a duration of up to ten years. It needs a unit, because 30 may mean days.
        private static func duration(_ text: String) throws(UsageError) -> Interval {
            guard text.last?.isNumber != true else {
                throw UsageError(
                    "--for \(text): expected a duration with a unit, such as 45m, 12h or 30d")
            }
            return try Arguments.duration(text, of: "--for", upTo: .seconds(3_660 * 86_400))
        }
    }
}
