/// The format of a flight recording: the initial state and all events of one boot of a node.
///
/// ## Overview
/// A recording is a sequence of *parts* (files), which contain *blocks*, which contain *records*.
///
///     part    magic "PRLYREC" 1 · recording id · part number · CRC-32C of these
///     block   payload length · CRC-32C of block number and payload · block number · payload
///     record  a kind, then fields in `ByteWriter` encoding
///
/// The configuration, the durable state and the start time come first, then the contents of the
/// packs, then every event with the time of its step. Each event carries 16 bits of the rolling
/// digest of all earlier effects, so that a replay can tell at which step it diverges. Check
/// records hold full digests.
///
/// ## Function
/// Blocks are numbered across all parts, which reveals a missing or foreign part. A part that ends
/// inside a block was truncated by a crash and is valid up to there. A complete block that fails
/// verification is corruption.
///
/// A recording begins at boot and stops at its limit. A ring buffer would need a copy of the whole
/// node to start from, including the private state of all its parts.
public enum Recording {
    /// The format version. The configuration and the events have separate versions.
    public static let version: UInt8 = 1
    public static let partHeaderLength = 24
    public static let blockHeaderLength = 16
    /// The maximum payload of a block, in bytes.
    public static let maximumPayload = 64 << 20

    static let magic: [UInt8] = [0x50, 0x52, 0x4C, 0x59, 0x52, 0x45, 0x43, version]

    enum Kind: UInt8, WireCase {
        case configuration = 1
        case durable
        case snapshotChunk
        case entry
        case started
        case dataBlock
        case event = 16
        case check
        case fullCheck
        case end
    }

    /// Identifies the recording of one boot. It is the same in all parts, and unique in practice.
    public static func id(of configuration: NodeConfiguration) -> UInt64 {
        var digest = Digest()
        digest.combine(UInt64(configuration.id.rawValue))
        digest.combine(configuration.incarnation.rawValue)
        digest.combine(configuration.boot.rawValue)
        digest.combine(configuration.seed)
        return digest.value
    }

