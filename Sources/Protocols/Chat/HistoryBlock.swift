/// A run of consecutive messages in binary form.
///
/// Snapshots share its bytes by reference. A closed block changes only when the text of one of its
/// messages is erased.
///
/// A node may write the block to a pack and then evict its messages. Later ones are appended to
/// `bytes` without them. No result depends on which messages are evicted.
struct HistoryBlock: Equatable, Sendable {
    /// The number of the first message.
    var firstSequence: UInt64
    /// The encoded messages that are not evicted, concatenated.
    private(set) var bytes: [UInt8] = []
    /// Where each of them begins in `bytes`.
    private var offsets: [UInt32] = []
    /// The cluster time of the first message.
    let firstStamp: ClusterTime
    /// The cluster time of the last message.
    private(set) var lastStamp: ClusterTime
    /// The size of the `MessageChange`s of its messages.
    var changeBytes = 0
    /// The copy in a pack. It has the evicted messages if there are any, and otherwise all.
    private(set) var stored: BlockName?
    /// How many messages at the start are only in that copy.
    private(set) var evictedCount: UInt32 = 0

    /// Each message takes at least this many bytes.
    static let minMessageBytes = 26

    var count: Int { Int(evictedCount) + offsets.count }
    /// The number after the last message.
    var endSequence: UInt64 { firstSequence + UInt64(count) }
    /// The encoded size of all messages.
    var length: Int { bytes.count + evictedLength }
    private var evictedLength: Int { evictedCount > 0 ? stored?.length ?? 0 : 0 }
    /// Estimated memory use while nothing is evicted.
    var byteCount: Int { length + count * 4 + History.blockBytes + changeBytes }

    var sizes: BlockSizes {
        BlockSizes(
            resident: bytes.count, evicted: evictedLength + Int(evictedCount) * 4,
            stored: stored?.length ?? 0)
    }

    init(firstSequence: UInt64, at stamp: ClusterTime) {
        (self.firstSequence, firstStamp, lastStamp) = (firstSequence, stamp, stamp)
    }

