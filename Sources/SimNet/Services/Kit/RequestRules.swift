/// Which requests to services a node must reject with `invalidRequest`.
///
/// The rules follow the documents and do not call the nodes' own validation, so that they can
/// expose mistakes in it.
package enum RequestRules {
    package static let maxNameBytes = 255
    package static let leases = Interval.milliseconds(100)...Interval.seconds(24 * 3_600)
    package static let waits = Interval.zero...Interval.seconds(3_600)
    package static let cacheLifetimes =
        Interval.milliseconds(100)...Interval.seconds(3_660 * 24 * 3_600)
    /// The maximum size of a register's key and value together.
    package static let maxRegisterBytes = 64 << 10
    package static let maxBatchCommands = 64
    /// The maximum number of commands in a batch that acquire a lock or receive messages.
    package static let maxBatchGrants = 8

    /// Values that are not JSON. Simulated clients send no others, so the rules need no parser.
    package static let malformedJSON: [[UInt8]] =
        [
            "", " ", "{", "[", "]", "[1,]", "[1 2]", "[1}", "{\"a\"}", "{\"a\":}", "{\"a\" 1}",
            "{1:2}", "{\"a\":1,}", "1 2", "01", "-", "+1", "1.", ".5", "1e", "1e+", "tru", "nul",
            "falsy", "'a'", "\"a", "\"\\", "\"\\x\"", "\"\\u12\"", "\"\\u12g4\"", "\"\u{1F}\"",
            String(repeating: "[", count: 40) + String(repeating: "]", count: 40),
        ].map { Array($0.utf8) } + [[0x22, 0xFF, 0x22]]

    /// Values that are not valid as `Upload-Metadata`. Simulated clients send no others.
    package static let malformedMetadata = ["a b c", "a !", "a\r\n"]

    /// Nil if no rule covers the request.
    package static func isValid(_ request: ClientRequest) -> Bool? {
        switch request {
        case .service(let message, let numbering):
            numbering?.sequence == 0 ? false : isValid(message)
        case .watch(let query, _, let wait):
            query.isQuery && wait <= waits.upperBound ? isValid(query) : false
        case .openSession: true
        case .chat, .images: nil
        }
    }

    /// Nil if no rule covers the message.
    package static func isValid(_ message: ServiceMessage) -> Bool? {
        switch message.service {
        case 0: message.batch.map(isValid) ?? false
        // Its operations are valid or invalid one by one.
        case Bulk.service: message.bulk?.items.isEmpty == false
        case Locks.number: isValid(message, for: Locks.self, isValid)
        case Queues.number: isValid(message, for: Queues.self, isValid)
        case Cache.number: isValid(message, for: Cache.self, isValid)
        case Images.number: isValid(message, for: Images.self, isValid)
        case Registers.number: isValid(message, for: Registers.self, isValid)
        // Simulated clients send invalid fields only in `ChatRequest`s.
        case Chat.number: message.roomCommand != nil || message.chatQuery != nil
        default: nil
        }
    }

    /// A command needs a key. A query may omit it.
    private static func isValid<S: Service>(
        _ message: ServiceMessage, for service: S.Type, _ rule: (S.Command, String) -> Bool?
    ) -> Bool? {
        guard message.key.utf8.count <= maxNameBytes else { return false }
        if message.isQuery { return (try? S.Query(decoding: message.body)) != nil }
        guard !message.key.isEmpty, let command = message.command(to: service) else { return false }
        return rule(command, message.key)
    }

    private static func isValid(_ command: LockCommand, _ name: String) -> Bool? {
        switch command {
        case .acquire(let options):
            let owner = options.owner
            return isPrintable(name) && isPrintable(owner) && owner.utf8.count <= maxNameBytes
                && owner.first?.isWhitespace != true && owner.last?.isWhitespace != true
                && leases.contains(options.lease) && waits.contains(options.wait)
        case .renew(_, let lease): return leases.contains(lease)
        case .extend(_, let lease): return lease.map(leases.contains) ?? true
        case .release: return true
        }
    }

    private static func isValid(_ command: CacheCommand, _ key: String) -> Bool? {
        switch command {
        case .remove, .removePrefix: true
        // Only the leader evicts.
        case .evict: false
        case .touch(let lifetime): lifetime.map(cacheLifetimes.contains) ?? true
        case .put(let value, _, let lifetime, let options),
            .fill(let value, _, let lifetime, let options):
            isPrintable(key) && value.count <= 1 << 20
                && (options.contains(.binary) || !malformedJSON.contains(value))
                && lifetime.map(cacheLifetimes.contains) ?? true
        case .increment(_, let lifetime, _):
            isPrintable(key) && lifetime.map(cacheLifetimes.contains) ?? true
        }
    }

    /// Clients may only create and remove images.
    private static func isValid(_ command: ImageCommand, _ id: String) -> Bool? {
        guard let new = command.newImage, command.owner == nil else { return command == .remove }
        return id.utf8.count <= 64
            && id.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") }
            && new.length <= 64 << 30 && new.name.utf8.count <= 1_024
            && new.metadata.utf8.count <= 4_096 && !malformedMetadata.contains(new.metadata)
    }

    private static func isValid(_ command: RegisterOperation, _ key: String) -> Bool? {
        switch command {
        case .set(let value), .compareAndSet(_, let value):
            isPrintable(key) && key.utf8.count + value.count <= maxRegisterBytes
                && Array(String(decoding: value, as: UTF8.self).utf8) == value
        case .remove: true
        }
    }

    private static func isValid(_ batch: Batch) -> Bool? {
        guard (1...maxBatchCommands).contains(batch.commands.count),
            batch.key.map(isIdempotencyKey) ?? true
        else { return false }
        var grants = 0
        var isCovered = true
        for command in batch.commands {
            let verdict = isValid(command)
            guard !command.isQuery, command.service != Batch.service, verdict != false else {
                return false
            }
            if verdict == nil { isCovered = false }
            var wait: Interval?
            if case .acquire(let options)? = command.command(to: Locks.self) { wait = options.wait }
            if case .receive(let options)? = command.command(to: Queues.self) {
                wait = options.wait
            }
            if case .awaitJob? = command.command(to: Queues.self) { return false }
            guard let wait else { continue }
            grants += 1
            guard wait == .zero, grants <= maxBatchGrants else { return false }
        }
        return isCovered ? true : nil
    }

    private static func isIdempotencyKey(_ key: String) -> Bool {
        let looksLikeSlot = key.split(separator: ":").contains { $0.hasPrefix(SimUsers.slotPrefix) }
        return (1...maxNameBytes).contains(key.utf8.count) && (!looksLikeSlot || slot(key) != nil)
    }

    /// Splits `parley-slot/NAME/NUMBER`, which may follow a caller and a colon, into the part before
    /// the number and the number. Nil for a plain key.
    package static func slot(_ key: String) -> (name: Substring, sequence: UInt64)? {
        guard let last = key.utf8.last, (0x30...0x39).contains(last) else { return nil }
        let scoped = key.split(separator: ":", omittingEmptySubsequences: false)
        let parts = scoped[scoped.count - 1].split(separator: "/", omittingEmptySubsequences: false)
        guard scoped.count <= 2, parts.count == 3, parts[0] == "parley-slot",
            let sequence = UInt64(parts[2]), sequence > 0, String(sequence) == parts[2]
        else { return nil }
        return (key.dropLast(parts[2].count), sequence)
    }

    static func isPrintable(_ text: String) -> Bool {
        !text.utf8.contains { $0 < 0x20 || $0 == 0x7F }
    }
}
