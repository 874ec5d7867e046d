/// A reference model of which messages a room keeps.
///
/// Messages are dropped in blocks: the oldest block goes once the others reach the count or the
/// size limit, or once its newest message is too old.
struct HistoryModel: Sendable {
    private struct Block: Sendable {
        var count = 0
        var encodedBytes = 0
        /// The size of its messages that were edited or deleted. They are stored separately.
        var changedBytes = 0
        let firstStamp: ClusterTime
        var lastStamp: ClusterTime

        var byteCount: Int { 128 + encodedBytes + changedBytes + 4 * count }
    }

    private var blocks: [Block] = []
    /// The number of the newest message, whether it is kept or not.
    private(set) var last: UInt64
    private(set) var count = 0
    private(set) var byteCount = 0

    init(after last: UInt64 = 0) { self.last = last }

    /// The number of the oldest message, or of the next one if none is kept.
    var first: UInt64 { last + 1 - UInt64(count) }

    /// The time of the newest message, if any is kept.
    var lastStamp: ClusterTime? { blocks.last?.lastStamp }

    mutating func append(_ message: ChatMessage, at stamp: ClusterTime, _ limits: StateLimits) {
        let user = message.user.utf8.count
        let content = message.content.utf8.count + (message.data?.count ?? 0)
        let isOpen = blocks.last.map { block in
            block.encodedBytes + user + content + 40 <= limits.historyBlockBytes
                && (limits.historyAge == .zero || stamp - block.firstStamp <= limits.historyAge / 8)
        }
        var block = Block(firstStamp: stamp, lastStamp: stamp)
        if isOpen == true {
            block = blocks.removeLast()
            byteCount -= block.byteCount
        }
        // An ID, a time, the user and the payload.
        block.encodedBytes += 24 + Self.encodedSize(user) + Self.encodedPayload(of: message)
        block.count += 1
        block.lastStamp = stamp
        blocks.append(block)
        byteCount += block.byteCount
        count += 1
        last += 1
        while blocks.count > 1,
            count - blocks[0].count >= limits.historyCount
                || byteCount - blocks[0].byteCount >= limits.historyBytes
        {
            dropOldest()
        }
    }

    /// The first change of a message leaves an empty text in its block.
    mutating func replace(_ old: ChatMessage, with new: ChatMessage) {
        func size(_ changed: ChatMessage) -> Int {
            96 + (changed.isDeleted ? 0 : changed.content.utf8.count + (changed.data?.count ?? 0))
        }
        var (block, end) = (0, first + UInt64(blocks[0].count))
        while end <= old.sequence {
            block += 1
            end += UInt64(blocks[block].count)
        }
        byteCount -= blocks[block].byteCount
        if old.revision == 0 {
            blocks[block].encodedBytes -= Self.encodedPayload(of: old) - 1
        } else {
            blocks[block].changedBytes -= size(old)
        }
        blocks[block].changedBytes += size(new)
        byteCount += blocks[block].byteCount
    }

    func hasExpired(at stamp: ClusterTime, age: Interval) -> Bool {
        blocks.first.map { stamp - $0.lastStamp >= age } ?? false
    }

    mutating func dropOldest() {
        let block = blocks.removeFirst()
        count -= block.count
        byteCount -= block.byteCount
    }

    /// Two more bytes announce the data.
    private static func encodedPayload(of message: ChatMessage) -> Int {
        encodedSize(message.content.utf8.count)
            + (message.data.map { 2 + encodedSize($0.count) } ?? 0)
    }

    private static func encodedSize(_ length: Int) -> Int {
        length + (length < 1 << 7 ? 1 : length < 1 << 14 ? 2 : 3)
    }
}

/// A reference model of the client message IDs that a room remembers.
struct MessageIDModel: Sendable {
    struct Original: Sendable {
        let message: ChatMessage
        let stamp: ClusterTime
    }

    /// The user and the ID of each remembered message, oldest first.
    private var keys: [[UInt8]] = []
    private var originals: [[UInt8]: Original] = [:]
    private(set) var byteCount = 0
    /// When the room is next searched for expired IDs.
    private(set) var sweepAt: ClusterTime?

    /// IDs are scoped to the user. No UTF-8 string contains the byte 0xFF.
    static func key(_ user: String, _ id: String) -> [UInt8] { user.utf8 + [0xFF] + id.utf8 }

    subscript(key: [UInt8]) -> Original? { originals[key] }

    var oldest: ClusterTime? { keys.first.flatMap { originals[$0]?.stamp } }

    mutating func remember(_ original: Original, as key: [UInt8], _ limits: StateLimits) {
        guard limits.messageKeyCount > 0 else { return }
        if originals[key] != nil, let expired = keys.firstIndex(of: key) { forget(at: expired) }
        while keys.count >= limits.messageKeyCount { forget(at: 0) }
        keys.append(key)
        originals[key] = original
        byteCount += 143 + key.count
        sweepAt = sweepAt ?? original.stamp + limits.messageKeyLife
    }

    /// Forgets up to eight expired IDs.
    mutating func sweep(at stamp: ClusterTime, _ limits: StateLimits) {
        for _ in 0..<8 {
            guard let oldest, stamp - oldest >= limits.messageKeyLife else { break }
            forget(at: 0)
        }
        sweepAt = oldest.map { $0 + limits.messageKeyLife }
    }

    private mutating func forget(at position: Int) {
        let key = keys.remove(at: position)
        originals[key] = nil
        byteCount -= 143 + key.count
    }
}
