/// Resolves the names that clients send in queries, JSON bodies, batch operations and WebSocket
/// messages.
///
/// `ifNoneMatch`, `If-None-Match` and `IF_NONE_MATCH` all mean `if_none_match`. If an unknown name
/// could change the meaning of the request, as a condition would, the request is refused. Other
/// unknown names are ignored and listed in the response, so clients may send fields that a node
/// does not know.
package enum FieldNames {
    package enum Meaning: Equatable {
        /// A known name, in its documented spelling.
        case known(String)
        /// An unknown name that may be a condition, a time or a version, and must not be ignored.
        case significant
        /// An unknown name that can be ignored.
        case ignorable
    }

    /// Groups of synonyms, in lower case without separators. A synonym is accepted only by routes
    /// that know a name of its group.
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

    /// Words that suggest a condition, an expiry or a delay. They are significant on every route.
    private static let alwaysSignificantWords: Set = [
        "if", "unless", "only", "when", "condition", "expect", "expected", "cas", "nx", "xx",
        "fence", "idempotency", "dryrun", "ttl", "exp", "expire", "expires", "expiry", "expiration",
        "expireat", "expiresat", "lifetime", "lease", "delay", "until", "deadline",
    ]

    /// Words that suggest a version. They are significant on routes that accept `if_match`.
    private static let versionWords: Set = ["version", "revision", "etag"]

    /// Words that suggest a duration. They are significant on routes that accept one of
    /// `timedParameters`.
    private static let durationWords: Set = [
        "timeout", "wait", "after", "before", "duration", "seconds", "secs", "millis", "ms",
        "minutes", "hours", "days",
    ]
    private static let timedParameters: Set = ["ttl", "wait", "delay", "visibility"]

    /// Names that start with one of these words, such as `client_version`, describe the sender and
    /// can be ignored.
    private static let senderPrefixes: Set = [
        "api", "app", "application", "browser", "client", "device", "library", "os", "page",
        "platform", "protocol", "schema", "sdk", "user",
    ]

    /// Classifies a name for a route that accepts the names in `known`.
    package static func meaning(of name: String, among known: [String]) -> Meaning {
        if known.contains(name) { return .known(name) }
        let words = words(of: name)
        let normalized = words.joined()
        if let match = known.first(where: { self.words(of: $0).joined() == normalized }) {
            return .known(match)
        }
        if let group = synonyms.first(where: { $0.contains(normalized) }),
            let match = known.first(where: { group.contains(self.words(of: $0).joined()) })
        {
            return .known(match)
        }
        guard let first = words.first, words.count == 1 || !senderPrefixes.contains(first) else {
            return .ignorable
        }
        var significant = alwaysSignificantWords
        if known.contains("if_match") { significant.formUnion(versionWords) }
        if !timedParameters.isDisjoint(with: known) { significant.formUnion(durationWords) }
        return significant.contains(normalized) || !significant.isDisjoint(with: words)
            ? .significant : .ignorable
    }

    /// True if an unknown name was probably meant for a chat request's acting user. A request
    /// without that user may have a moderator's power.
    package static func suggestsUser(_ name: String) -> Bool {
        ["user", "username", "userid", "actinguser", "asuser", "author", "sender"]
            .contains(words(of: name).joined())
    }

    /// Truncates a list of names for a response: at most 20, of at most 64 characters each.
    package static func truncated(_ names: [String]) -> [String] {
        names.prefix(20).map { String($0.prefix(64)) }
    }

    /// Splits a name into lowercase words: `ifNoneMatch`, `IF_NONE_MATCH` and `if-none-match` each
    /// give three. Only ASCII is folded, because all meaningful names are ASCII.
    private static func words(of name: String) -> [String] {
        var words: [String] = []
        var word: [UInt8] = []
        var wasLowercase = false
        for byte in Array(name.utf8) {
            let isUppercase = (0x41...0x5A).contains(byte)
            let isSeparator = byte == 0x5F || byte == 0x2D || byte == 0x20
            if isSeparator || isUppercase && wasLowercase {
                if !word.isEmpty { words.append(String(decoding: word, as: UTF8.self)) }
                word = []
            }
            if !isSeparator { word.append(isUppercase ? byte | 0x20 : byte) }
            wasLowercase = (0x61...0x7A).contains(byte) || (0x30...0x39).contains(byte)
        }
        if !word.isEmpty { words.append(String(decoding: word, as: UTF8.self)) }
        return words
    }
}
