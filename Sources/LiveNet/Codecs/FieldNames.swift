/// Decides what a client means by a name. This covers all names that clients send: in queries, in JSON
/// bodies, in the operations of a batch and in messages over WebSocket.
///
/// `ifNoneMatch`, `If-None-Match` and `IF_NONE_MATCH` mean `if_none_match`. An unknown name may change
/// what the request means, for example if it is a condition. Then the request is refused, because
/// ignoring a condition would do harm. Other unknown names are ignored, and the answer lists them, so
/// that programs may send fields that a node does not know.
package enum FieldNames {
    /// The meaning of a name.
    package enum Meaning: Equatable {
        /// This one of the known names.
        case known(String)
        /// An unknown name that may be a condition, a time or a version, so that it must not be ignored.
        case vital
        /// An unknown name that can be ignored.
        case other
    }

    /// Names with the same meaning, in lower case without separators. A name is accepted only where
    /// another name of its row is known.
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
    ]

    /// A name with one of these words in it is about a condition, or about when something ends or begins.
    private static let always: Set = [
        "if", "unless", "only", "when", "condition", "expect", "expected", "cas", "nx", "xx",
        "fence", "idempotency", "dryrun", "ttl", "exp", "expire", "expires", "expiry", "expiration",
        "expireat", "expiresat", "lifetime", "lease", "delay", "until", "deadline",
    ]

    /// About a version, which matters where there is `if_match`.
    private static let versions: Set = ["version", "revision", "etag"]

    /// About how long, which matters where something takes its time.
    private static let times: Set = [
        "timeout", "wait", "after", "before", "duration", "seconds", "secs", "millis", "ms",
        "minutes", "hours", "days",
    ]
    private static let timed: Set = ["ttl", "wait", "delay", "visibility"]

    /// A name that begins with one of these words, such as `client_version`, describes the sender and can be ignored.
    private static let senders: Set = [
        "api", "app", "application", "browser", "client", "device", "library", "os", "page",
        "platform", "protocol", "schema", "sdk", "user",
    ]

    /// What a name means to a route that knows these names.
    package static func meaning(of name: String, among known: [String]) -> Meaning {
        if known.contains(name) { return .known(name) }
        let words = words(of: name)
        let plain = words.joined()
        if let same = known.first(where: { self.words(of: $0).joined() == plain }) {
            return .known(same)
        }
        if let row = synonyms.first(where: { $0.contains(plain) }),
            let same = known.first(where: { row.contains(self.words(of: $0).joined()) })
        {
            return .known(same)
        }
        guard let first = words.first, words.count == 1 || !senders.contains(first) else {
            return .other
        }
        var vital = always
        if known.contains("if_match") { vital.formUnion(versions) }
        if !timed.isDisjoint(with: known) { vital.formUnion(times) }
        return vital.contains(plain) || !vital.isDisjoint(with: words) ? .vital : .other
    }

    /// The names as an answer lists them: at most 20, of at most 64 characters each.
    package static func shown(_ names: [String]) -> [String] {
        names.prefix(20).map { String($0.prefix(64)) }
    }

    /// The words of a name in lower case: `ifNoneMatch` has three, as have `IF_NONE_MATCH` and `if-none-match`.
    /// No name that means anything has other letters than those of ASCII.
    private static func words(of name: String) -> [String] {
        var words: [String] = []
        var word: [UInt8] = []
        var wasSmall = false
        for byte in Array(name.utf8) {
            let isCapital = (0x41...0x5A).contains(byte)
            let isSeparator = byte == 0x5F || byte == 0x2D || byte == 0x20
            if isSeparator || isCapital && wasSmall {
                if !word.isEmpty { words.append(String(decoding: word, as: UTF8.self)) }
                word = []
            }
            if !isSeparator { word.append(isCapital ? byte | 0x20 : byte) }
            wasSmall = (0x61...0x7A).contains(byte) || (0x30...0x39).contains(byte)
        }
        if !word.isEmpty { words.append(String(decoding: word, as: UTF8.self)) }
        return words
    }
}
