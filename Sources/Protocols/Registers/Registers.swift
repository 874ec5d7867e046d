/// Named values, each with a version that grows with each write.
///
/// The simulator uses them to check linearizability from end to end. They are stored in
/// blocks of binary form, which snapshots share by reference, as they do the blocks of
/// histories. After a snapshot, the first write to a block copies that block.
public struct Registers: Service {
    /// The blocks by the lowest key that they may contain. For the first block that is the empty key.
    package private(set) var blocks = OrderedMap<TextKey, RegisterBlock>()
    /// An estimate of the memory in use.
    public private(set) var byteCount = 0
    /// How many registers were written.
    public var count: Int { blocks.reduce(0) { $0 + $1.value.count } }

    /// The number in logs and snapshots.
    public static let number: UInt8 = 1
    /// The name in metrics.
    public static let name = "register"
    /// All versions know them.
    public static let since: UInt32 = 1
    /// Nodes answer from their own copy.
    public static let isReadAlone = true
    /// The most bytes of key and value together.
    public static let registerLimit = 64 << 10

    /// Makes an empty table.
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

    /// True if key and value together are within `registerLimit`.
    public static func isSound(_ command: RegisterOperation, for key: String) -> Bool {
        switch command {
        case .set(let value), .compareAndSet(_, let value):
            key.utf8.count + value.count <= registerLimit
        }
    }

    /// A value is a string.
    public static func isAdmissible(_ command: RegisterOperation, for key: String) -> Bool {
        switch command {
        case .set(let value), .compareAndSet(_, let value): UTF8Validator.isValid(value)
        }
    }

    /// Writes a register, unless it has another version than the command expects.
    public mutating func apply(
        _ command: RegisterOperation, to key: String, _ entry: inout Applied
    ) throws(Refusal) -> Reply<RegisterAnswer> {
        guard Registers.isSound(command, for: key) else { throw .malformed }
        let version = version(of: key)
        let next = entry.number(after: version)
        switch command {
        case .set(let value): write(value, next, to: key)
        case .compareAndSet(let expected, let value):
            guard version == expected else { return .done(.mismatch(self[key])) }
            write(value, next, to: key)
        }
        return .done(.written(version: next))
    }

    /// A mismatch stops a batch.
    public static func isDone(_ answer: RegisterAnswer) -> Bool {
        if case .mismatch = answer { false } else { true }
    }

    /// Only a compare-and-set can fail.
    public func isSure(_ command: RegisterOperation, of key: String, isFirst: Bool) -> Bool {
        guard case .compareAndSet(let expected, _) = command else { return true }
        return isFirst && version(of: key) == expected
    }

    /// Reads a register, the only query.
    public func answer(
        _ query: Nothing, of key: String, at stamp: ClusterTime
    ) -> RegisterAnswer { .value(self[key]) }

    private mutating func write(_ value: [UInt8], _ version: UInt64, to key: String) {
        let key = TextKey(key)
        var change = 0
        var upper: RegisterBlock?
        let start = blocks.keyAtMost(key) ?? TextKey("")
        blocks.update(start, default: RegisterBlock()) { block in
            change = -block.byteCount
            block.write(value, version, to: key)
            change += block.byteCount
            if block.isFull { upper = block.split() }
        }
        byteCount += change
        if let upper { blocks[upper.firstKey] = upper }
    }

    // MARK: - Snapshots

    /// Writes the blocks as they are in memory, in order of their keys.
    public struct Parts: SnapshotParts {
        fileprivate var blocks: OrderedMap<TextKey, RegisterBlock>.Iterator

        /// Writes the next block.
        public mutating func writeNext(to writer: inout SnapshotWriter) -> Bool {
            guard let block = blocks.next()?.value else { return false }
            writer.item { $0.write(byte: 1) }
            writer.block(block.bytes)
            return true
        }
    }

    /// The registers in blocks.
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
