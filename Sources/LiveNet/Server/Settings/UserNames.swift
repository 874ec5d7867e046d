import Protocols

/// Parses `USER_NAMES`, which says whether equal names of several identity providers are one user.
///
/// ```
/// shared                                     they are
/// https://partners.example.org=partner:      that provider's 1001 is partner:1001 in chat
/// https://a.example=x:,https://b.example=x:  these two share names with each other
/// ```
///
/// Release 1.3.0 ignores the setting. It would not start with a new field in an `IssuerFile`, or with
/// a key in `CONFIG_FILE` that begins with `ACCESS`.
enum UserNames {
    private static let variable = "USER_NAMES"
    private static let maximumPrefix = 32

    /// The prefix of each issuer, in the same order.
    static func prefixes(_ text: String?, of issuers: [String]) throws(SettingError) -> [UserPrefix]
    {
        guard !issuers.isEmpty, text?.lowercased() != "shared" else {
            return issuers.map { _ in .empty }
        }
        var listed: [String: UserPrefix] = [:]
        for item in PeerList.items(text ?? "") {
            let (issuer, prefix) = try entry(item, among: issuers)
            guard listed.updateValue(prefix, forKey: issuer) == nil else {
                throw SettingError(variable, item, "the issuer is named twice")
            }
        }
        let unlisted = issuers.filter { listed[$0] == nil }
        guard unlisted.count < 2 else {
            throw SettingError(
                "\(unlisted.joined(separator: " and ")) may give the same name to different people: set "
                    + "\(variable)=shared if equal names are one person, or give each of them but one a "
                    + "prefix, as in \(variable)=\(unlisted[1])=partner:")
        }
        let prefixes = issuers.map { listed[$0] ?? .empty }
        for prefix in prefixes {
            if let other = prefixes.first(where: { $0 != prefix && $0.begins(prefix.text) }) {
                throw SettingError(
                    variable, text ?? "", "the prefix \(prefix.text) begins with \(other.text)")
            }
        }
        return prefixes
    }

    private static func entry(
        _ item: String, among issuers: [String]
    ) throws(SettingError) -> (issuer: String, prefix: UserPrefix) {
        guard let separator = item.lastIndex(of: "=") else {
            throw SettingError(variable, item, "expected shared, or ISSUER=PREFIX")
        }
        let issuer = String(item[..<separator])
        let prefix = String(item[separator...].dropFirst())
        guard issuers.contains(issuer) else {
            throw SettingError(
                variable, item, "ACCESS_ISSUERS has only \(issuers.joined(separator: ", "))")
        }
        // With a letter at its end, `p` would take the names of all Peters and Pauls.
        guard prefix.utf8.count <= maximumPrefix, prefix.last.map(":._-".contains) ?? true,
            prefix.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber) || ":._-".contains($0) })
        else {
            throw SettingError(
                variable, item,
                "a prefix has up to \(maximumPrefix) letters, digits and the signs : . _ -, and ends with a sign"
            )
        }
        return (issuer, UserPrefix(prefix))
    }
}
