/// Keeps a copy of the queues in Redis, as lists that other programs can read.
///
/// ```
/// the queue "jobs" has messages 8, 9 and 12  ──►  the list "jobs" has the contents of 12, 9 and 8
/// ```
///
/// ## Overview
/// The copy trails the replicated state; no client waits for it. Only a queue's home node copies
/// it. The newest message comes first, and a message stays until it is acknowledged.
///
/// ## Function
/// Each update of a list is one `RedisListScript`, which returns the list's length. If the length
/// is wrong or the connection was lost, the list is rebuilt. The contents are also read back
/// periodically, one part at a time, and a list that differs is rebuilt. A queue whose key is
/// another program's is not copied until that key is gone.
///
/// The copy follows the state and not the log, because Redis may be down, flushed or changed by
/// others. A copy of each entry would be wrong after the first lost write.
public struct QueueCopy: Machine {
    /// A timeout, or a change on the connection to Redis.
    public enum Event: Sendable {
        /// The deadline has passed. Carries the current state of the queues.
        case tick(QueueCopyInput)
        /// The connection is open.
        case connected
        /// The connection was closed, or could not be opened.
        case closed
        /// The reply to the oldest unanswered command.
        case answered(RedisValue)
    }

    /// What the driver must do with the connection to Redis.
    public enum Effect: Equatable, Sendable {
        /// Open a connection, then deliver `connected` or `closed`.
        case connect
        /// Close the connection and deliver no more of its events.
        case close
        /// Send one command.
        case send([[UInt8]])
    }

    private enum Link: UInt8 {
        case disconnected
        case connecting
        case open
    }

    /// What the next reply from Redis should contain.
    private enum ExpectedReply: Equatable, Sendable {
        case password
        /// The names of the queues that have a list.
        case names
        /// The list's length, which must equal this number.
        case length(TextKey, Int)
        /// Whether a key is another program's. Otherwise it is gone now.
        case removal(TextKey)
        /// A range of a list, which must equal this value.
        case contents(TextKey, RedisValue)
    }

    private let node: NodeID
    private let user: [UInt8]
    private let password: [UInt8]
    private var link = Link.disconnected
    private var wakeAt = Instant.zero
    private var expectedReplies: [ExpectedReply] = []
    /// For each list that this node writes, the numbers of its messages, ascending.
    private var lists = OrderedMap<TextKey, [UInt64]>()
    /// Lists whose queue may be empty or gone.
    private var orphanedLists: [TextKey] = []
    /// The queues that are not copied, because other programs use their keys.
    private var foreign = OrderedMap<TextKey, Nothing>()
    /// The latest of them.
    public private(set) var lastForeignKey: String?
    private var live: [NodeID] = []
    private var trustsNames = false
    private var checkAt = Instant.distantFuture
    /// The list and message at which the last comparison of contents stopped.
    private var compared: Pair<TextKey, UInt64>?
    /// When all queues were last compared with their lists; nil if some were deferred.
    private var allComparedAt: Instant?
    /// The last error since the copy was last complete.
    public private(set) var lastError: String?
    /// When the copy was last complete; nil if it never was.
    public private(set) var completeAt: Instant?
    /// The evicted blocks that the last tick lacked. The driver should read them, and pass them to
    /// `QueueCopyInput.load` for a later tick.
    public private(set) var missingBlocks: [BlockName] = []

    /// How often changes are copied.
    static let syncInterval = Interval.milliseconds(100)
    /// How long to wait for a reply. Connecting may take twice as long.
    static let timeout = Interval.seconds(5)
    /// The delay after a failure.
    static let retryDelay = Interval.seconds(1)
    /// How often all lengths and a part of the contents are verified.
    static let checkInterval = Interval.seconds(30)
    /// The approximate number of bytes sent or read back at once.
    static let batchBytes = 1 << 20

    public init(node: NodeID, user: String = "", password: String = "") {
        self.node = node
        self.user = Array(user.utf8)
        self.password = Array(password.utf8)
    }

