/// A message with a `client_message_id`, which is `name` here.
package struct KeyedMessage: Equatable, Sendable {
    let user: TextKey
    let name: TextKey
    let id: UniqueID
    let sequence: UInt64
    let at: WallTime
    /// When it was sent. Its key expires a fixed time later.
    let stamp: ClusterTime
    /// The fingerprint of user and name.
    let fingerprint: UInt64
}

/// Remembers the messages of a room that have a `client_message_id`, so that a retry finds them.
///
/// ## Overview
/// Keys expire in the order of their messages, so these are a queue. An index finds them by fingerprint, and
/// the texts are compared. A client can forge equal fingerprints. So at most `twinLimit` keys share one, and
/// the oldest of them is forgotten early. A client can do the same to its keys by sending many messages.
package struct MessageKeys: Sendable {
    private var queue = MessageQueue()
    private var index = OrderedMap<IndexKey, Nothing>()
    /// An estimate of the memory in use.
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

    /// The result of a search for a key.
    package struct Finding {
        /// The key's fingerprint.
        let fingerprint: UInt64
        /// The key's message, which may have expired.
        package var message: KeyedMessage?
        /// How many keys have the fingerprint.
        var twins = 0
        /// The oldest of them.
        var oldestTwin: UInt64 = 0
    }

    /// Looks for a key by its texts.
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

    /// Adds the newest message, whose key was searched for and not found. Drops the oldest keys if there are
    /// too many.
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

    /// Forgets at most `limit` expired keys.
    package mutating func expire(at stamp: ClusterTime, life: Interval, limit: Int) {
        for _ in 0..<limit {
            guard let oldest = queue.first, stamp - oldest.stamp >= life else { return }
            remove(oldest)
        }
    }

    /// Forgets a key.
    mutating func remove(_ message: KeyedMessage) {
        queue.remove(message.sequence)
        index.removeValue(
            forKey: IndexKey(fingerprint: message.fingerprint, sequence: message.sequence))
        byteCount -= MessageKeys.bytes(of: message)
    }

    /// Gives all messages higher numbers.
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
    /// True when both remember the same messages; the index follows from them.
    package static func == (a: MessageKeys, b: MessageKeys) -> Bool { a.queue == b.queue }
}

/// Messages by ascending sequence number: in at the end, mostly out at the front.
///
/// Blocks of 64 are shared between copies.
private struct MessageQueue: Equatable, Sendable {
    private var blocks: [[KeyedMessage]] = []
    /// Messages of the first block before this one are gone already.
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

    /// True when both hold the same messages, however they lie in blocks.
    static func == (a: MessageQueue, b: MessageQueue) -> Bool {
        a.blocks.lazy.joined().dropFirst(a.head).elementsEqual(
            b.blocks.lazy.joined().dropFirst(b.head))
    }
}

extension Range<Int> {
    /// The first number from which on `isReached` is true, found by halving; the end if there is none.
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
