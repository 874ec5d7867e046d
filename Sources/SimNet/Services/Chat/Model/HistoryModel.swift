/// A reference model of which messages a room keeps.
///
/// Messages are dropped in blocks: the oldest block goes once the others reach the count or the
/// size limit, or once its newest message is too old.
package struct HistoryModel: Sendable {

    private struct Block: Sendable {
        /// The encoded size of each.
        var messages: [Int] = []
        let firstStamp: ClusterTime
        var lastStamp: ClusterTime

        var count: Int { messages.count }
        var encodedBytes: Int { messages.reduce(0, +) }
        var byteCount: Int { 128 + encodedBytes + 4 * count }

        /// Halves it until no part with several messages exceeds the limit.
        func parts(limit: Int) -> [Block] {
            let total = encodedBytes
            guard total > limit, count > 1 else { return [self] }
            var first = self
            var second = self
            var bytes = 0
            first.messages = []
            while bytes < total / 2, second.count > 1 {
                bytes += second.messages[0]
                first.messages.append(second.messages.removeFirst())
            }
            return first.parts(limit: limit) + second.parts(limit: limit)
        }
    }

    private var blocks: [Block] = []
    /// The number of the newest message, whether it is kept or not.
    private(set) var last: UInt64
    private(set) var count = 0
    private var byteCount = 0

    init(after last: UInt64 = 0) { self.last = last }

    /// The number of the oldest message, or of the next one if none is kept.
    var first: UInt64 { last + 1 - UInt64(count) }

    /// The time of the newest message, if any is kept.
    var lastStamp: ClusterTime? { blocks.last?.lastStamp }

    mutating func append(_ message: ChatMessage, at stamp: ClusterTime, _ limits: StateLimits) {
        let user = message.user.utf8.count
        let content = message.contentText.count + (message.data?.count ?? 0)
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
        block.messages.append(24 + Self.encodedSize(user) + Self.encodedPayload(of: message))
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

    mutating func replace(with new: ChatMessage, _ limits: StateLimits) {
        let head = 24 + Self.encodedSize(new.user.utf8.count)
        let content = new.isDeleted ? 0 : new.content.utf8.count
        // A marker, the revision, the content, and the optional data, time and user.
        let revision = Self.encodedSize(Int(new.revision)) - Int(new.revision)
        let optional =
            (new.data.map { Self.encodedSize($0.count) } ?? 0) + (new.isDeleted ? 0 : 8)
            + (new.changedBy.map { Self.encodedSize($0.utf8.count) } ?? 0)
        let bytes = head + 4 + revision + Self.encodedSize(content) + optional
        resize(new.sequence..<new.sequence + 1, to: bytes, limits)
    }

    /// Returns false unless a block begins with the range.
    package mutating func giveUp(_ range: Range<UInt64>, _ limits: StateLimits) -> Bool {
        guard !range.isEmpty, range.lowerBound >= first, range.upperBound <= last + 1,
            case (let block, 0) = position(of: range.lowerBound), range.count <= blocks[block].count
        else { return false }
        resize(range, to: 31, limits)
        return true
    }

    private mutating func resize(_ range: Range<UInt64>, to bytes: Int, _ limits: StateLimits) {
        let (index, start) = position(of: range.lowerBound)
        var block = blocks[index]
        for offset in start..<start + range.count { block.messages[offset] = bytes }
        let parts = block.parts(limit: limits.historyBlockBytes * 3 / 2)
        byteCount += parts.reduce(0) { $0 + $1.byteCount } - blocks[index].byteCount
        blocks.replaceSubrange(index...index, with: parts)
    }

    private func position(of sequence: UInt64) -> (block: Int, offset: Int) {
        var block = 0
        var offset = Int(sequence - first)
        while offset >= blocks[block].count {
            offset -= blocks[block].count
            block += 1
        }
        return (block, offset)
    }

    func hasExpired(at stamp: ClusterTime, age: Interval) -> Bool {
        blocks.first.map { stamp - $0.lastStamp >= age } ?? false
    }

    /// A mirror drops single messages, as its host's blocks are not its own.
    mutating func drop(before sequence: UInt64) {
        while count > 0, first < sequence {
            guard blocks[0].count > 1 else {
                dropOldest()
                continue
            }
            byteCount -= blocks[0].messages.removeFirst() + 4
            count -= 1
        }
    }

    mutating func dropOldest() {
        let block = blocks.removeFirst()
        count -= block.count
        byteCount -= block.byteCount
    }

    /// Two more bytes announce the data.
    private static func encodedPayload(of message: ChatMessage) -> Int {
        encodedSize(message.contentText.count)
            + (message.data.map { 2 + encodedSize($0.count) } ?? 0)
    }

    private static func encodedSize(_ length: Int) -> Int {
        length + (length < 1 << 7 ? 1 : length < 1 << 14 ? 2 : 3)
    }
}

/// A reference model of the client message IDs that a room remembers. Expired ones stay until
/// newer ones displace them, which no client can tell.
struct MessageIDModel: Sendable {
    struct Original: Sendable {
        let message: ChatMessage
        let stamp: ClusterTime
    }

    /// The user and the ID of each remembered message, oldest first.
    private var keys: [[UInt8]] = []
    private var originals: [[UInt8]: Original] = [:]

    /// IDs are scoped to the user. No UTF-8 string contains the byte 0xFF.
    static func key(_ user: String, _ id: String) -> [UInt8] { user.utf8 + [0xFF] + id.utf8 }

    subscript(key: [UInt8]) -> Original? { originals[key] }

    mutating func remember(_ original: Original, as key: [UInt8], _ limits: StateLimits) {
        guard limits.messageKeyCount > 0 else { return }
        if originals[key] != nil, let expired = keys.firstIndex(of: key) { forget(at: expired) }
        while keys.count >= limits.messageKeyCount { forget(at: 0) }
        keys.append(key)
        originals[key] = original
    }

    private mutating func forget(at position: Int) { originals[keys.remove(at: position)] = nil }
}
