/// Named values, each with a version that grows with each write.
///
/// The simulator uses them to check linearizability end to end. They are stored in encoded blocks,
/// which snapshots share by reference, like the blocks of chat histories. After a snapshot, the
/// first write to a block copies it.
///
/// Chat alone would not reveal a stale read, and versions make the check fast. Registers share the
/// WebSocket, sessions and log with chat, because a separate protocol would test different code.
public struct Registers: Service {
    /// The blocks, by the lowest key that each may contain. The first block has the empty key.
    package private(set) var blocks = OrderedMap<TextKey, RegisterBlock>()
    /// Estimated memory use.
    public private(set) var byteCount = 0
    /// The last versions of deleted registers, above which they continue if they are created again.
    private(set) var removals = RecentRemovals()
    private var pageLimits = PageLimits(StateLimits())
    /// How many registers exist.
    public var count: Int { blocks.reduce(0) { $0 + $1.value.count } }

    public static let number: UInt8 = 1
    public static let name = "register"
    /// Nodes answer queries from their local copy.
    public static let allowsLocalReads = true
    /// The recent removals.
    public static let keepsRecords = true
    /// The maximum combined size of key and value, in bytes.
    public static let registerLimit = 64 << 10

    public init() {}

    public mutating func configure(_ limits: StateLimits) { pageLimits = PageLimits(limits) }

    /// Removals do not count against the state's limit, or deleting could fill a cluster.
    public var snapshotExcess: Int { removals.snapshotBytes }

    /// The content of a register; version 0 if it does not exist.
    public subscript(key: String) -> RegisterValue {
        let key = TextKey(key)
        guard let start = blocks.keyAtMost(key) else { return RegisterValue() }
        return blocks.read(start) { $0[key] ?? RegisterValue() } ?? RegisterValue()
    }

    private func version(of key: String) -> UInt64 {
        let key = TextKey(key)
        guard let start = blocks.keyAtMost(key) else { return 0 }
        return blocks.read(start) { $0.version(of: key) } ?? 0
    }

    public static func validate(_ command: RegisterOperation, for key: String) throws(FieldError) {
        try ensure("value", bytes: command.value?.count, atMost: registerLimit - key.utf8.count)
    }

    public static func checkAdmission(_ write: RegisterOperation, for _: String) throws(FieldError)
    {
        try ensure(UTF8Validator.isValid(write.value ?? []), "value must be UTF-8")
    }

    /// A removal is accepted even when the state is full.
    public static func traits(of command: RegisterOperation) -> CommandTraits {
        guard case .remove = command else { return CommandTraits() }
        return CommandTraits(growsState: false, since: ClusterFeature.registerRemoval.version)
    }

