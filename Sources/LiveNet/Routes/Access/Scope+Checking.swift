import Protocols

/// Validates the scopes that an operator writes, so that a typo does not silently grant nothing.
extension Scope {
    /// The kinds of resources that a scope can refer to.
    public static let kinds = [
        "room", "lock", "queue", "cache", "register", "image", Images.ownScope, Images.byIDScope,
        "peer", "user", "node", "moderate",
    ]

    /// Why an entry would grant nothing, and how to correct it.
    public struct ParseError: Error, CustomStringConvertible {
        public let description: String
    }

    /// Strictly parses an entry written by an operator. In a token, invalid entries are ignored.
    public init(checking text: String) throws(ParseError) {
        let forms =
            "give lock:a for one, lock*:a for all that begin with a, lock*: for all, or * for "
            + "everything"
        guard let scope = Scope(text), !scope.name.hasSuffix("*") else {
            throw ParseError(description: forms)
        }
        guard scope.kind == "*" || Self.kinds.contains(scope.kind) else {
            throw ParseError(
                description: "there is no '\(scope.kind)', only "
                    + Self.kinds.joined(separator: ", "))
        }
        guard scope.isPrefix || !scope.name.isEmpty else {
            throw ParseError(description: "the name is missing; \(forms)")
        }
        self = scope
    }
}
