/// Stores the answers to requests with an idempotency key, so that a retry is not executed again.
///
/// ```
/// POST /queue/jobs, key "order-17"  ──► done: message 8
/// the answer gets lost; the client retries at another node
/// POST /queue/jobs, key "order-17"  ──► message 8, and there is still one message
/// ```
///
/// Only successful requests are remembered. One that changed nothing can be retried with the same key.
///
/// ## Owners
/// The node prefixes each key with the caller, as in `web/ann:order-17`. Callers cannot block each
/// other or read each other's answers, and the last tenth of the table is a `Reserve`.
///
/// ## Slots
/// `parley-slot/k3f9/18` replaces `parley-slot/k3f9/17`, so a client that sends one request at a
/// time through a slot occupies one key, however fast it sends. A delayed copy of request 17 is
/// then refused rather than executed again.
public struct IdempotencyKeys: TableService {
    public var table = ExpiringTable<StoredAnswer>()

    public static let number: UInt8 = 6
    public static let name = "idempotency_key"
    /// Clients never address this service directly.
    public static let scope = Permission.everything

    public init() {}

    /// There are no commands: only batches change this state.
    public static func validate(_ command: Nothing, for key: String) throws(FieldError) {
        throw .nodesOnly
    }
    /// Never called, since no command is valid.
    public mutating func apply(
        _ command: Nothing, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<Nothing> { throw .malformed }
    /// There are no queries.
    public func answer(_ query: Nothing, of key: String, at time: ClusterTime) -> Nothing {
        Nothing()
    }

    /// Prefixes a key with its caller. The caller is percent-encoded, so that the first colon ends
    /// it.
    package static func scope(_ key: String, to caller: String) -> String {
        var scoped: [UInt8] = []
        for byte in caller.utf8 {
            switch byte {
            case UInt8(ascii: "%"): scoped += "%25".utf8
            case UInt8(ascii: ":"): scoped += "%3A".utf8
            default: scoped.append(byte)
            }
        }
        return String(decoding: scoped + ":".utf8 + key.utf8, as: UTF8.self)
    }

    /// What a request's key means for it.
    enum Lookup {
        /// The request must not be executed. This is its stored answer, or an error.
        case answered(BatchAnswer)
        /// The key is new. If the request succeeds, it replaces these earlier keys of its slot: at
        /// most one, unless they predate the cluster's support for slots.
        case new(replacing: [TextKey])
    }

    /// `fingerprint` identifies the request's commands.
    func lookUp(_ key: TextKey, fingerprint: UInt64, _ entry: borrowing AppliedEntry) -> Lookup {
        var earlier: [TextKey] = []
        if !entry.replays(.slotsAsPlainKeys), let slot = IdempotencySlot(key.text) {
            let prefix = key.text.withSpan { $0.extracting(first: slot.prefixLength).text }
            var isOvertaken = false
            for (other, stored) in table.values.elements(from: TextKey(prefix)) {
                guard Self.starts(other.text, with: prefix) else { break }
                guard let used = IdempotencySlot(other.text), used.prefixLength == slot.prefixLength
                else { continue }
                if used.sequence == slot.sequence {
                    return .answered(stored.answer(to: fingerprint))
                }
                if used.sequence > slot.sequence { isOvertaken = true }
                earlier.append(other)
            }
            if isOvertaken { return .answered(.keyReused) }
        } else if let stored = table[key] {
            return .answered(stored.answer(to: fingerprint))
        }
        return !earlier.isEmpty || hasRoom(entry)
            ? .new(replacing: earlier) : .answered(.tooManyKeys)
    }

    private func hasRoom(_ entry: borrowing AppliedEntry) -> Bool {
        let count = table.count
        let limit = entry.limits.idempotencyKeyCount
        guard let caller = entry.caller else { return count < limit }
        // The caller's keys continue with a colon, and a semicolon is the next character.
        let prefix = Self.scope("", to: caller)
        return Reserve.admits(
            1,
            held: table.values.count(
                in: TextKey(prefix)..<TextKey(String(prefix.unicodeScalars.dropLast()) + ";")),
            used: count, limit: limit)
    }

    mutating func store(
        _ answer: BatchAnswer, forKey key: TextKey, fingerprint: UInt64,
        replacing earlierKeys: [TextKey], _ entry: inout AppliedEntry
    ) {
        for earlier in earlierKeys { set(earlier, nil, &entry) }
        let stored = StoredAnswer(
            commandsHash: fingerprint, expiresAt: entry.stamp + entry.limits.idempotencyKeyLife,
            answer: answer.encoded())
        set(key, stored, &entry)
    }

    private mutating func set(_ key: TextKey, _ answer: StoredAnswer?, _ entry: inout AppliedEntry)
    {
        let before = byteCount
        table.set(key, answer)
        entry.meter(byteCount - before, of: Self.number, keys: [key], isTransient: true)
    }

    /// Keeps the keys of such answers, so that their requests are refused instead of repeated.
    mutating func forgetAnswers(where isErased: (ServiceMessage) -> Bool) {
        for (key, stored) in table.values {
            guard case .done(let answers)? = try? BatchAnswer(decoding: stored.answer),
                answers.contains(where: isErased)
            else { continue }
            let refusal = BatchAnswer.keyReused.encoded()
            table.set(
                key, StoredAnswer(commandsHash: 0, expiresAt: stored.expiresAt, answer: refusal))
        }
    }

    /// Contiguous bytes compare several times as fast as `utf8` views.
    private static func starts(_ text: String, with prefix: String) -> Bool {
        text.withSpan { text in prefix.withSpan { text.starts(with: $0) } }
    }

    /// The caller with the most keys, if keys have owners.
    fileprivate var largestHolder: String? {
        var largest: (owner: [UInt8], count: Int) = ([], 0)
        var current = largest
        // The keys of one caller are adjacent.
        for (key, _) in table.values {
            let owner = key.text.utf8.prefix { $0 != UInt8(ascii: ":") }
            if !owner.elementsEqual(current.owner) { current = (Array(owner), 0) }
            current.count += 1
            if current.count > largest.count { largest = current }
        }
        guard largest.count > 1 else { return nil }
        var caller: [UInt8] = []
        var rest = largest.owner[...]
        while let byte = rest.popFirst() {
            let isEscape = byte == UInt8(ascii: "%")
            caller.append(isEscape && rest.starts(with: "3A".utf8) ? UInt8(ascii: ":") : byte)
            if isEscape { rest = rest.dropFirst(2) }
        }
        return String(decoding: caller, as: UTF8.self)
    }

    static func fingerprint(of commands: [ServiceMessage]) -> UInt64 {
        var writer = ByteWriter(
            capacity: commands.reduce(1) { $0 + 8 + $1.key.utf8.count + $1.body.count })
        commands.write(to: &writer)
        var digest = Digest()
        digest.combine(writer.bytes)
        return digest.value
    }
}

/// The answer to a request with an idempotency key.
public struct StoredAnswer {
    /// A hash of the commands.
    let commandsHash: UInt64
    let expiresAt: ClusterTime
    let answer: [UInt8]

    /// The answer to a request with the same key, whose commands have this hash.
    fileprivate func answer(to hash: UInt64) -> BatchAnswer {
        (hash == commandsHash ? try? BatchAnswer(decoding: answer) : nil) ?? .keyReused
    }
}

extension StoredAnswer: ExpiringValue {
    public var end: ClusterTime? { expiresAt }
    public var weight: Int { 250 + answer.count }

    public func write(to writer: inout ByteWriter) {
        writer.write(fields: commandsHash, expiresAt, answer)
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        self.init(
            commandsHash: try reader.read(), expiresAt: try reader.read(), answer: try reader.read()
        )
    }
}

extension ReplicatedState {
    package func idempotencyKeyUsage(hasOwners: Bool) -> PoolUsage {
        let keys = services.state(of: IdempotencyKeys.self)
        return PoolUsage(
            "idempotency_keys", used: keys?.count ?? 0, limit: limits.idempotencyKeyCount,
            caller: hasOwners ? keys?.largestHolder : nil)
    }
}
