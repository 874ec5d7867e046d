/// A message that was sent with a `client_message_id`. That id and the user form its key.
package struct KeyedMessage: Equatable, Sendable {
    let user: TextKey
    let clientMessageID: TextKey
    let id: UniqueID
    let sequence: UInt64
    let at: WallTime
    /// When it was sent. Its key expires a fixed time later.
    let stamp: ClusterTime
    /// The fingerprint of the key.
    let fingerprint: UInt64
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

    static func fingerprint(user: String, clientMessageID: String) -> UInt64 {
        var digest = Digest()
        digest.combine(clientMessageID)
        digest.combine(user)
        return digest.value
    }

    /// The number of keys, including expired ones that are not yet swept.
    var count: Int { index.count }

    /// The time of the oldest key.
    package var oldest: ClusterTime? { queue.first?.stamp }

    /// The result of `find`.
    package struct Lookup {
        let fingerprint: UInt64
        /// The key's message, which may have expired.
        package var message: KeyedMessage?
        /// How many keys have the fingerprint.
        var collisions = 0
        /// The sequence number of the oldest of them.
        var oldestCollision: UInt64 = 0
    }

    /// Looks up a key.
    package func find(user: TextKey, clientMessageID: TextKey) -> Lookup {
        var lookup = Lookup(
            fingerprint: MessageKeys.fingerprint(
                user: user.text, clientMessageID: clientMessageID.text))
        for key in index.items(with: lookup.fingerprint) {
            guard let message = queue[key.sequence] else {
                preconditionFailure("an indexed key has no message")
            }
            if lookup.collisions == 0 { lookup.oldestCollision = key.sequence }
            lookup.collisions += 1
            if message.clientMessageID == clientMessageID, message.user == user {
                lookup.message = message
            }
        }
        return lookup
    }

    /// Adds the newest message, for which `find` returned no match. Evicts the oldest keys if there
    /// are too many.
    mutating func insert(_ message: KeyedMessage, after lookup: Lookup, limit: Int) {
        guard limit > 0 else { return }
        while index.count >= limit, let oldest = queue.first { remove(oldest) }
        if lookup.collisions >= MessageKeys.collisionLimit,
            let colliding = queue[lookup.oldestCollision]
        {
            remove(colliding)
        }
        index.insert(.init(fingerprint: message.fingerprint, sequence: message.sequence))
        byteCount += MessageKeys.bytes(of: message)
        queue.append(message)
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
        forEach { message in
            raised.insert(
                KeyedMessage(
                    user: message.user, clientMessageID: message.clientMessageID, id: message.id,
                    sequence: message.sequence + step, at: message.at, stamp: message.stamp,
                    fingerprint: message.fingerprint),
                after: raised.find(user: message.user, clientMessageID: message.clientMessageID),
                limit: .max)
        }
        self = raised
    }

    private static func bytes(of message: KeyedMessage) -> Int {
        keyBytes + message.user.text.utf8.count + message.clientMessageID.text.utf8.count
    }

    /// The messages, oldest first.
    func forEach(_ body: (KeyedMessage) -> Void) { queue.forEach(body) }
}

extension MessageKeys {
    func checkInvariants(_ check: inout Invariants, lastSequence: UInt64) {
        var (sequence, stamp, total, bytes) = (0 as UInt64, ClusterTime.zero, 0, 0)
        forEach { key in
            check("keys expire in message order", key.sequence > sequence && key.stamp >= stamp)
            check(
                "a retry finds its key",
                index.items(with: key.fingerprint).contains { $0.sequence == key.sequence })
            (sequence, stamp) = (key.sequence, key.stamp)
            total += 1
            bytes += MessageKeys.bytes(of: key)
        }
        check("each key belongs to a message that was sent", sequence <= lastSequence)
        check("a removed key leaves nothing behind", count == total && byteCount == bytes)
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
    private var blocks: [[KeyedMessage]] = []
    /// The number of messages already removed from the front of the first block.
    private var head = 0
    var blockLength = 64

    var first: KeyedMessage? { blocks.first.map { $0[head] } }

    mutating func append(_ message: KeyedMessage) {
        if blocks.last?.count ?? .max >= blockLength {
            blocks.append([])
            // Most rooms never fill their first block.
            if blocks.count > 1 { blocks[blocks.count - 1].reserveCapacity(blockLength) }
        }
        blocks[blocks.count - 1].append(message)
    }

    subscript(sequence: UInt64) -> KeyedMessage? {
        position(of: sequence).map { blocks[$0.block][$0.offset] }
    }

    mutating func remove(_ sequence: UInt64) {
        guard let position = position(of: sequence) else { return }
        if position.block == 0, position.offset == head {
            head += 1
        } else {
            blocks[position.block].remove(at: position.offset)
        }
        if position.block == 0, head == blocks[0].count {
            blocks.removeFirst()
            head = 0
        } else if blocks[position.block].isEmpty {
            blocks.remove(at: position.block)
        }
    }

    private func position(of sequence: UInt64) -> (block: Int, offset: Int)? {
        if !blocks.isEmpty, blocks[0][head].sequence == sequence { return (0, head) }
        let blockIndex = blocks.indices.partitioningIndex {
            blocks[$0][blocks[$0].count - 1].sequence >= sequence
        }
        guard blockIndex < blocks.count else { return nil }
        let range = (blockIndex == 0 ? head : 0)..<blocks[blockIndex].count
        let offset = range.partitioningIndex { blocks[blockIndex][$0].sequence >= sequence }
        guard blocks[blockIndex][offset].sequence == sequence else { return nil }
        return (blockIndex, offset)
    }

    func forEach(_ body: (KeyedMessage) -> Void) {
        for (blockIndex, block) in blocks.enumerated() {
            for message in block[(blockIndex == 0 ? head : 0)...] { body(message) }
        }
    }

    /// Compares the messages, regardless of how they are divided into blocks.
    static func == (a: MessageQueue, b: MessageQueue) -> Bool {
        a.blocks.lazy.joined().dropFirst(a.head).elementsEqual(
            b.blocks.lazy.joined().dropFirst(b.head))
    }
}
