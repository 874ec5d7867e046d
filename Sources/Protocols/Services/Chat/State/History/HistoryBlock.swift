/// A run of consecutive messages in binary form.
///
/// Snapshots share its bytes by reference. A closed block changes only when one of its messages does.
///
/// A node may write a copy of the block to a pack, and then evict those messages. Later ones form the
/// *tail*, which stays in memory until the block is written again. No result depends on which
/// messages are stored or evicted.
struct HistoryBlock: Equatable, Sendable {
    /// A time that only guides eviction. Snapshots omit it, so comparisons ignore it.
    struct Hint: Equatable, Sendable {
        var time = ClusterTime.zero

        static func == (_: Hint, _: Hint) -> Bool { true }
    }

    /// The number of the first message.
    var firstSequence: UInt64
    /// The encoded messages that are not evicted, concatenated.
    private(set) var bytes: [UInt8] = []
    /// Where each of them begins in `bytes`.
    private var offsets: [UInt32] = []
    /// The cluster time of the first message. Both halves of a split block keep its two times.
    let firstStamp: ClusterTime
    /// The cluster time of the last message.
    private(set) var lastStamp: ClusterTime
    /// The size of the `MessageChange`s of its messages.
    var changeBytes = 0
    var lastEdit = Hint()
    /// The copy in a pack.
    private(set) var stored: BlockName?
    /// How many messages at the start are in that copy.
    private(set) var storedCount: UInt16 = 0
    /// How many of them are not in memory: all or none.
    private(set) var evictedCount: UInt16 = 0

    /// Each message takes at least this many bytes.
    static let minMessageBytes = 26

    var count: Int { Int(evictedCount) + offsets.count }
    /// The number after the last message.
    var endSequence: UInt64 { firstSequence + UInt64(count) }
    /// The encoded size of all messages.
    var length: Int { bytes.count + evictedLength }
    private var evictedLength: Int { evictedCount > 0 ? stored?.length ?? 0 : 0 }
    /// The encoded size of the messages that are in no copy.
    var tailLength: Int { length - (stored?.length ?? 0) }
    /// Estimated memory use while nothing is evicted.
    @inline(__always) var byteCount: Int { length + count * 4 + History.blockBytes + changeBytes }

    var sizes: BlockSizes {
        BlockSizes(
            resident: bytes.count, evicted: evictedLength + Int(evictedCount) * 4,
            stored: stored?.length ?? 0)
    }

    init(firstSequence: UInt64, at stamp: ClusterTime) {
        self.firstSequence = firstSequence
        firstStamp = stamp
        lastStamp = stamp
    }

    /// The offsets of `count` encoded messages, each of which is validated.
    private static func offsets(in bytes: [UInt8], count: Int) throws(DecodeError) -> [UInt32] {
        var reader = ByteReader(bytes)
        var offsets = [UInt32]()
        for _ in 0..<count {
            offsets.append(UInt32(reader.offset))
            _ = try ChatMessage(record: &reader, sequence: 0)
        }
        try reader.finish()
        return offsets
    }

    func isEvicted(_ sequence: UInt64) -> Bool { sequence - firstSequence < evictedCount }

    /// The position of a message in `offsets`.
    private func position(of sequence: UInt64) -> Int {
        precondition(!isEvicted(sequence), "message \(sequence) is used before it is loaded")
        return Int(sequence - firstSequence) - Int(evictedCount)
    }

    private func offset(at position: Int) -> Int {
        position < offsets.count ? Int(offsets[position]) : bytes.count
    }

