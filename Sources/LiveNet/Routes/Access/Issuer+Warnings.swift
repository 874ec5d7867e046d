import LiveCodecs
import Protocols

/// Finds likely mistakes in an issuer's access rules, such as a list that is written as one string.
extension Issuer {
    /// A message for each part of a rule that is unlikely to do what its author meant. These are
    /// not errors, because claims and names may contain any character.
    public var ruleWarnings: [String] {
        (policy.rules ?? []).enumerated().flatMap { index, rule in
            let warnings =
                rule.conditions.compactMap(warning)
                + (rule.write + rule.read).compactMap(Self.warning)
            return warnings.map { "rule \(index + 1): \($0)" }
        }
    }

    private func warning(about condition: IssuerPolicy.Condition) -> String? {
        if let warning = (condition.path + condition.patterns).compactMap(Self.strayCharacter).first
        {
            return warning
        }
        let claim = condition.path[condition.path.count - 1]
        if condition.isSpaceSeparated,
            let value = condition.patterns.first(where: { $0.contains(" ") || $0.contains(",") })
        {
            return
                "'\(value)' is compared with one scope at a time; a list of scopes matches any of them"
        }
        // An LDAP name such as `cn=ops,dc=example` is one value.
        if let value = condition.patterns.first(where: { $0.contains(",") && !$0.contains("=") }) {
            return "'\(value)' is read as one value; write several as a list"
        }
        // The names of custom claims are often URIs.
        if claim.contains("."), !claim.contains("/"), !claim.contains(":") {
            return
                "'\(claim)' is read as the name of one claim; write a nested claim as nested objects"
        }
        if condition.path == ["iss"], !condition.matches([name] + policy.aliases) {
            return "it never matches, because `iss` is \(name)"
        }
        return nil
    }

    private static func warning(about scope: Scope) -> String? {
        let words = scope.description.split { $0.isWhitespace || $0 == "," || $0 == ";" }
        if words.dropFirst().contains(where: { (try? Scope(checking: String($0))) != nil }) {
            return "'\(scope)' is read as one permission; write several as a list"
        }
        if scope.name.contains(where: "{$*".contains) {
            return "'\(scope)' is read literally; a name has no placeholders or wildcards"
        }
        return strayCharacter(in: scope.name)
    }

    private static func strayCharacter(in text: String) -> String? {
        let scalars = text.unicodeScalars
        if [scalars.first, scalars.last].contains(where: { $0?.properties.isWhitespace == true }) {
            return "'\(text)' has white space at an end"
        }
        return scalars.first {
            $0.isInvisible || $0.properties.isWhitespace && $0 != " "
        }
        .map { "'\(text)' has the invisible character \($0.displayName)" }
    }
}
