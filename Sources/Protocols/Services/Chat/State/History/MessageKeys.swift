/// A message that was sent with a `client_message_id`. That id and the user form its key.
struct KeyedMessage: Equatable, Sendable {
    let id: UniqueID
    var sequence: UInt64
    let at: WallTime
    /// When it was sent. Its key expires a fixed time later.
    let stamp: ClusterTime
    /// The fingerprint and the lengths of the key, which `MessageKeys.insert` sets.
    var fingerprint: UInt64 = 0
    var userLength: UInt32 = 0
    var keyLength: UInt32 = 0
}

/// Deduplicates retries by remembering a room's messages that have a `client_message_id`.
///
/// ## Overview
/// Keys expire in message order, so they are kept in a queue. An index finds candidates by
/// fingerprint, and their strings are then compared. A client can forge colliding fingerprints, so
/// at most `collisionLimit` keys may share one; beyond that, the oldest is evicted early. A client
/// could evict its keys just as well by sending many messages.
package struct MessageKeys: Sendable {
    private var queue = MessageQueue()
    private var index = FingerprintIndex()
    /// Estimated memory use.
    private(set) var byteCount = 0

    static let keyBytes = 144
    static let collisionLimit = 8

    static func fingerprint(user: TextSlice, clientMessageID: TextSlice) -> UInt64 {
        var digest = Digest()
        clientMessageID.withSpan { digest.combine($0) }
        user.withSpan { digest.combine($0) }
        return digest.value
    }

    /// The number of keys, including expired ones that are not yet swept.
    var count: Int { index.count }

    /// The time of the oldest key.
    package var oldest: ClusterTime? { queue.first?.stamp }

    /// The result of `find`.
    struct Lookup {
        let fingerprint: UInt64
        /// The key's message, which may have expired.
        var message: KeyedMessage?
        /// How many keys have the fingerprint.
        var collisions = 0
        /// The sequence number of the oldest of them.
        var oldestCollision: UInt64 = 0
    }

    /// Looks up a key.
    func find(user: TextSlice, clientMessageID: TextSlice) -> Lookup {
        var lookup = Lookup(
            fingerprint: Self.fingerprint(user: user, clientMessageID: clientMessageID))
        for key in index.items(with: lookup.fingerprint) {
            guard let stored = queue[key.sequence] else {
                preconditionFailure("an indexed key has no message")
            }
            if lookup.collisions == 0 { lookup.oldestCollision = key.sequence }
            lookup.collisions += 1
            if stored.clientMessageID == clientMessageID, stored.user == user {
                lookup.message = stored.message
            }
        }
        return lookup
    }

    /// Adds the newest message, for which `find` returned no match. Evicts the oldest keys if there
    /// are too many.
    mutating func insert(
        _ message: KeyedMessage, user: TextSlice, clientMessageID: TextSlice, after lookup: Lookup,
        limit: Int
    ) {
        guard limit > 0 else { return }
        while index.count >= limit, let oldest = queue.first { remove(oldest) }
        if lookup.collisions >= MessageKeys.collisionLimit,
            let colliding = queue[lookup.oldestCollision]?.message
        {
            remove(colliding)
        }
        var message = message
        message.fingerprint = lookup.fingerprint
        message.userLength = UInt32(user.count)
        message.keyLength = UInt32(user.count + clientMessageID.count)
        index.insert(.init(fingerprint: message.fingerprint, sequence: message.sequence))
        byteCount += MessageKeys.bytes(of: message)
        queue.append((message, user, clientMessageID))
    }

    /// Removes up to `limit` expired keys.
    package mutating func expire(at stamp: ClusterTime, lifetime: Interval, limit: Int) {
        for _ in 0..<limit {
            guard let oldest = queue.first, stamp - oldest.stamp >= lifetime else { return }
            remove(oldest)
        }
    }

    mutating func remove(_ message: KeyedMessage) {
        queue.remove(message.sequence)
        index.remove(.init(fingerprint: message.fingerprint, sequence: message.sequence))
        byteCount -= MessageKeys.bytes(of: message)
    }

    /// Adds `step` to every sequence number.
    mutating func shiftSequences(by step: UInt64) {
        var raised = MessageKeys()
        forEach { message, user, id in
            var message = message
            message.sequence += step
            let lookup = raised.find(user: user, clientMessageID: id)
            raised.insert(message, user: user, clientMessageID: id, after: lookup, limit: .max)
        }
        self = raised
    }

    private static func bytes(of message: KeyedMessage) -> Int { keyBytes + Int(message.keyLength) }

    /// The messages with their users and client message IDs, oldest first.
    func forEach(_ body: (KeyedMessage, TextSlice, TextSlice) -> Void) {
        for block in blockIndices { forEach(inBlock: block, body) }
    }

    /// Each block has a few dozen messages.
    var blockIndices: Range<Int> { queue.blockIndices }

    func forEach(inBlock block: Int, _ body: (KeyedMessage, TextSlice, TextSlice) -> Void) {
        queue.forEach(inBlock: block, body)
    }
}

