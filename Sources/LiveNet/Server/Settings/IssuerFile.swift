import LiveCodecs
import LiveRoutes
import Protocols

/// The settings of one identity provider, in JSON.
///
/// ```
/// {"keys_from": "https://id.example.org/keys", "audience": "api://parley", "user_claim": "oid",
///  "rules": [{"when": {"roles": "Jobs.Write"}, "write": ["queue*:"]}]}
/// ```
///
/// Unknown and repeated fields are errors: a rule whose `when` is misspelled would apply to every
/// token.
struct IssuerFile {
    private(set) var sources: [KeySource] = []
    private(set) var policy = IssuerPolicy()

    private typealias Fields = [(key: String, value: SettingsJSON)]
    private static let names = [
        "keys_from", "ca_file", "token_file", "audience", "audience_claim", "user_claim", "aliases",
        "rules",
    ]

    /// Reads a file; nil if it contains keys rather than settings.
    init?(path: String) throws(SettingError) {
        let text = try readText(path)
        guard !text.contains("-----BEGIN") || text.contains("\"keys_from\""), text.contains("{")
        else { return nil }
        guard case .object(let all) = try SettingsJSON(text) else { return nil }
        // A JWK set that also has settings is rejected below, because they would be ignored.
        let hasKeys = all.contains { ["keys", "kty", "jwks_uri"].contains($0.key) }
        let settings = Self.names + ["read_only", "no_send", "no_create"]
        let hasSettings = all.contains { FieldNames.spelling(of: $0.key, among: settings) != nil }
        if hasKeys, !hasSettings { return nil }
        let fields = try Self.fields(all, among: Self.names)
        try readSources(
            fields, directory: path.lastIndex(of: "/").map { String(path[...$0]) } ?? "")
        policy.audiences = try Self.strings(fields, "audience") ?? policy.audiences
        policy.audienceClaim = try Self.string(fields, "audience_claim") ?? policy.audienceClaim
        policy.aliases = try Self.strings(fields, "aliases") ?? []
        policy.userClaim = try Self.string(fields, "user_claim")
        guard let rules = fields["rules"] else { return }
        guard case .list(let list) = rules, !list.isEmpty else {
            throw SettingError("\"rules\" must be a list of at least one rule")
        }
        policy.rules = try list.enumerated().map { rule throws(SettingError) in
            do throws(SettingError) { return try Self.rule(rule.element) } catch {
                throw SettingError("rule \(rule.offset + 1): \(error)")
            }
        }
    }

    private mutating func readSources(
        _ fields: [String: SettingsJSON], directory: String
    ) throws(SettingError) {
        guard let locations = try Self.strings(fields, "keys_from") else {
            throw SettingError("\"keys_from\" is missing: a JWKS URL, or a file with the keys")
        }
        let caFile = try Self.string(fields, "ca_file").map {
            KeySource.path($0, in: directory)
        }
        let token = try Self.string(fields, "token_file").map { KeySource.path($0, in: directory) }
        if let caFile { _ = try KeySource.readCAFile(caFile) }
        if let token { _ = try KeySource.readToken(token) }
        for location in locations {
            let source = try KeySource(location, directory: directory)
            sources.append(
                source.isFile ? source : .url(location, caFile: caFile, token: token))
        }
        guard caFile ?? token == nil || !sources.allSatisfy(\.isFile) else {
            throw SettingError("\"ca_file\" and \"token_file\" need a URL in \"keys_from\"")
        }
    }

