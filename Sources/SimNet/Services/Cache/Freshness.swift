/// No client reads a value that was replaced or removed before the read began.
///
/// Versions order all writes to the cache, so each answer is compared with the highest version that
/// any client had received when the request began.
struct Freshness: QuestionChecker {
    static let name = "freshness"
    /// How many answers were compared.
    private(set) var exercised = 0

    struct Question: Sendable {
        var key: String
        /// Nil for a read.
        var command: CacheCommand?
        /// The highest version that any client had received when the request began.
        var known: UInt64
    }

    private struct Row: Sendable {
        /// The highest version that any client has received, for a write or a removal.
        var known: UInt64 = 0
        /// The values that clients have received, by version.
        var values: [UInt64: [UInt8]] = [:]
        /// All values that may have been written.
        var contents: Set<[UInt8]> = []
        /// How many unanswered requests remove the value or write one that expires. They may take
        /// effect at any time.
        var ending = 0
        /// The highest version of a removal or of a value that expires.
        var ended: UInt64 = 0
    }

    var questions: [Asked: Question] = [:]
    private var rows: [String: Row] = [:]

    mutating func asks(_ request: ServiceMessage, at now: Instant) -> Question? {
        // `ModelChecker` covers the keys that batches write.
        guard request.service == Cache.number, !BatchUse.halves.contains(request.key) else {
            return nil
        }
        let command = request.command(to: Cache.self)
        if case .put(let value, _, _)? = command {
            rows[request.key, default: Row()].contents.insert(value)
        }
        if command?.ends == true { rows[request.key, default: Row()].ending += 1 }
        return Question(key: request.key, command: command, known: rows[request.key]?.known ?? 0)
    }

    mutating func hears(
        _ answer: ServiceMessage?, to question: Question, _ client: ClientID, at now: Instant
    ) throws(Violation) {
        if question.command?.ends == true { rows[question.key]?.ending -= 1 }
        guard let answer = answer?.answer(of: Cache.self) else { return }
        exercised += 1
        var row = rows[question.key] ?? Row()
        func check(_ holds: Bool, _ what: String) throws(Violation) {
            try Self.require(
                holds,
                "client \(client.rawValue), \(question.key): \(what), and version \(question.known) was "
                    + "known before")
        }
        switch answer {
        case .value(let value):
            try check(value.version >= question.known, "read version \(value.version)")
            try check(row.contents.contains(value.bytes), "read what nobody wrote")
            try check(
                row.values[value.version] ?? value.bytes == value.bytes,
                "read another value of version \(value.version)")
            row.values[value.version] = value.bytes
            row.known = max(row.known, value.version)
        case .absent, .changed(version: 0):
            try check(
                question.known == 0 || row.ending > 0 || row.ended >= question.known,
                "found nothing")
        case .changed(let version):
            try check(version >= question.known, "met version \(version)")
            row.known = max(row.known, version)
        case .written(let version):
            try check(version > question.known, "wrote version \(version)")
            if case .put(let value, let expected, _)? = question.command {
                if let expected, expected > 0 {
                    try check(
                        question.known <= expected,
                        "wrote version \(version) in the place of \(expected)")
                }
                row.values[version] = value
            }
            if question.command?.ends == true { row.ended = max(row.ended, version) }
            row.known = max(row.known, version)
        case .removed(let version):
            try check(version > question.known, "removed as version \(version)")
            row.ended = max(row.ended, version)
            row.known = max(row.known, version)
        case .current, .list: break
        }
        rows[question.key] = row
    }
}

extension CacheCommand {
    /// True if the command removes the value, immediately or through expiry.
    fileprivate var ends: Bool {
        switch self {
        case .put(_, _, let life): life != nil
        case .remove: true
        }
    }
}