    /// The offsets of `count` encoded messages, each of which is validated.
    private static func offsets(in bytes: [UInt8], count: Int) throws(DecodeError) -> [UInt32] {
        var (reader, offsets) = (ByteReader(bytes), [UInt32]())
        for _ in 0..<count {
            offsets.append(UInt32(reader.offset))
            try reader.skip(24)
            let hasData = try reader.skipExtensionMarker()
            _ = try reader.string()
            _ = try reader.string()
            if hasData { _ = try reader.byteString() }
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

    func message(_ sequence: UInt64) -> ChatMessage {
        var reader = ByteReader(bytes)
        do throws(DecodeError) {
            try reader.skip(Int(offsets[position(of: sequence)]))
            let id = try reader.uniqueID()
            let at: WallTime = try reader.read()
            let hasData = try reader.skipExtensionMarker()
            var message = ChatMessage(
                id: id, sequence: sequence, user: try reader.string(), content: try reader.string(),
                at: at)
            if hasData { message.data = try reader.byteString() }
            return message
        } catch {
            preconditionFailure("a validated history block failed to decode: \(error)")
        }
    }

    // MARK: Changes

    @inline(__always)
    private static func write(_ message: ChatMessage, to writer: inout ByteWriter) {
        guard !message.isPlain, let data = message.data else {
            return writer.write(fields: message.id, message.at, message.user, message.content)
        }
        writer.write(fields: message.id, message.at)
        writer.writeExtensionMarker()
        writer.write(fields: message.user, message.content, data)
    }

    mutating func append(_ message: ChatMessage, at stamp: ClusterTime) {
        offsets.append(UInt32(bytes.count))
        lastStamp = stamp
        // Lend the block's bytes to the writer to avoid a copy.
        var writer = ByteWriter(capacity: 0)
        swap(&writer.bytes, &bytes)
        HistoryBlock.write(message, to: &writer)
        swap(&writer.bytes, &bytes)
        if evictedCount == 0 { stored = nil }
    }

    /// Frees the unused capacity of a full block.
    mutating func close() {
        guard bytes.capacity > bytes.count * 9 / 8 else { return }
        bytes = bytes.withUnsafeBufferPointer { Array($0) }
        offsets = offsets.withUnsafeBufferPointer { Array($0) }
    }

    /// Removes the content and data of a message. The bytes are copied, because shifting them in
    /// place could leave the text in the array's spare capacity.
    mutating func erase(_ sequence: UInt64) {
        var stub = message(sequence).plain
        stub.content = ""
        let position = position(of: sequence)
        let start = Int(offsets[position])
        let end = position + 1 < offsets.count ? Int(offsets[position + 1]) : bytes.count
        var writer = ByteWriter(capacity: bytes.count)
        writer.bytes += bytes[..<start]
        HistoryBlock.write(stub, to: &writer)
        let freed = UInt32(end - writer.bytes.count)
        writer.bytes += bytes[end...]
        bytes = writer.bytes
        for index in position + 1..<offsets.count { offsets[index] -= freed }
        if evictedCount == 0 { stored = nil }
    }

    // MARK: Packs

    /// The copy that the node must now write. Nothing may be evicted.
    ///
    /// Room, first message and count determine the content, up to erasures, which shorten it.
    mutating func store(in room: UniqueID) -> DataBlock {
        var key = Digest()
        for part in [room.high, room.low, History.numberInEpoch(of: firstSequence), UInt64(count)] {
            key.combine(part)
        }
        let block = DataBlock(key: key.value, bytes: bytes)
        stored = block.name
        return block
    }

    /// Frees the messages, if `name` is their copy.
    mutating func evict(_ name: BlockName) {
        guard stored == name, evictedCount == 0 else { return }
        (evictedCount, bytes, offsets) = (UInt32(offsets.count), [], [])
    }

    /// Takes the evicted messages from their copy. Ignores any other block.
    mutating func load(_ block: DataBlock) {
        guard stored == block.name, evictedCount > 0,
            let loaded = try? Self.offsets(in: block.bytes, count: Int(evictedCount))
        else { return }
        if !offsets.isEmpty { stored = nil }
        offsets = loaded + offsets.map { $0 + UInt32(block.bytes.count) }
        (bytes, evictedCount) = (bytes.isEmpty ? block.bytes : block.bytes + bytes, 0)
    }

    mutating func forgetCopy() { if evictedCount == 0 { stored = nil } }

    // MARK: Snapshots

    /// A block with a copy begins with 0 and the number of messages in the copy, which it omits.
    func encode(into writer: inout SnapshotWriter) {
        let storedCount = stored == nil ? 0 : evictedCount > 0 ? Int(evictedCount) : count
        if let stored {
            writer.item { $0.write(kind: 0, UInt64(storedCount)) }
            writer.refer(to: stored)
        }
        writer.item { $0.write(fields: UInt64(count - storedCount), firstStamp, lastStamp) }
        writer.block(storedCount == count ? [] : bytes)
    }

    init(firstSequence: UInt64, reading reader: inout SnapshotReader) throws(DecodeError) {
        let maxCount = maximumSnapshotChunk / Self.minMessageBytes
        var count = try reader.stream.count(limit: maxCount)
        if count == 0 {
            let name = try reader.blockName()
            let storedCount = try reader.stream.count(limit: name.length / Self.minMessageBytes)
            guard storedCount > 0 else { throw .malformed }
            (stored, evictedCount) = (name, UInt32(storedCount))
            count = try reader.stream.count(limit: maxCount)
        }
        self.firstSequence = firstSequence
        (firstStamp, lastStamp) = (try reader.stream.read(), try reader.stream.read())
        bytes = try reader.block()
        offsets = try Self.offsets(in: bytes, count: count)
        guard firstStamp <= lastStamp, length <= maximumSnapshotChunk else { throw .malformed }
    }
}
