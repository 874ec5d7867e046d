import Glibc
import LiveCodecs
import LiveRoutes
import Protocols

/// Parses `ACCESS_ISSUERS`: `ISSUER=SOURCE` entries, with the same separators as other lists.
///
/// ```
/// https://a.example.org=/etc/parley/a.pem             public keys in PEM, or a JWK set
/// https://b.example.org=https://b.example.org/keys    a JWKS URL
/// https://c.example.org=/etc/parley/c.json            an `IssuerFile`
/// ```
///
/// An issuer that is listed several times gets the keys of all its entries.
enum IssuerList {
    private static let variable = "ACCESS_ISSUERS"
    private static let expected =
        "expected an issuer and its keys: https://id.example.org=/etc/parley/id.pem"

    static func providers(_ source: SettingSource) throws(SettingError) -> [IdentityProvider] {
        var found: [(name: String, sources: [KeySource], policy: IssuerPolicy?)] = []
        for item in try items(source[variable] ?? "") {
            let (name, location) = try entry(item)
            let (sources, policy) = try read(location)
            guard let index = found.firstIndex(where: { $0.name == name }) else {
                found.append((name, sources, policy))
                continue
            }
            guard policy == nil, found[index].policy == nil else {
                throw SettingError(
                    variable, item, "the issuer is named twice: list all its keys in keys_from")
            }
            found[index].sources += sources
        }
        var names: Set<String> = []
        for name in found.flatMap({ [$0.name] + ($0.policy?.aliases ?? []) })
        where !names.insert(name).inserted {
            throw SettingError(variable, name, "the issuer is named twice, once as an alias")
        }
        let prefixes = try UserNames.prefixes(source["USER_NAMES"], of: found.map(\.name))
        return try found.indices.map { index throws(SettingError) in
            var policy = found[index].policy ?? IssuerPolicy()
            policy.userPrefix = prefixes[index]
            policy.reservedPrefixes = prefixes
            return try IdentityProvider(
                Issuer(name: found[index].name, policy: policy), sources: found[index].sources)
        }
    }

    /// Converts a JSON list of entries, or an object that maps issuers to sources, to the
    /// variable's format.
    static func text(of json: SettingsJSON) throws(SettingError) -> String {
        let entries: [String?] =
            switch json {
            case .list(let values): values.map(\.string)
            case .object(let fields):
                fields.map { field in field.value.string.map { "\(field.key)=\($0)" } }
            case .null, .bool, .number, .text: [nil]
            }
        guard !entries.contains(nil) else {
            throw SettingError(
                "\(variable) in JSON must be [\"ISSUER=FILE\", ...] or {\"ISSUER\": \"FILE\", ...}")
        }
        return entries.compactMap { $0 }.joined(separator: ",")
    }

    private static func items(_ text: String) throws(SettingError) -> [String] {
        var text = text
        if text.hasPrefix("[") || text.hasPrefix("{") {
            let json: SettingsJSON
            do { json = try SettingsJSON(text) } catch {
                throw SettingError(variable, text, "\(error)")
            }
            text = try self.text(of: json)
        }
        return text.split(separator: ",").flatMap { part -> [String] in
            // A path may contain spaces and semicolons if the file exists.
            let part = SettingValue.trimmed(String(part))
            let halves = part.split(separator: "=")
            let isOneEntry =
                halves.count == 2 && access(SettingValue.path(String(halves[1])), F_OK) == 0
            return isOneEntry ? [part] : PeerList.items(part)
        }
    }

    private static func entry(
        _ item: String
    ) throws(SettingError) -> (name: String, location: String) {
        // Both an issuer and a URL may have a query with equals signs; a path seldom has one.
        let beforeURL = item.indices.first { index in
            let rest = item[index...].dropFirst().drop { $0 == "\"" || $0 == "'" }
            return item[index] == "=" && rest.drop(while: \.isLetter).hasPrefix("://")
        }
        guard let separator = beforeURL ?? item.lastIndex(of: "=") else {
            throw SettingError(variable, item, expected)
        }
        let name = SettingValue.trimmed(String(item[..<separator]))
        let location = SettingValue.trimmed(String(item[separator...].dropFirst()))
        guard !name.isEmpty, !location.isEmpty else { throw SettingError(variable, item, expected) }
        // A name with a colon must be a URI (RFC 7519, section 2). Anything else means that two
        // entries ran together.
        let isMerged =
            name.contains(":") && name.contains { $0.isWhitespace || $0 == ";" }
            || name.contains("=") && !name.contains("?")
        guard !isMerged else {
            throw SettingError(variable, item, "each issuer needs its own entry; \(expected)")
        }
        if let stray = name.unicodeScalars.first(where: \.isStray) {
            throw SettingError(
                variable, item,
                "the issuer has \(stray.displayName), a curly quote or an invisible character")
        }
        return (name, location)
    }

    private static func read(
        _ location: String
    ) throws(SettingError) -> (sources: [KeySource], policy: IssuerPolicy?) {
        do throws(SettingError) {
            let source = try KeySource(location)
            guard case .file(let path) = source, let file = try IssuerFile(path: path) else {
                return ([source], nil)
            }
            return (file.sources, file.policy)
        } catch { throw SettingError(variable, location, "\(error)") }
    }
}