    /// Parts are numbered from 1.
    public static func partHeader(recording id: UInt64, number: UInt32) -> [UInt8] {
        var writer = ByteWriter(capacity: partHeaderLength)
        writer.bytes += magic
        writer.write(fixed64: id)
        writer.write(fixed32: number)
        writer.write(fixed32: CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    /// Writes the checksum of a block from a `RecordingWriter`. This is a separate step so that
    /// another thread can do it.
    public static func seal(_ block: inout [UInt8]) {
        let crc = CRC32C.extend(0, block, in: 8..<block.count)
        for offset in 0..<4 {
            block[4 + offset] = UInt8(truncatingIfNeeded: crc >> UInt32(8 * offset))
        }
    }

    /// A sealed block that ends the recording, to be written instead of the block with this number.
    public static func lastBlock(number: UInt64, _ reason: RecordingEnd) -> [UInt8] {
        var block = ByteWriter(capacity: 32)
        block.write(fixed32: 2)
        block.write(fixed32: 0)
        block.write(fixed64: number)
        block.write(fields: Kind.end, reason)
        seal(&block.bytes)
        return block.bytes
    }
}

/// Why a recording ended.
public enum RecordingEnd: UInt8, WireCase {
    /// The node was stopped normally.
    case stopped = 1
    /// The recording reached its size limit.
    case full = 2
}

/// Encodes the blocks of one recording. The driver writes them to parts in order.
public struct RecordingWriter: Sendable {
    /// The maximum number of steps between two checks.
    public static let checkPeriod: UInt64 = 256
    /// The payload size at which a block is full. The driver may also take it sooner.
    public static let targetBlockBytes = 64 << 10
    /// The size of log and state up to which a full check is cheap.
    public static let cheapCheckBytes = 4 << 20

    /// How many events were recorded.
    public private(set) var steps: UInt64 = 0
    /// The number of the block that is being filled, from 0.
    public private(set) var blockNumber: UInt64 = 0
    private var block = ByteWriter(capacity: RecordingWriter.targetBlockBytes + 4_096)
    private var effects = Digest()
    private var last: Instant
    private var checkedAt: UInt64 = 0

    /// Starts a recording of a node that is created at `now`.
    public init(startingAt now: Instant) {
        last = now
        beginBlock()
    }

    public var hasRecords: Bool { block.bytes.count > Recording.blockHeaderLength }
    public var isBlockFull: Bool { block.bytes.count >= RecordingWriter.targetBlockBytes }

    private mutating func beginBlock() {
        block.bytes.append(contentsOf: repeatElement(0, count: Recording.blockHeaderLength))
    }

    /// Returns the current block and starts the next. The result needs `Recording.seal`.
    public mutating func takeBlock() -> [UInt8] {
        let length = block.bytes.count - Recording.blockHeaderLength
        precondition(length <= Recording.maximumPayload, "a record of \(length) bytes")
        for offset in 0..<4 {
            block.bytes[offset] = UInt8(truncatingIfNeeded: length >> (8 * offset))
        }
        for offset in 0..<8 {
            block.bytes[8 + offset] = UInt8(truncatingIfNeeded: blockNumber >> UInt64(8 * offset))
        }
        blockNumber += 1
        defer { beginBlock() }
        return exchange(&block, with: ByteWriter(capacity: Self.targetBlockBytes + 4_096)).bytes
    }

    // MARK: Start

    /// Writes the node's initial state block by block, so that a large state needs little extra
    /// memory.
    public mutating func writeStart(
        _ configuration: NodeConfiguration, _ durable: DurableState,
        emit: ([UInt8]) -> Void
    ) {
        block.write(fields: Recording.Kind.configuration, NodeEvent.formVersion)
        configuration.write(to: &block)
        block.write(
            fields: last, Recording.Kind.durable, durable.hardState.term, durable.mayLackTail,
            durable.hardState.vote, durable.snapshot?.point)
        if let snapshot = durable.snapshot { block.write(count: snapshot.chunks.count) }
        block.write(count: durable.entries.count)
        for chunk in durable.snapshot?.chunks ?? [] {
            block.write(fields: Recording.Kind.snapshotChunk, chunk)
            if isBlockFull { emit(takeBlock()) }
        }
        for entry in durable.entries {
            block.write(
                fields: Recording.Kind.entry, entry.index, entry.term, entry.stamp, entry.kind,
                entry.payload)
            if isBlockFull { emit(takeBlock()) }
        }
    }

    /// Records that the node was created, with its digest.
    public mutating func writeStarted(_ node: Node) {
        block.write(byte: Recording.Kind.started.rawValue)
        block.write(fixed64: node.fullDigest)
    }

    /// Records a block that the packs have at the start. Only a branch of the run needs them.
    public mutating func write(_ stored: DataBlock) {
        block.write(fields: Recording.Kind.dataBlock, stored)
    }

    // MARK: Steps

    /// Call this before the step, so that an event that traps is in the recording.
    public mutating func write(_ event: NodeEvent, at now: Instant) {
        steps += 1
        block.write(fields: Recording.Kind.event, now - last)
        block.write(byte: UInt8(truncatingIfNeeded: effects.value))
        block.write(byte: UInt8(truncatingIfNeeded: effects.value >> 8))
        event.write(to: &block)
        last = now
    }

    /// Adds a step's effects to the rolling digest.
    public mutating func addEffects(_ step: [NodeEffect]) {
        for effect in step { effect.digest(into: &effects) }
    }

    /// True if `check` should be called after the current step.
    public var isCheckDue: Bool { steps - checkedAt >= RecordingWriter.checkPeriod }

    /// Writes the digest of all effects so far, and the node's control digest.
    public mutating func check(_ node: Node) {
        guard checkedAt < steps else { return }
        checkedAt = steps
        var control = Digest()
        node.controlDigest(into: &control)
        block.write(fields: Recording.Kind.check, steps)
        block.write(fixed64: control.value)
        block.write(fixed64: effects.value)
    }

    /// Also writes the digest of the whole node, which takes time linear in its size.
    public mutating func fullCheck(_ node: Node) {
        check(node)
        block.write(fields: Recording.Kind.fullCheck, steps)
        block.write(fixed64: node.fullDigest)
    }

    public mutating func end(_ reason: RecordingEnd) {
        block.write(fields: Recording.Kind.end, reason)
    }
}

extension Node {
    public var fullDigest: UInt64 {
        var digest = Digest()
        self.digest(into: &digest)
        return digest.value
    }

    /// The approximate size of the log and the state, which `fullDigest` hashes.
    public var contentBytes: Int { raft.log.byteCount + state.residentByteCount }
}