    public var deadline: Instant? { wakeAt }
    public var isConnected: Bool { link == .open }
    /// How many queues are not copied, because other programs use their keys.
    public var foreignKeyCount: Int { foreign.count }

    public mutating func step(_ event: Event, at now: Instant, into out: inout Outbox<Effect>) {
        switch event {
        case .tick(let input): if wakeAt <= now { onTick(input, now, &out) }
        case .connected:
            guard link == .connecting else { return }
            link = .open
            if !user.isEmpty || !password.isEmpty {
                send("AUTH", user.isEmpty ? [password] : [user, password], .password, &out)
            }
            send("SMEMBERS", [RedisListScript.names], .names, &out)
            wakeAt = now + Self.timeout
        case .closed: if link != .disconnected { onDisconnected(now) }
        case .answered(let value): onReply(value, now, &out)
        }
    }

    private mutating func onDisconnected(_ now: Instant) {
        link = .disconnected
        expectedReplies = []
        lists.removeAll()
        orphanedLists = []
        foreign.removeAll()
        allComparedAt = nil
        wakeAt = now + Self.retryDelay
    }

    private mutating func close(_ reason: String, _ now: Instant, _ out: inout Outbox<Effect>) {
        lastError = reason
        out.emit(.close)
        onDisconnected(now)
    }

    private mutating func onTick(
        _ input: QueueCopyInput, _ now: Instant, _ out: inout Outbox<Effect>
    ) {
        missingBlocks = []
        switch link {
        case .disconnected:
            out.emit(.connect)
            link = .connecting
            wakeAt = now + Self.timeout * 2
        case .connecting: close("no connection in time", now, &out)
        case .open:
            guard expectedReplies.isEmpty else { return close("no answer in time", now, &out) }
            wakeAt = now + Self.syncInterval
            // A node without a leader may be partitioned, and other nodes may have taken over its
            // queues.
            guard input.hasLeader else { return }
            synchronize(input, now, &out)
            guard !expectedReplies.isEmpty else {
                if allComparedAt != nil {
                    completeAt = now
                    lastError = nil
                }
                return
            }
            wakeAt = now + Self.timeout
        }
    }

    // MARK: Replies

    private mutating func onReply(
        _ value: RedisValue, _ now: Instant, _ out: inout Outbox<Effect>
    ) {
        guard link == .open, !expectedReplies.isEmpty else { return }
        // After a failover, the host name points to the new primary, but this connection is still
        // to the old one.
        if let error = value.errorText, error.contains("READONLY") {
            return close(error, now, &out)
        }
        switch (expectedReplies.removeFirst(), value) {
        case (.password, .error(let text)), (.names, .error(let text)):
            return close(text, now, &out)
        case (.password, _): break
        case (.names, .list(let names)):
            orphanedLists = names.compactMap { name in
                guard case .text(let bytes) = name else { return nil }
                return TextKey(String(decoding: bytes, as: UTF8.self))
            }
        case (.names, _): break
        case (.length(let name, _), .number(RedisListScript.foreignKey)):
            lists.removeValue(forKey: name)
            foreign[name] = Nothing()
            lastForeignKey = name.text
        case (.removal, .number(RedisListScript.foreignKey)): break
        case (.removal(let name), _):
            if foreign.removeValue(forKey: name) != nil { allComparedAt = nil }
            checkReply(name, value, isExpected: true)
        case (.length(let name, let count), _):
            checkReply(name, value, isExpected: value == .number(count))
        case (.contents(let name, let expected), _):
            checkReply(name, value, isExpected: value == expected)
        }
        guard expectedReplies.isEmpty else { return }
        if let time = allComparedAt {
            completeAt = time
            lastError = nil
        }
        wakeAt = now + (lastError == nil ? Self.syncInterval : Self.retryDelay)
    }

