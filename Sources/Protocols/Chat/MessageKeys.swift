/// A message that was sent with a `client_message_id`. That id and the user form its key.
package struct KeyedMessage: Equatable, Sendable {
    let user: TextKey
    let name: TextKey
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
    private var index = OrderedMap<IndexKey, Nothing>()
    /// Estimated memory use.
    private(set) var byteCount = 0

    static let keyBytes = 144
    static let twinLimit = 8

    struct IndexKey: Comparable, Sendable {
        let fingerprint: UInt64
        let sequence: UInt64

        @inline(__always)
        static func < (a: IndexKey, b: IndexKey) -> Bool {
            a.fingerprint == b.fingerprint ? a.sequence < b.sequence : a.fingerprint < b.fingerprint
        }
    }

    static func fingerprint(user: String, name: String) -> UInt64 {
        var digest = Digest()
        digest.combine(name)
        digest.combine(user)
        return digest.value
    }

    /// The number of keys, including expired ones that are not yet swept.
    var count: Int { index.count }

    /// The time of the oldest key.
    package var oldest: ClusterTime? { queue.first?.stamp }

    /// The result of `find`.
    package struct Finding {
        let fingerprint: UInt64
        /// The key's message, which may have expired.
        package var message: KeyedMessage?
        /// How many keys have the fingerprint.
        var twins = 0
        /// The sequence number of the oldest of them.
        var oldestTwin: UInt64 = 0
    }

    /// Looks up a key.
    package func find(user: TextKey, name: TextKey) -> Finding {
        var finding = Finding(
            fingerprint: MessageKeys.fingerprint(user: user.text, name: name.text))
        let least = IndexKey(fingerprint: finding.fingerprint, sequence: 0)
        for (key, _) in index.elements(from: least) {
            guard key.fingerprint == finding.fingerprint else { break }
            guard let message = queue[key.sequence] else {
                preconditionFailure("a key without message")
            }
            if finding.twins == 0 { finding.oldestTwin = key.sequence }
            finding.twins += 1
            if message.name == name, message.user == user { finding.message = message }
        }
        return finding
    }

    /// Adds the newest message, for which `find` returned no match. Evicts the oldest keys if there
    /// are too many.
    mutating func insert(_ message: KeyedMessage, after finding: Finding, limit: Int) {
        guard limit > 0 else { return }
        while index.count >= limit, let oldest = queue.first { remove(oldest) }
        if finding.twins >= MessageKeys.twinLimit, let twin = queue[finding.oldestTwin] {
            remove(twin)
        }
        let key = IndexKey(fingerprint: message.fingerprint, sequence: message.sequence)
        index[key] = Nothing()
        byteCount += MessageKeys.bytes(of: message)
        queue.append(message)
    }

    /// Removes up to `limit` expired keys.
    package mutating func expire(at stamp: ClusterTime, life: Interval, limit: Int) {
        for _ in 0..<limit {
            guard let oldest = queue.first, stamp - oldest.stamp >= life else { return }
            remove(oldest)
        }
    }

    mutating func remove(_ message: KeyedMessage) {
        queue.remove(message.sequence)
        index.removeValue(
            forKey: IndexKey(fingerprint: message.fingerprint, sequence: message.sequence))
        byteCount -= MessageKeys.bytes(of: message)
    }

    /// Adds `step` to every sequence number.
    mutating func raiseNumbers(by step: UInt64) {
        var raised = MessageKeys()
        forEach { message in
            raised.insert(
                KeyedMessage(
                    user: message.user, name: message.name, id: message.id,
                    sequence: message.sequence + step, at: message.at, stamp: message.stamp,
                    fingerprint: message.fingerprint),
                after: raised.find(user: message.user, name: message.name), limit: .max)
        }
        self = raised
    }

    private static func bytes(of message: KeyedMessage) -> Int {
        keyBytes + message.user.text.utf8.count + message.name.text.utf8.count
    }

    /// The messages, oldest first.
    func forEach(_ body: (KeyedMessage) -> Void) { queue.forEach(body) }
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

    private static let blockLimit = 64

    var first: KeyedMessage? { blocks.first.map { $0[head] } }

    mutating func append(_ message: KeyedMessage) {
        if let last = blocks.last, last.count < MessageQueue.blockLimit {
            blocks[blocks.count - 1].append(message)
        } else {
            blocks.append([message])
        }
    }

    subscript(sequence: UInt64) -> KeyedMessage? {
        place(of: sequence).map { blocks[$0.block][$0.offset] }
    }

    mutating func remove(_ sequence: UInt64) {
        guard let place = place(of: sequence) else { return }
        if place.block == 0, place.offset == head {
            head += 1
        } else {
            blocks[place.block].remove(at: place.offset)
        }
        if place.block == 0, head == blocks[0].count {
            blocks.removeFirst()
            head = 0
        } else if blocks[place.block].isEmpty {
            blocks.remove(at: place.block)
        }
    }

    private func place(of sequence: UInt64) -> (block: Int, offset: Int)? {
        let number = blocks.indices.firstReached {
            blocks[$0][blocks[$0].count - 1].sequence >= sequence
        }
        guard number < blocks.count else { return nil }
        let held = (number == 0 ? head : 0)..<blocks[number].count
        let offset = held.firstReached { blocks[number][$0].sequence >= sequence }
        guard blocks[number][offset].sequence == sequence else { return nil }
        return (number, offset)
    }

    func forEach(_ body: (KeyedMessage) -> Void) {
        for (number, block) in blocks.enumerated() {
            for message in block[(number == 0 ? head : 0)...] { body(message) }
        }
    }

    /// Compares the messages, regardless of how they are divided into blocks.
    static func == (a: MessageQueue, b: MessageQueue) -> Bool {
        a.blocks.lazy.joined().dropFirst(a.head).elementsEqual(
            b.blocks.lazy.joined().dropFirst(b.head))
    }
}

extension Range<Int> {
    /// Binary search for the first index at which `isReached` is true; `upperBound` if there is
    /// none.
    @inline(__always)
    func firstReached(_ isReached: (Int) -> Bool) -> Int {
        var (low, high) = (lowerBound, upperBound)
        while low < high {
            let middle = (low + high) >> 1
            if isReached(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
