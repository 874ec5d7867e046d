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

    /// Words that suggest a time, a limit or privacy. In an acknowledgment they only describe the
    /// finished job, which would run again if the request were refused.
    private static let restrictionWords: Set = [
        "start", "starts", "starting", "begin", "begins", "end", "ends", "ending", "stop", "stops",
        "since", "till", "due", "eta", "countdown", "delayed", "schedule", "scheduled", "period",
        "interval", "retention", "valid", "notbefore", "notafter", "limit", "limits", "max",
        "maximum", "quota", "capacity", "enable", "enabled", "disable", "disabled", "pause",
        "paused", "suspend", "suspended", "active", "inactive", "private", "privacy", "public",
        "hidden", "visibility", "visible",
    ]

    /// Words that are significant on the routes of schedules and settings, where a field hardly ever
    /// just describes the request.
    private static let settingWords: Set = [
        "date", "time", "times", "from", "to", "run", "runs", "once", "repeat", "count", "jitter",
        "offset", "zone", "timezone", "utc", "every", "per", "rate", "unit", "window", "burst",
        "concurrency", "concurrent", "overlap", "skip", "state", "status", "second", "minute",
        "hour", "day", "week", "weekday", "weekdays", "month", "year", "retry", "retries", "except",
        "exclude",
    ]

    /// Words that suggest who may use a room. They are significant on routes that accept `private`.
    private static let privacyWords: Set = [
        "secret", "password", "protected", "restricted", "locked", "closed", "unlisted", "invite",
        "invited", "allowed", "access", "users",
    ]

    /// Words that occur together with a significant one in names without separators, such as
    /// `startdate` and `isprivate`. Matching any substring would find `end` in `sender`.
    private static let companionWords: Set = [
        "is", "at", "in", "on", "not", "date", "time", "datetime", "from", "to", "after", "rate",
        "room", "members", "seconds", "ms",
    ]

    /// Verbs that ask for a later time if one of `prepositions` follows: `run_at`, unlike `created_at`.
    private static let verbs = [
        "run", "send", "deliver", "publish", "execute", "process", "fire", "retry", "delete",
        "resume", "available",
    ]
    private static let prepositions = ["at", "in", "on", "after"]
    private static let timedActions = Set(verbs.flatMap { verb in prepositions.map { verb + $0 } })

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

    /// The documented spelling of a name that has no synonyms; nil if it is not among `known`. This
    /// is much faster than `meaning`.
    package static func spelling(of name: String, among known: [String]) -> String? {
        if known.contains(name) { return name }
        let letters = words(of: name).joined().utf8.filter { $0 != UInt8(ascii: ".") }
        return known.first { $0.utf8.lazy.filter { $0 != 0x5F }.elementsEqual(letters) }
    }

    /// Classifies a name for a route that accepts the names in `known`.
    /// `echoed` are the fields of responses that a client may send back.
    package static func meaning(of name: String, among known: [String], echoed: [String] = [])
        -> Meaning
    {
        if let match = spelling(of: name, among: known) { return .known(match) }
        let words = words(of: name)
        let normalized = words.joined()
        if let group = synonyms.first(where: { $0.contains(normalized) }),
            let match = known.first(where: { group.contains(self.words(of: $0).joined()) })
        {
            return .known(match)
        }
        let describesSender =
            words.count > 1 && senderPrefixes.contains(words[0]) && words[1] != "limit"
        guard !describesSender, isSignificant(words, among: known) else { return .ignorable }
        return echoed.contains { self.words(of: $0) == words } ? .ignorable : .significant
    }

    private static func isSignificant(_ words: [String], among known: [String]) -> Bool {
        var vocabularies = [alwaysSignificantWords]
        let isAcknowledgment = known.contains("receipt") && known.contains("result")
        if !isAcknowledgment, words != ["public", "key"] {
            vocabularies += [restrictionWords, timedActions]
        }
        if known.contains("if_match") { vocabularies.append(versionWords) }
        if known.contains("private") { vocabularies.append(privacyWords) }
        if !timedParameters.isDisjoint(with: known) { vocabularies.append(durationWords) }
        if known.contains("cron") || known.contains("rate") {
            vocabularies += [settingWords, durationWords]
        }
        func isListed(_ word: String) -> Bool { vocabularies.contains { $0.contains(word) } }
        func isCompound(_ word: String) -> Bool {
            word.utf8.count <= 20
                && word.indices.dropFirst(2).contains { index in
                    let head = String(word[..<index])
                    let tail = String(word[index...])
                    return isListed(head)
                        ? isListed(tail) || companionWords.contains(tail)
                        : companionWords.contains(head) && isListed(tail)
                }
        }
        // Digits and punctuation separate words too, as in `schedule.start` and `limit2`.
        let parts = words.flatMap { $0.split { !$0.isLetter } }.map(String.init)
        return isListed(parts.joined()) || parts.contains(where: isListed)
            || parts.prefix(4).contains(where: isCompound)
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
        // A long name loses its other bytes, which are slow to hash (`asName`).
        for byte in Array(name.utf8) where byte < 0x80 || name.utf8.count <= 32 {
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

extension String {
    /// A client's string, cut just beyond the longest valid name before it is compared or hashed.
    /// Both normalize it, which takes quadratic time for a run of combining marks: seconds for 16 KB.
    package var asName: String {
        utf8.count <= 256 ? self : String(decoding: utf8.prefix(256), as: UTF8.self)
    }
}