    /// Forgets a list whose reply is wrong, so that it is rebuilt.
    private mutating func checkReply(_ name: TextKey, _ value: RedisValue, isExpected: Bool) {
        let error = value.errorText
        guard error != nil || !isExpected else { return }
        lastError = error ?? lastError
        lists.removeValue(forKey: name)
        allComparedAt = nil
    }

    // MARK: Changes

    private mutating func synchronize(
        _ input: QueueCopyInput, _ now: Instant, _ out: inout Outbox<Effect>
    ) {
        trustsNames = input.hasOlderWriters
        if live != input.live {
            live = input.live
            for (name, _) in lists where !isHome(of: name) { lists.removeValue(forKey: name) }
            // Until all nodes agree on who is live, two of them may write to the same list, so
            // verify the lists soon.
            checkAt = min(checkAt, now + Self.timeout)
            // This node may now be the home of queues that are empty but still have a list.
            send("SMEMBERS", [RedisListScript.names], .names, &out)
        }
        var budget = Self.batchBytes
        allComparedAt = now
        for (name, queue) in input.queues.table where lists.contains(name) || isHome(of: name) {
            guard budget > 0 else {
                allComparedAt = nil
                break
            }
            if !queue.messages.isEmpty, !foreign.contains(name) {
                update(name, queue.messages, input.queues.payloads, &budget, &out)
            }
        }
        func isEmpty(_ name: TextKey) -> Bool { input.queues.length(of: name) == 0 }
        for name in orphanedLists + lists.map(\.key) where isHome(of: name) && isEmpty(name) {
            send(RedisListScript(key: name), .removal(name), &out)
            lists.removeValue(forKey: name)
        }
        orphanedLists = []
        guard now >= checkAt else { return }
        checkAt = now + Self.checkInterval
        for (name, list) in lists {
            send("LLEN", [Array(name.text.utf8)], .length(name, list.count), &out)
        }
        for (name, _) in foreign {
            if isHome(of: name), !isEmpty(name) {
                send(RedisListScript(key: name), .removal(name), &out)
            } else {
                foreign.removeValue(forKey: name)
            }
        }
        if allComparedAt != nil { compareContents(input.queues, &out) }
    }

    /// Reads back the next part of the contents, wrapping around after the last list.
    private mutating func compareContents(_ queues: Queues, _ out: inout Outbox<Effect>) {
        var budget = Self.batchBytes
        let last = compared
        compared = nil
        var rest = last.map { lists.elements(from: $0.first) } ?? lists.makeIterator()
        while budget > 0, let (name, list) = rest.next() {
            let begin =
                name == last?.first ? list.firstIndex { $0 > last?.second ?? 0 } ?? list.count : 0
            var bodies: [RedisValue] = []
            for number in list[begin...] where budget > 0 {
                let payload = queues.table[name]?.messages[number]?.body ?? .inline([])
                guard let body = read(payload, queues.payloads, &budget) else {
                    // The next tick continues here, unless this one has compared something.
                    if compared == nil {
                        compared = last
                        checkAt = .zero
                    }
                    budget = 0
                    break
                }
                bodies.append(.text(body))
                budget -= body.count + 32
                compared = Pair(name, number)
            }
            guard !bodies.isEmpty else { continue }
            // The oldest message is the last element, at index -1.
            let range = [-begin - bodies.count, -begin - 1].map { Array("\($0)".utf8) }
            send(
                "LRANGE", [Array(name.text.utf8)] + range,
                .contents(name, .list(bodies.reversed())), &out)
        }
        if budget > 0 { compared = nil }
    }

    /// Nil if the body is evicted. Its blocks are then requested, at the expense of the budget.
    private mutating func read(_ body: Payload, _ store: PayloadStore, _ budget: inout Int)
        -> [UInt8]?
    {
        guard let span = body.span else { return body.bytes }
        if let bytes = store[span] { return bytes }
        for block in span.blocks.compactMap(store.reference)
        where !missingBlocks.contains(block.name) {
            missingBlocks.append(block.name)
            budget -= block.name.length
        }
        return nil
    }

