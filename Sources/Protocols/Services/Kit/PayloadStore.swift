/// Where a payload is in a `PayloadStore`.
package struct PayloadSpan: Wire {
    let block: UInt64
    let offset: UInt32
    private let size: UInt32

    package init(block: UInt64, offset: Int, length: Int) {
        self.block = block
        self.offset = UInt32(offset)
        size = UInt32(length)
    }

    package var length: Int { Int(size) }
    /// Counted from the start of the first block.
    package var range: Range<Int> { Int(offset)..<Int(offset) + length }

    /// A payload that exceeds `maximumSnapshotChunk` continues in the next blocks.
    package var blocks: ClosedRange<UInt64> {
        block...block + UInt64((Int(offset) + length - 1) / maximumSnapshotChunk)
    }

    package func write(to writer: inout ByteWriter) { writer.write(fields: block, offset, size) }

    package init(from reader: inout ByteReader) throws(DecodeError) {
        block = try reader.read()
        offset = try reader.read()
        size = try reader.read()
        guard block < 1 << 62, offset < maximumSnapshotChunk, size > 0, size <= 1 << 24 else {
            throw .malformed
        }
    }
}

/// The jobs that have payloads in one block of a `PayloadStore`, ascending. There is at least one.
public struct PayloadUsers: Equatable, Sendable {
    /// The name of their queue.
    package let key: String
    package let bodies: [UInt64]
    package let results: [UInt64]

    package init(key: String, bodies: [UInt64], results: [UInt64]) {
        self.key = key
        self.bodies = bodies
        self.results = results
    }

    package var all: [UInt64] { (bodies + results.filter { !bodies.contains($0) }).sorted() }
}

/// A block of a `PayloadStore` in which only some payloads are still used.
package struct PartlyErasedBlock: Equatable, Sendable {
    package let number: UInt64
    /// None of them continues in another block: such a payload has its blocks to itself.
    private let kept: [PayloadSpan]

    package init(_ number: UInt64, keeping spans: [PayloadSpan]) {
        self.number = number
        kept = spans
    }

    /// The block with zeros in place of the other payloads, so that all spans stay valid.
    package func cleaned(_ bytes: [UInt8]) -> DataBlock {
        var clean = [UInt8](repeating: 0, count: bytes.count)
        for span in kept {
            let range = span.range.clamped(to: bytes.indices)
            clean.replaceSubrange(range, with: bytes[range])
        }
        return DataBlock(key: number, bytes: clean)
    }
}

/// Immutable payloads, such as the bodies of jobs, in blocks that a node may evict.
///
/// The log decides which blocks exist and what they contain, so any member can replace a damaged
/// one. Applying an entry never reads a block.
public struct PayloadStore: Equatable, Sendable {
    package struct Block: Equatable, Sendable {
        /// Empty while it is evicted.
        fileprivate var bytes: [UInt8]
        /// The copy in a pack.
        fileprivate var stored: BlockName?
        fileprivate let sealedAt: ClusterTime
        /// An answer that a client may request again refers to the block until this time.
        fileprivate var keptUntil = ClusterTime.zero
        /// The service no longer refers to it.
        fileprivate var isReleased = false

        fileprivate var length: Int { stored?.length ?? bytes.count }

        fileprivate var sizes: BlockSizes {
            BlockSizes(
                resident: bytes.count, evicted: length - bytes.count, stored: stored?.length ?? 0)
        }
    }

    package private(set) var blocks = OrderedMap<UInt64, Block>()
    package private(set) var sizes = BlockSizes()
    /// The number that the next block gets.
    package var nextBlock: UInt64 = 0
    /// The blocks that are in memory.
    private var resident = OrderedMap<UInt64, Nothing>()
    /// The released blocks, by `keptUntil`.
    private var expiries = OrderedMap<Pair<ClusterTime, UInt64>, Nothing>()

    /// The memory for a block, here and in the index of the packs.
    private static let blockOverhead = 200

    package init() {}