    /// Writes or deletes a register, unless its version differs from the expected one.
    public mutating func apply(
        _ command: RegisterOperation, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<RegisterAnswer> {
        guard Registers.isValid(command, for: key) else { throw .malformed }
        let version = version(of: key)
        guard command.expected ?? version == version else { return .done(.mismatch(self[key])) }
        guard let value = command.value else {
            guard version > 0 else { return .done(.absent) }
            remove(TextKey(key))
            removals.record(TextKey(key), at: version, limit: entry.limits.cacheRemovals)
            return .done(.removed)
        }
        let last = version > 0 ? version : removals.version(of: TextKey(key))
        let next = entry.nextNumber(after: last)
        write(value, next, to: key, entry.limits)
        return .done(.written(version: next))
    }

    /// True if the register was written or deleted.
    public static func isSuccess(_ answer: RegisterAnswer) -> Bool {
        switch answer {
        case .written, .removed: true
        case .value, .mismatch, .absent, .list, .tooManyKeys: false
        }
    }

    /// Only an unconditional write succeeds whatever the register has.
    public func cannotFail(_ command: RegisterOperation, of key: String, isFirst: Bool) -> Bool {
        if case .set = command { return true }
        let version = version(of: key)
        return isFirst && command.expected ?? version == version
            && (version > 0 || command.value != nil)
    }

    private mutating func write(
        _ value: [UInt8], _ version: UInt64, to key: String, _ limits: StateLimits
    ) {
        let key = TextKey(key)
        var change = 0
        var upper: RegisterBlock?
        let start = blocks.keyAtMost(key) ?? TextKey("")
        blocks.update(start, default: RegisterBlock()) { block in
            change = -block.byteCount
            block.write(value, version, to: key)
            change += block.byteCount
            if block.isFull(limits) { upper = block.split() }
        }
        byteCount += change
        if let upper { blocks[upper.firstKey] = upper }
    }

    /// Keeps each block under the bound that `restore` would give it.
    private mutating func remove(_ key: TextKey) {
        guard let bound = blocks.keyAtMost(key), var block = blocks.removeValue(forKey: bound)
        else { return }
        byteCount -= block.byteCount
        block.remove(key)
        byteCount += block.byteCount
        if block.count > 0 { return blocks[bound.text.isEmpty ? bound : block.firstKey] = block }
        if bound.text.isEmpty, let next = blocks.popFirst() { blocks[bound] = next.value }
    }

    // MARK: - Queries

    public static func isList(_ query: RegisterQuery) -> Bool { query != .value }

    public static func reach(of request: ServiceMessage) -> KeyReach {
        request.isQuery && !request.body.isEmpty ? .prefix : .key
    }

    public static func index(of answer: [UInt8]) -> UInt64? {
        (try? RegisterAnswer(decoding: answer))?.index
    }

    public func answer(
        _ query: RegisterQuery, of prefix: String, at stamp: ClusterTime
    ) -> RegisterAnswer {
        guard case .list(let listing) = query else { return .value(self[prefix]) }
        let start = listing.start(prefix: prefix)
        let limit = listing.limit(prefix: prefix, pageLimits)
        var page: [NamedRegister] = []
        var bytes = 0
        for (_, block) in blocks.elements(from: blocks.keyAtMost(start) ?? start) {
            for (key, content) in block.registers(from: start) {
                guard key.begins(with: prefix) else { return .list(page, next: nil) }
                guard page.count < limit, bytes < pageLimits.valueBytes else {
                    return listing.isWatched ? .tooManyKeys : .list(page, next: key.text)
                }
                page.append(NamedRegister(key.text, content))
                bytes += content.value.count
            }
        }
        return .list(page, next: nil)
    }

    public func answer(encoded query: ServiceMessage, at time: ClusterTime, work: inout Int)
        -> [UInt8]?
    {
        guard let decoded = try? RegisterQuery(decoding: query.body) else { return nil }
        let answer = answer(decoded, of: query.key, at: time)
        // It has read a whole page to find that out.
        if case .tooManyKeys = answer { work += pageLimits.keysOfPrefix }
        return answer.encoded()
    }

    // MARK: - Snapshots

    /// Writes the removals, then the blocks in key order, without re-encoding them.
    public struct Parts: SnapshotParts {
        fileprivate var removals: RecentRemovals.Parts
        fileprivate var blocks: OrderedMap<TextKey, RegisterBlock>.Iterator

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            if removals.writeNext(to: &writer) { return true }
            guard let block = blocks.next()?.value else { return false }
            writer.item { $0.write(byte: 1) }
            writer.block(block.bytes)
            return true
        }
    }

    public func makeParts() -> Parts {
        Parts(removals: removals.makeParts(), blocks: blocks.makeIterator())
    }

    /// Restores a removal, or appends a block.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        guard kind == 1 else {
            guard blocks.isEmpty else { throw .malformed }
            return try removals.restore(kind, from: &reader, highest: .max >> 1)
        }
        let block = try RegisterBlock(checking: try reader.block())
        if let last = blocks.last {
            guard last.value.lastKey < block.firstKey else { throw .malformed }
        }
        blocks[blocks.isEmpty ? TextKey("") : block.firstKey] = block
        byteCount += block.byteCount
    }
}