    private func isHome(of name: TextKey) -> Bool {
        NodeID.home(of: name.text, among: live) == node
            && !name.text.utf8.elementsEqual(RedisListScript.names)
            && !name.text.utf8.elementsEqual(RedisListScript.fingerprints)
    }

    /// Brings a list up to date with the queue's messages, within the budget.
    private mutating func update(
        _ name: TextKey, _ messages: MessageTable, _ store: PayloadStore, _ budget: inout Int,
        _ out: inout Outbox<Effect>
    ) {
        // Message numbers only grow, so equal counts and last numbers imply equal contents.
        if let list = lists[name], list.count == messages.count, list.last == messages.lastNumber {
            return
        }
        var script = RedisListScript(key: name, length: lists[name]?.count)
        var list = lists[name] ?? []
        Self.remove(&list, messages, &script)
        var hasGap = false
        for (number, message) in messages.elements(from: (list.last ?? 0) + 1) {
            guard budget > 0 else {
                allComparedAt = nil
                break
            }
            budget -= 32
            guard let body = read(message.body, store, &budget), !hasGap else {
                allComparedAt = nil
                hasGap = true
                continue
            }
            script.pushed.append(body)
            budget -= body.count
            list.append(number)
        }
        send(script, .length(name, list.count), &out)
        budget -= 100
        lists[name] = list
    }

    /// Removes messages that are no longer in the queue.
    private static func remove(
        _ list: inout [UInt64], _ messages: MessageTable, _ script: inout RedisListScript
    ) {
        var remaining: [UInt64] = []
        var others = messages.makeIterator()
        var next = others.nextKey()
        var missing: [Int] = []
        for (index, number) in list.enumerated() {
            while let other = next, other < number { next = others.nextKey() }
            if next == number { remaining.append(number) } else { missing.append(index) }
        }
        guard !missing.isEmpty else { return }
        // Removed messages are usually the oldest, at the tail of the list, where one `LTRIM`
        // removes them all.
        script.trimmed = missing.enumerated().prefix { $0.offset == $0.element }.count
        script.removed = missing.dropFirst(script.trimmed).map { list.count - 1 - $0 }
        list = remaining
    }

    private mutating func send(
        _ script: RedisListScript, _ expected: ExpectedReply, _ out: inout Outbox<Effect>
    ) {
        send("EVAL", script.arguments(trustsNames: trustsNames), expected, &out)
    }

    private mutating func send(
        _ verb: String, _ arguments: [[UInt8]], _ expected: ExpectedReply,
        _ out: inout Outbox<Effect>
    ) {
        out.emit(.send([Array(verb.utf8)] + arguments))
        self.expectedReplies.append(expected)
    }
}

/// The part of a node's state that `QueueCopy` reads.
public struct QueueCopyInput: Sendable {
    private(set) var queues: Queues
    let live: [NodeID]
    let hasLeader: Bool
    /// Members may run a release that changes lists without recording their fingerprints.
    let hasOlderWriters: Bool

    package init(
        _ queues: Queues, live: [NodeID], hasLeader: Bool = true, hasOlderWriters: Bool = false
    ) {
        self.queues = queues
        self.live = live
        self.hasLeader = hasLeader
        self.hasOlderWriters = hasOlderWriters
    }

    /// Adds blocks that `QueueCopy.missingBlocks` has named. The node's state does not change.
    public mutating func load(_ blocks: [DataBlock]) {
        for block in blocks { queues.payloads.load(block) }
    }
}

/// A reply from Redis.
public indirect enum RedisValue: Equatable, Sendable {
    /// A string, or a status such as OK.
    case text([UInt8])
    case number(Int)
    case list([RedisValue])
    /// The null reply.
    case missing
    /// An error, with Redis's own message.
    case error(String)

    fileprivate var errorText: String? { if case .error(let text) = self { text } else { nil } }
}
