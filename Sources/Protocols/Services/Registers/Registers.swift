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
    /// How many registers were written.
    public var count: Int { blocks.reduce(0) { $0 + $1.value.count } }

    public static let number: UInt8 = 1
    public static let name = "register"
    /// Nodes answer queries from their local copy.
    public static let allowsLocalReads = true
    /// The maximum combined size of key and value, in bytes.
    public static let registerLimit = 64 << 10

    public init() {}

    /// The content of a register; version 0 when it was never written.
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
        try ensure("value", bytes: command.value.count, atMost: registerLimit - key.utf8.count)
    }

    public static func checkAdmission(_ write: RegisterOperation, for _: String) throws(FieldError)
    {
        try ensure(UTF8Validator.isValid(write.value), "value must be UTF-8")
    }

    /// Writes a register, unless its version differs from the expected one.
    public mutating func apply(
        _ command: RegisterOperation, to key: String, _ entry: inout AppliedEntry
    ) throws(Refusal) -> Reply<RegisterAnswer> {
        guard Registers.isValid(command, for: key) else { throw .malformed }
        let version = version(of: key)
        let next = entry.nextNumber(after: version)
        if case .compareAndSet(let expected, _) = command, version != expected {
            return .done(.mismatch(self[key]))
        }
        write(command.value, next, to: key, entry.limits)
        return .done(.written(version: next))
    }

    /// A mismatch aborts a batch.
    public static func isSuccess(_ answer: RegisterAnswer) -> Bool {
        if case .mismatch = answer { false } else { true }
    }

    /// Only a compare-and-set can fail.
    public func cannotFail(_ command: RegisterOperation, of key: String, isFirst: Bool) -> Bool {
        guard case .compareAndSet(let expected, _) = command else { return true }
        return isFirst && version(of: key) == expected
    }

    /// Reads a register, the only query.
    public func answer(
        _ query: Nothing, of key: String, at stamp: ClusterTime
    ) -> RegisterAnswer { .value(self[key]) }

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

    // MARK: - Snapshots

    /// Writes the blocks in key order, without re-encoding them.
    public struct Parts: SnapshotParts {
        fileprivate var blocks: OrderedMap<TextKey, RegisterBlock>.Iterator

        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let block = blocks.next()?.value else { return false }
            writer.item { $0.write(byte: 1) }
            writer.block(block.bytes)
            return true
        }
    }

    public func makeParts() -> Parts { Parts(blocks: blocks.makeIterator()) }

    /// Appends a block.
    public mutating func restore(
        _ kind: UInt8, from reader: inout SnapshotReader, at stamp: ClusterTime
    ) throws(DecodeError) {
        guard kind == 1 else { throw .malformed }
        let block = try RegisterBlock(checking: try reader.block())
        if let last = blocks.last {
            guard last.value.lastKey < block.firstKey else { throw .malformed }
        }
        blocks[blocks.isEmpty ? TextKey("") : block.firstKey] = block
        byteCount += block.byteCount
    }
}