    package var byteCount: Int { sizes.resident + blocks.count * Self.blockOverhead }
    package var nextExpiry: ClusterTime? { expiries.first?.key.first }
    package var releasedCount: Int { expiries.count }

    /// Nil if a part of the payload is evicted or gone.
    package subscript(span: PayloadSpan) -> [UInt8]? {
        var payload = [UInt8]()
        var offset = Int(span.offset)
        for number in span.blocks {
            let end = min(offset + span.length - payload.count, maximumSnapshotChunk)
            guard let bytes = blocks.read(number, { $0.bytes }), end <= bytes.count else {
                return nil
            }
            payload += bytes[offset..<end]
            offset = 0
        }
        return payload
    }

    /// Empty if the block is evicted or gone.
    package func bytes(of number: UInt64) -> [UInt8] { blocks.read(number) { $0.bytes } ?? [] }

    package func length(of number: UInt64) -> Int { blocks.read(number) { $0.length } ?? 0 }

    /// How much removing a block would free at this time: nothing while it is kept for answers.
    package func releasableBytes(of number: UInt64, at time: ClusterTime) -> Int {
        blocks.read(number) { $0.keptUntil <= time ? $0.length : 0 } ?? 0
    }

    // MARK: Changes by the log

    /// Adds bytes under the numbers from `nextBlock` on.
    package mutating func append(_ bytes: [UInt8], at stamp: ClusterTime) {
        for start in stride(from: 0, to: bytes.count, by: maximumSnapshotChunk) {
            let part = bytes.copy(start..<min(start + maximumSnapshotChunk, bytes.count))
            set(nextBlock, Block(bytes: part, sealedAt: stamp))
            nextBlock += 1
        }
    }

    /// Keeps a block that is not released yet until at least this time.
    package mutating func keep(_ number: UInt64, until end: ClusterTime) {
        blocks.update(number) { $0.keptUntil = max($0.keptUntil, end) }
    }

    /// Removes a block, now or once it no longer has to be kept.
    package mutating func release(_ number: UInt64) {
        guard var block = blocks[number] else { return }
        block.isReleased = true
        set(number, block.keptUntil > .zero ? block : nil)
    }

    /// Removes a block even if it is kept for answers, which then omit its payloads.
    package mutating func remove(_ number: UInt64) { set(number, nil) }

    package mutating func expire(at stamp: ClusterTime, limit: Int) {
        for _ in 0..<limit {
            guard let first = expiries.first?.key, first.first <= stamp else { return }
            set(first.second, nil)
        }
    }

    private mutating func set(_ number: UInt64, _ block: Block?) {
        if let old = blocks[number] {
            sizes.replace(old.sizes)
            if old.isReleased { expiries[Pair(old.keptUntil, number)] = nil }
        }
        blocks[number] = block
        resident[number] = block?.bytes.isEmpty == false ? Nothing() : nil
        guard let block else { return }
        sizes.replace(with: block.sizes)
        if block.isReleased { expiries[Pair(block.keptUntil, number)] = Nothing() }
    }

    // MARK: Packs

    /// Nil unless the block has a copy in a pack.
    package func reference(to number: UInt64) -> BlockReference? {
        blocks[number]?.stored.map { BlockReference(.payloads, number: number, name: $0) }
    }

    package var storedBlocks: [BlockReference] { blocks.compactMap { reference(to: $0.key) } }

    /// False also for a block that is gone.
    package func isEvicted(_ reference: BlockReference) -> Bool {
        blocks.read(reference.number) { $0.stored == reference.name && $0.bytes.isEmpty } == true
    }

    /// Nil unless the block is in memory.
    package func copy(named name: BlockName) -> DataBlock? {
        blocks[name.key].flatMap { DataBlock(name, verifying: $0.bytes) }
    }

    package mutating func load(_ copy: DataBlock) {
        guard var block = blocks[copy.name.key], block.stored == copy.name else { return }
        block.bytes = copy.bytes
        set(copy.name.key, block)
    }

    /// The copy must be durable.
    package mutating func evict(_ reference: BlockReference) {
        guard var block = blocks[reference.number], block.stored == reference.name else { return }
        block.bytes = []
        set(reference.number, block)
    }

