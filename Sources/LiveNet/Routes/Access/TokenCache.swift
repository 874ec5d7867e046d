import Protocols
import COpenSSL
import Glibc

/// A cache of verified tokens, because every HTTP request carries one.
///
/// There are two generations. When the young one is full, it replaces the old one. A token found in
/// the old generation moves to the young one.
struct TokenCache {
    /// The limits of one generation.
    private static let limits = (tokens: 5000, bytes: 4 << 20)

    private var young: [Token: Access] = [:]
    private var old: [Token: Access] = [:]
    /// The approximate memory used by the young generation.
    private var bytes = 0

    mutating func access(in token: [UInt8]) -> Access? {
        if let access = young[Token(bytes: token)] { return access }
        guard let access = old.removeValue(forKey: Token(bytes: token)) else { return nil }
        add(token, access)
        return access
    }

    mutating func add(_ token: [UInt8], _ access: Access) {
        let entries = access.read.count + access.write.count
        let size = 2 * token.count + entries * MemoryLayout<Scope>.stride + 200
        if young.count == Self.limits.tokens || bytes + size > Self.limits.bytes {
            old = young
            young = [:]
            bytes = 0
        }
        young[Token(bytes: token)] = access
        bytes += size
    }

    private struct Token: Hashable {
        /// The length of an HS256 signature, which is the end of the token.
        private static let signatureLength = 43

        let bytes: [UInt8]

        /// The signature is effectively random, so hashing part of it is enough.
        func hash(into hasher: inout Hasher) {
            bytes.withUnsafeBytes { hasher.combine(bytes: .init(rebasing: $0.suffix(16))) }
        }

        /// Compares the signature in constant time, so that it cannot be guessed one character at a
        /// time.
        static func == (a: Token, b: Token) -> Bool {
            let count = a.bytes.count
            guard count == b.bytes.count, count >= signatureLength else { return false }
            return a.bytes.withUnsafeBytes { a in
                b.bytes.withUnsafeBytes { b in
                    let start = count - signatureLength
                    return CRYPTO_memcmp(
                        a.baseAddress! + start, b.baseAddress! + start, signatureLength)
                        == 0
                        && memcmp(a.baseAddress!, b.baseAddress!, start) == 0
                }
            }
        }
    }
}
