/// Reads a token from a file or a variable.
package enum BearerToken {
    /// Why a string is not a token. The error never includes the string.
    package struct Invalid: Error, CustomStringConvertible {
        let reason: String

        /// Phrased to follow the name of the file or variable.
        package var description: String { "holds no token: \(reason)" }
    }

    /// The token without quotes, white space, line wraps, `Authorization:` or `Bearer`. Unless it
    /// must be a JWT, it may be any bearer token (RFC 6750, 2.1).
    package static func read(_ text: String, isJWT: Bool = true) throws(Invalid) -> String {
        let words = text.split { $0.isWhitespace || $0 == "\"" || $0 == "'" }
            .drop { ["authorization:", "bearer"].contains($0.lowercased()) }
        let token = words.joined()
        guard !token.isEmpty else { throw Invalid(reason: "it is empty") }
        guard !token.hasPrefix("{") else {
            throw Invalid(reason: "it is JSON; save only the value of access_token or id_token")
        }
        let punctuation = (isJWT ? "-._" : "-._~+/").unicodeScalars
        let unpadded = token.unicodeScalars.reversed().drop { !isJWT && $0 == "=" }
        if let other = unpadded.last(where: { !$0.isASCIIAlphanumeric && !punctuation.contains($0) }
        ) {
            throw Invalid(reason: "it has the character \(other.displayName)")
        }
        guard words.count == 1 || token.count(where: { $0 == "." }) == 2 else {
            throw Invalid(reason: "it has several words that do not form one JWT")
        }
        return token
    }
}