    /// Makes the store independent of packs. Returns false if `read` lacks a block.
    package mutating func loadAll(_ read: (BlockName) -> DataBlock?) -> Bool {
        for case (let number, var block) in blocks {
            guard let name = block.stored.take() else { continue }
            if block.bytes.isEmpty { block.bytes = read(name)?.bytes ?? [] }
            if !block.bytes.isEmpty { set(number, block) }
        }
        return sizes.stored == 0
    }

    /// Continues a sweep that has passed the rooms, until `found` has about `maxBytes` to write.
    package mutating func sweep(
        _ sweep: inout BlockSweep, into found: inout BlockSweep.Found, maxBytes: Int,
        isCold: (ClusterTime) -> Bool
    ) {
        var count = 0
        var bytes = found.written.map(\.block.name).totalLength
        for (number, _) in resident.elements(from: sweep.payloadBlock.take() ?? 0) {
            guard count < 1_000, bytes < max(maxBytes, 1) else {
                sweep.payloadBlock = number
                found.isLast = false
                return
            }
            count += 1
            guard var block = blocks[number], isCold(block.sealedAt) else { continue }
            if let reference = reference(to: number) {
                found.evictable.append(reference)
            } else if maxBytes > 0 {
                let copy = DataBlock(key: number, bytes: block.bytes)
                block.stored = copy.name
                set(number, block)
                found.written.append(
                    (BlockReference(.payloads, number: number, name: copy.name), copy))
                bytes += block.length
            }
        }
    }

    // MARK: Backups

    /// Removes the blocks that are kept only for answers.
    package mutating func removeReleasedBlocks() {
        while let first = expiries.first?.key { set(first.second, nil) }
    }

    /// Cleans a block that has no copy in a pack.
    package mutating func clean(_ erased: PartlyErasedBlock) {
        guard var block = blocks[erased.number], block.stored == nil else { return }
        block.bytes = erased.cleaned(block.bytes).bytes
        set(erased.number, block)
    }

    /// Makes an evicted block refer to its cleaned copy.
    package mutating func rename(to name: BlockName) {
        guard var block = blocks[name.key] else { return }
        block.stored = name
        set(name.key, block)
    }

    // MARK: Snapshots

    package static func encode(_ block: Block, as number: UInt64, into writer: inout SnapshotWriter)
    {
        writer.item {
            $0.write(fields: number, block.sealedAt, block.keptUntil, block.isReleased)
            $0.write(block.stored != nil)
        }
        if let name = block.stored { writer.refer(to: name) } else { writer.block(block.bytes) }
    }

    package mutating func restoreBlock(from reader: inout SnapshotReader) throws(DecodeError) {
        let number: UInt64 = try reader.stream.read()
        var block = Block(bytes: [], sealedAt: try reader.stream.read())
        block.keptUntil = try reader.stream.read()
        block.isReleased = try reader.stream.read()
        if try reader.stream.flag() {
            block.stored = try reader.blockName()
        } else {
            block.bytes = try reader.block()
        }
        guard block.length > 0, block.stored?.key ?? number == number, number < nextBlock,
            blocks.lastKey.map({ $0 < number }) ?? true
        else { throw .malformed }
        set(number, block)
    }
}

extension PayloadStore {
    package func checkInvariants(_ check: inout Invariants) {
        var sums = BlockSizes()
        var inMemory = 0
        var released = 0
        for (number, block) in blocks {
            check("block numbers are not reused", number < nextBlock)
            check(
                "the sweep visits exactly the blocks in memory",
                resident.contains(number) != block.bytes.isEmpty)
            check(
                "exactly the released blocks expire",
                expiries.contains(Pair(block.keptUntil, number)) == block.isReleased)
            sums.replace(with: block.sizes)
            if !block.bytes.isEmpty { inMemory += 1 }
            if block.isReleased { released += 1 }
        }
        check(
            "a removed block is in no index",
            resident.count == inMemory && expiries.count == released)
        check("the sizes of the payloads add up", sizes == sums)
    }
}
