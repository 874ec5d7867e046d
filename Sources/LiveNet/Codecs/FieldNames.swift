/// Resolves the names that clients send in queries, JSON bodies, batch operations and WebSocket
/// messages.
///
/// `ifNoneMatch`, `If-None-Match` and `IF_NONE_MATCH` all mean `if_none_match`.
package enum FieldNames {
    /// The synonyms that `HTTP.md` lists, folded. One is accepted only by the requests that have a
    /// field of its group.
    private static let synonyms = [
        [
            "ttl", "ttlseconds", "ttlsecs", "ttlsec", "timetolive", "expiresin", "expiresinseconds",
            "expireseconds", "maxage",
        ],
        ["wait", "waitseconds", "waittime", "waittimeseconds", "timeout", "timeoutseconds"],
        [
            "visibility", "visibilityseconds", "visibilitytimeout", "visibilitytimeoutseconds",
        ],
        ["delay", "delayseconds"],
        ["max", "maxmessages", "maxnumberofmessages"],
        ["attempts", "maxattempts", "maxdeliveries", "maxreceivecount"],
        ["dedup", "dedupid", "dedupkey", "deduplicationid", "messagededuplicationid"],
        ["ifmatch", "ifversion", "expectedversion", "version"],
        ["clientmessageid", "clientmsgid"], ["replaces", "replace", "replacing"],
        ["timezone", "tz"], ["paused", "pause"],
    ]

    /// The one of `known` that differs from a name only in case and separators.
    package static func spelling(of name: String, among known: [String]) -> String? {
        known.contains(name) ? name : first(of: known, foldingTo: folded(name))
    }

    /// Like `spelling`, but the name may also be a synonym.
    package static func meaning(of name: String, among known: [String]) -> String? {
        if let match = spelling(of: name, among: known) { return match }
        let name = folded(name)
        let group = synonyms.first { $0.contains(name) } ?? []
        return group.lazy.compactMap { first(of: known, foldingTo: $0) }.first
    }

    /// A question that suggests the nearest of `known`, with a leading space; empty if none is near.
    package static func suggestion(for name: String, among known: [String]) -> String {
        Spelling.suggestion(for: name, among: known).map { " Did you mean \($0)?" } ?? ""
    }

    /// Truncates a list of names for a response: at most 20, of at most 64 characters each.
    package static func truncated(_ names: [String]) -> [String] {
        names.prefix(20).map { String($0.prefix(64)) }
    }

    private static func first(of known: [String], foldingTo name: String) -> String? {
        known.first { $0.utf8.lazy.filter { $0 != UInt8(ascii: "_") }.elementsEqual(name.utf8) }
    }

    /// Unlike `Spelling.folded`, it keeps all other punctuation, and does no Unicode work: a request
    /// may have thousands of names.
    private static func folded(_ name: String) -> String {
        let letters = name.asName.utf8.filter { !"_-. ".utf8.contains($0) }
        return String(
            decoding: letters.map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 }, as: UTF8.self)
    }
}

extension String {
    /// A client's string, cut just beyond the longest valid name before it is compared or hashed.
    /// Both normalize it, which takes quadratic time for a run of combining marks: seconds for 16 KB.
    package var asName: String {
        utf8.count <= 256 ? self : String(decoding: utf8.prefix(256), as: UTF8.self)
    }
}
