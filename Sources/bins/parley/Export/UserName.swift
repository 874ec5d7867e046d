import LiveCodecs
import ProgramKit
import Protocols

/// A user as `ISSUER/USER`. Revocations and images carry both parts, but chat has only the second.
struct UserName {
    /// As it was given.
    let caller: String
    /// The name in chat, once `resolved`.
    private(set) var name: String
    /// The names under which the user may own images.
    let owners: [String]
    /// Without a slash at its end.
    private let issuer: String

    /// `issuer` is needed if a URL has several slashes at which the user's name could begin.
    init(_ text: String, issuer given: String?) throws(UsageError) {
        let bytes = Array(text.utf8)
        let slash = UInt8(ascii: "/")
        var separator = bytes.firstIndex(of: slash) ?? 0
        // A backend's name has no slash, but its users' names may. A provider's name is a URL.
        let isURL = separator > 0 && bytes[(separator - 1)...].starts(with: "://".utf8)
        if let given {
            guard bytes.starts(with: (given + "/").utf8), isURL || given.utf8.count == separator
            else {
                throw UsageError("'\(text)' is not --issuer \(given), a slash and a user")
            }
            separator = given.utf8.count
        } else if isURL {
            guard bytes[(separator + 2)...].split(separator: slash).count <= 2 else {
                throw UsageError(
                    "it is unclear where the issuer ends in '\(text)'; add --issuer URL")
            }
            separator = bytes[(separator + 2)...].lastIndex(of: slash) ?? 0
        }
        guard separator > 0, separator < bytes.count - 1 else {
            throw UsageError("'\(text)' is not ISSUER/USER, such as web/ann")
        }
        caller = text
        name = String(decoding: bytes[(separator + 1)...], as: UTF8.self)
        // The name of a provider may end with a slash, which a revocation may leave out.
        let isDoubled = isURL && bytes[separator - 1] == slash
        issuer = String(decoding: bytes[..<(separator - (isDoubled ? 1 : 0))], as: UTF8.self)
        owners = isURL ? ["\(issuer)/\(name)", "\(issuer)//\(name)"] : [text]
    }

    /// Adds the issuer's prefix in this cluster to the name in chat, which would otherwise be that of
    /// another provider's user.
    func resolved(in cluster: DataClient) throws -> UserName {
        var user = self
        for entry in try cluster.get("/")?.objects("user_prefixes") ?? [] {
            let owner = entry.cell("issuer")
            let prefix = UserPrefix(entry.cell("prefix"))
            if [issuer, issuer + "/"].contains(owner) { user.name = prefix.user(of: name) }
            // Only a backend can name another issuer's user.
            guard prefix.begins(name), issuer.contains("://") || owner == issuer else { continue }
            throw DataError(
                "\(prefix.text) is the prefix of \(owner) in chat; name that user as "
                    + "\(owner)/\(prefix.subject(of: name))")
        }
        return user
    }

    /// Compares bytes, as rooms do: canonically equivalent names are different users.
    func matches(_ other: String?) -> Bool { other?.utf8.elementsEqual(name.utf8) ?? false }

    /// Calls `body` for each of the user's images, including unfinished uploads.
    func forEachImage(in cluster: DataClient, _ body: (JSONObject) throws -> Void) throws {
        for owner in owners {
            try cluster.forEach("images", of: "/images?owner=\(pathSegment(owner))", body)
        }
    }
}
