import LiveCodecs
import LiveLoop
import LiveRoutes
import ProgramKit
import Protocols

/// Reads the permissions in this program's own token, before the work begins.
///
/// A node silently leaves the rooms that a token may not read out of its lists, and no route tells
/// a caller its permissions. So only the token can show that an export or an erasure misses
/// nothing. The nodes verify its signature.
struct TokenCheck {
    private var tokens: [(source: String, claims: JSONObject)] = []

    /// Without a token there is nothing to check: a node then either refuses everything, or nothing.
    init(_ nodes: NodeClient) throws(UsageError) {
        for node in try nodes.addresses() {
            guard let token = try ClientToken.find(for: node.endpoint.host) else { continue }
            let payload = token.text.utf8.split(separator: UInt8(ascii: ".")).dropFirst().first
            let claims = payload.flatMap { Base64URL.decode(Array($0)[...]) }
            tokens.append((token.source, JSONObject(claims ?? [])))
        }
    }

    /// The callers that the tokens name, such as `web/ann`.
    var callers: [String] { tokens.map { "\($0.claims.cell("iss"))/\($0.claims.cell("sub"))" } }

    /// Throws unless the token covers all resources of each kind whose names begin with `prefix`.
    func require(read: [String] = [], write: [String] = [], prefix: String = "") throws {
        let needed = (read.map { ($0, false) } + write.map { ($0, true) }).map { kind, isWrite in
            var permission = Permission(kind, prefix, isWrite: isWrite)
            permission.isPrefix = true
            return permission
        }
        for (source, claims) in tokens {
            let access = Access(
                issuer: "", expires: .now, write: Self.scopes("write", of: claims),
                read: Self.scopes("read", of: claims))
            let missing = needed.filter { !access.allows($0) }.map { "'\($0)'" }
            guard missing.isEmpty else {
                throw DataError(
                    "the token from \(source) does not list \(missing.joined(separator: " and ")), "
                        + "so some data could be missed; parley access token issues one that does")
            }
        }
    }

    private static func scopes(_ name: String, of claims: JSONObject) -> [Scope] {
        let words = claims.string(name)?.split(separator: " ").map(String.init)
        return (words ?? claims.values(name)).compactMap(Scope.init)
    }
}