    func message(_ sequence: UInt64) -> ChatMessage {
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            try reader.skip(Int(offsets[position(of: sequence)]))
            return try ChatMessage(record: &reader, sequence: sequence)
        } catch {
            preconditionFailure("a validated history block failed to decode: \(error)")
        }
    }

    // MARK: Changes

    mutating func append(_ message: ChatMessage, at stamp: ClusterTime) {
        offsets.append(UInt32(bytes.count))
        lastStamp = stamp
        message.appendRecord(to: &bytes)
    }

    /// Frees the unused capacity of a full block.
    mutating func close() {
        guard bytes.capacity > bytes.count * 9 / 8 else { return }
        bytes.shrinkToFit()
        offsets.shrinkToFit()
    }

    /// Replaces the message with the same number. The bytes are copied, because shifting them in
    /// place could leave the old text in the array's spare capacity.
    mutating func replace(_ message: ChatMessage) {
        var record: [UInt8] = []
        message.appendRecord(to: &record)
        let position = position(of: message.sequence)
        let start = offset(at: position)
        let end = offset(at: position + 1)
        let growth = record.count - (end - start)
        let old = exchange(&bytes, with: [])
        bytes.reserveCapacity(old.count + growth)
        bytes += old[..<start]
        bytes += record
        bytes += old[end...]
        for index in position + 1..<offsets.count {
            offsets[index] = UInt32(Int(offsets[index]) + growth)
        }
        if position < storedCount { forgetCopy() }
    }

    /// Removes and returns the messages that begin in the second half, but at least one.
    mutating func split() -> HistoryBlock {
        precondition(evictedCount == 0 && count > 1, "a block is split before it is loaded")
        let kept = offsets.firstIndex { $0 >= bytes.count / 2 } ?? count - 1
        var second = self
        second.forgetCopy()
        second.removeFirst(kept)
        second.firstSequence += UInt64(kept)
        bytes = Array(bytes[..<offset(at: kept)])
        offsets = Array(offsets[..<kept])
        if kept < storedCount { forgetCopy() }
        return second
    }

    /// Removes the messages before one of its own. The block must have no copy.
    mutating func drop(before sequence: UInt64) {
        removeFirst(position(of: sequence))
        firstSequence = sequence
    }

    private mutating func removeFirst(_ count: Int) {
        let start = offset(at: count)
        bytes = Array(bytes[start...])
        offsets = offsets[count...].map { $0 - UInt32(start) }
    }

    /// Replaces the messages before `end` with lost ones, without reading them.
    mutating func giveUp(before end: UInt64, in room: UniqueID) {
        var block = HistoryBlock(firstSequence: firstSequence, at: firstStamp)
        for sequence in firstSequence..<end {
            block.append(.lost(sequence, in: room), at: lastStamp)
        }
        for sequence in end..<endSequence { block.append(message(sequence), at: lastStamp) }
        block.changeBytes = changeBytes
        self = block
    }

    // MARK: Packs

    /// The copy that the node must now write. Nothing may be evicted.
    mutating func store(in room: UniqueID) -> DataBlock {
        let block = copy(ofFirst: count, in: room)
        stored = block.name
        storedCount = UInt16(count)
        return block
    }

    /// The copy with this name, which any member may have written, if the block is in memory and
    /// still begins with it.
    func copy(named name: BlockName, in room: UniqueID) -> DataBlock? {
        guard evictedCount == 0 else { return nil }
        let block = copy(ofFirst: offsets.count { $0 < name.length }, in: room)
        return block.name == name ? block : nil
    }

    /// Room, first message, count and revisions determine the content, up to the erasures of
    /// `MessageChanges`, which shorten it.
    private func copy(ofFirst count: Int, in room: UniqueID) -> DataBlock {
        var key = Digest()
        for part in [room.high, room.low, History.numberInEpoch(of: firstSequence), UInt64(count)] {
            key.combine(part)
        }
        var reader = ByteReader(bytes)
        for offset in offsets[..<count] {
            try? reader.skip(Int(offset) + 24 - reader.offset)
            if let marker = try? reader.changeMarker() { key.combine(marker.revision) }
        }
        let content = count == offsets.count ? bytes : Array(bytes[..<offset(at: count)])
        return DataBlock(key: key.value, bytes: content)
    }

    /// Frees the messages of the copy, if that has this name.
    mutating func evict(_ name: BlockName) {
        guard stored == name, evictedCount == 0 else { return }
        removeFirst(Int(storedCount))
        evictedCount = storedCount
    }

    /// Takes the evicted messages from their copy. Ignores any other block.
    mutating func load(_ block: DataBlock) {
        guard stored == block.name, evictedCount > 0,
            let loaded = try? Self.offsets(in: block.bytes, count: Int(evictedCount))
        else { return }
        offsets = loaded + offsets.map { $0 + UInt32(block.bytes.count) }
        bytes = bytes.isEmpty ? block.bytes : block.bytes + bytes
        evictedCount = 0
    }

    mutating func forgetCopy() {
        if evictedCount == 0 {
            stored = nil
            storedCount = 0
        }
    }

    // MARK: Snapshots

    /// A block with a copy begins with 0 and the number of messages in the copy, which it omits.
    func encode(into writer: inout SnapshotWriter) {
        if let stored {
            writer.item { $0.write(kind: 0, UInt64(storedCount)) }
            writer.refer(to: stored)
        }
        writer.item { $0.write(fields: UInt64(count - Int(storedCount)), firstStamp, lastStamp) }
        writer.block(tailLength == bytes.count ? bytes : Array(bytes.suffix(tailLength)))
    }

    init(firstSequence: UInt64, reading reader: inout SnapshotReader) throws(DecodeError) {
        let maxCount = maximumSnapshotChunk / Self.minMessageBytes
        var count = try reader.stream.count(limit: maxCount)
        if count == 0 {
            let name = try reader.blockName()
            let storedCount = try reader.stream.count(limit: name.length / Self.minMessageBytes)
            guard storedCount > 0 else { throw .malformed }
            stored = name
            self.storedCount = UInt16(storedCount)
            evictedCount = UInt16(storedCount)
            count = try reader.stream.count(limit: maxCount)
        }
        self.firstSequence = firstSequence
        firstStamp = try reader.stream.read()
        lastStamp = try reader.stream.read()
        bytes = try reader.block()
        offsets = try Self.offsets(in: bytes, count: count)
        guard firstStamp <= lastStamp, length <= maximumSnapshotChunk else { throw .malformed }
    }
}
