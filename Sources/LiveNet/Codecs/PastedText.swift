import ParleyKernel

/// Reads tokens, keys and certificates that were copied from a terminal, a web page, JSON or YAML.
public enum PastedText {
    /// Why a string is not a token. The error never includes the string.
    public struct InvalidToken: Error, Equatable, CustomStringConvertible {
        /// The reason, phrased to follow the name of the file or variable.
        public let description: String
    }

    private static let quotes = Set("\"'`\u{201C}\u{201D}\u{2018}\u{2019}".unicodeScalars)

    /// The token without quotes, indentation, line wraps, `Bearer ` or `Authorization: Bearer `.
    /// Unless it must be a JWT, it may be any bearer token (RFC 6750, 2.1).
    public static func token(_ text: String, isJWT: Bool = true) throws(InvalidToken) -> String {
        func refusal(_ reason: String) -> InvalidToken {
            InvalidToken(description: "holds no token: \(reason)")
        }
        var words = text.unicodeScalars.filter { !isInvisible($0) }
            .split { $0.properties.isWhitespace || quotes.contains($0) }.map { String($0) }
        for prefix in ["authorization:", "bearer"] where words.first?.lowercased() == prefix {
            words.removeFirst()
        }
        let token = words.joined()
        guard !token.isEmpty else { throw refusal("it is empty") }
        guard !token.hasPrefix("{") else {
            throw refusal("it is JSON; save only the value of access_token or id_token")
        }
        guard !token.hasPrefix("-----BEGIN") else { throw refusal("it is a key or a certificate") }
        let punctuation = isJWT ? "-._" : "-._~+/="
        let isAllowed = { (scalar: Unicode.Scalar) in
            isAlphanumeric(scalar) || punctuation.unicodeScalars.contains(scalar)
        }
        if let other = token.unicodeScalars.first(where: { !isAllowed($0) }) {
            throw refusal(
                other == "\u{2026}"
                    ? "it was shortened with an ellipsis"
                    : "a \(isJWT ? "JWT" : "bearer token") cannot contain the character \(name(of: other))"
            )
        }
        guard token.drop(while: { $0 != "=" }).allSatisfy({ $0 == "=" }) else {
            throw refusal("a bearer token can have '=' only at its end")
        }
        guard words.count == 1 || token.count(where: { $0 == "." }) == 2 else {
            throw refusal("it has several words that do not form one JWT")
        }
        return token
    }

    /// One block of a PEM file (RFC 7468).
    public struct PEMBlock {
        /// What follows `BEGIN`, such as `PUBLIC KEY`.
        public let label: String
        /// The block in the strict form that OpenSSL reads. A truncated block has no `END` line.
        public let text: String
    }

    /// The PEM blocks in a string. They may be indented, quoted, on one line, or have `\n` for line breaks.
    public static func pemBlocks(_ text: String) -> [PEMBlock] {
        // Base64 has no backslash, so these can only be JSON or shell escapes.
        let text = text.replacing("\\r", with: "\n").replacing("\\n", with: "\n")
            .replacing("\\/", with: "/").replacing("\u{A0}", with: " ")
        return text.split(separator: "-----BEGIN ", omittingEmptySubsequences: false).dropFirst()
            .compactMap { part in
                guard let dashes = part.firstRange(of: "-----") else { return nil }
                let label = String(part[..<dashes.lowerBound])
                let rest = part[dashes.upperBound...]
                let end = rest.firstRange(of: "-----END \(label)-----")
                let body = lines(of: rest[..<(end?.lowerBound ?? rest.endIndex)])
                return PEMBlock(
                    label: label,
                    text: "-----BEGIN \(label)-----\n\(body)"
                        + (end == nil ? "" : "-----END \(label)-----\n"))
            }
    }

    /// The PEM blocks of a file in the strict form; the file itself if it has none.
    public static func pem(_ bytes: [UInt8]) -> [UInt8] {
        let blocks = pemBlocks(decoded(bytes))
        return blocks.isEmpty ? bytes : Array(blocks.map(\.text).joined().utf8)
    }

    /// The content of a file as a string. Comments around PEM blocks may be in any encoding.
    package static func decoded(_ bytes: [UInt8]) -> String {
        (try? TextFile.read(bytes)) ?? TextFile.normalized(String(decoding: bytes, as: UTF8.self))
    }

    private static func lines(of body: Substring) -> String {
        // The header lines of an encrypted key are not Base64.
        guard !body.contains(":") else {
            return body.split(separator: "\n", omittingEmptySubsequences: false).dropFirst()
                .map { $0.drop(while: \.isWhitespace) }.joined(separator: "\n")
        }
        let digits = Array(
            body.unicodeScalars.filter {
                !$0.properties.isWhitespace && !isInvisible($0) && !quotes.contains($0)
            })
        return stride(from: 0, to: digits.count, by: 64).map {
            String(String.UnicodeScalarView(digits[$0...].prefix(64))) + "\n"
        }.joined()
    }

    /// True for zero-width characters, such as a byte order mark or a soft hyphen.
    public static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
        !scalar.isASCII && scalar.properties.isDefaultIgnorableCodePoint
    }

    /// Formats a character for an error message: `'='`, or `U+200B`.
    public static func name(of scalar: Unicode.Scalar) -> String {
        if (0x21...0x7E).contains(scalar.value) { return "'\(scalar)'" }
        return "U+" + String(scalar.value, radix: 16, uppercase: true).zeroPadded(to: 4)
    }

    /// True for an ASCII letter or digit.
    package static func isAlphanumeric(_ scalar: Unicode.Scalar) -> Bool {
        scalar.isASCII && (scalar.properties.isAlphabetic || ("0"..."9").contains(scalar))
    }
}