extension MessageKeys {
    func checkInvariants(_ check: inout Invariants, lastSequence: UInt64) {
        var sequence = 0 as UInt64
        var stamp = ClusterTime.zero
        var total = 0
        var bytes = 0
        forEach { key, _, _ in
            check("keys expire in message order", key.sequence > sequence && key.stamp >= stamp)
            check(
                "a retry finds its key",
                index.items(with: key.fingerprint).contains { $0.sequence == key.sequence })
            sequence = key.sequence
            stamp = key.stamp
            total += 1
            bytes += MessageKeys.bytes(of: key)
        }
        check("each key belongs to a message that was sent", sequence <= lastSequence)
        check("a removed key leaves nothing behind", count == total && byteCount == bytes)
        check("the fingerprints are counted", index.count == index.reduce(0) { sum, _ in sum + 1 })
    }

    mutating func shrinkBlocks(to length: Int) {
        queue.blockLength = length
        index.maxLoad = length
    }
}

extension MessageKeys: Equatable {
    /// Compares only the messages, because the index is derived from them.
    package static func == (a: MessageKeys, b: MessageKeys) -> Bool { a.queue == b.queue }
}

/// Messages ordered by sequence number, appended at the end and mostly removed from the front.
///
/// Blocks of 64 are shared between copies.
private struct MessageQueue: Equatable, Sendable {
    typealias Element = (message: KeyedMessage, user: TextSlice, clientMessageID: TextSlice)

    private struct Block {
        var items: [(message: KeyedMessage, keyStart: Int)] = []
        /// The user and the client message ID of each item, concatenated.
        var keys: [UInt8] = []

        @inline(__always)
        subscript(offset: Int) -> Element {
            let (message, start) = items[offset]
            let middle = start + Int(message.userLength)
            let end = start + Int(message.keyLength)
            return (message, TextSlice(keys, in: start..<middle), TextSlice(keys, in: middle..<end))
        }

        mutating func append(_ new: Element) {
            items.append((new.message, keys.count))
            keys.append(atMost: Int(new.message.keyLength)) {
                $0.put(new.user.bytes, in: new.user.range)
                $0.put(new.clientMessageID.bytes, in: new.clientMessageID.range)
            }
        }

        mutating func remove(at offset: Int) {
            let (message, start) = items.remove(at: offset)
            keys.removeSubrange(start..<start + Int(message.keyLength))
            for later in offset..<items.count { items[later].keyStart -= Int(message.keyLength) }
        }
    }

    private var blocks: [Block] = []
    /// The number of messages already removed from the front of the first block.
    private var head = 0
    var blockLength = 64

    var first: KeyedMessage? { blocks.first?.items[head].message }

    mutating func append(_ new: Element) {
        if blocks.last?.items.count ?? .max >= blockLength {
            // Most rooms never fill their first block. Later ones are like their predecessors.
            var block = Block()
            block.items.reserveCapacity(blocks.isEmpty ? 0 : blockLength)
            block.keys.reserveCapacity((blocks.last?.keys.count ?? 0) * 9 / 8)
            blocks.append(block)
        }
        blocks[blocks.count - 1].append(new)
    }

    subscript(sequence: UInt64) -> Element? {
        position(of: sequence).map { blocks[$0.block][$0.offset] }
    }

    mutating func remove(_ sequence: UInt64) {
        guard let position = position(of: sequence) else { return }
        if position.block == 0, position.offset == head {
            head += 1
        } else {
            blocks[position.block].remove(at: position.offset)
        }
        if offsets(in: position.block).isEmpty {
            blocks.remove(at: position.block)
            if position.block == 0 { head = 0 }
        }
    }

    private func offsets(in block: Int) -> Range<Int> {
        (block == 0 ? head : 0)..<blocks[block].items.count
    }

    private func position(of sequence: UInt64) -> (block: Int, offset: Int)? {
        if first?.sequence == sequence { return (0, head) }
        let block = blocks.indices.partitioningIndex {
            blocks[$0].items.last?.message.sequence ?? 0 >= sequence
        }
        guard block < blocks.count, case let items = blocks[block].items else { return nil }
        let offset = offsets(in: block).partitioningIndex { items[$0].message.sequence >= sequence }
        return items[offset].message.sequence == sequence ? (block, offset) : nil
    }

    var blockIndices: Range<Int> { blocks.indices }

    func forEach(inBlock index: Int, _ body: (Element) -> Void) {
        let block = blocks[index]
        for offset in offsets(in: index) { body(block[offset]) }
    }

    /// Compares the messages, regardless of how they are divided into blocks.
    static func == (a: MessageQueue, b: MessageQueue) -> Bool { a.contents == b.contents }

    private var contents: (messages: [KeyedMessage], keys: ArraySlice<UInt8>) {
        let start = blocks.first?.items[head].keyStart ?? 0
        return (blocks.flatMap(\.items)[head...].map(\.message), blocks.flatMap(\.keys)[start...])
    }
}