    private static func rule(_ json: SettingsJSON) throws(SettingError) -> IssuerPolicy.Rule {
        guard case .object(let all) = json else {
            throw SettingError("expected {\"when\": {...}, \"write\": [...]}")
        }
        let fields = try fields(
            all, among: ["when", "write", "read", "read_only", "no_send", "no_create"])
        func scopes(_ name: String) throws(SettingError) -> [Scope] {
            if case .list(let list)? = fields[name], list.isEmpty { return [] }
            return try (strings(fields, name) ?? []).map { entry throws(SettingError) in
                do { return try Scope(checking: entry) } catch {
                    throw SettingError("\(name) \(entry): \(error)")
                }
            }
        }
        let write = try scopes("write")
        let read = try scopes("read")
        guard !write.isEmpty || !read.isEmpty else {
            throw SettingError("it allows nothing: add \"write\" or \"read\"")
        }
        func flag(_ name: String) throws(SettingError) -> Bool {
            if case .bool(let isSet) = fields[name] ?? .bool(false) { return isSet }
            throw SettingError("\"\(name)\" must be true or false")
        }
        let isReadOnly = try flag("read_only")
        let forbidsSending = try flag("no_send")
        guard !isReadOnly || write.isEmpty else {
            throw SettingError("\"read_only\" contradicts \"write\"")
        }
        var when: [IssuerPolicy.Condition] = []
        if case .object(let claims)? = fields["when"], !claims.isEmpty {
            when = try conditions(claims, in: [])
        } else if fields["when"] != nil {
            throw SettingError("\"when\" must name claims and their values: {\"groups\": \"ops\"}")
        }
        return .init(
            when: when, write: write, read: read, isReadOnly: isReadOnly,
            forbidsSending: forbidsSending, forbidsCreating: try flag("no_create"))
    }

    private static func conditions(
        _ claims: Fields, in parent: [String]
    ) throws(SettingError) -> [IssuerPolicy.Condition] {
        _ = try fields(claims, among: claims.map(\.key))
        var conditions: [IssuerPolicy.Condition] = []
        for (claim, json) in claims {
            if case .object(let inner) = json, !inner.isEmpty {
                conditions += try self.conditions(inner, in: parent + [claim])
                continue
            }
            // Numbers are compared as they are written, so 5.0 would never match a claim of 5.
            for case .number(let text) in elements(of: json)
            where text.contains(where: ".eE".contains) && Double(text) == Double(text)?.rounded() {
                throw SettingError(
                    "\"\(claim)\": write \(text) as an integer, or in quotes if tokens spell it so")
            }
            let patterns = elements(of: json).map { value -> String in
                switch value {
                case .text(let text), .number(let text): text
                case .bool(let flag): "\(flag)"
                case .null, .list, .object: ""
                }
            }
            guard !patterns.isEmpty, !patterns.contains("") else {
                throw SettingError("\"\(claim)\" needs a value, or a list of values")
            }
            guard !patterns.contains(where: { $0.dropLast().contains("*") }) else {
                throw SettingError("\"\(claim)\": a * is only allowed at the end of a value")
            }
            conditions.append(.init(path: parent + [claim], patterns: patterns))
        }
        return conditions
    }

    // MARK: Fields

    private static func fields(
        _ all: Fields, among known: [String]
    ) throws(SettingError) -> [String: SettingsJSON] {
        var fields: [String: SettingsJSON] = [:]
        for (key, value) in all {
            guard known.contains(key) else {
                throw SettingError(
                    "there is no field \"\(key)\", only \(known.joined(separator: ", "))")
            }
            guard fields.updateValue(value, forKey: key) == nil else {
                throw SettingError("\"\(key)\" is there twice")
            }
        }
        return fields
    }

    private static func elements(of json: SettingsJSON) -> [SettingsJSON] {
        if case .list(let values) = json { values } else { [json] }
    }

    /// A field that is a string or a list of strings; nil if it is absent.
    private static func strings(
        _ fields: [String: SettingsJSON], _ name: String
    ) throws(SettingError) -> [String]? {
        guard let json = fields[name] else { return nil }
        let strings = elements(of: json).map { SettingValue.trimmed($0.string ?? "") }
        guard !strings.isEmpty, !strings.contains("") else {
            throw SettingError("\"\(name)\" must be a string or a list of strings, and not empty")
        }
        return strings
    }

    private static func string(
        _ fields: [String: SettingsJSON], _ name: String
    ) throws(SettingError) -> String? {
        guard let json = fields[name] else { return nil }
        guard let text = json.string.map(SettingValue.trimmed), !text.isEmpty else {
            throw SettingError("\"\(name)\" must be a string, and not empty")
        }
        return text
    }
}
